// Parses account JWTs and reference-counts their claims.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/claims.h"

#include <openssl/sha.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <strings.h>

#include "lib/os/zones.h"

#include "nats/auth/imports.h"

#define SIZE_MAX_OF_ONE ((size_t)64 << 20) /* arena limit for one account JWT */
#define USER_SIZE_MAX   ((size_t)8 << 20)  /* arena limit for a user's claims and permissions */

enum err nats_claims_error(struct diag *diag, const struct security_jwt *jwt, const char *reason)
{
    if (jwt->subject.size == 0)
        diag_set(diag, "cannot parse the token: %s", reason);
    else
        diag_set(diag, "token of %.*s: %s", (int)MIN(jwt->subject.size, (size_t)64),
                 (const char *)jwt->subject.data, reason);
    return ERR_INVALID;
}

static const char *copy_texts(const struct json_node *list, struct arena *arena,
                              const struct slice **out, size_t *out_count)
{
    size_t count = 0;
    for (const struct json_node *at = list ? list->first : NULL; at; at = at->next)
        count++;
    struct slice *texts = arena_alloc_array(arena, MAX(count, (size_t)1), sizeof(*texts));
    if (!texts)
        return "out of memory";
    count = 0;
    for (const struct json_node *at = list ? list->first : NULL; at; at = at->next)
        texts[count++] = at->text;
    *out = texts;
    *out_count = count;
    return NULL;
}

/* Parses the `authorization` claim, which delegates this account's logins to a service. */
static const char *read_callout(struct nats_claims *claims)
{
    const struct json_node *from = json_get(claims->jwt.nats, "authorization");
    const struct json_node *users = json_get(from, "auth_users");
    if (!users || !users->first)
        return NULL;
    struct nats_callout *callout = arena_alloc_array(&claims->arena, 1, sizeof(*callout));
    if (!callout)
        return "out of memory";
    callout->issuer = callout->account = claims->jwt.subject;
    claims->callout = callout;
    struct slice xkey = json_get_string(from, "xkey");
    callout->has_xkey = xkey.size > 0;
    if (xkey.size > 0 && !security_nkey_decode(xkey, SECURITY_NKEY_CURVE, callout->xkey))
        return "the xkey of its authorization callout is not a valid public xkey";
    const char *why = copy_texts(users, &claims->arena, &callout->users, &callout->user_count);
    return why ? why
               : copy_texts(json_get(from, "allowed_accounts"), &claims->arena, &callout->accounts,
                            &callout->account_count);
}

static const char *read_token(struct nats_claims *claims)
{
    struct security_jwt *jwt = &claims->jwt;
    const char *why =
        security_jwt_decode(claims->token, SECURITY_JWT_ACCOUNT, true, &claims->arena, jwt);
    if (!why)
        why = read_callout(claims);
    if (!why && !nats_imports_read(claims))
        why = "out of memory";
    if (why)
        return why;
    claims->signing_keys = json_get(jwt->nats, "signing_keys");
    claims->revocations = json_get(jwt->nats, "revocations");
    claims->disallows_bearer =
        json_is(json_get(json_get(jwt->nats, "limits"), "disallow_bearer"), JSON_TRUE);
    return security_jwt_permissions(json_get(jwt->nats, "default_permissions"), NULL,
                                    &claims->arena, &claims->default_permissions);
}

enum err nats_claims_new(struct slice token, struct budget *budget, struct nats_claims **out,
                         struct diag *diag)
{
    struct nats_claims *claims = malloc(sizeof(*claims));
    if (!claims)
        return ERR_NO_MEMORY;
    *claims = (struct nats_claims){.refs = 1};
    arena_init(&claims->arena, SIZE_MAX_OF_ONE);
    claims->token = arena_copy(&claims->arena, slice_or_empty(token));
    const char *why = claims->token.data ? read_token(claims) : NULL;
    enum err err = !claims->token.data ? ERR_NO_MEMORY
                   : why               ? nats_claims_error(diag, &claims->jwt, why)
                                       : ERR_OK;
    if (!err && budget && !budget_charge(budget, claims->arena.size_total))
        err = ERR_NO_MEMORY;
    if (err) {
        nats_claims_unref(claims);
        return err;
    }
    claims->budget = budget;
    nats_claims_digest(token, claims->digest);
    *out = claims;
    return ERR_OK;
}

