// OAUTHBEARER (RFC 7628): tokens signed by a key of a set (JWT, RFC 7519; JWKS, RFC 7517).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/arena.h"
#include "base/err.h"

enum security_bearer_limit {
    SECURITY_BEARER_KEYS_MAX = 256,
    SECURITY_BEARER_SET_SIZE_MAX = 1 << 20, /* bytes of a key set */
    SECURITY_BEARER_TOKEN_SIZE_MAX = 64 << 10,
};

struct security_bearer_key;

/* What a token must be. Texts and arrays lie in the arena of _load's caller. */
struct security_bearer {
    struct security_bearer_key *keys;
    size_t key_count;
    struct slice issuer;           /* null: any */
    const struct slice *audiences; /* one of them */
    size_t audience_count;         /* 0: a token must name none (RFC 7519, 4.1.3) */
    struct slice subject_claim;    /* null: sub */
    int64_t skew_ms;               /* how far clocks may differ */
};

/* Reads the keys of a set; those for encryption and of kinds that are not known are left out.
 * ERR_INVALID with words: it is no key set, or no key of it can be used. */
NODISCARD enum err security_bearer_load(struct security_bearer *bearer, struct slice set,
                                        struct arena *arena, struct diag *diag);
void security_bearer_deinit(struct security_bearer *bearer);

/* What security_bearer_check returns, by address, when a newer set may have the token's key. */
extern const char security_bearer_lacks_key[];

struct security_bearer_claims {
    struct slice subject; /* in the arena */
    int64_t expires_ms;   /* wall clock */
};

/* Takes the token out of the client's message, "n,," 0x01 "auth=Bearer <token>" 0x01 0x01.
 * out_other: the name that it wants to act for; null: none. */
NODISCARD bool security_bearer_message(struct slice message, struct slice *out_token,
                                       struct slice *out_other);
/* Checks signature, times, issuer and audience. About 0.1 ms: on a helper thread. NULL: the token
 * counts; else why it does not, for the server's log. */
NODISCARD const char *security_bearer_check(const struct security_bearer *bearer,
                                            struct slice token, int64_t now_ms, struct arena *arena,
                                            struct security_bearer_claims *out);
