// Auth callout: an external service authenticates clients and assigns their identity.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/auth/callout_policy.h"
#include "nats/auth/operator.h"
#include "nats/delivery/conn.h"

/* Sends an authorization request for the client and pauses its input. callout belongs to the
 * connection's configuration. name is the user name, if known. is_silent means that the client has
 * sent no CONNECT. */
void nats_callout_request(struct nats_conn *conn, const struct nats_callout *callout,
                          struct slice name, bool is_silent);

/* Called on core 0, before its first turn and after its last. */
enum err nats_callout_open(struct nats *nats);
void nats_callout_close(struct nats *nats);

/* callout_claims.c */
/* Appends the claims of an authorization request for the client. The service must echo key in its
 * response. Returns false if out of memory. */
NODISCARD bool nats_callout_describe(const struct nats_conn *conn,
                                     const struct nats_callout *callout, struct slice name,
                                     struct slice key, struct text *out);

/* A callout response and the values that it must match. */
struct nats_callout_response {
    struct nats_config *config;
    const struct nats_callout *callout;
    struct slice token;
    struct slice server_id;
    struct slice key;  /* from the request */
    struct slice name; /* presented by the client; used if the service assigns no name */
    bool is_sealed;
    struct nats_credentials given; /* only the address and the time are set */
};
/* Validates a response. Takes about 0.4 ms, so run it on a worker thread. If there is no principal,
 * why holds the reason for the log. */
struct nats_auth_result nats_callout_validate(const struct nats_callout_response *answer,
                                              struct diag *why);
/* Reauthenticates, under a new configuration, a client admitted by a config-file callout. */
struct nats_auth_result nats_callout_reauthenticate(struct nats_config *config,
                                                    const struct security_principal *principal,
                                                    const struct nats_credentials *given);
