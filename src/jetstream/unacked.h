// A consumer's unacknowledged messages: by sequence, by deadline and in order of redelivery; pure.
// SPDX-License-Identifier: Apache-2.0
//
// First deliveries come in order of sequence, and most acknowledgements in order of delivery. So
// the messages are one array that grows at its end and shrinks at its start. A message delivered
// once waits for its deadline by its place in that array alone; only a message whose time was
// changed costs a timer.
#pragma once

#include "base/budget.h"
#include "base/err.h"

struct jetstream_unacked_message {
    uint64_t seq;
    uint64_t consumer_seq; /* of the first delivery */
    int64_t sent_ns;       /* the last delivery, or what stands for it */
    uint32_t count;        /* of deliveries; 0: acknowledged */
    uint32_t place : 31;   /* among those to be delivered again; 0: not there */
    uint32_t has_timer : 1;
};

struct jetstream_unacked {
    struct budget *budget; /* NULL: none */
    struct jetstream_unacked_message *messages;
    size_t capacity;
    size_t first; /* index of the lowest message, and the end */
    size_t end;
    size_t line;                 /* those without timer from here on wait in order of deadline */
    size_t count;                /* messages */
    size_t redelivered;          /* messages with more than one delivery */
    const int64_t *waits;        /* until redelivery, by number of deliveries; 0: for ever */
    size_t wait_count;           /* at least 1 */
    struct unacked_item *timers; /* a binary heap; may hold obsolete ones */
    size_t timer_count;
    size_t timer_capacity;
    struct unacked_item *queue; /* to be delivered again; may hold obsolete ones */
    size_t queue_first;
    size_t queue_end;
    size_t queue_capacity;
    size_t queued; /* messages to be delivered again */
    uint32_t place;
};

/* waits are borrowed. */
void jetstream_unacked_init(struct jetstream_unacked *unacked, struct budget *budget,
                            const int64_t *waits, size_t wait_count);
void jetstream_unacked_deinit(struct jetstream_unacked *unacked);
/* Forgets all messages. */
void jetstream_unacked_clear(struct jetstream_unacked *unacked);
void jetstream_unacked_set_waits(struct jetstream_unacked *unacked, const int64_t *waits,
                                 size_t wait_count);

/* Room for one jetstream_unacked_add() or _resend(), which cannot fail then. */
NODISCARD bool jetstream_unacked_reserve(struct jetstream_unacked *unacked);
/* Room for count calls of jetstream_unacked_add(). */
NODISCARD bool jetstream_unacked_reserve_new(struct jetstream_unacked *unacked, size_t count);
/* The first delivery of a message; seq is greater than all before. */
void jetstream_unacked_add(struct jetstream_unacked *unacked, uint64_t seq, uint64_t consumer_seq,
                           int64_t now_ns);
/* Another delivery. */
void jetstream_unacked_resend(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message, int64_t now_ns);
/* The last delivery did not take place: the message is to be delivered again. */
void jetstream_unacked_unsend(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message);
/* A message from a durable state, in order of seq. */
NODISCARD enum err jetstream_unacked_restore(struct jetstream_unacked *unacked,
                                             const struct jetstream_unacked_message *message,
                                             bool is_queued);

/* Messages are valid until the next one is added. NULL: none. */
struct jetstream_unacked_message *jetstream_unacked_find(const struct jetstream_unacked *unacked,
                                                         uint64_t seq);
/* The lowest sequence. */
struct jetstream_unacked_message *jetstream_unacked_first(const struct jetstream_unacked *unacked);
/* The next one in order of seq. */
struct jetstream_unacked_message *
jetstream_unacked_next(const struct jetstream_unacked *unacked,
                       const struct jetstream_unacked_message *message);
void jetstream_unacked_remove(struct jetstream_unacked *unacked,
                              struct jetstream_unacked_message *message);

/* The message waits as if it had been delivered at sent_ns. */
NODISCARD enum err jetstream_unacked_touch(struct jetstream_unacked *unacked,
                                           struct jetstream_unacked_message *message,
                                           int64_t sent_ns);
/* The message is to be delivered again, behind the others; no effect when it is already. */
NODISCARD enum err jetstream_unacked_again(struct jetstream_unacked *unacked,
                                           struct jetstream_unacked_message *message);
/* Puts the last count messages to be delivered again in order of seq. */
void jetstream_unacked_sort(struct jetstream_unacked *unacked, size_t count);
/* The next message to be delivered again. */
struct jetstream_unacked_message *jetstream_unacked_wanted(struct jetstream_unacked *unacked);
/* A message whose deadline has passed; the same one until it is removed, touched or delivered
 * again. */
struct jetstream_unacked_message *jetstream_unacked_due(struct jetstream_unacked *unacked,
                                                        int64_t now_ns);
/* The earliest deadline; INT64_MAX: none. */
int64_t jetstream_unacked_deadline(struct jetstream_unacked *unacked);
