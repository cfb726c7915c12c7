// Checks a published message against its header conditions and the stream's limits.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/batch.h"
#include "jetstream/stream/limits.h"

/* The checks that come before a message's atomic or fast batch is looked up. */
enum jetstream_error jetstream_publish_check_early(const struct jetstream_stream *stream,
                                                   const struct jetstream_batch_item *item);
/* Checks the headers of a batched message, except for the expected sequences. Duplicates are
 * rejected. On error, sets api_error and returns false. */
NODISCARD bool jetstream_publish_check_batched(const struct jetstream_stream *stream,
                                               const struct jetstream_batch_item *item,
                                               struct jetstream_api_error *api_error);
/* Runs all checks. staged describes the messages that will precede this one. May rewrite the item:
 * see jetstream_batch_release(). A duplicate gets the sequence of its original. On error, sets
 * api_error and returns false. */
NODISCARD bool jetstream_publish_check(struct jetstream_stream *stream,
                                       struct jetstream_batch_item *item,
                                       const struct jetstream_staged *staged,
                                       struct jetstream_api_error *api_error);
