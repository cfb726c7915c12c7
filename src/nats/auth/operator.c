// Loads operator and account JWTs, and validates user JWTs.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/operator.h"

#include <stdlib.h>

#include "lib/base/date.h"
#include "lib/security/jwt.h"
#include "lib/security/nkey.h"
#include "nats/auth/account.h"
#include "nats/auth/callout_policy.h"
#include "nats/auth/config_leaf.h"
#include "nats/auth/imports.h"
#include "nats/auth/mapping_table.h"

#define TARGETS_MAX 100 /* per mapping */

/* --- operators -------------------------------------------------------------------------------- */

static bool add_trusted(struct nats_config *config, struct slice key, bool is_strict,
                        const struct security_jwt *jwt)
{
    struct nats_operator_key *added = arena_alloc_array(&config->arena, 1, sizeof(*added));
    if (!added)
        return false;
    *added = (struct nats_operator_key){.next = config->operator_keys,
                                        .key = key,
                                        .is_strict = is_strict,
                                        .starts_s = jwt->starts_s,
                                        .expires_s = jwt->expires_s};
    config->operator_keys = added;
    return true;
}

static bool keep_token(struct nats_config *config, struct slice token,
                       const struct security_jwt *jwt)
{
    struct nats_operator_token **last = &config->operator_tokens;
    while (*last)
        last = &(*last)->next;
    *last = arena_alloc(&config->arena, sizeof(**last));
    if (*last)
        **last = (struct nats_operator_token){.token = arena_copy(&config->arena, token),
                                              .json = jwt->json,
                                              .subject = jwt->subject,
                                              .starts_s = jwt->starts_s,
                                              .expires_s = jwt->expires_s};
    return *last && (*last)->token.data;
}

/* nsc publishes accounts under the accounts/ path of the operator's account server URL. */
static bool keep_server(struct nats_config *config, struct slice server)
{
    struct text text;
    text_init(&text);
    text_add(&text, server);
    text_add_text(&text, server.data[server.size - 1] == '/' ? "accounts/" : "/accounts/");
    config->operator_url = text.failed ? SLICE_NULL : arena_copy(&config->arena, text_slice(&text));
    text_deinit(&text);
    return config->operator_url.data != NULL;
}

enum err nats_operator_trust(struct nats_config *config, struct slice token, struct diag *diag)
{
    struct security_jwt jwt = {0};
    const char *why = security_jwt_decode(token, SECURITY_JWT_OPERATOR, true, &config->arena, &jwt);
    if (!why && !slice_equal(jwt.issuer, jwt.subject))
        why = "it is not self-signed";
    if (why)
        return nats_claims_error(diag, &jwt, why);
    const struct json_node *keys = json_get(jwt.nats, "signing_keys");
    bool is_strict = json_is(json_get(jwt.nats, "strict_signing_key_usage"), JSON_TRUE);
    bool is_added = keep_token(config, token, &jwt) &&
                    (is_strict || add_trusted(config, jwt.subject, false, &jwt));
    for (const struct json_node *key = keys ? keys->first : NULL; key; key = key->next)
        is_added &= add_trusted(config, key->text, is_strict, &jwt);
    config->has_operator = true;
    struct slice server = json_get_string(jwt.nats, "account_server_url");
    if (server.size > 4 && memcmp(server.data, "http", 4) == 0 && !keep_server(config, server))
        return ERR_NO_MEMORY;
    struct slice system = json_get_string(jwt.nats, "system_account");
    if (system.size > 0 && !config->system_account.data)
        config->system_account = system;
    else if (system.size > 0 && !slice_equal(system, config->system_account))
        return nats_claims_error(diag, &jwt,
                                 "system_account in config and operator JWT must be identical");
    return is_added ? ERR_OK : ERR_NO_MEMORY;
}

enum err nats_operator_trust_key(struct nats_config *config, struct slice key, struct diag *diag)
{
    uint8_t bytes[SECURITY_NKEY_BYTES];
    if (!security_nkey_decode(key, SECURITY_NKEY_OPERATOR, bytes)) {
        diag_set(diag, "a trusted key must be the public NKey of an operator, which begins with O");
        return ERR_INVALID;
    }
    struct slice copy = arena_copy(&config->arena, key);
    config->has_operator = true;
    return copy.data && add_trusted(config, copy, false, &(struct security_jwt){0}) ? ERR_OK
                                                                                    : ERR_NO_MEMORY;
}

