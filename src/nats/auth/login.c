// Authenticates clients by token, password or NKey.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/login.h"

#include "lib/security/password.h"
#include "nats/auth/callout_policy.h"
#include "nats/auth/config_leaf.h"
#include "nats/auth/operator.h"

static void release_config(void *config)
{
    nats_config_unref(config);
}

/* A user from a list has its own setting. user is NULL for a token or an unknown name. */
static bool needs_proxy(const struct nats_config *config, const struct nats_user *user)
{
    bool is_listed = user && user != config->single_user && !config->has_own_users;
    return is_listed ? user->needs_proxy : config->needs_proxy;
}

static const struct security_principal *
admit(struct nats_config *config, const struct nats_user *user, enum security_login login)
{
    const struct nats_account *account = user->account;
    if (needs_proxy(config, user))
        return NULL;
    return security_principal_new(&(struct security_principal_options){
        .login = login,
        .account = account ? account->name : SLICE_NULL,
        .is_system = account && slice_equal(account->name, config->system_account),
        .name = user->name,
        .limits = account ? &account->limits : NULL,
        .permissions = user->permissions,
        .take_owner = nats_config_ref(config),
        .release = release_config,
    });
}

static const struct security_principal *admit_token(const struct nats_config *config)
{
    if (needs_proxy(config, NULL))
        return NULL;
    return security_principal_new(&(struct security_principal_options){
        .login = SECURITY_LOGIN_TOKEN,
        .name = SLICE_LITERAL("token"),
    });
}

static bool has_no_credentials(const struct nats_credentials *given)
{
    return given->user.size == 0 && given->pass.size == 0 && given->auth_token.size == 0 &&
           given->nkey.size == 0;
}

/* Like nats-server, looks up the nkey if one is given and the user name otherwise. Returns NULL if
 * the credentials name no known user. */
static const struct nats_user *user_of(const struct nats_config *config,
                                       const struct nats_credentials *given)
{
    bool by_nkey = config->has_nkeys && given->nkey.size > 0;
    const struct nats_user *user = nats_config_user(config, by_nkey ? given->nkey : given->user);
    return user && user->is_nkey == by_nkey && !(user->kept_out & config->kind) ? user : NULL;
}

bool nats_login_is_slow(const struct nats_config *config, const struct nats_credentials *given)
{
    if (config->has_operator)
        return given->jwt.size > 0 || config->sentinel.data;
    const struct nats_user *user = user_of(config, given);
    if (has_no_credentials(given) || (!user && !config->token.data))
        return false;
    return user && user->is_nkey ? given->sig.size > 0
                                 : security_password_is_hash(user ? user->password : config->token);
}

static bool has_signed(const struct nats_user *user, const struct nats_credentials *given)
{
    uint8_t signature[SECURITY_NKEY_SIGNATURE_BYTES];
    return security_nkey_signature_decode(given->sig, signature) &&
           security_nkey_verify(user->nkey, given->nonce, signature);
}

/* nats-server applies the mapping of the MQTT or leaf listener to their WebSocket clients too. */
static bool is_for_certificates(const struct nats_config *view)
{
    const struct nats_config *direct =
        view->kind == NATS_KIND_MQTT_WS   ? nats_config_view(view->base, NATS_KIND_MQTT)
        : view->kind == NATS_KIND_LEAF_WS ? nats_config_view(view->base, NATS_KIND_LEAF)
                                          : NULL;
    return view->tls.maps || (view->tls.verifies && direct && direct->tls.maps);
}

/* A user without a password exists for a certificate if any listener can map one to it. The name
 * alone must then open no other listener. */
static bool needs_certificate(struct nats_config *config, const struct nats_user *user)
{
    if (user->password.size > 0)
        return false;
    if (config->tls.maps)
        return true;
    if (config->has_own_users || user == config->no_auth_user)
        return false;
    for (unsigned i = 0; i < NATS_KIND_COUNT; i++) {
        const struct nats_config *view =
            nats_config_view(config->base ? config->base : config, 1U << i);
        if (view && view != config && is_for_certificates(view) && !view->has_own_users &&
            !(user->kept_out & view->kind))
            return true;
    }
    return false;
}

static const struct security_principal *admit_anonymous(struct nats_config *config)
{
    return nats_config_is_leaf(config->kind) && config->leaf->account.data
               ? nats_login_local(config, config->leaf->account, SLICE_NULL)
               : &security_principal_anonymous;
}

const struct security_principal *nats_login_authenticate(struct nats_config *config,
                                                         const struct nats_credentials *given)
{
    if (!nats_config_needs_login(config))
        return admit_anonymous(config);
    if (config->has_operator)
        return nats_operator_authenticate(config, given, false).principal;
    if (has_no_credentials(given) && config->no_auth_user)
        return nats_login_no_auth_user(config);
    const struct nats_user *user = user_of(config, given);
    if (user && user->is_nkey) /* no_auth_user needs no signature */
        return user == config->no_auth_user || has_signed(user, given)
                   ? admit(config, user, SECURITY_LOGIN_NKEY)
                   : NULL;
    if (user && needs_certificate(config, user))
        return NULL;
    if (user)
        return security_password_check(user->password, given->pass)
                   ? admit(config, user, SECURITY_LOGIN_PASSWORD)
                   : NULL;
    if (config->token.data && security_password_check(config->token, given->auth_token))
        return admit_token(config);
    return NULL;
}

struct search {
    const struct nats_config *config;
    const struct nats_user *user;
};

