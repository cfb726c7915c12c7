// The free space of the disk, as measured and as estimated between two measurements.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"

struct log_core;
struct store;

/* Of one core, which alone writes it. The counters only grow. */
struct log_space_use {
    _Atomic uint64_t charged_bytes; /* that its writes may need */
    _Atomic uint64_t settled_bytes; /* the charges that a measurement would see */
    uint64_t checked_bytes;         /* charged_bytes at the last comparison with the reserve */
};

struct log_space {
    struct core_work work; /* belongs to the core that has set is_measuring */
    _Atomic bool is_measuring;
    _Atomic int64_t charged_max;   /* the charges of all cores at which no byte is free */
    _Atomic int64_t measured_room; /* log_space_room() after the last measurement */
};

void log_space_init(struct log_space *space);
/* Starts a measurement, unless one is running. */
void log_space_measure(struct log_core *home);
/* Returns the bytes that are certainly free when all accepted batches are written. Any core. */
int64_t log_space_room(const struct store *store);
/* Whether a batch of this size would leave this part of the reserve free. Any core. */
bool log_space_leaves(const struct store *store, uint64_t batch_size, unsigned eighths);
#define LOG_SPACE_KEPT_FROM_RECORDS 3 /* for small batches of the server's own state */
#define LOG_SPACE_KEPT_FROM_STATE   1 /* for deletions, and for a controller on the same disk */
/* Counts an accepted batch. The disk may be full afterwards. */
void log_space_charge(struct log_core *home, uint64_t batch_size);
/* Counts space that a file allocates ahead of its writes, or returns false if space is scarce. */
bool log_space_preallocate(struct log_core *home, uint64_t size);
/* Whether a journal that has stopped at the reserve can still take the batches that are queued. */
bool log_space_covers_queue(const struct log_core *home);
/* Call between two commits of the core's journal. */
void log_space_settle(struct log_core *home);
