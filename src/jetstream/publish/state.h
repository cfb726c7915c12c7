// The state of a stream's publishes, from their arrival until they are in a batch.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/retention/limits.h"

/* The cached last values of a counter stream. */
struct jetstream_counters {
    struct map by_subject;
    struct list used; /* most recently used first */
    size_t size;      /* bytes */
    struct jetstream_wait wait;
};

/* A message that was published on a subject of the stream. */
struct jetstream_publish {
    struct buf_range payload;
    uint32_t header_size;
    bool has_ref; /* holds a reference to payload.buf; else a later inbox entry does */
    struct slice subject;
    struct bus_reply reply;
    bool is_internal;        /* published by the server, not by a client */
    bool is_denied;          /* the publisher may not write to the stream */
    struct bus_trace *trace; /* NULL if not traced */
};

/* Memory for the published messages that the server changes. It is freed when the inbox is empty.
 */
struct jetstream_rewrites {
    struct text text; /* for the message that is being changed */
    struct buf *buf;  /* a reference, or NULL; shared by small messages */
    size_t used;      /* bytes of buf */
};

/* The appends of a stream's delete markers. */
struct jetstream_markers {
    unsigned batch_count; /* in flight */
    enum err refusal;     /* of the latest batch, until expiry has learned of it */
    size_t reserve_size;  /* taken from the disk's reserve since a batch last did without it */
    bool needs_reserve;   /* for the next batch, because a full disk has refused the last */
    bool were_last;       /* no other batch has been sent since */
};

/* The subscription for one subject of a stream. */
struct jetstream_subject_service {
    struct bus_service service;
    struct jetstream_stream *stream;
};

struct jetstream_publishing {
    struct jetstream_stream *stream;
    struct jetstream_publish *inbox;
    size_t inbox_count;
    size_t inbox_capacity;
    size_t inbox_size;              /* bytes of payload */
    struct core_task task;          /* checks and appends the inbox */
    struct jetstream_batch *queued; /* sent, but neither accepted by the log nor rolled back */
    struct jetstream_rewrites rewrites;
    struct core_timer ids_timer; /* expires the message ids while the stream is idle */
    struct list atomic_batches;  /* struct jetstream_atomic_batch: uncommitted batches */
    size_t atomic_count;
    struct jetstream_stored_ids *stored_ids; /* belongs to the store of a local stream; or NULL */
    struct map fast_batches;                 /* struct jetstream_fast_batch, by id */
    struct jetstream_counters counters;
    struct core_timer schedule_timer;
    struct jetstream_wait schedule_wait;
    struct subject_transform republish; /* valid if has_republish */
    bool has_republish;
    bool is_republish_denied; /* the stream's creator may not republish */
    struct list copies;       /* to republish once their messages are durable */
    struct jetstream_markers markers;
};
