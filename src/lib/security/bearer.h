// OAUTHBEARER (RFC 7628): validates JWTs (RFC 7519) against a key set (JWKS, RFC 7517).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/err.h"

enum security_bearer_limit {
    SECURITY_BEARER_KEYS_MAX = 256,
    SECURITY_BEARER_SET_SIZE_MAX = 1 << 20, /* bytes of a key set */
    SECURITY_BEARER_TOKEN_SIZE_MAX = 64 << 10,
};

struct security_bearer_key;

/* The requirements for a token. Strings and arrays are in the arena passed to
 * security_bearer_load(). */
struct security_bearer {
    struct security_bearer_key *keys;
    size_t key_count;
    struct slice issuer;           /* null accepts any issuer */
    const struct slice *audiences; /* a token must name one of these */
    size_t audience_count;         /* if 0, a token must have no audience (RFC 7519, 4.1.3) */
    struct slice subject_claim;    /* null means "sub" */
    int64_t skew_ms;               /* allowed clock skew */
};

/* Loads a key set, skipping encryption keys and unknown key types. Returns ERR_INVALID with a
 * message in diag if the set is malformed or has no usable key. */
enum err security_bearer_load(struct security_bearer *bearer, struct slice set, struct arena *arena,
                              struct diag *diag);
void security_bearer_deinit(struct security_bearer *bearer);

/* The reason that security_bearer_check() returns if a newer key set might have the token's key.
 * Callers recognize it by comparing pointers. */
extern const char security_bearer_lacks_key[];

struct security_bearer_claims {
    struct slice subject; /* in the arena */
    int64_t expires_ms;   /* wall clock */
};

/* Extracts the token from the client's message, "n,," 0x01 "auth=Bearer <token>" 0x01 0x01.
 * out_other receives the authorization identity, or a null slice. */
NODISCARD bool security_bearer_message(struct slice message, struct slice *out_token,
                                       struct slice *out_other);
/* Validates signature, times, issuer and audience. Takes about 0.1 ms, so run it on a worker
 * thread. Returns NULL if the token is valid, otherwise the reason for the log. */
NODISCARD const char *security_bearer_check(const struct security_bearer *bearer,
                                            struct slice token, int64_t now_ms, struct arena *arena,
                                            struct security_bearer_claims *out);