struct nats_claims *nats_claims_new_stand_in(struct slice key, struct slice issuer, bool is_expired)
{
    struct nats_claims *claims = malloc(sizeof(*claims));
    if (!claims)
        return NULL;
    *claims = (struct nats_claims){.refs = 1, .jwt.expires_s = is_expired ? 1 : 0};
    arena_init(&claims->arena, SIZE_MAX_OF_ONE);
    claims->jwt.subject = arena_copy(&claims->arena, key);
    claims->jwt.issuer = arena_copy(&claims->arena, issuer);
    if (claims->jwt.subject.data && claims->jwt.issuer.data)
        return claims;
    nats_claims_unref(claims);
    return NULL;
}

void nats_claims_digest(struct slice token, uint8_t out[NATS_CLAIMS_DIGEST_SIZE])
{
    memset(out, 0, NATS_CLAIMS_DIGEST_SIZE);
    (void)SHA256(token.data, token.size, out);
}

struct slice nats_claims_name_tag(const struct nats_config *config, struct slice account)
{
    const struct nats_account *found = account.data ? nats_config_account(config, account) : NULL;
    return found && found->claims && found->claims->jwt.name.size > 0 ? found->claims->jwt.name
                                                                      : account;
}

struct nats_claims *nats_claims_ref(struct nats_claims *claims)
{
    atomic_fetch_add_explicit(&claims->refs, 1, memory_order_relaxed);
    return claims;
}

void nats_claims_unref(struct nats_claims *claims)
{
    if (!claims || atomic_fetch_sub(&claims->refs, 1) > 1)
        return;
    if (claims->budget)
        budget_release(claims->budget, claims->arena.size_total);
    arena_deinit(&claims->arena);
    free(claims);
}

/* --- users ------------------------------------------------------------------------------------ */

void nats_claims_user_free(void *user)
{
    struct nats_claims_user *owner = user;
    nats_claims_unref(owner->claims);
    nats_config_unref(owner->config);
    arena_deinit(&owner->arena);
    free(owner);
}

struct nats_claims_user *nats_claims_user_new(struct slice token)
{
    struct nats_claims_user *user = malloc(sizeof(*user));
    if (!user)
        return NULL;
    *user = (struct nats_claims_user){0};
    arena_init(&user->arena, USER_SIZE_MAX);
    user->token = arena_copy(&user->arena, slice_or_empty(token));
    if (user->token.data)
        return user;
    nats_claims_user_free(user);
    return NULL;
}

bool nats_claims_of_user(const struct security_principal *principal, struct arena *arena,
                         struct security_jwt *out)
{
    const struct nats_claims_user *user = principal->owner;
    return (principal->login == SECURITY_LOGIN_JWT || principal->login == SECURITY_LOGIN_CALLOUT) &&
           !security_jwt_decode(user->token, SECURITY_JWT_USER, false, arena, out);
}

static bool allows_type(const struct json_node *types, const char *name)
{
    for (const struct json_node *at = types ? types->first : NULL; at; at = at->next)
        if (at->text.size == strlen(name) &&
            strncasecmp((const char *)at->text.data, name, at->text.size) == 0)
            return true;
    return !types || !types->first;
}

static const char *check_hours(const struct json_node *rules, const struct nats_credentials *given,
                               int64_t *out_until_ms)
{
    struct slice name = security_jwt_zone_name(rules);
    struct map own;
    map_init(&own, 0);
    const struct zone *zone =
        name.data && given->os ? os_zones_get(given->os, given->zones ? given->zones : &own, name)
                               : NULL;
    const char *why = NULL;
    if (!security_jwt_allows_time(rules, zone, given->now_ms, out_until_ms))
        why = name.data && !zone ? "the time zone in times_location is not known"
                                 : "the user may not connect at this time of day";
    os_zones_deinit(&own);
    return why;
}

const char *nats_claims_check(const struct json_node *rules, const struct nats_credentials *given,
                              enum nats_kind kind, int64_t *out_until_ms)
{
    static const char *const names[NATS_KIND_COUNT] = {"STANDARD",    "WEBSOCKET", "LEAFNODE",
                                                       "LEAFNODE_WS", "MQTT",      "MQTT_WS"};
    const struct json_node *types = json_get(rules, "allowed_connection_types");
    if (json_is(json_get(rules, "proxy_required"), JSON_TRUE))
        return NATS_LOGIN_NEEDS_PROXY;
    if (!allows_type(types, names[__builtin_ctz(kind)]))
        return "the connection type is not allowed";
    if (!security_jwt_allows_source(rules, (const char *)given->address.data))
        return "the client's address is not allowed";
    return check_hours(rules, given, out_until_ms);
}

int64_t nats_claims_limit(const struct json_node *limits, const char *key)
{
    return json_get(limits, key) ? json_get_int(limits, key) : -1;
}

int64_t nats_claims_lower(int64_t a, int64_t b)
{
    return a < 0 || (b >= 0 && b < a) ? b : a;
}
