// The real kernel with a simulated monotonic clock, for tests of timers on one core.
// SPDX-License-Identifier: Apache-2.0
//
// The clock advances by the timeout of each poll that finds no event, and by a microsecond for any
// other poll. A process that the host does not schedule for a while therefore misses no deadline.
#pragma once

#include <stdatomic.h>

#include "lib/base/check.h"
#include "lib/os/os.h"

struct os_fake_clock {
    struct os os;
    struct os_ops ops;
    _Atomic uint64_t now_ns;
};

static inline uint64_t os_fake_clock_mono_ns(struct os *os)
{
    return atomic_load(&CONTAINER_OF(os, struct os_fake_clock, os)->now_ns);
}

static inline int os_fake_clock_poll_wait(struct os *os, int poll_fd, struct os_event *out,
                                          int count, int64_t timeout_ns)
{
    int found = os_posix()->ops->poll_wait(os, poll_fd, out, count, timeout_ns);
    atomic_fetch_add(&CONTAINER_OF(os, struct os_fake_clock, os)->now_ns,
                     found == 0 && timeout_ns > 0 ? (uint64_t)timeout_ns : 1000);
    return found;
}

/* Returns a table with the real clock, which os_fake_clock_start() replaces. */
static inline struct os *os_fake_clock_init(struct os_fake_clock *clock)
{
    clock->ops = *os_posix()->ops;
    clock->os.ops = &clock->ops;
    return &clock->os;
}

/* The simulated time begins at the real one, so that timers that are already set stay valid. */
static inline void os_fake_clock_start(struct os_fake_clock *clock)
{
    atomic_store(&clock->now_ns, clock->ops.mono_ns(&clock->os));
    clock->ops.mono_ns = os_fake_clock_mono_ns;
    clock->ops.poll_wait = os_fake_clock_poll_wait;
}