static bool find_user(void *arg, struct slice name)
{
    struct search *search = arg;
    const struct nats_user *user = nats_config_user(search->config, name);
    if (user && !user->is_nkey && !(user->kept_out & search->config->kind))
        search->user = user;
    return search->user != NULL;
}

static void find_like(struct search *search, const struct text *subject,
                      bool (*is_like)(struct slice a, struct slice b))
{
    const struct nats_user *user;
    size_t position = 0;
    while (!search->user && !subject->failed &&
           (user = map_next(&search->config->users, &position)) != NULL)
        if (is_like(user->name, text_slice(subject)))
            (void)find_user(search, user->name);
}

/* Finds the user named by the certificate's subject. Tries the full subject first: exactly, then
 * with another spelling, then with its attributes in another order. Then tries the other forms. */
static void find_subject(struct search *search, const struct ssl_st *ssl)
{
    static const enum security_certificate_form forms[] = {
        SECURITY_CERTIFICATE_NAMED, SECURITY_CERTIFICATE_SHORT_DC, SECURITY_CERTIFICATE_SHORT};
    struct text subject;
    text_init(&subject);
    if (security_certificate_name(ssl, &subject) && !subject.failed)
        (void)find_user(search, text_slice(&subject));
    find_like(search, &subject, security_certificate_is_equal);
    find_like(search, &subject, security_certificate_is_same);
    for (size_t i = 0; i < COUNT_OF(forms) && !search->user && !subject.failed; i++) {
        text_clear(&subject);
        security_certificate_form(ssl, forms[i], &subject);
        find_like(search, &subject, security_certificate_is_equal);
        if (forms[i] == SECURITY_CERTIFICATE_NAMED)
            find_like(search, &subject, security_certificate_is_same);
    }
    text_deinit(&subject);
}

static const struct nats_user *certificate_user(const struct nats_config *config,
                                                const struct ssl_st *ssl)
{
    struct search search = {.config = config};
    if (!security_certificate_find(ssl, find_user, &search))
        find_subject(&search, ssl);
    return search.user;
}

const struct security_principal *
nats_login_certificate(struct nats_config *config, const struct ssl_st *ssl, struct slice password)
{
    const struct nats_user *user = certificate_user(config, ssl);
    return user && security_password_check(user->password, password)
               ? admit(config, user, SECURITY_LOGIN_CERTIFICATE)
               : NULL;
}

bool nats_login_needs_proxy(const struct nats_config *config, const struct nats_credentials *given,
                            const struct ssl_st *ssl)
{
    if (config->has_operator)
        return false; /* the claims of the user decide */
    const struct nats_user *user =
        has_no_credentials(given) ? config->no_auth_user : user_of(config, given);
    if (!ssl || !config->tls.maps)
        return needs_proxy(config, user);
    return (user && user->is_nkey && user->needs_proxy) ||
           needs_proxy(config, certificate_user(config, ssl));
}

const struct security_principal *nats_login_no_auth_user(struct nats_config *config)
{
    const struct nats_user *user = config->no_auth_user;
    return user && !(user->kept_out & config->kind) ? admit(config, user, SECURITY_LOGIN_NONE)
                                                    : NULL;
}

const struct security_principal *nats_login_local(struct nats_config *config, struct slice account,
                                                  struct slice name)
{
    config = config->base ? config->base : config;
    const struct nats_user *user = nats_config_user(config, name);
    const struct nats_user anonymous = {.name = security_principal_anonymous.name,
                                        .account = nats_config_account(config, account)};
    if (name.data)
        return user && user->account == anonymous.account ? admit(config, user, SECURITY_LOGIN_NONE)
                                                          : NULL;
    if (anonymous.account)
        return admit(config, &anonymous, SECURITY_LOGIN_NONE);
    return slice_equal_text(account, SECURITY_ACCOUNT_GLOBAL) ? &security_principal_anonymous
                                                              : NULL;
}

bool nats_login_has_moved(const struct security_principal *principal,
                          const struct nats_config *config)
{
    if (principal->login == SECURITY_LOGIN_CALLOUT)
        return false;
    if (!config->has_operator && nats_callout_policy_select(config, principal, principal->name))
        return true;
    if (nats_config_is_leaf(config->kind) && !nats_config_needs_login(config))
        return !slice_equal(principal->account, config->leaf->account.data
                                                    ? config->leaf->account
                                                    : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL));
    const struct nats_user *user = nats_config_user(config, principal->name);
    struct slice account =
        user && user->account ? user->account->name : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    return user && !slice_equal(principal->account, account);
}

const struct security_principal *nats_login_renew(const struct security_principal *principal,
                                                  const struct nats_config *old,
                                                  struct nats_config *config)
{
    if (!nats_config_needs_login(config))
        return admit_anonymous(config);
    if (config->token.data)
        return old->token.data && slice_equal(old->token, config->token) ? admit_token(config)
                                                                         : NULL;
    if (principal->login == SECURITY_LOGIN_NONE && principal != &security_principal_anonymous)
        return config->no_auth_user ? nats_login_no_auth_user(config) : NULL;
    const struct nats_user *before = nats_config_user(old, principal->name);
    const struct nats_user *after = nats_config_user(config, principal->name);
    if (!before || !after || before->is_nkey != after->is_nkey || (after->kept_out & config->kind))
        return NULL;
    return slice_equal(before->password, after->password) ? admit(config, after, principal->login)
                                                          : NULL;
}
