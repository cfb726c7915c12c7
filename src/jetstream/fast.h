// Fast batches: publishes whose acknowledgements tell the publisher how many may be on their way.
// SPDX-License-Identifier: Apache-2.0
//
// The reply subject of such a message ends with
// .<batch id>.<messages for each acknowledgement>.<ok or fail>.<number in the
// batch>.<operation>.$FI
#pragma once

#include "jetstream/batch.h"

bool jetstream_fast_is_meant(struct slice reply);
/* Holds a message against its batch. False: it is not to be stored, and its publisher is answered.
 * Else one of the calls below must follow. */
bool jetstream_fast_take(struct jetstream_stream *stream, const struct jetstream_item *item);
/* The stream refuses the message. */
void jetstream_fast_refuse(struct jetstream_stream *stream, struct slice reply,
                           const struct jetstream_fault *fault);
/* The message is durable, or is a repeat of one. */
void jetstream_fast_confirm(struct jetstream_stream *stream, const struct jetstream_batched *item);
/* Forgets all batches. */
void jetstream_fast_close(struct jetstream_stream *stream);
