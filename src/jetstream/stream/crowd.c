// Notices a long turn with many tasks, and then lets all of them queue as long work for a while.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/crowd.h"

#include "lib/base/shrinkable.h"

#define CLOCK_CHECK_EVERY SHRINKABLE("jetstream/stream: tasks of a turn", 32u, 1)
#define TURN_NS_MAX       SHRINKABLE("jetstream/stream: length of a turn", 10 * NS_PER_MS, 0)
/* If only the rest of a long turn's tasks yielded, the first ones would get most of the time. */
#define CROWDED_NS (100 * NS_PER_MS)

bool jetstream_crowd_yield(struct jetstream *js, struct core_task *task, bool *has_yielded)
{
    struct jetstream_crowd *crowd = &js->crowd;
    if (*has_yielded) {
        *has_yielded = false;
        return false;
    }
    uint64_t now_ns = core_now_ns(js->core);
    crowd->task_count = crowd->turn_ns == now_ns ? crowd->task_count + 1 : 1;
    crowd->turn_ns = now_ns;
    if (crowd->task_count % CLOCK_CHECK_EVERY == 0) {
        struct os *os = core_os(js->core);
        if (os->ops->mono_ns(os) - now_ns >= TURN_NS_MAX)
            crowd->until_ns = now_ns + CROWDED_NS;
    }
    *has_yielded = now_ns < crowd->until_ns;
    if (*has_yielded)
        core_task_post_long(js->core, task);
    return *has_yielded;
}
