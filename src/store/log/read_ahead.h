// Reads ahead for a reader of a backlog, so that it does not wait for the disk in each fetch.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/segment.h"
#include "store/log/store_log.h"

/* The batches that a core has read ahead, or is reading. */
struct log_ahead {
    struct list spans;
    size_t size; /* of their buffers */
    struct core_timer timer;
};

/* The start of a batch in a segment. */
struct read_place {
    uint32_t position;
    int64_t offset;
};

void read_ahead_init(struct log_core *home);
/* Frees the batches that were read ahead. Reads in progress continue. */
void read_ahead_drop(struct log_core *home);
/* The reader of a completed read will soon want that many bytes from the place `next`. The
 * segment's file must be open. */
void read_ahead(struct store_log *log, const struct store_read *read, struct segment *segment,
                struct read_place next, uint32_t size);
/* Serves a read from the batches that were read ahead. ERR_NOT_FOUND: there are none for it.
 * ERR_AGAIN: the read waits for read_wake(). ERR_BUSY: out of memory. */
enum err read_ahead_take(struct store_log *log, struct store_read *read, struct segment *segment);
