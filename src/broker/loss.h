// Stops readers at damaged records until an operator has accepted their loss.
// SPDX-License-Identifier: Apache-2.0
//
// A read that meets damage which no replica can repair ends with ERR_CORRUPT. If the loss is
// accepted, store.offset_next is the offset at which the reader continues. Otherwise the read is
// refused: store.offset_next is the read's own offset, and call.diag has the message for the user.
// Only broker_read_own() always reports the end of the damage, and leaves the decision to its
// caller. The topics with the server's own state need no acceptance, so that the server starts.
//
// These functions run on any core.
#pragma once

#include "broker/broker.h"

/* Damaged offsets of a partition. */
struct broker_loss {
    struct uuid topic_id;
    int32_t partition;
    struct broker_span span;
};

extern const struct broker_table_kind broker_loss_table;

/* Whether readers skip the topic's damage without an acceptance. */
bool broker_loss_is_exempt(struct slice topic);
/* Whether an operator has accepted the loss of the whole span. */
bool broker_loss_is_accepted(const struct core *core, const struct broker_loss *loss);
/* Appends the first and the next offset, as int64_t, of each accepted span of a partition. */
void broker_loss_list(const struct core *core, const struct store_log_key *key, struct text *out);
/* For reports: whether the span is not empty, and its loss is not accepted. */
bool broker_loss_is_open(struct core *core, struct slice topic, int32_t partition,
                         struct broker_span span);
/* Returns the offset up to which a reader may skip, which is span.first if it must stop. */
int64_t broker_loss_skip_end(struct core *core, const struct broker_loss *loss);
/* Formats the message of a reader that stops. It names the topic, the offsets and the command. */
void broker_loss_explain(struct core *core, const struct broker_loss *loss, struct diag *diag);
/* Writes that message to the server's log, unless this core has recently written one. */
void broker_loss_report(struct core *core, const struct broker_loss *loss);

/* Marks a read at span.first as refused. */
void broker_loss_refuse(struct core *core, const struct broker_loss *loss,
                        struct broker_read *read);
/* Returns the end of the damage at which a read with ERR_CORRUPT was refused, or 0. */
int64_t broker_loss_refused_end(const struct broker_read *read);

/* Accepts a loss. The call is done when that is durable, and known on all cores of this node. The
 * other nodes follow through the registry. Errors: ERR_LIMIT, ERR_TIMEOUT, and those of a disk. */
struct broker_loss_accept {
    struct broker_call call;
    struct broker_loss loss;
};
void broker_loss_accept(struct core *core, struct broker_loss_accept *accept);
