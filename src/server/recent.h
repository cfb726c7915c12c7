// The most recent warnings and errors of the log, kept in memory for monitoring.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "base/slice.h"

enum server_recent_limit {
    SERVER_RECENT_LINES = 128,
    SERVER_RECENT_SIZE_MAX = 512, /* longer lines are truncated with "..." */
    SERVER_RECENT_WORDS = SERVER_RECENT_SIZE_MAX / 8,
};

/* Any thread may write and read. A reader skips a line that is being overwritten. */
struct server_recent {
    _Atomic uint32_t next;
    struct server_recent_line {
        _Atomic uint32_t version; /* odd while being written */
        _Atomic uint32_t size;
        _Atomic uint64_t words[SERVER_RECENT_WORDS];
    } lines[SERVER_RECENT_LINES];
};

/* Stores the line if it is a warning or an error. */
void server_recent_add(struct server_recent *recent, struct slice line);

struct server_recent_entry {
    struct slice time; /* "2026-01-02T03:04:05.678Z" */
    struct slice level;
    struct slice room;
    struct slice text;
};
/* Gets a line; index 0 is the newest. memory (SERVER_RECENT_SIZE_MAX bytes) backs the entry.
 * Returns false if the line does not exist or was just overwritten. */
bool server_recent_get(const struct server_recent *recent, uint32_t index, uint8_t *memory,
                       struct server_recent_entry *out);
