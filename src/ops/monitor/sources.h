// Types that the server shares with the monitor: reload waiters and schema registry counters.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>

#include "lib/base/metrics.h"

/* A caller that waits for the result of a reload. */
struct monitor_reload_waiter {
    struct monitor_reload_waiter *next;
    void (*done)(struct monitor_reload_waiter *wait, bool is_loaded); /* core 0 */
};

/* Written by core 0. */
struct monitor_registry_metrics {
    struct histogram times;          /* request latency in nanoseconds */
    struct metric_counter errors[3]; /* responses with status 3xx, 4xx, 5xx */
};
