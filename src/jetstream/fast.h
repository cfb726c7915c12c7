// Fast batch publishing, in which acknowledgements control how many messages may be in flight.
// SPDX-License-Identifier: Apache-2.0
//
// The reply subject of such a message ends with
// .<batch id>.<messages per acknowledgement>.<ok or fail>.<batch sequence>.<operation>.$FI
#pragma once

#include "jetstream/batch.h"

bool jetstream_fast_is_meant(struct slice reply);
/* Checks a message against its batch. Returns false if it must not be stored; any reply has then
 * been handled. Otherwise the caller must later call one of the next two functions. */
bool jetstream_fast_take(struct jetstream_stream *stream, const struct jetstream_item *item);
/* Reports that the stream rejected the message. */
void jetstream_fast_refuse(struct jetstream_stream *stream, struct slice reply,
                           const struct jetstream_fault *fault);
/* Reports that the message is durable, or is a duplicate of a durable message. */
void jetstream_fast_confirm(struct jetstream_stream *stream, const struct jetstream_batched *item);
/* Discards all fast batches of the stream. */
void jetstream_fast_close(struct jetstream_stream *stream);
