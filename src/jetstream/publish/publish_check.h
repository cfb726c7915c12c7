// Checks a published message against its header conditions and the stream's limits.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/publish/batch.h"
#include "jetstream/retention/limits.h"

/* The messages that will precede a checked message but are not in the index yet. */
struct jetstream_preceding {
    uint64_t count;
    uint64_t size; /* their stored bytes; 0 in an atomic batch, which may pass a storage limit */
    struct jetstream_staged staged; /* unused if has_room */
    uint64_t subject_seq;           /* the value for Nats-Expected-Last-Subject-Sequence, */
    bool has_subject_seq;           /* unless the index has it */
    bool has_room;                  /* discard: new is known to accept the message */
    bool is_decisive;               /* they may be the reason for a rejection */
};

/* Whether the header Nats-Required-Api-Level demands a newer server. */
bool jetstream_publish_check_needs_newer_api(struct slice header);
/* The checks that come before a message's atomic or fast batch is looked up. */
enum jetstream_error jetstream_publish_check_early(const struct jetstream_stream *stream,
                                                   const struct jetstream_batch_item *item);
/* Checks the headers of a batched message, except for the expected sequences. Duplicates are
 * rejected. On error, sets api_error and returns false. */
NODISCARD bool jetstream_publish_check_batched(const struct jetstream_stream *stream,
                                               const struct jetstream_batch_item *item,
                                               struct jetstream_api_error *api_error);
/* Runs all checks. May rewrite the item: see jetstream_batch_release(). On error, sets api_error
 * and returns false. */
NODISCARD bool jetstream_publish_check(struct jetstream_stream *stream,
                                       struct jetstream_batch_item *item,
                                       const struct jetstream_preceding *preceding,
                                       struct jetstream_api_error *api_error);
