// Handles the messages published to a stream: checks them in order, acknowledges them once durable.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/publish/state.h"

enum jetstream_publish_limit {
    JETSTREAM_PUBLISH_BATCH_SIZE = 64 << 10, /* bytes collected into one batch */
    JETSTREAM_PUBLISH_BATCH_COUNT = 256,     /* bounds the records that a get must skip */
    JETSTREAM_PUBLISH_FULL_SIZE = 8 << 20,   /* bytes not yet durable: publishers wait */
    JETSTREAM_PUBLISH_SIZE_MAX = 128 << 20,  /* bytes not yet durable: messages are rejected */
};

/* The bus_service.may_receive callback for a stream's subjects. */
bool jetstream_publish_may_receive(const struct bus_service *service,
                                   const struct bus_message *message);
/* The bus_service.receive callback for a stream's subjects. */
bool jetstream_publish_receive(struct bus_service *service, struct bus_message *message);
/* The same for a stream that the caller has found. */
bool jetstream_publish_take(struct jetstream_stream *stream, struct bus_message *message);
/* Resumes pending publishes after the stream has opened or its log has room again. */
void jetstream_publish_resume(struct jetstream_stream *stream);
/* Counts the stream's size. Its claim of storage ends, unless a batch waits for the log. */
void jetstream_publish_settle(struct jetstream_stream *stream);
/* Stores a message from the server itself. text holds its subject, headers and payload, in that
 * order. Returns false if out of memory. */
NODISCARD bool jetstream_publish_internal(struct jetstream_stream *stream, const struct text *text,
                                          size_t subject_size, size_t header_size);
/* Whether a batch may be sent now. */
bool jetstream_publish_is_ready(const struct jetstream_stream *stream);
/* Expires the message ids that are older than the stream's duplicate window. */
void jetstream_publish_expire(struct jetstream_stream *stream);
/* Rejects all pending publishes, because the stream is closed or cannot be read. */
void jetstream_publish_refuse_all(struct jetstream_stream *stream,
                                  const struct jetstream_api_error *api_error);
/* Responds with status 503 to all pending publishes of a cluster stream. */
void jetstream_publish_decline_all(struct jetstream_stream *stream);
/* Moves the pending publishes of a closed stream to its successor, which has none. */
void jetstream_publish_move(struct jetstream_publishing *from, struct jetstream_publishing *to);
void jetstream_publish_init(struct jetstream_stream *stream);
void jetstream_publish_deinit(struct jetstream_stream *stream);
