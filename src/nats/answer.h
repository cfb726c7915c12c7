// Messages from the server to reply subjects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "interest/exchange.h"
#include "nats/state.h"

/* Sends replies through one shared buffer. Initialize as {.home = ...}. */
struct nats_answers {
    struct nats_core *home;
    uint32_t account; /* account of the reply subjects */
    struct buf *buf;
    uint32_t used;
};

/* Returns whether the subject is a JetStream API or ack subject. Clients choose reply and delivery
 * subjects, so a reply or delivery sent there would bypass the permission checks. */
bool nats_answer_is_barred(struct slice to);
/* Publishes a service's message. Returns false if it has no subscriber. */
bool nats_answer_letter(struct nats_answers *answers, const struct exchange_letter *letter);
/* Sends a JSON reply. It counts as dropped if memory is short or json->failed is set. */
void nats_answer_add(struct nats_answers *answers, struct slice reply, const struct text *json);
void nats_answer_end(struct nats_answers *answers);
