// Lowers the scheduling priority of a thread.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/priority.h"

#include <sys/resource.h>

#define PRIORITY_LOW 10 /* increment, the same as the default of nice(1) */

void os_priority_lower(void)
{
    /* On Linux, 0 means the calling thread and not the process, and too large a value is clamped.
     * The change is relative so that it also works in a server that is already niced. */
    (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + PRIORITY_LOW);
}
