// Messages that leave an account: streams that others import, services of others, and the answers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/conn.h"

/* Publishes a message that another account imports, or that answers a request from another account.
 * False: the message concerns its own account only and is not published yet. */
bool nats_crossing_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                          struct buf *buf);
/* Publishes a request to JetStream with headers that tell who asks. False: nobody has to know, and
 * it is not published yet. */
bool nats_crossing_introduce(struct nats_conn *conn, const struct wire_nats_request *request,
                             struct buf *buf);
/* Whether streams of the client's account take only what its ACLs allow. Then they have to know who
 * publishes; those of $G need not, since their subjects are bound to topics (nats/guard.h). */
bool nats_crossing_must_vouch(const struct nats_conn *conn);
/* A copy that tells them. The payload's buffer is the caller's to unref. False: no memory. */
bool nats_crossing_vouch(struct nats_conn *conn, const struct nats_message *message,
                         struct nats_message *out);
/* Gives the request a header that tells in whose name it is published, and a buffer of its own for
 * the caller to unref. NULL: no memory. */
struct buf *nats_crossing_sign(struct nats_conn *conn, struct wire_nats_request *request,
                               struct buf *buf);
/* Publishes a message of the server itself in an account other than $G, and wherever it is imported
 * or answers a request. False: it has no subscriber. */
bool nats_crossing_publish(struct nats_core *home, struct nats_message *message);
/* If the subject is the reply subject of a request from another account that this core remembers,
 * replaces both arguments with the requester's account and reply subject. The text is valid until
 * the next publish. */
bool nats_crossing_asker(struct nats_core *home, uint32_t *account, struct slice *subject);
/* Delivers an answer from another core to the account that asked. False: message is no answer. */
bool nats_crossing_answer(struct nats_core *home, struct nats_message *message);
void nats_crossing_init(struct nats_core *home);
void nats_crossing_deinit(struct nats_core *home);