static const struct nats_operator_key *find_trusted(const struct nats_config *config,
                                                    struct slice issuer)
{
    const struct nats_operator_key *key = config->operator_keys;
    while (key && !slice_equal(key->key, issuer))
        key = key->next;
    return key;
}

/* Several JWTs may have the key, such as an old and a renewed one. */
static bool has_lapsed(const struct nats_config *config, struct slice issuer, int64_t now_s)
{
    for (const struct nats_operator_key *key = config->operator_keys; key; key = key->next)
        if (slice_equal(key->key, issuer) && key->starts_s <= now_s &&
            (key->expires_s <= 0 || key->expires_s > now_s))
            return false;
    return find_trusted(config, issuer) != NULL;
}

/* The reason names the latest expiry or, if no JWT has expired, the earliest start. */
bool nats_operator_all_lapsed(const struct nats_config *config, int64_t now_s, struct diag *out_why)
{
    const struct nats_operator_token *expired = NULL, *early = NULL;
    for (const struct nats_operator_token *at = config->operator_tokens; at; at = at->next) {
        if (at->expires_s > 0 && at->expires_s <= now_s)
            expired = expired && expired->expires_s >= at->expires_s ? expired : at;
        else if (at->starts_s > now_s)
            early = early && early->starts_s <= at->starts_s ? early : at;
        else
            return false;
    }
    const struct nats_operator_token *named = expired ? expired : early;
    struct text time = {0};
    if (!named)
        return false;
    date_add_local(&time, expired ? named->expires_s : named->starts_s, 0);
    diag_set(out_why, "trusted operator \"%.*s\" JWT %s %s", (int)named->subject.size,
             (const char *)named->subject.data, expired ? "expired at" : "is not valid before",
             time.failed ? "" : time.data);
    text_deinit(&time);
    return true;
}

bool nats_operator_trusts(const struct nats_config *config, struct slice issuer)
{
    return find_trusted(config, issuer) != NULL;
}

/* --- accounts --------------------------------------------------------------------------------- */

static enum err add_mappings(struct nats_config *config, struct nats_account *account,
                             struct diag *diag)
{
    const struct security_jwt *jwt = &account->claims->jwt;
    const struct json_node *mappings = json_get(jwt->nats, "mappings");
    for (const struct json_node *at = mappings ? mappings->first : NULL; at; at = at->next) {
        struct nats_mapping_target targets[TARGETS_MAX + 1] = {0};
        size_t count = 0;
        struct diag why = {0};
        for (const struct json_node *to = at->first; to; to = to->next) {
            int64_t weight = json_get_int(to, "weight");
            if (count == TARGETS_MAX)
                return nats_claims_error(diag, jwt, "a mapping has too many destinations");
            targets[count++] =
                (struct nats_mapping_target){.subject = json_get_string(to, "subject"),
                                             .weight = weight ? weight : 100,
                                             .cluster = json_get_string(to, "cluster")};
        }
        struct slice source = at->key;
        if (!nats_mapping_table_expand(config, account->name, &source, targets))
            return ERR_NO_MEMORY;
        enum err err = nats_mapping_table_add(config, &account->mappings, source, targets, &why);
        if (err)
            return err == ERR_INVALID ? nats_claims_error(diag, jwt, why.text) : err;
    }
    return ERR_OK;
}

static bool has_storage(const struct json_node *limits)
{
    return json_get_int(limits, "mem_storage") != 0 || json_get_int(limits, "disk_storage") != 0;
}

static int64_t positive_limit(const struct json_node *limits, const char *key)
{
    int64_t limit = json_get_int(limits, key);
    return limit > 0 ? limit : -1;
}

static struct bus_account read_jetstream(const struct json_node *limits)
{
    return (struct bus_account){
        .has_jetstream = has_storage(limits),
        .memory_size_max = json_get_int(limits, "mem_storage"),
        .storage_size_max = json_get_int(limits, "disk_storage"),
        .streams_max = nats_claims_limit(limits, "streams"),
        .consumers_max = nats_claims_limit(limits, "consumer"),
        .ack_pending_max = positive_limit(limits, "max_ack_pending"),
        .memory_stream_max = positive_limit(limits, "mem_max_stream_bytes"),
        .storage_stream_max = positive_limit(limits, "disk_max_stream_bytes"),
        .needs_stream_max = json_is(json_get(limits, "max_bytes_required"), JSON_TRUE),
    };
}

