// The most recent warnings and errors of the log, kept in memory for monitoring.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "lib/base/slice.h"

enum monitor_log_ring_limit {
    MONITOR_LOG_RING_LINES = 128,
    MONITOR_LOG_RING_SIZE_MAX = 512, /* longer lines are truncated with "..." */
    MONITOR_LOG_RING_WORDS = MONITOR_LOG_RING_SIZE_MAX / 8,
};

/* Any thread may write and read. A reader skips a line that is being overwritten. */
struct monitor_log_ring {
    _Atomic uint32_t next;
    struct monitor_log_ring_line {
        _Atomic uint32_t version; /* odd while being written */
        _Atomic uint32_t size;
        _Atomic uint64_t words[MONITOR_LOG_RING_WORDS];
    } lines[MONITOR_LOG_RING_LINES];
};

/* Stores the line if it is a warning or an error. */
void monitor_log_ring_add(struct monitor_log_ring *recent, struct slice line);

struct monitor_log_ring_entry {
    struct slice time; /* "2026-01-02T03:04:05.678Z" */
    struct slice level;
    struct slice room;
    struct slice text;
};
/* Gets a line; index 0 is the newest. memory (MONITOR_LOG_RING_SIZE_MAX bytes) backs the entry.
 * Returns false if the line does not exist or was just overwritten. */
bool monitor_log_ring_get(const struct monitor_log_ring *recent, uint32_t index, uint8_t *memory,
                          struct monitor_log_ring_entry *out);
