// Prepares a file of an earlier run for recovery.
// SPDX-License-Identifier: Apache-2.0
#include "store/disk/sync_recovered.h"

int sync_recovered(struct os *os, int fd)
{
    /* A killed process leaves unwritten pages in the cache. */
    int error = os->ops->fdatasync(os, fd);
    /* If an earlier sync failed, its pages count as clean, so this sync has skipped them. */
    if (error == 0)
        os->ops->evict(os, fd);
    return error;
}
