// Logins of HTTP and PostgreSQL clients, with the same users as the Kafka and NATS ports.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"
#include "kafka/kafka.h"
#include "kafka/sasl.h"
#include "lib/security/throttle.h"
#include "nats/nats.h"
#include "sql/continuous/continuous.h"
#include "sql/postgres/postgres.h"

/* Lives as long as the HTTP port. */
struct server_login {
    struct reactor *reactor;
    struct nats *nats;
    bool kafka_is_open;   /* Kafka clients can connect without a login or a certificate */
    bool nats_asks_names; /* NATS clients need no certificate, but may need a login */
    bool has_kafka_names; /* a client certificate identifies a Kafka user */
    bool has_nats;
    bool has_kafka;
    bool ignores_stored_users; /* any host that opens a route could create one */
    uint32_t failure_delay_ms; /* time from a request to its 401 response */
    struct list waiting;       /* attempts queued for a worker thread */
    struct list delayed;       /* failed attempts whose response is not due yet */
    uint64_t reloads;          /* counts the changes of the configuration */
    unsigned working_count;
    bool is_stopping;
    struct security_throttle throttle;
    uint8_t secret[32]; /* random; gives the SCRAM salts of users without stored keys */
    /* The users of the block kafka, if no Kafka listener has them. */
    struct arena arena;
    struct kafka_sasl_user *users;
    size_t user_count;
};

struct server_settings;
/* Call at the start and after a reload. On ERR_NO_MEMORY, some of the users are missing. */
enum err server_login_set_users(struct server_login *login, const struct server_settings *settings);
/* Lets the Kafka port see the block authorization. Call before the reactor runs. */
void server_login_share_users(struct kafka *kafka);
/* Call at shutdown. Sends the delayed responses, so that they do not delay it. */
void server_login_stop(struct server_login *login);
void server_login_deinit(struct server_login *login);

/* An admin_login_fn; arg is a struct server_login. A request without credentials is anonymous if an
 * enabled NATS or Kafka listener also accepts clients without a login. Failures are logged and
 * audited, and their response is delayed. */
void server_login(void *arg, struct slice authorization, struct admin_call *call);
/* Returns true if the principal still exists with the same rights; arg as above. A user with
 * subject permissions must log in again after every reload, since they may have changed. */
bool server_login_is_valid(void *arg, const struct security_principal *principal);
/* The renew function of struct admin_options; arg as above. */
const struct security_principal *
server_login_renew(void *arg, const struct security_principal *principal, uint64_t stamp);
/* The logins of the PostgreSQL listener; arg as above. */
extern const struct postgres_login_ops server_login_postgres_ops;
/* Return whether the call's user could also connect to the Kafka or the NATS port; arg as above. */
bool server_login_kafka_admits(void *arg, const struct admin_call *call);
bool server_login_nats_admits(void *arg, const struct admin_call *call);
/* Returns whether the call has no login although NATS clients need one; arg as above. */
bool server_login_lacks_nats_login(void *arg, const struct admin_call *call);

/* Implements continuous_options.creator_find; arg as above. The result may be another user of the
 * same name, so the caller compares the account. */
const struct security_principal *
server_login_find_creator(void *arg, const struct continuous_creator *creator);
