// Logins over HTTP: the same users and passwords as at the ports of Kafka and NATS.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "admin/admin.h"
#include "kafka/kafka.h"
#include "nats/nats.h"

/* Lives as long as the HTTP port. */
struct server_login {
    struct reactor *reactor;
    struct nats *nats;
    bool kafka_is_open;   /* clients need neither a name nor a certificate there */
    bool nats_asks_names; /* so do those of NATS if its users allow it */
    bool has_kafka_names; /* a client certificate names a user, as at a Kafka port */
    bool has_nats;
    bool has_kafka;
    uint32_t failure_delay_ms; /* from a request to the answer that refuses its login */
    struct list waiting;       /* for the helper thread: one works at a time */
    bool is_working;
};

/* An admin_login_fn; arg is a struct server_login. Who names nobody is anonymous where clients of
 * NATS or of Kafka need no login either, and are served. Failures are logged and audited, and their
 * answer comes late. */
void server_login(void *arg, struct slice authorization, struct admin_call *call);
/* Whether somebody who has logged in so is still there, with the same rights: arg as above. Who has
 * permissions on subjects logs in again after each change, since they may be others. */
bool server_login_counts(void *arg, const struct security_principal *principal);
