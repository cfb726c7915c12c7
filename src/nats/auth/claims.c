// Parses account JWTs and reference-counts their claims.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/claims.h"

#include <stdatomic.h>
#include <stdlib.h>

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
    *out = claims;
    return ERR_OK;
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

const char *nats_claims_check(const struct json_node *rules, const struct nats_credentials *given,
                              enum nats_kind kind, int64_t *out_until_ms)
{
    const struct json_node *types = json_get(rules, "allowed_connection_types");
    if (json_is(json_get(rules, "proxy_required"), JSON_TRUE))
        return "the user requires a proxy";
    struct slice name =
        kind == NATS_KIND_WEBSOCKET ? SLICE_LITERAL("WEBSOCKET") : SLICE_LITERAL("STANDARD");
    if (types && types->first && !security_jwt_has(types, name))
        return "the connection type is not allowed";
    if (!security_jwt_allows_source(rules, (const char *)given->address.data))
        return "the client's address is not allowed";
    if (!security_jwt_allows_time(rules, given->now_ms, out_until_ms))
        return "the user may not connect at this time of day";
    return NULL;
}

int64_t nats_claims_limit(const struct json_node *limits, const char *key)
{
    return json_get(limits, key) ? json_get_int(limits, key) : -1;
}

int64_t nats_claims_lower(int64_t a, int64_t b)
{
    return a < 0 || (b >= 0 && b < a) ? b : a;
}
