// Events for the system account: who comes, who leaves, and who uses the accounts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/conn.h"

struct nats_tally_account;
struct nats_tenant;

/* Each costs a look at the system account's subscriptions while nobody subscribes to the event. */

/* It has logged in. */
void nats_events_connect(const struct nats_conn *conn);
/* It is closed; its subscriptions are still there. */
void nats_events_disconnect(const struct nats_conn *conn, enum nats_reason reason);
/* It was not let in. */
void nats_events_refuse(const struct nats_conn *conn);
/* The account has got or lost a connection. NULL: $G, of which nothing is told. */
void nats_events_count(struct nats_core *home, struct nats_tenant *tenant);

/* Adds JSON about the client, without any credentials, for Nats-Request-Info. service: the account
 * that passes the request on in a chain of imports; null: none. */
void nats_events_write_client(const struct nats_conn *conn, struct slice service, struct text *out);
/* Adds the event about the account's connections. */
void nats_events_write_count(struct nats_core *home, const struct nats_tenant *tenant,
                             const struct nats_tally_account *account, struct text *out);

NODISCARD enum err nats_events_open(struct nats *nats);
/* NULL events are allowed. */
void nats_events_close(struct nats *nats);
