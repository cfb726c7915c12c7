// Messages on their way to a stream's log, and the answers to their publishers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/asked.h"
#include "jetstream/state.h"
#include "record/build.h"

/* A message. Subject, reply and batch id lie in buf. */
struct jetstream_item {
    struct jetstream_asked asked;
    struct slice subject;
    struct slice reply; /* null: no answer */
    uint32_t header_size;
    uint32_t payload_size;
    struct buf *buf;
    const uint8_t *content; /* headers and payload, in buf */
    uint64_t seq;           /* of a repeat's original */
    bool is_repeat;
    bool is_fast;      /* of a fast batch */
    bool is_own;       /* of the server, not of a client */
    bool is_rewritten; /* the item has a reference of buf */
};

/* What a batch keeps of an item until the publisher is answered. */
struct jetstream_batched {
    struct slice subject;
    struct slice reply;
    struct buf *buf; /* a reference; NULL: an earlier message of the batch has it */
    const uint8_t *content;
    uint32_t header_size;
    uint32_t payload_size;
    uint64_t seq;   /* once it is appended; of the original for a repeat */
    uint32_t asked; /* with headers: index in the batch's askeds */
    bool is_repeat;
    bool is_lost; /* there was no memory to know it */
    bool is_fast;
};

struct jetstream_bookmark;

/* Messages on their way to the log. */
struct jetstream_batch {
    struct broker_append append;
    struct jetstream_stream *stream; /* a reference */
    struct build build;
    struct jetstream_batched *items;
    size_t count;
    size_t capacity;
    struct jetstream_asked *askeds; /* of the items with headers */
    size_t asked_count;
    size_t asked_capacity;
    struct buf *buf;    /* that was referenced last */
    bool is_atomic;     /* the items are an atomic batch of a client */
    size_t stored;      /* items that are no repeats */
    uint64_t first_seq; /* 0: the log has not taken it */
    size_t size;
    uint32_t plain_size_max; /* of a message without headers that has passed the checks */
    struct jetstream_bookmark *bookmark; /* of the source that it was copied from; NULL: none */
    uint64_t bookmark_seq;               /* of the source's last message in it */
    bool is_undone;
};

/* size_max: limit on the record batch. count: messages that are expected; 0: not known. NULL: no
 * memory. */
struct jetstream_batch *jetstream_batch_new(struct jetstream_stream *stream, size_t size_max,
                                            size_t count);
/* Its message id counts from now on, so that a repeat in the same batch is seen. */
NODISCARD enum err jetstream_batch_add(struct jetstream_batch *batch,
                                       const struct jetstream_item *item);
/* The same for a message without headers that is no fast one, right behind another such message.
 * False: not added, and jetstream_batch_add() decides. */
NODISCARD bool jetstream_batch_add_plain(struct jetstream_batch *batch,
                                         const struct jetstream_publish *publish);
/* Gives the item other headers and another payload, whose bytes follow each other. False: no
 * memory.
 */
NODISCARD bool jetstream_batch_rewrite(struct jetstream_item *item, struct slice content,
                                       size_t header_size);
/* After the item was added, or refused. */
void jetstream_batch_release(struct jetstream_item *item);
/* Gives the batch to the log, which takes it at once: then the index has its messages. */
void jetstream_batch_send(struct jetstream_batch *batch);
/* Frees a batch that shall not be sent; nobody is answered. */
void jetstream_batch_drop(struct jetstream_batch *batch);
/* The log has an own batch, with these offsets. */
void jetstream_batch_appended(struct jetstream_stream *stream, const struct broker_append *append);
/* Adds the members of a publish acknowledgement that come before its sequence. */
void jetstream_batch_begin_answer(const struct jetstream_stream *stream, struct text *out);
/* No effect without a reply subject or where the stream does not acknowledge. */
void jetstream_batch_answer(struct jetstream_stream *stream, struct slice reply,
                            const struct text *text);
void jetstream_batch_refuse(struct jetstream_stream *stream, struct slice reply,
                            const struct jetstream_fault *fault);
/* Refuses it for want of memory or because it is too large. */
void jetstream_batch_fail(struct jetstream_stream *stream, const struct jetstream_item *item,
                          enum err err);
