// Waits until the records of a log are on disk, even if async has let it acknowledge them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

struct store_sync {
    int64_t end; /* the records below it are awaited, as far as the log has them */
    /* Gets the error of the write that has lost those records. It must not call the log. */
    void (*done)(struct store_sync *sync, enum err err);
    /* Private. It shares the list of duplicates, because a second list would enlarge every log. */
    struct store_append wait;
};

/* Returns ERR_AGAIN if done will be called, ERR_OK if the records are on disk, or ERR_OFFLINE if
 * the log has lost some of them. The calls for one log complete in their order. Call it on the
 * log's core. */
enum err store_log_sync(struct store_log *log, struct store_sync *sync);
/* Whether a read from this offset needs no file. Call it on the log's core. */
bool store_log_is_in_tail(const struct store_log *log, int64_t offset);
