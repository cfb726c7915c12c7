// The most recent warnings and errors of the log, kept in memory for monitoring.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "base/slice.h"

enum server_log_ring_limit {
    SERVER_LOG_RING_LINES = 128,
    SERVER_LOG_RING_SIZE_MAX = 512, /* longer lines are truncated with "..." */
    SERVER_LOG_RING_WORDS = SERVER_LOG_RING_SIZE_MAX / 8,
};

/* Any thread may write and read. A reader skips a line that is being overwritten. */
struct server_log_ring {
    _Atomic uint32_t next;
    struct server_log_ring_line {
        _Atomic uint32_t version; /* odd while being written */
        _Atomic uint32_t size;
        _Atomic uint64_t words[SERVER_LOG_RING_WORDS];
    } lines[SERVER_LOG_RING_LINES];
};

/* Stores the line if it is a warning or an error. */
void server_log_ring_add(struct server_log_ring *recent, struct slice line);

struct server_log_ring_entry {
    struct slice time; /* "2026-01-02T03:04:05.678Z" */
    struct slice level;
    struct slice room;
    struct slice text;
};
/* Gets a line; index 0 is the newest. memory (SERVER_LOG_RING_SIZE_MAX bytes) backs the entry.
 * Returns false if the line does not exist or was just overwritten. */
bool server_log_ring_get(const struct server_log_ring *recent, uint32_t index, uint8_t *memory,
                         struct server_log_ring_entry *out);
