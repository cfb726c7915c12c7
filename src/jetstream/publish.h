// Publishes on the subjects of a stream: checked in order, acknowledged when durable.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/state.h"

enum jetstream_publish_limit {
    JETSTREAM_PUBLISH_BATCH_SIZE = 64 << 10, /* limit on gathering messages */
    JETSTREAM_PUBLISH_BATCH_COUNT = 256,     /* the first get passes the messages before its own */
    JETSTREAM_PUBLISH_FULL_SIZE = 8 << 20,   /* that are not durable: publishers wait */
    JETSTREAM_PUBLISH_SIZE_MAX = 128 << 20,  /* likewise: messages are refused */
};

/* The exchange_service.receive of a stream's subjects. */
bool jetstream_publish_receive(struct exchange_service *service, struct exchange_message *message);
/* Goes on with what waits: the stream has opened, or its log has room. */
void jetstream_publish_resume(struct jetstream_stream *stream);
/* Stores a message of the server's own: its subject, headers and payload follow each other in text.
 * False: no memory. */
NODISCARD bool jetstream_publish_own(struct jetstream_stream *stream, const struct text *text,
                                     size_t subject_size, size_t header_size);
/* Stores a delete marker for the subject whose last message got too old. */
void jetstream_publish_marker(struct jetstream_stream *stream, struct slice subject);
/* Forgets ids of messages that are older than the stream's duplicate window. */
void jetstream_publish_expire(struct jetstream_stream *stream);
/* Refuses what waits: the stream is closed or cannot be read. */
void jetstream_publish_refuse_all(struct jetstream_stream *stream,
                                  const struct jetstream_fault *fault);
void jetstream_publish_init(struct jetstream_stream *stream);
void jetstream_publish_deinit(struct jetstream_stream *stream);