/* With tiered limits, tier R1 applies to a single server. */
static enum err add_jetstream(struct nats_config *config, struct nats_account *account,
                              const struct json_node *limits)
{
    static const char *const names[BUS_TIER_COUNT] = {"R1", "R2", "R3", "R4", "R5"};
    const struct json_node *tiered = json_get(limits, "tiered_limits");
    account->jetstream = read_jetstream(limits);
    if (!tiered || !tiered->first || has_storage(limits))
        return ERR_OK;
    struct bus_account *tiers = arena_alloc_array(&config->arena, BUS_TIER_COUNT, sizeof(*tiers));
    if (!tiers)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < BUS_TIER_COUNT; i++)
        tiers[i] = read_jetstream(json_get(tiered, names[i]));
    account->jetstream = tiers[0];
    account->jetstream.has_tiers = true;
    account->jetstream.tiers = tiers;
    return ERR_OK;
}

enum err nats_operator_add(struct nats_config *config, struct nats_claims *claims,
                           struct diag *diag)
{
    const struct security_jwt *jwt = &claims->jwt;
    if (!nats_operator_trusts(config, jwt->issuer))
        return nats_claims_error(diag, jwt, "it is not signed by a trusted operator");
    struct nats_account *account = arena_alloc_array(&config->arena, 1, sizeof(*account));
    if (!account)
        return ERR_NO_MEMORY;
    const struct json_node *limits = json_get(jwt->nats, "limits");
    int64_t conn_max = nats_claims_limit(limits, "conn");
    account->name = jwt->subject;
    account->claims = claims;
    account->connections_max = conn_max < 0 ? INT64_MAX : conn_max;
    account->leaves_max = nats_claims_limit(limits, "leaf");
    account->limits_leaves = account->leaves_max >= 0;
    account->default_permissions = claims->default_permissions;
    account->limits =
        (struct security_limits){.subscriptions_max = nats_claims_limit(limits, "subs"),
                                 .payload_size_max = nats_claims_limit(limits, "payload")};
    nats_imports_set_trace(account);
    enum err err = add_jetstream(config, account, limits);
    if (!err)
        err = add_mappings(config, account, diag);
    if (!err)
        err = nats_config_leaf_map_domain(config, account, diag);
    if (!err)
        err = nats_config_add_account(config, account);
    if (!err)
        nats_claims_ref(claims);
    return err == ERR_EXISTS ? nats_claims_error(diag, jwt, "duplicate account") : err;
}

void nats_operator_list_ignored(const struct nats_config *config, struct text *out)
{
    const struct nats_account *account;
    for (size_t position = 0; (account = map_next(&config->accounts, &position)) != NULL;) {
        const struct json_node *claims = account->claims->jwt.nats;
        const struct json_node *tiers = json_get(json_get(claims, "limits"), "tiered_limits");
        const struct {
            bool is_there;
            const char *reason;
        } ignored[] = {
            {tiers && tiers->first && !account->jetstream.has_jetstream && !config->cluster.is_on,
             "JetStream is off because tiered_limits has no storage for the tier R1"},
            {account->claims->flaw != NULL, account->claims->flaw},
        };
        for (size_t i = 0; i < COUNT_OF(ignored); i++)
            if (ignored[i].is_there)
                text_add_format(out, "account %.*s: %s\n", (int)account->name.size,
                                (const char *)account->name.data, ignored[i].reason);
    }
}

enum err nats_operator_finish(struct nats_config *config, struct text *skipped, struct diag *diag)
{
    struct nats_account *account;
    enum err err = ERR_OK;
    size_t position = 0;
    while (!err && (account = map_next(&config->accounts, &position)) != NULL)
        err = nats_imports_add_exports(config, account);
    position = 0;
    while (!err && (account = map_next(&config->accounts, &position)) != NULL)
        err = nats_imports_add(config, account, skipped, diag);
    return err;
}

