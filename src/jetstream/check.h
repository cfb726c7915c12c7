// Checks a published message against its header conditions and the stream's limits.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/batch.h"
#include "jetstream/limits.h"

/* The checks that come before a message's atomic or fast batch is looked up. */
enum jetstream_error jetstream_check_early(const struct jetstream_stream *stream,
                                           const struct jetstream_item *item);
/* Checks the headers of a batched message, except for the expected sequences. Duplicates are
 * rejected. On error, sets api_error and returns false. */
NODISCARD bool jetstream_check_batched(const struct jetstream_stream *stream,
                                       const struct jetstream_item *item,
                                       struct jetstream_fault *fault);
/* Runs all checks. staged describes the messages that will precede this one. May rewrite the item:
 * see jetstream_batch_release(). A duplicate gets the sequence of its original. On error, sets
 * api_error and returns false. */
NODISCARD bool jetstream_check(struct jetstream_stream *stream, struct jetstream_item *item,
                               const struct jetstream_staged *staged,
                               struct jetstream_fault *fault);
