// The server side of one SASL exchange, for any mechanism.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/bearer.h"
#include "lib/security/gssapi.h"
#include "lib/security/principal.h"
#include "lib/security/scram.h"

enum security_sasl_mechanism {
    SECURITY_SASL_PLAIN,
    SECURITY_SASL_SCRAM_SHA_256,
    SECURITY_SASL_SCRAM_SHA_512,
    SECURITY_SASL_OAUTHBEARER,
    SECURITY_SASL_GSSAPI,
    SECURITY_SASL_COUNT
};

/* Returns the mechanism's name, such as "SCRAM-SHA-256". */
const char *security_sasl_name(enum security_sasl_mechanism mechanism);
/* Looks up a mechanism by its exact name. Returns false if it is not supported. */
bool security_sasl_find(struct slice name, enum security_sasl_mechanism *out);

/* A user's stored password or SCRAM keys. If neither is set, the user does not exist. */
struct security_credential {
    struct slice password;                  /* plaintext or bcrypt hash; may be null */
    bool is_plaintext;                      /* the password is no hash, even if it looks like one */
    const struct security_scram_keys *keys; /* may be NULL */
    struct slice account;                   /* the user's account; null means $G */
    struct slice secret; /* server secret from which the salt for unknown users is derived */
    struct slice owner;  /* owner of a delegation token, whose password is its HMAC in base64 */
    int64_t expires_ms;  /* expiry of that token */
};

enum security_sasl_next {
    /* look up `name`, a user or (if is_token) a delegation token; then call
       security_sasl_set_credential() */
    SECURITY_SASL_LOOKUP,
    SECURITY_SASL_WORK, /* call security_sasl_work() on a worker thread; it takes milliseconds */
    /* send the response; pass the client's next message to security_sasl_step() */
    SECURITY_SASL_RESPOND,
    /* send the response; the client is authenticated, and `name` and `login` are set */
    SECURITY_SASL_DONE,
    /* the response is an error message that never reveals whether a user exists */
    SECURITY_SASL_FAILED,
};

struct security_sasl {
    enum security_sasl_mechanism mechanism;
    enum security_login login;
    struct slice name;
    struct slice account; /* the user's account; null means $G */
    bool is_token;
    struct slice reply;
    int64_t expires_ms; /* wall-clock expiry of the credentials; 0 if they never expire */
    const char *why;    /* failure detail for the log, not for the client; may be NULL */
    /* For OAUTHBEARER. If the token's key was missing, the caller may replace this key set and call
     * security_sasl_work() again. */
    const struct security_bearer *bearer;
    /* Private state of the exchange. */
    bool has_offered;
    bool needs_keys; /* derive keys from stored_password once the client sends its proof */
    struct slice given_password;
    struct slice stored_password;
    struct slice owner; /* owner of the delegation token */
    struct slice message;
    struct security_gssapi_login gssapi;
    int64_t now_ms;
    uint8_t nonce[SECURITY_SCRAM_NONCE_SIZE];
    struct security_scram_keys keys;
    struct security_scram scram;
    struct arena arena;
    char error_text[256];
};

struct security_sasl_options {
    enum security_sasl_mechanism mechanism;
    const struct security_bearer *bearer; /* for OAUTHBEARER; must outlive the exchange */
    const struct security_gssapi *gssapi; /* for GSSAPI; must outlive the exchange */
    int64_t now_ms;                       /* wall clock */
    struct slice user; /* as in struct security_scram; must outlive the exchange */
    uint8_t random[SECURITY_SCRAM_NONCE_SIZE];
};

void security_sasl_init(struct security_sasl *sasl, const struct security_sasl_options *options);
/* Processes a client message, which must stay valid until the next one or the end of the
 * exchange. */
enum security_sasl_next security_sasl_step(struct security_sasl *sasl, struct slice message);
enum security_sasl_next security_sasl_set_credential(struct security_sasl *sasl,
                                                     const struct security_credential *credential);
/* May run on any thread. */
enum security_sasl_next security_sasl_work(struct security_sasl *sasl);
/* Wipes the secrets. */
void security_sasl_deinit(struct security_sasl *sasl);
