// A consumer's unacknowledged messages, ordered by sequence, by deadline and for redelivery.
// SPDX-License-Identifier: Apache-2.0
//
// This is a pure data structure. First deliveries happen in sequence order, and most
// acknowledgements arrive in delivery order, so the messages form one array that grows at the end
// and shrinks at the start. For messages delivered once, array order is also deadline order; only a
// message whose deadline has changed needs a timer.
#pragma once

#include "jetstream/consumer/changes.h"
#include "lib/base/budget.h"
#include "lib/base/err.h"

struct jetstream_unacked_message {
    uint64_t seq;
    uint64_t consumer_seq; /* consumer sequence of the first delivery */
    int64_t sent_ns;       /* when the ack wait began, usually the last delivery */
    uint32_t count;        /* delivery count; 0: acknowledged */
    uint32_t ticket : 31;  /* ticket in the redelivery queue; 0: not queued */
    uint32_t has_timer : 1;
};

struct jetstream_unacked {
    struct budget *budget; /* may be NULL */
    struct jetstream_unacked_message *messages;
    size_t capacity;
    size_t first; /* the messages are in [first, end) */
    size_t end;
    size_t fifo;        /* from this index on, the messages without a timer are in deadline order */
    size_t count;       /* messages */
    size_t redelivered; /* messages delivered more than once */
    const int64_t *waits;        /* ack wait by delivery count; 0: forever */
    size_t wait_count;           /* at least 1 */
    struct unacked_item *timers; /* a binary heap; may hold stale items */
    size_t timer_count;
    size_t timer_capacity;
    struct unacked_item *queue; /* the redelivery queue; may hold stale items */
    size_t queue_first;
    size_t queue_end;
    size_t queue_capacity;
    size_t queued; /* messages queued for redelivery */
    uint32_t ticket;
    bool is_loading; /* set by the owner while it adds stored messages */
    struct jetstream_changes changes;
};

/* `waits` is borrowed. */
void jetstream_unacked_init(struct jetstream_unacked *unacked, struct budget *budget,
                            const int64_t *waits, size_t wait_count);
void jetstream_unacked_deinit(struct jetstream_unacked *unacked);
/* Removes all messages. */
void jetstream_unacked_clear(struct jetstream_unacked *unacked);
void jetstream_unacked_set_waits(struct jetstream_unacked *unacked, const int64_t *waits,
                                 size_t wait_count);

/* Moves all deadlines by delta_ns. */
void jetstream_unacked_shift(struct jetstream_unacked *unacked, int64_t delta_ns);

/* Reserves space so that one jetstream_unacked_add() or _resend() cannot fail. */
NODISCARD bool jetstream_unacked_reserve(struct jetstream_unacked *unacked);
/* Reserves space for `count` calls of jetstream_unacked_add(). */
NODISCARD bool jetstream_unacked_reserve_new(struct jetstream_unacked *unacked, size_t count);
/* Records a first delivery. `seq` must be greater than all earlier ones. */
void jetstream_unacked_add(struct jetstream_unacked *unacked, uint64_t seq, uint64_t consumer_seq,
                           int64_t now_ns);
/* Records a redelivery. */
void jetstream_unacked_resend(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message, int64_t now_ns);
/* Undoes the last redelivery, which did not take place, and queues the message again. */
void jetstream_unacked_unsend(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message);
/* Adds a message from durable state. Call it in sequence order, or reorder the messages next. */
enum err jetstream_unacked_restore(struct jetstream_unacked *unacked,
                                   const struct jetstream_unacked_message *message, bool is_queued);
void jetstream_unacked_reorder(struct jetstream_unacked *unacked);

/* Returns NULL if not found. Message pointers are valid until the next message is added. */
struct jetstream_unacked_message *jetstream_unacked_find(const struct jetstream_unacked *unacked,
                                                         uint64_t seq);
/* Returns the message with the lowest sequence. */
struct jetstream_unacked_message *jetstream_unacked_first(const struct jetstream_unacked *unacked);
/* Returns the next message in sequence order. */
struct jetstream_unacked_message *
jetstream_unacked_next(const struct jetstream_unacked *unacked,
                       const struct jetstream_unacked_message *message);
void jetstream_unacked_remove(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message);

/* Restarts the ack wait as if the message had been delivered at sent_ns. */
enum err jetstream_unacked_touch(struct jetstream_unacked *unacked,
                                 struct jetstream_unacked_message *message, int64_t sent_ns);
/* Appends the message to the redelivery queue, unless it is already queued. */
enum err jetstream_unacked_enqueue(struct jetstream_unacked *unacked,
                                   struct jetstream_unacked_message *message);
/* Sorts the last `count` messages of the redelivery queue by sequence. */
void jetstream_unacked_sort(struct jetstream_unacked *unacked, size_t count);
/* Returns the next message to redeliver. */
struct jetstream_unacked_message *jetstream_unacked_peek_queue(struct jetstream_unacked *unacked);
/* Returns a message whose deadline has passed. The same message is returned until it is removed,
 * touched or queued for redelivery. */
struct jetstream_unacked_message *jetstream_unacked_due(struct jetstream_unacked *unacked,
                                                        int64_t now_ns);
/* Returns the earliest deadline, or INT64_MAX if there is none. */
int64_t jetstream_unacked_deadline(struct jetstream_unacked *unacked);
