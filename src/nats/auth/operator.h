// Operator mode: operators sign account JWTs, accounts sign user JWTs, and clients present them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "nats/auth/claims.h"
#include "nats/auth/config.h"
#include "nats/auth/login.h"

/* Adds a trusted operator. Returns ERR_INVALID with a message in diag. */
enum err nats_operator_trust(struct nats_config *config, struct slice token, struct diag *diag);
/* Trusts an operator by its public key alone (trusted_keys). Errors as above. */
enum err nats_operator_trust_key(struct nats_config *config, struct slice key, struct diag *diag);
/* Returns whether the key belongs to a trusted operator. */
bool nats_operator_trusts(const struct nats_config *config, struct slice issuer);
/* Returns whether no operator's JWT is valid at this time, and then gives nats-server's reason. */
bool nats_operator_all_lapsed(const struct nats_config *config, int64_t now_s,
                              struct diag *out_why);
/* Returns whether the key is the account's own or one of its signing keys. */
bool nats_operator_has_signer(const struct nats_account *account, struct slice key);
/* Adds the account of a JWT signed by a trusted operator, and takes a reference to claims. Returns
 * ERR_INVALID with a message in diag. */
enum err nats_operator_add(struct nats_config *config, struct nats_claims *claims,
                           struct diag *diag);
/* Connects exports and imports once all accounts are added. Each import that no export allows adds
 * a line to skipped or, if skipped is NULL, causes ERR_INVALID with a message in diag. */
enum err nats_operator_finish(struct nats_config *config, struct text *skipped, struct diag *diag);
/* Adds a line for each claim of an account that has no effect on this server. */
void nats_operator_list_ignored(const struct nats_config *config, struct text *out);

/* Sets the user JWT of clients that have none. Returns ERR_INVALID with a message in diag. */
enum err nats_operator_set_sentinel(struct nats_config *config, struct slice token,
                                    struct diag *diag);
/* Returns whether the token is a user JWT with a correct signature. Out of memory, returns true.
 * Takes about 0.1 ms. */
bool nats_operator_is_user(struct slice token);

/* Flags for the checks that a client has already passed. */
enum nats_operator_trust {
    NATS_OPERATOR_KNOWN = 1,      /* already logged in with this JWT: skip the signatures */
    NATS_OPERATOR_BY_CALLOUT = 2, /* a callout issued the JWT, so the client has no key */
};
/* Authenticates a JWT login. trusts holds flags of enum nats_operator_trust. Takes about 0.2 ms
 * unless the client is known, so run it on a worker thread. */
struct nats_auth_result nats_operator_authenticate(const struct nats_config *config,
                                                   const struct nats_credentials *given,
                                                   unsigned trusts);
/* Returns the JWT of a principal that logged in with one or was admitted by a callout. */
struct slice nats_operator_token(const struct security_principal *principal);
