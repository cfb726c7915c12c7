// Takes a consumer back to the removed messages that a failed write returns to its stream.
// SPDX-License-Identifier: Apache-2.0
//
// A message leaves the index before the cause of its removal is on disk. Consumers do not wait for
// that, because one that lags behind a busy stream would wait forever.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct jetstream_consumer;

/* The causes of removals, up to some moment. */
struct jetstream_undo_mark {
    uint64_t seq;     /* the stream's last message, which may have displaced others */
    uint64_t request; /* the number of deletions and purges */
};

/* The removals of a stream that a failure may undo. Expiries and removals by retention policy are
 * not among them, because the stream repeats those. */
struct jetstream_undo_removals {
    struct jetstream_undo_mark latest;
    struct jetstream_undo_mark stored; /* may lag behind the disk */
    uint64_t first_seq;                /* the messages are in [first_seq, end_seq) */
    uint64_t end_seq;
};

static inline bool jetstream_undo_covers(struct jetstream_undo_mark stored,
                                         struct jetstream_undo_mark mark)
{
    return mark.seq <= stored.seq && mark.request <= stored.request;
}

/* Makes the consumer log the steps in which it passes these removals, which must outlive it. */
void jetstream_undo_attach(struct jetstream_consumer *consumer,
                           const struct jetstream_undo_removals *removals);
/* Logs the start position of a new consumer. */
void jetstream_undo_created(struct jetstream_consumer *consumer);
/* Returns what must be on disk before the consumer's state may be. */
struct jetstream_undo_mark jetstream_undo_needed(const struct jetstream_consumer *consumer);
/* Frees the steps that can no longer be undone. */
void jetstream_undo_trim(struct jetstream_consumer *consumer);
/* Returns to the first step that `kept` does not cover, so that the deliveries since then are
 * repeated. Afterwards the consumer can only be truncated, encoded and freed. */
void jetstream_undo_apply(struct jetstream_consumer *consumer, struct jetstream_undo_mark kept);
