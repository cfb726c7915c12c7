// The claims of an account JWT, shared by configurations and by the account's users.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/security/jwt.h"
#include "nats/auth/login.h"

#define NATS_CLAIMS_DIGEST_SIZE 32 /* SHA-256 */

/* Immutable and reference-counted across cores. Strings are allocated in the arena. */
struct nats_claims {
    _Atomic uint32_t refs;
    struct arena arena;
    struct budget *budget;                   /* charged for the arena; may be NULL */
    struct slice token;                      /* null for a stand-in */
    uint8_t digest[NATS_CLAIMS_DIGEST_SIZE]; /* of token */
    struct security_jwt jwt;
    const struct json_node *signing_keys;
    const struct json_node *revocations;
    bool disallows_bearer;
    const struct security_permissions *default_permissions; /* NULL allows everything */
    const struct nats_callout *callout;                     /* may be NULL */
    /* The token of each import. Its issuer is null if the import has no valid one. */
    const struct security_jwt *activations;
    const char *flaw; /* why an export or an activation token is invalid; NULL if none is */
};

/* Memory owned by the principal of a JWT user. */
struct nats_claims_user {
    struct arena arena;
    struct nats_claims *claims; /* the account's claims; NULL if not found yet or it has no JWT */
    struct nats_config *config; /* set only if the account has no JWT */
    struct slice token;
};

/* Parses an account JWT and verifies its signature, in about 0.2 ms. operator.h decides whether the
 * issuer is trusted. budget may be NULL. Returns ERR_INVALID with a message in diag, or
 * ERR_NO_MEMORY. */
enum err nats_claims_new(struct slice token, struct budget *budget, struct nats_claims **out,
                         struct diag *diag);
/* Returns claims without a token and without limits, for a system account whose JWT is not known
 * yet, or NULL if out of memory. */
struct nats_claims *nats_claims_new_stand_in(struct slice key, struct slice issuer,
                                             bool is_expired);
void nats_claims_digest(struct slice token, uint8_t out[NATS_CLAIMS_DIGEST_SIZE]);
/* Returns the name in the JWT of a configuration's account, or else the account's own name. */
struct slice nats_claims_name_tag(const struct nats_config *config, struct slice account);
struct nats_claims *nats_claims_ref(struct nats_claims *claims);
void nats_claims_unref(struct nats_claims *claims); /* NULL is allowed */
/* Sets diag to "token of A...: message" and returns ERR_INVALID. */
enum err nats_claims_error(struct diag *diag, const struct security_jwt *jwt, const char *reason);

/* Copies the token. Returns NULL if out of memory. */
struct nats_claims_user *nats_claims_user_new(struct slice token);
void nats_claims_user_free(void *user);
/* Decodes the JWT of a principal that has one, without verifying it. Returns false otherwise. */
bool nats_claims_of_user(const struct security_principal *principal, struct arena *arena,
                         struct security_jwt *out);
/* Checks the connection against the restrictions in a user JWT. Returns NULL, or the reason for the
 * log. out_until_ms is the end of the permitted time window, or 0 if there is none. */
const char *nats_claims_check(const struct json_node *rules, const struct nats_credentials *given,
                              enum nats_kind kind, int64_t *out_until_ms);
/* Returns a limit from a JWT, or -1 if it is absent. */
int64_t nats_claims_limit(const struct json_node *limits, const char *key);
/* Returns the lower of two limits, where -1 means unlimited. */
int64_t nats_claims_lower(int64_t a, int64_t b);
