// Whether a stream takes a published message: what its headers ask, and the limits.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/batch.h"
#include "jetstream/limits.h"

/* What is looked at before a message is held against the batch that it belongs to. */
enum jetstream_error jetstream_check_early(const struct jetstream_stream *stream,
                                           const struct jetstream_item *item);
/* What the headers of a message in a batch ask, before they are held against the last sequences.
 * False: see fault; a repeat is refused. */
NODISCARD bool jetstream_check_batched(const struct jetstream_stream *stream,
                                       const struct jetstream_item *item,
                                       struct jetstream_fault *fault);
/* May give the item other contents: see jetstream_batch_release(). staged: messages that will come
 * before it. False: see fault. A repeat gets the sequence of its original. */
NODISCARD bool jetstream_check(struct jetstream_stream *stream, struct jetstream_item *item,
                               const struct jetstream_staged *staged,
                               struct jetstream_fault *fault);
