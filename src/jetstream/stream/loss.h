// Stops a stream's readers at damaged messages until their loss is accepted (broker/loss.h).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Whether it is the subject of the damaged messages whose own is unknown. */
bool jetstream_loss_is_subject(struct slice subject);
/* Gives the result of reading a damaged message. Returns ERR_NOT_FOUND if its loss is accepted, and
 * otherwise ERR_CORRUPT, which is also logged. */
enum err jetstream_loss_judge(struct jetstream_stream *stream, uint64_t seq);
/* Whether a read of the message has just failed with ERR_CORRUPT, or would. */
bool jetstream_loss_is_damaged(struct jetstream_stream *stream, uint64_t seq);
/* Returns the last sequence that may be a later message of any subject, or 0. */
uint64_t jetstream_loss_last(const struct jetstream_stream *stream);
/* Formats the message for a reader that has stopped at this sequence. */
void jetstream_loss_explain(struct jetstream_stream *stream, uint64_t seq, struct diag *diag);
/* Removes the first entries of index/lost.h, as far as their loss is accepted. */
void jetstream_loss_settle(struct jetstream_stream *stream);
/* Whether a damaged message may be the last one of a subject that matches the filters, or of any
 * subject if there are none. */
bool jetstream_loss_hides_last(struct jetstream_stream *stream, const struct slice *filters,
                               size_t count);
