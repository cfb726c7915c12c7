// Principals: the identity that results from a login in any protocol.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "lib/base/slice.h"
#include "lib/security/permissions.h"

/* The account of every user whose login names no other account. */
#define SECURITY_ACCOUNT_GLOBAL "$G"
/* Maximum size of a user name, which may be a certificate's distinguished name. */
#define SECURITY_NAME_SIZE_MAX 1024

enum security_login {
    SECURITY_LOGIN_NONE,     /* no login: ANONYMOUS, or the configured no_auth_user */
    SECURITY_LOGIN_INTERNAL, /* the server's own work */
    SECURITY_LOGIN_PASSWORD, /* SASL PLAIN, NATS user and password */
    SECURITY_LOGIN_SCRAM,
    SECURITY_LOGIN_TOKEN,            /* NATS token */
    SECURITY_LOGIN_DELEGATION_TOKEN, /* the name is that of the token's owner */
    SECURITY_LOGIN_OAUTHBEARER,
    SECURITY_LOGIN_GSSAPI,
    SECURITY_LOGIN_CERTIFICATE,
    SECURITY_LOGIN_NKEY,
    SECURITY_LOGIN_JWT,
    SECURITY_LOGIN_CALLOUT,
};

/* Limits of a NATS user; -1 means that the user has no limit of its own. */
struct security_limits {
    int64_t subscriptions_max;
    int64_t payload_size_max;
};

/* Immutable, so any core may read it. The connection holds a reference; requests and sessions that
 * outlive the connection hold their own. In ACLs the principal is User:<name>. */
struct security_principal {
    _Atomic uint32_t refs; /* 0 for a static principal, which is never freed */
    enum security_login login;
    struct slice account;
    struct slice name;
    /* subject permissions; NULL allows everything */
    const struct security_permissions *permissions;
    struct security_limits limits;
    int64_t expires_ms; /* wall-clock expiry of the login; 0 if it never expires */
    bool is_system;     /* in the system account, which is authorized like $G */
    void *owner;        /* owns permissions; passed to release with the last reference */
    void (*release)(void *owner);
};

/* The principal of unauthenticated connections. */
extern const struct security_principal security_principal_anonymous;

struct security_principal_options {
    enum security_login login;
    struct slice account; /* null means $G */
    struct slice name;
    const struct security_permissions *permissions; /* borrowed while owner is held */
    const struct security_limits *limits;           /* copied; may be NULL */
    int64_t expires_ms;
    bool is_system;
    void *take_owner;
    void (*release)(void *owner); /* may run on any core; may be NULL */
};

/* Copies account and name, and returns one reference. If out of memory, releases the owner and
 * returns NULL. */
const struct security_principal *
security_principal_new(const struct security_principal_options *options);
/* Any core. */
const struct security_principal *security_principal_ref(const struct security_principal *principal);
/* Any core. NULL is allowed. */
void security_principal_unref(const struct security_principal *principal);

/* Returns whether name is a valid user name. It must not be empty, too long, "*" or ANONYMOUS, and
 * must have no control characters. Logins whose name comes from a token or certificate check this
 * before security_principal_new(). */
bool security_principal_name_is_valid(struct slice name);
/* Returns whether both are the same user in the same account, regardless of the login method. */
bool security_principal_is_same(const struct security_principal *a,
                                const struct security_principal *b);
