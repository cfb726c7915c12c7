// Authentication: checks a client's credentials against the configuration.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/certificate.h"
#include "lib/security/principal.h"
#include "nats/auth/config.h"
#include "nats/auth/error.h"

/* The reason for refusing a user with proxy_required, as nats-server reports it. */
#define NATS_LOGIN_NEEDS_PROXY "proxy connection required"

/* Fields of CONNECT and the nonce of the preceding INFO. Absent fields are null. */
struct nats_credentials {
    union {
        struct {
            struct slice user;
            struct slice pass;
            struct slice auth_token;
            struct slice nkey;
            struct slice jwt;
            struct slice sig;
            struct slice nonce;
            struct slice address; /* the client's address, NUL-terminated */
        };
        struct slice all[8];
    };
    int64_t now_ms; /* wall clock */
    /* For the time zone of a user JWT, which is refused if os is NULL. zones is the calling core's
     * cache, or NULL on a worker thread. */
    struct os *os;
    struct map *zones;
};

struct nats_auth_result {
    const struct security_principal *principal; /* owned reference; NULL if denied */
    enum nats_error error;
    const char *why;    /* reason for the log; NULL if accepted */
    bool lacks_account; /* the resolver may be able to fetch the JWT of `account` */
    bool is_unpinned;   /* resolver_pinned_accounts does not list the account */
    uint8_t account[SECURITY_NKEY_TEXT_SIZE];
};

/* Returns whether the check needs a hash or a signature and so belongs on a worker thread. */
bool nats_login_is_slow(const struct nats_config *config, const struct nats_credentials *given);
/* Authenticates a client, on any thread. Returns a reference to its principal, or NULL if it is
 * denied or memory is short. */
const struct security_principal *nats_login_authenticate(struct nats_config *config,
                                                         const struct nats_credentials *given);
/* Returns the principal that a certificate maps to. password is for users that need both. */
const struct security_principal *
nats_login_certificate(struct nats_config *config, const struct ssl_st *ssl, struct slice password);
/* Returns the principal for clients without credentials, or NULL if they are denied. */
const struct security_principal *nats_login_no_auth_user(struct nats_config *config);
/* Returns whether proxy_required applies to the user that the credentials or the certificate name,
 * whether or not they are correct. ssl may be NULL. */
bool nats_login_needs_proxy(const struct nats_config *config, const struct nats_credentials *given,
                            const struct ssl_st *ssl);
/* Returns whether the client must log in again under a new configuration, because its user now
 * belongs to another account or is subject to a callout. */
bool nats_login_has_moved(const struct security_principal *principal,
                          const struct nats_config *config);
/* Returns the client's principal under a new configuration, or NULL if it is now denied. Compares
 * the secrets in the two configurations instead of verifying the credentials again. */
const struct security_principal *nats_login_renew(const struct security_principal *principal,
                                                  const struct nats_config *old,
                                                  struct nats_config *config);
/* Returns the principal of a connection that this server opens: the named user, or with a null name
 * the anonymous user of the account. Returns NULL if the account does not have that user. */
const struct security_principal *nats_login_local(struct nats_config *config, struct slice account,
                                                  struct slice name);