/* --- users ------------------------------------------------------------------------------------ */

struct slice nats_operator_token(const struct security_principal *principal)
{
    return ((const struct nats_claims_user *)principal->owner)->token;
}

/* Finds a signing key and sets *out to its scope; *out stays NULL for an unscoped key. Returns
 * false if the account does not have the key. */
static bool find_signer(const struct nats_account *account, struct slice issuer,
                        const struct json_node **out)
{
    const struct json_node *keys = account->claims->signing_keys;
    if (slice_equal(issuer, account->name))
        return true;
    for (const struct json_node *key = keys ? keys->first : NULL; key; key = key->next) {
        bool is_scope = key->kind == JSON_OBJECT;
        if (!slice_equal(is_scope ? json_get_string(key, "key") : key->text, issuer))
            continue;
        *out = is_scope ? json_get(key, "template") : NULL;
        return !is_scope || *out;
    }
    return false;
}

bool nats_operator_has_signer(const struct nats_account *account, struct slice key)
{
    const struct json_node *scope = NULL;
    return find_signer(account, key, &scope);
}

/* A user signed by a scoped key must not have its own permissions or limits. */
static bool has_own_rules(const struct json_node *claims)
{
    static const char *const lists[] = {"src", "times", "allowed_connection_types", "resp"};
    static const char *const sides[] = {"pub", "sub"};
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        const struct json_node *list = json_get(claims, lists[i]);
        if (list && list->first)
            return true;
    }
    for (size_t i = 0; i < COUNT_OF(sides); i++) {
        const struct json_node *side = json_get(claims, sides[i]);
        const struct json_node *allow = json_get(side, "allow");
        const struct json_node *deny = json_get(side, "deny");
        if ((allow && allow->first) || (deny && deny->first))
            return true;
    }
    return json_get_int(claims, "subs") != 0 || json_get_int(claims, "data") != 0 ||
           json_get_int(claims, "payload") != 0 ||
           json_get_string(claims, "times_location").size > 0 ||
           json_is(json_get(claims, "bearer_token"), JSON_TRUE) ||
           json_is(json_get(claims, "proxy_required"), JSON_TRUE);
}

enum err nats_operator_set_sentinel(struct nats_config *config, struct slice token,
                                    struct diag *diag)
{
    struct security_jwt jwt = {0};
    const char *why = security_jwt_decode(token, SECURITY_JWT_USER, true, &config->arena, &jwt);
    if (why) {
        diag_set(diag, "default sentinel JWT not valid: %s", why);
        return ERR_INVALID;
    }
    /* Whether a scoped user is a bearer token depends on its account, which each login checks. */
    bool is_scoped =
        json_get_string(jwt.nats, "issuer_account").size > 0 && !has_own_rules(jwt.nats);
    if (!is_scoped && !json_is(json_get(jwt.nats, "bearer_token"), JSON_TRUE)) {
        diag_set(diag, "default sentinel must be a bearer token");
        return ERR_INVALID;
    }
    config->sentinel = arena_copy(&config->arena, token);
    return config->sentinel.data ? ERR_OK : ERR_NO_MEMORY;
}

bool nats_operator_is_user(struct slice token)
{
    struct security_jwt jwt;
    struct nats_claims_user *user = nats_claims_user_new(token);
    if (!user)
        return true;
    bool is_user = !security_jwt_decode(user->token, SECURITY_JWT_USER, true, &user->arena, &jwt);
    nats_claims_user_free(user);
    return is_user;
}

static bool is_pinned(const struct nats_config *config, struct slice account)
{
    for (size_t i = 0; i < config->pin_count; i++)
        if (slice_equal(config->pins[i], account))
            return true;
    return !config->pins || slice_equal(account, config->system_account);
}

static bool is_revoked(const struct nats_account *account, const struct security_jwt *user)
{
    const struct json_node *at = account->claims->revocations;
    for (at = at ? at->first : NULL; at; at = at->next) {
        int64_t until_s;
        if ((slice_equal(at->key, user->subject) || slice_equal_text(at->key, "*")) &&
            text_parse_i64(at->text, &until_s) && until_s >= user->issued_s)
            return true;
    }
    return false;
}

