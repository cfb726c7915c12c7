// The stored record of a consumer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/delivery/dispatcher.h"

/* Whether the consumer has a record, and so survives a restart. */
bool jetstream_dispatcher_record_persists(const struct jetstream_dispatcher *dispatcher);
/* Whether it persists, and has changed since its record was written or needs a whole record. */
bool jetstream_dispatcher_record_is_outdated(const struct jetstream_dispatcher *dispatcher);
/* Whether it is configured like an ordered consumer or KV watcher, on a cluster stream. It does not
 * persist, but has a lazy record, which may lag. Without one, its client would notice the failure
 * of the leader only from missing heartbeats. */
bool jetstream_dispatcher_record_is_lazy(const struct jetstream_dispatcher *dispatcher);
/* Whether its lazy record is missing, or has an old position that a new leader would use. */
bool jetstream_dispatcher_record_is_due(const struct jetstream_dispatcher *dispatcher);
/* Appends the value of the record. may_lag is that of jetstream_consumer_encode_config(). */
void jetstream_dispatcher_record_encode(const struct jetstream_dispatcher *dispatcher, bool may_lag,
                                        struct text *out);

enum jetstream_capture {
    JETSTREAM_CAPTURE_WHOLE,
    JETSTREAM_CAPTURE_MERGED,  /* also whole; the record of changes is to be erased after it */
    JETSTREAM_CAPTURE_CHANGES, /* the value of that record */
};
/* Fills an empty text with the next value to store for a consumer that persists. The previous value
 * must be durable, unless needs_whole is set or jetstream_consumer_untrack() has been called. */
enum jetstream_capture jetstream_dispatcher_record_capture(struct jetstream_dispatcher *dispatcher,
                                                           bool needs_whole, struct text *out);
/* Writes the record; done is called when it is durable, or when the consumer's deletion is. For a
 * consumer without a record, done is called inside the call. */
void jetstream_dispatcher_record_write(struct jetstream_dispatcher *dispatcher,
                                       jetstream_state_done_fn done, void *arg);
/* Call when the consumer may have begun or ceased to persist. */
void jetstream_dispatcher_record_review(struct jetstream_dispatcher *dispatcher);
/* Replies to a double acknowledgement once the state is durable. */
void jetstream_dispatcher_record_acked(struct jetstream_dispatcher *dispatcher,
                                       struct bus_reply reply);
/* Restores the consumers of a stream that has opened, except the damaged ones. After ERR_NO_MEMORY
 * the stream has none, and must not serve; their records are kept. */
enum err jetstream_dispatcher_record_restore(struct jetstream_stream *stream);
/* Saves the consumer in memory, to be restored when its stream reopens. Returns false if out of
 * memory. */
NODISCARD bool jetstream_dispatcher_record_stash(const struct jetstream_dispatcher *dispatcher);
