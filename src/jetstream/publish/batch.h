// Batches of messages being appended to a stream's log, and the replies to their publishers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/publish_headers.h"
#include "jetstream/publish/state.h"
#include "lib/record/build.h"

/* A published message. Its subject, reply subject and batch id point into buf. */
struct jetstream_batch_item {
    struct jetstream_publish_headers headers;
    struct slice subject;
    struct bus_reply reply; /* null if no reply is expected */
    uint32_t header_size;
    uint32_t payload_size;
    struct buf *buf;
    const uint8_t *content; /* headers and payload, in buf */
    uint64_t seq;           /* for a duplicate: sequence of the original */
    bool is_duplicate;
    bool is_fast;      /* belongs to a fast batch */
    bool is_internal;  /* published by the server, not by a client */
    bool is_rewritten; /* the item holds a reference to buf */
};

/* The part of an item that a batch keeps until it replies to the publisher. */
struct jetstream_batch_entry {
    struct slice subject;
    struct bus_reply reply;
    struct buf *buf; /* a reference; NULL if an earlier message holds it */
    const uint8_t *content;
    uint32_t header_size;
    uint32_t payload_size;
    uint64_t seq;    /* set by the append; for a duplicate, the original's sequence */
    uint32_t detail; /* index in the batch's refusals, or in parsed_headers if there are headers */
    bool is_duplicate;
    bool is_refused;
    bool is_lost; /* could not be indexed: out of memory */
    bool is_fast;
};

struct jetstream_source_position;

/* Messages that are appended to the log as one record batch. */
struct jetstream_batch {
    struct broker_append append;
    struct jetstream_stream *stream; /* a reference */
    struct build build;
    struct jetstream_batch_entry *items;
    size_t count;
    size_t capacity;
    struct jetstream_publish_headers
        *parsed_headers; /* parsed headers of the items that have any */
    size_t parsed_count;
    size_t parsed_capacity;
    struct jetstream_api_error *refusals; /* errors of the items that are refused */
    size_t refusal_count;
    size_t refusal_capacity;
    struct arena arena;   /* for the record that is being added */
    struct buf *buf;      /* the buffer referenced last */
    bool is_atomic;       /* the items are a client's atomic batch */
    size_t stored;        /* number of items that are neither duplicates nor refused */
    uint64_t stored_size; /* the sum of their jetstream_stream_size() */
    uint64_t start_seq;   /* the stream's next_seq before it; earlier originals are durable */
    uint64_t first_seq;   /* 0 until the log accepts the batch */
    size_t size;
    struct jetstream_source_position *position; /* position in the source copied from, or NULL */
    uint64_t position_seq;                      /* origin sequence of the last message */
    uint64_t sent_ns;
    bool is_undone;
    bool has_markers; /* the items are delete markers: markers.h */
};

static inline bool jetstream_batch_is_stored(const struct jetstream_batch_entry *item)
{
    return !item->is_duplicate && !item->is_refused;
}

/* Returns the parsed headers of an item that is not refused. */
const struct jetstream_publish_headers *
jetstream_batch_headers(const struct jetstream_batch *batch,
                        const struct jetstream_batch_entry *item);
/* Sets the item's seq and is_duplicate from the message ids of the stream, including those of the
 * batch that is being collected. */
void jetstream_batch_find_original(const struct jetstream_stream *stream,
                                   struct jetstream_batch_item *item);

/* size_max limits the record batch. count is the expected number of messages, or 0 if unknown.
 * Returns NULL if out of memory. */
struct jetstream_batch *jetstream_batch_new(struct jetstream_stream *stream, size_t size_max,
                                            size_t count);
/* Adds a message. Its id is recorded at once, so that a duplicate in the same batch is detected. */
enum err jetstream_batch_add(struct jetstream_batch *batch,
                             const struct jetstream_batch_item *item);
/* Adds a message that was rejected because of the messages before it. The publisher gets api_error
 * once those are durable, or the error of the batch if they are not stored. */
void jetstream_batch_add_refused(struct jetstream_batch *batch,
                                 const struct jetstream_batch_item *item,
                                 const struct jetstream_api_error *api_error);
/* Returns size bytes with a new reference to their buffer, which is NULL if out of memory. If
 * rewrites is NULL, the buffer is not shared. */
struct buf_range jetstream_batch_rewrites_get(struct jetstream_rewrites *rewrites, size_t size);
void jetstream_batch_rewrites_clear(struct jetstream_rewrites *rewrites);
/* Replaces the item's headers and payload with content, which holds both. rewrites may be NULL.
 * Returns false if out of memory. */
NODISCARD bool jetstream_batch_rewrite(struct jetstream_batch_item *item, struct slice content,
                                       size_t header_size, struct jetstream_rewrites *rewrites);
/* Releases a rewritten item's buffer. Call it after the item was added or rejected. */
void jetstream_batch_release(struct jetstream_batch_item *item);
/* Appends the batch to the log. When the call returns, its messages are in the index, or it has
 * failed, or it is stream->publishing->queued. */
void jetstream_batch_send(struct jetstream_batch *batch);
/* Frees a batch without appending it or replying to its publishers. */
void jetstream_batch_drop(struct jetstream_batch *batch);
/* Called before any append is indexed. If another batch was queued before it, that has failed. */
void jetstream_batch_dequeue(struct jetstream_stream *stream, const struct broker_append *append);
/* Indexes a batch from jetstream_batch_send() once the log has assigned its offsets. */
void jetstream_batch_appended(struct jetstream_stream *stream, const struct broker_append *append);
/* Appends the JSON members of a PubAck that precede the sequence. */
void jetstream_batch_begin_puback(const struct jetstream_stream *stream, struct text *out);
/* Sends a reply. Does nothing without a reply subject, or if the stream has no_ack set. */
void jetstream_batch_reply_now(struct jetstream_stream *stream, struct bus_reply reply,
                               struct slice text);
/* Replies with error 10008, after which a message may or may not be stored. */
void jetstream_batch_unavailable(struct jetstream_stream *stream, struct bus_reply reply);
/* Like jetstream_batch_reply_now(), but a cluster stream waits until the reply is linearizable. */
void jetstream_batch_reply(struct jetstream_stream *stream, struct bus_reply reply,
                           const struct text *text);
void jetstream_batch_refuse(struct jetstream_stream *stream, struct bus_reply reply,
                            const struct jetstream_api_error *api_error);
/* Rejects a message that is too large or for which there is no memory. */
void jetstream_batch_fail(struct jetstream_stream *stream, const struct jetstream_batch_item *item,
                          enum err err);