static bool is_signed(const struct security_jwt *user, const struct nats_credentials *given)
{
    uint8_t signature[SECURITY_NKEY_SIGNATURE_BYTES];
    return security_nkey_signature_decode(given->sig, signature) &&
           security_nkey_verify(user->key, given->nonce, signature);
}

struct attempt {
    const struct nats_config *config;
    struct nats_claims_user *owner;
    const struct nats_credentials *given;
    struct slice name;                  /* the account's name; null until it is parsed */
    const struct nats_account *account; /* NULL if the account is unknown or expired */
    struct security_jwt user;
    const struct json_node *rules; /* from the user JWT, or from its signing key's scope */
    const struct security_permissions *permissions;
    int64_t expires_ms;
    unsigned trusts; /* enum nats_operator_trust */
    bool is_unpinned;
};

/* Validates the chain of trust from the account to the user. */
static const char *check_chain(struct attempt *attempt, enum nats_error *out_error)
{
    struct security_jwt *user = &attempt->user;
    int64_t now_s = attempt->given->now_ms / 1000;
    const struct json_node *scope = NULL;
    const char *why =
        security_jwt_decode(attempt->owner->token, SECURITY_JWT_USER,
                            !(attempt->trusts & NATS_OPERATOR_KNOWN), &attempt->owner->arena, user);
    if (why)
        return why;
    struct slice name = json_get_string(user->nats, "issuer_account");
    attempt->name = name.size > 0 ? name : user->issuer;
    attempt->is_unpinned =
        !(attempt->trusts & NATS_OPERATOR_BY_CALLOUT) && !is_pinned(attempt->config, attempt->name);
    if (attempt->is_unpinned)
        return "resolver_pinned_accounts does not list the account";
    attempt->account = nats_config_account(attempt->config, attempt->name);
    /* As in nats-server, an account that has left a memory resolver has not expired. */
    if (attempt->account || nats_config_can_fetch(attempt->config))
        *out_error = NATS_ERROR_ACCOUNT_EXPIRED;
    if (!attempt->account)
        return "the account is not known";
    attempt->owner->claims = nats_claims_ref(attempt->account->claims);
    const struct security_jwt *account = &attempt->account->claims->jwt;
    if (account->expires_s > 0 && account->expires_s <= now_s) {
        attempt->account = NULL;
        return "the account has expired";
    }
    if (account->starts_s > now_s)
        return "the account's token is not valid yet";
    *out_error = NATS_ERROR_USER_EXPIRED;
    if ((user->expires_s > 0 && user->expires_s <= now_s) || user->starts_s > now_s)
        return "the token is not valid at this time";
    *out_error = NATS_ERROR_AUTHORIZATION;
    if (!find_signer(attempt->account, user->issuer, &scope))
        return "the account does not have the key that signed the token";
    const struct nats_operator_key *signer = find_trusted(attempt->config, account->issuer);
    /* As in nats-server, the clients that have logged in stay. */
    if (!(attempt->trusts & NATS_OPERATOR_KNOWN) &&
        has_lapsed(attempt->config, account->issuer, now_s))
        return "the operator's JWT is not valid at this time";
    if (signer && signer->is_strict && slice_equal(user->issuer, attempt->name))
        return "the operator requires that a signing key of the account signs the token";
    if (scope && has_own_rules(user->nats))
        return "scoped users require no permissions or limits set";
    attempt->rules = scope ? scope : user->nats;
    struct security_jwt_names names = {.user = user, .account = account};
    why = security_jwt_permissions(attempt->rules, scope ? &names : NULL, &attempt->owner->arena,
                                   &attempt->permissions);
    *out_error = is_revoked(attempt->account, user) ? NATS_ERROR_USER_REVOKED : *out_error;
    return why ? why : *out_error == NATS_ERROR_USER_REVOKED ? "the user is revoked" : NULL;
}

