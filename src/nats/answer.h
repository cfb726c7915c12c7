// Messages from the server to reply subjects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "interest/exchange.h"
#include "nats/state.h"

/* Several answers share one buffer. Starts as {.home = ...}. */
struct nats_answers {
    struct nats_core *home;
    uint32_t account; /* whose subjects the reply subjects are */
    struct buf *buf;
    uint32_t used;
};

/* Whether the subject is that of a JetStream request or acknowledgement. Clients choose reply and
 * delivery subjects, so an answer or delivery sent there would bypass the permission checks. */
bool nats_answer_is_barred(struct slice to);
/* Sends a service's message. False: nobody wants it. */
bool nats_answer_letter(struct nats_answers *answers, const struct exchange_letter *letter);
/* If memory is lacking or json has failed, the message counts as dropped. */
void nats_answer_add(struct nats_answers *answers, struct slice reply, const struct text *json);
void nats_answer_end(struct nats_answers *answers);
