// Finds streams, counts their references, and reports whether they can serve.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/publish_headers.h"
#include "jetstream/index/index.h"
#include "jetstream/stream/state.h"

/* Gets each timer of a part of a stream. */
typedef void (*jetstream_timer_fn)(void *arg, struct core_timer *timer);

struct jetstream_stream *jetstream_stream_ref(struct jetstream_stream *stream);
void jetstream_stream_unref(struct jetstream_stream *stream);

/* Returns NULL if the account has no stream with this name. */
struct jetstream_stream *jetstream_stream_find(const struct jetstream_account *account,
                                               struct slice name);
/* Returns the next stream in name order. */
struct jetstream_stream *jetstream_stream_after(const struct jetstream_account *account,
                                                struct slice name);
/* Whether the log is missing or has failed. */
bool jetstream_stream_is_offline(const struct jetstream_stream *stream);
/* Whether the stream is open, or is a follower with an index. */
bool jetstream_stream_is_running(const struct jetstream_stream *stream);
/* Whether the stream's contents are up to date. Until then, requests and consumers wait. */
bool jetstream_stream_is_available(const struct jetstream_stream *stream);
/* Requeues the requests that wait for the stream. */
void jetstream_stream_requeue(struct jetstream_stream *stream);
/* Requeues the request; its handler runs again from the start. */
void jetstream_stream_request_retry(struct jetstream_request *request);

/* Whether the stream's subject transform applies. It does not to a subject with wildcards, whose
 * rollup could then remove messages that came from other subjects. */
bool jetstream_stream_transforms(const struct jetstream_stream *stream, struct slice subject);

/* Returns the size that a message counts towards the stream's max_bytes. */
static inline uint32_t jetstream_stream_size(const struct jetstream_stream *stream,
                                             size_t subject_size, size_t header_size,
                                             size_t payload_size)
{
    return stream->config->storage == JETSTREAM_STORAGE_MEMORY
               ? jetstream_index_size_memory(subject_size, header_size, payload_size)
               : jetstream_index_size(subject_size, header_size, payload_size);
}

/* Returns the partition with the messages, or NULL for a replica between two terms. */
static inline struct broker_partition *
jetstream_stream_partition(const struct jetstream_stream *stream)
{
    return stream->store->partition(stream);
}

/* Whether the store holds back work for one of these reasons (enum jetstream_store_hold). */
static inline bool jetstream_stream_is_held(const struct jetstream_stream *stream, unsigned reasons)
{
    return stream->store->holds && (stream->store->holds(stream) & reasons);
}

/* Returns the reason for a publisher. */
static inline const char *jetstream_stream_error_text(const struct jetstream_stream *stream,
                                                      enum err err)
{
    return err == ERR_MOVED && stream->store->moved_text ? stream->store->moved_text
                                                         : err_text(err);
}

/* A message that has been appended to the log. */
struct jetstream_stored_message {
    uint64_t seq;
    int64_t time_ms;
    struct slice subject;
    struct slice header;
    struct slice payload;
    const struct jetstream_publish_headers *headers;
};