/* Checks the connection against the user's restrictions. */
static const char *check_rules(struct attempt *attempt)
{
    const struct json_node *rules = attempt->rules;
    bool is_bearer = json_is(json_get(rules, "bearer_token"), JSON_TRUE);
    int64_t until_ms;
    if (is_bearer && attempt->account->claims->disallows_bearer)
        return "the account does not allow bearer tokens";
    if (!is_bearer && !attempt->trusts && !is_signed(&attempt->user, attempt->given))
        return "the signature of the nonce is missing or wrong";
    const char *why = nats_claims_check(rules, attempt->given, attempt->config->kind, &until_ms);
    if (why)
        return why;
    const int64_t ends_ms[] = {attempt->user.expires_s * 1000,
                               attempt->account->claims->jwt.expires_s * 1000, until_ms};
    for (size_t i = 0; i < COUNT_OF(ends_ms); i++)
        if (ends_ms[i] > 0 && (attempt->expires_ms == 0 || ends_ms[i] < attempt->expires_ms))
            attempt->expires_ms = ends_ms[i];
    return NULL;
}

/* Returns whether the resolver may be able to supply the missing account. */
static bool may_be_fetched(const struct attempt *attempt)
{
    uint8_t key[SECURITY_NKEY_BYTES];
    return nats_config_can_fetch(attempt->config) && attempt->name.data && !attempt->account &&
           !attempt->is_unpinned && security_nkey_decode(attempt->name, SECURITY_NKEY_ACCOUNT, key);
}

/* In a JWT issued by a callout, an absent limit means unlimited. */
static int64_t limit_of(const struct attempt *attempt, const char *key)
{
    return attempt->trusts & NATS_OPERATOR_BY_CALLOUT ? nats_claims_limit(attempt->rules, key)
                                                      : json_get_int(attempt->rules, key);
}

/* Creates the principal, which takes ownership of attempt->owner. Returns NULL, or the reason for
 * the log. */
static const char *admit(struct attempt *attempt, const struct security_principal **out)
{
    const struct nats_account *account = attempt->account;
    const struct nats_callout *callout = account->claims->callout;
    const struct security_jwt *user = &attempt->user;
    struct security_limits limits = {
        .subscriptions_max =
            nats_claims_lower(limit_of(attempt, "subs"), account->limits.subscriptions_max),
        .payload_size_max =
            nats_claims_lower(limit_of(attempt, "payload"), account->limits.payload_size_max),
    };
    const struct security_permissions *permissions =
        attempt->permissions ? attempt->permissions : account->default_permissions;
    if (callout)
        permissions = nats_callout_policy_permissions(callout, permissions, user->subject,
                                                      &attempt->owner->arena);
    bool has_name = attempt->trusts & NATS_OPERATOR_BY_CALLOUT && user->name.size > 0;
    const char *why = NULL;
    if (callout && !permissions)
        why = "out of memory";
    else if (has_name && !security_principal_name_is_valid(user->name))
        why = "the user's name is not valid";
    if (why) {
        nats_claims_user_free(attempt->owner);
        return why;
    }
    *out = security_principal_new(&(struct security_principal_options){
        .login = attempt->trusts & NATS_OPERATOR_BY_CALLOUT ? SECURITY_LOGIN_CALLOUT
                                                            : SECURITY_LOGIN_JWT,
        .account = account->name,
        .is_system = slice_equal(account->name, attempt->config->system_account),
        .name = has_name ? user->name : user->subject,
        .permissions = permissions,
        .limits = &limits,
        .expires_ms = attempt->expires_ms,
        .take_owner = attempt->owner,
        .release = nats_claims_user_free,
    });
    return *out ? NULL : "out of memory";
}

struct nats_auth_result nats_operator_authenticate(const struct nats_config *config,
                                                   const struct nats_credentials *given,
                                                   unsigned trusts)
{
    struct nats_auth_result auth = {.error = NATS_ERROR_AUTHORIZATION, .why = "out of memory"};
    struct attempt attempt = {.config = config,
                              .owner = nats_claims_user_new(given->jwt),
                              .given = given,
                              .trusts = trusts};
    if (!attempt.owner)
        return auth;
    auth.why = check_chain(&attempt, &auth.error);
    auth.is_unpinned = attempt.is_unpinned;
    auth.lacks_account = may_be_fetched(&attempt);
    if (auth.lacks_account)
        memcpy(auth.account, attempt.name.data, sizeof(auth.account));
    if (!auth.why)
        auth.why = check_rules(&attempt);
    if (auth.why)
        nats_claims_user_free(attempt.owner);
    else
        auth.why = admit(&attempt, &auth.principal);
    return auth;
}
