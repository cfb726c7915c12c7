// Whether the guard lets a NATS client see and change topics through their subjects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/conn.h"

/* ACLs hold for topics whichever way they are reached: a subject of the view, or one that is bound
 * to a topic, needs WRITE to publish and READ to receive. So do the requests of JetStream, for what
 * they do with the topic of their stream; in an account other than $G once it has ACLs. Subjects
 * that stand for no topic are not asked about. Without an authorizer all is allowed. */
bool nats_guard_publishes(struct nats_conn *conn, struct slice subject);
bool nats_guard_delivers(struct nats_conn *conn, const struct nats_message *message);
/* Whether the answer to this JetStream request shows only the streams that the client may describe.
 * Such a request must carry the client's mandate. */
bool nats_guard_filters(const struct nats_conn *conn, struct slice subject);
/* Whether the client may have an answer or a trace event sent to the subject. Such a message does
 * not carry the client's mandate, so the client needs the rights to publish there itself. */
bool nats_guard_directs(struct nats_conn *conn, struct slice subject);
/* Services and the server answer requests, and the server delivers what consumers read. Where that
 * would write to a topic to which the client may not: the subject; else null. */
struct slice nats_guard_answer(struct nats_conn *conn, const struct wire_nats_request *request);
/* Whether ACLs say what the client may do with topics and streams: in an account, once it has some.
 */
bool nats_guard_is_bound(const struct nats_conn *conn);
void nats_guard_write_mandate(const struct nats_conn *conn, struct text *out);
/* Whether who gave the mandate (broker/mandate.h) may publish to the subject. */
bool nats_guard_admits(struct nats_core *home, struct slice account, struct slice mandate,
                       struct slice subject);
/* Tells the broker's guard whether the core's configuration has accounts of tenants. */
void nats_guard_configure(struct nats_core *home);
/* Whether publishing may make the topic. */
bool nats_guard_creates(struct nats_conn *conn, struct slice topic);
