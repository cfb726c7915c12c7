// NATS JWTs: JSON claims signed by an NKey (algorithm ed25519-nkey).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/security/nkey.h"
#include "lib/security/principal.h"
#include "lib/wire/nats_json.h"

enum security_jwt_limit {
    SECURITY_JWT_SIZE_MAX = 1 << 20,
    SECURITY_JWT_SUBJECTS_MAX = 4096, /* subjects that the templates of one list may produce */
};

/* A JSON value in the claims. */
struct security_claim {
    const struct security_claim *next;  /* in the same object or array */
    const struct security_claim *first; /* first member or element */
    enum wire_nats_json_kind kind;
    struct slice key;  /* member name; null for an array element */
    struct slice text; /* text of a string or number */
};

enum security_jwt_type {
    SECURITY_JWT_OPERATOR,
    SECURITY_JWT_ACCOUNT,
    SECURITY_JWT_USER,
    SECURITY_JWT_RESPONSE, /* the response of an auth callout */
};

/* Strings are allocated in the arena passed to _decode. */
struct security_jwt {
    struct slice issuer;
    struct slice subject; /* the key of the operator, account or user */
    struct slice audience;
    struct slice name;
    uint8_t key[SECURITY_NKEY_BYTES];  /* the decoded subject */
    int64_t issued_s;                  /* since 1970 */
    int64_t starts_s;                  /* 0 if there is no nbf claim */
    int64_t expires_s;                 /* 0 if it never expires */
    const struct security_claim *nats; /* the object "nats" */
};

/* Parses a JWT. With checks_signature, also verifies the issuer's signature, which takes about 0.1
 * ms; the caller decides whether to trust the issuer. Returns NULL, or the reason for the log. */
NODISCARD const char *security_jwt_decode(struct slice token, enum security_jwt_type type,
                                          bool checks_signature, struct arena *arena,
                                          struct security_jwt *out);

/* Appends a JWT for claims, whose issuer must be the public key of `secret`. Takes about 0.1 ms.
 * Returns false if out of memory. */
NODISCARD bool security_jwt_sign(struct slice claims, const uint8_t secret[SECURITY_NKEY_BYTES],
                                 struct text *out);

/* The member of an object, or NULL. object may be NULL. */
const struct security_claim *security_jwt_get(const struct security_claim *object, const char *key);
/* Returns a string member, or a null slice if there is none. */
struct slice security_jwt_text(const struct security_claim *object, const char *key);
/* Returns an integer member, or 0 if there is none. */
int64_t security_jwt_number(const struct security_claim *object, const char *key);
bool security_jwt_flag(const struct security_claim *object, const char *key);
/* Whether an array of strings contains the text. */
bool security_jwt_has(const struct security_claim *array, struct slice text);

/* Values for "{{name()}}" and the other templates of a scoped signing key. */
struct security_jwt_names {
    const struct security_jwt *user;
    const struct security_jwt *account;
};
/* Parses the members pub, sub and resp. Templates are expanded only if names is set. *out is NULL
 * if there are no permissions. Returns NULL, or the reason for the log. */
NODISCARD const char *security_jwt_permissions(const struct security_claim *claims,
                                               const struct security_jwt_names *names,
                                               struct arena *arena,
                                               const struct security_permissions **out);

/* Whether one of the networks in src contains the address; true without networks. */
bool security_jwt_allows_source(const struct security_claim *claims, const char *address);
/* Returns whether the `times` member allows a login now. out_until_ms is the end of the permitted
 * window, or 0 if there is none. */
bool security_jwt_allows_time(const struct security_claim *claims, int64_t now_ms,
                              int64_t *out_until_ms);
/* Whether one of the networks, such as "10.0.0.0/8,fd00::/8", contains the address. */
bool security_jwt_networks_contain(struct slice networks, const char *address);
