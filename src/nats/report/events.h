// System account events: connects, disconnects, authentication errors and connection counts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

struct nats_account_stat;
struct nats_account_shared;

/* While an event has no subscriber, its function costs one interest lookup in the system
 * account. */

/* Call when a client has logged in. */
void nats_events_connect(const struct nats_conn *conn);
/* Call when a connection closes, before its subscriptions are removed. */
void nats_events_disconnect(const struct nats_conn *conn, enum nats_reason reason);
/* Call when authentication has failed. */
void nats_events_refuse(const struct nats_conn *conn);
/* Publishes the reason for a failed login in the account of the callout service. */
void nats_events_refuse_callout(const struct nats_conn *conn, struct slice account,
                                const char *why);
/* Call when the account gains or loses a connection. NULL means $G, which has no such event. */
void nats_events_count(struct nats_core *home, struct nats_account_shared *shared);

/* Appends the account_connections event for the account. */
void nats_events_write_count(struct nats_core *home, const struct nats_account_shared *shared,
                             const struct nats_account_stat *account, struct text *out);

enum err nats_events_open(struct nats *nats);
/* Safe to call if nats->events is NULL. */
void nats_events_close(struct nats *nats);
