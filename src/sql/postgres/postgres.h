// The listener for clients of PostgreSQL: its connections, and what it needs from the server.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "lib/security/tls.h"
#include "sql/continuous/continuous.h"

struct postgres; /* all functions run on core 0 */

/* A client that logs in. It is valid during a call. */
struct postgres_client {
    struct slice user;
    const struct sockaddr_storage *peer;
    const struct ssl_st *ssl; /* NULL unless the client has shown a verified certificate */
    struct security_tls *tls;
};

/* The response to a step of a login. */
struct postgres_verdict {
    bool is_final;
    bool is_throttled;  /* too many logins have failed, so the result is withheld */
    struct slice reply; /* SCRAM's next message */
    const struct security_principal *take_principal; /* NULL unless the login has succeeded */
    uint64_t stamp;                                  /* for renew() */
};
typedef void (*postgres_verdict_fn)(void *arg, const struct postgres_verdict *verdict);

struct postgres_login_ops {
    /* Returns a reference to the principal of a client without a password, or NULL. */
    const struct security_principal *(*identify)(void *arg, const struct postgres_client *client);
    bool (*has_password)(void *arg, struct slice user);
    /* Begins to check a password, with SCRAM-SHA-256 or in cleartext. Returns NULL if out of
     * memory. The attempt ends with a final verdict, or with cancel() and without a verdict. */
    void *(*begin)(void *arg, const struct postgres_client *client, bool is_cleartext,
                   postgres_verdict_fn done, void *done_arg);
    /* Takes a copy of the client's message. done follows, possibly synchronously. */
    void (*step)(void *attempt, struct slice message);
    void (*cancel)(void *attempt);
    /* As in struct admin_options. */
    const struct security_principal *(*renew)(void *arg, const struct security_principal *principal,
                                              uint64_t stamp);
};

struct postgres_options {
    struct reactor *reactor;
    const struct postgres_login_ops *login;
    void *login_arg;
    struct slice trusted_networks; /* as in struct admin_options */
    bool asks_cleartext;           /* instead of SCRAM; needs postgres_secure() */
    bool is_read_only;             /* statements that change something are refused */
};

enum err postgres_open(const struct postgres_options *options, struct postgres **out);
/* Call after query_close(). Accepts NULL. */
void postgres_close(struct postgres *postgres);
/* Sets the services that execute statements; call it before clients are accepted. */
void postgres_attach(struct postgres *postgres, struct query *query, struct continuous *continuous);
enum err postgres_listen(struct postgres *postgres, const struct sockaddr_storage *address,
                         socklen_t address_size, struct listener **out, struct diag *diag);
/* New connections must use TLS. A reference is added. */
void postgres_secure(struct postgres *postgres, struct security_tls *tls);
/* Call after a reload. Closes the connections of users who were removed or changed. */
void postgres_review(struct postgres *postgres);

/* A connection that has logged in. */
struct postgres_connection {
    uint32_t id;
    const struct security_principal *principal;
    const struct sockaddr_storage *peer;
    struct slice application;
    int64_t age_s;
    uint64_t rows, bytes_in, bytes_out;
};
/* These accept NULL. */
void postgres_each(const struct postgres *postgres,
                   void (*fn)(void *arg, const struct postgres_connection *connection), void *arg);
void postgres_report_metrics(const struct postgres *postgres, struct text *out);
