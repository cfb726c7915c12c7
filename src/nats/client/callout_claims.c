// Builds auth callout requests and validates the responses.
// SPDX-License-Identifier: Apache-2.0

#include "lib/json/json.h"
#include "lib/security/xkey.h"
#include "nats/client/callout.h"
#include "nats/client/client.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/peers.h"

#define AUDIENCE        "nats-authorization-request"
#define TOKEN_ARENA_MAX ((size_t)16 << 20)

/* --- requests --------------------------------------------------------------------------------- */

static void add_server(const struct nats_conn *conn, const struct nats_callout *callout,
                       struct json_writer *w)
{
    const struct nats *nats = conn->home->nats;
    const struct nats_config *config = conn->config;
    struct slice id = slice_text(nats->id);
    json_object(w, "server_id");
    json_string_nonempty(w, "name", config->server_name.data ? config->server_name : id);
    json_string_nonempty(w, "host", slice_text(nats->host));
    if (callout->has_xkey)
        json_string_nonempty(w, "xkey", slice_text(nats->xkey));
    json_text(w, "version", NATS_VERSION);
    json_string(w, "id", id);
    json_string_nonempty(w, "cluster",
                         conn->home->peers ? conn->home->peers->bus.cluster_name
                                           : config->cluster.name);
    nats_describe_tags(nats, w);
    json_end(w);
}

/* In operator mode, a callout follows only a JWT that has been verified. An MQTT client has only
 * its password to present a JWT, which nats-server passes on in either mode. */
static void add_jwt(const struct nats_conn *conn, struct wire_nats_connect *connect,
                    struct json_writer *w)
{
    struct security_jwt jwt;
    struct arena arena;
    bool is_password = nats_config_is_mqtt(conn->kind) && !conn->config->has_operator;
    if (!is_password && !conn->config->has_operator)
        return;
    struct slice token = is_password ? connect->pass : connect->jwt;
    arena_init(&arena, TOKEN_ARENA_MAX);
    bool is_user = !security_jwt_decode(token, SECURITY_JWT_USER, false, &arena, &jwt);
    if (is_user && is_password) {
        connect->jwt = token;
    } else if (is_user) {
        const struct json_node *tags = json_get(jwt.nats, "tags");
        json_string_nonempty(w, "name_tag", jwt.name);
        if (json_is(tags, JSON_ARRAY) && tags->first) {
            json_array(w, "tags");
            for (const struct json_node *tag = tags->first; tag; tag = tag->next)
                json_string(w, NULL, tag->text);
            json_end(w);
        }
    }
    arena_deinit(&arena);
}

/* Appends the client's CONNECT fields. A client without credentials is reported as no_auth_user. */
static void add_client(const struct nats_conn *conn, struct slice name, struct json_writer *w)
{
    struct nats_client *client = nats_client_of(conn);
    struct wire_nats_connect connect = conn->connect;
    const struct nats_user *default_user = conn->config->no_auth_user;
    char peer[INET6_ADDRSTRLEN];
    nats_describe_client_ip(conn, peer);
    if (nats_config_is_mqtt(conn->kind))
        connect.auth_token = connect.pass;
    if (default_user &&
        connect.user.size + connect.pass.size + connect.auth_token.size + connect.nkey.size == 0) {
        connect.nkey = default_user->is_nkey ? default_user->name : SLICE_NULL;
        connect.user = default_user->is_nkey ? SLICE_NULL : default_user->name;
        connect.pass = default_user->password;
    }
    json_object(w, "client_info");
    json_string_nonempty(w, "host", slice_text(peer));
    json_string_nonempty(w, "user",
                         name.size == 0 && connect.auth_token.size > 0 ? SLICE_LITERAL("[REDACTED]")
                                                                       : name);
    json_string_nonempty(w, "name", connect.name);
    if (connect.sig.size > 0 && client->has_nonce)
        json_string_nonempty(w, "nonce", slice_make(client->nonce, sizeof(client->nonce)));
    json_text(w, "kind", nats_config_is_leaf(conn->kind) ? "Leafnode" : "Client");
    if (!nats_config_is_leaf(conn->kind))
        json_text(w, "type", nats_config_client_type(conn->kind));
    if (nats_config_is_mqtt(conn->kind))
        json_string_nonempty(w, "mqtt_id", connect.name);
    add_jwt(conn, &connect, w);
    json_uint(w, "id", conn->id);
    json_end(w);
    json_object(w, "connect_opts");
    json_string_nonempty(w, "jwt", connect.jwt);
    json_string_nonempty(w, "nkey", connect.nkey);
    json_string_nonempty(w, "sig", connect.sig);
    json_string_nonempty(w, "auth_token", connect.auth_token);
    json_string_nonempty(w, "user", connect.user);
    json_string_nonempty(w, "pass", connect.pass);
    json_string_nonempty(w, "name", connect.name);
    json_string_nonempty(w, "lang", connect.lang);
    json_string_nonempty(w, "version", connect.version);
    json_int(w, "protocol", connect.protocol);
    json_end(w);
}

static void add_tls(const struct ssl_st *ssl, struct json_writer *w)
{
    struct security_tls_info facts;
    struct text chain;
    text_init(&chain);
    security_tls_describe(ssl, &facts);
    json_object(w, "client_tls");
    json_text(w, "version", facts.version);
    json_text(w, "cipher", facts.cipher);
    if (security_certificate_chain(ssl, &chain)) {
        json_array(w, "verified_chains");
        json_raw(w, NULL, text_slice(&chain));
        json_end(w);
    }
    json_end(w);
    w->out->failed |= chain.failed;
    text_deinit(&chain);
}

bool nats_callout_describe(const struct nats_conn *conn, const struct nats_callout *callout,
                           struct slice name, struct slice key, struct text *out)
{
    int64_t now_ms = core_wall_ms(conn->home->core);
    int64_t until_ms = now_ms + conn->config->auth_timeout_ms;
    const struct ssl_st *ssl = conn_tls(conn->conn);
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "aud", AUDIENCE);
    json_string_nonempty(w, "jti", key); /* unique, because the key is random */
    json_string_nonempty(w, "sub", callout->issuer);
    json_text(w, "iss", conn->home->nats->id);
    json_int(w, "iat", now_ms / 1000);
    json_int(w, "exp", (until_ms + 999) / 1000);
    json_object(w, "nats");
    json_text(w, "type", "authorization_request");
    json_int(w, "version", 2);
    json_string_nonempty(w, "user_nkey", key);
    add_server(conn, callout, w);
    add_client(conn, name, w);
    if (ssl)
        add_tls(ssl, w);
    json_end(w);
    json_end(w);
    return !out->failed;
}

/* --- responses -------------------------------------------------------------------------------- */

static const char *check_times(const struct security_jwt *jwt, int64_t now_ms)
{
    int64_t now_s = now_ms / 1000;
    if (jwt->expires_s > 0 && jwt->expires_s <= now_s)
        return "claim is expired";
    return jwt->starts_s > now_s ? "claim is not yet valid" : NULL;
}

/* Returns the key of the issuing account. */
static struct slice signer_of(const struct security_jwt *jwt)
{
    struct slice account = json_get_string(jwt->nats, "issuer_account");
    return account.size > 0 ? account : jwt->issuer;
}

/* An encrypted response is authenticated by the service's curve key. The issuer_account of any
 * other is only a claim, so the key that has signed it decides. */
static const char *check_signer(const struct nats_callout_response *expected,
                                const struct security_jwt *response)
{
    const struct nats_account *account =
        nats_config_account(expected->config, expected->callout->account);
    struct slice claimed = json_get_string(response->nats, "issuer_account");
    if (expected->is_sealed)
        return NULL;
    if (!expected->config->has_operator)
        return slice_equal(response->issuer, expected->callout->issuer)
                   ? NULL
                   : "the callout response is not signed by the configured issuer";
    return account && (claimed.size == 0 || slice_equal(claimed, account->name)) &&
                   (slice_equal(response->issuer, account->name) ||
                    nats_operator_has_signer(account, response->issuer))
               ? NULL
               : "the callout response is not signed by a key of the service's account";
}

/* Validates the response and sets *out to the user JWT. */
static const char *read_response(const struct nats_callout_response *expected, struct arena *arena,
                                 struct slice *out, struct diag *diag)
{
    struct security_jwt response;
    const char *why =
        security_jwt_decode(expected->token, SECURITY_JWT_RESPONSE, true, arena, &response);
    if (!why)
        why = check_times(&response, expected->given.now_ms);
    if (!why && !slice_equal(response.subject, expected->key))
        why = "auth callout response is not for expected user";
    if (!why && !slice_equal(response.audience, expected->server_id))
        why = "auth callout response is not for server";
    if (!why)
        why = check_signer(expected, &response);
    if (why)
        return why;
    struct slice error = json_get_string(response.nats, "error");
    *out = json_get_string(response.nats, "jwt");
    if (error.size > 0) {
        diag_set(diag, "the callout service returned an error: %.*s",
                 (int)MIN(error.size, (size_t)256), (const char *)error.data);
        return diag->text;
    }
    return out->size > 0 ? NULL : "the callout response has neither a user nor an error";
}

struct admission {
    struct nats_config *config;
    const struct nats_callout *callout;
    const struct nats_credentials *given;
    struct nats_claims_user *owner;
    struct slice name; /* used if the JWT has no name */
    bool is_known;     /* the JWT's signature was verified earlier */
    struct security_jwt user;
    const struct nats_account *account; /* NULL means $G */
    const struct security_permissions *permissions;
    int64_t until_ms; /* 0 means no expiry */
};

static const char *check_user(struct admission *admission)
{
    struct security_jwt *user = &admission->user;
    struct arena *arena = &admission->owner->arena;
    const char *why = security_jwt_decode(admission->owner->token, SECURITY_JWT_USER,
                                          !admission->is_known, arena, user);
    if (!why)
        why = check_times(user, admission->given->now_ms);
    if (why)
        return why;
    if (json_get_string(user->nats, "issuer_account").size > 0)
        return "the callout's user JWT has an issuer_account, which requires operator mode";
    if (!slice_equal(user->issuer, admission->callout->issuer))
        return "the callout's user JWT is not signed by the configured issuer";
    admission->account = nats_config_account(admission->config, user->audience);
    if (!admission->account && !slice_equal_text(user->audience, SECURITY_ACCOUNT_GLOBAL))
        return "the account in the audience of the callout's user JWT does not exist";
    why = nats_claims_check(user->nats, admission->given, admission->config->kind,
                            &admission->until_ms);
    if (!why)
        why = security_jwt_permissions(user->nats, NULL, arena, &admission->permissions);
    if (why)
        return why;
    if (user->name.size > 0)
        admission->name = user->name;
    if (admission->name.size == 0)
        admission->name = user->subject;
    return security_principal_name_is_valid(admission->name) ? NULL
                                                             : "the user's name is not valid";
}

/* Combines the user's permissions with the account's defaults and the callout's restrictions. */
static bool add_rules(struct admission *admission)
{
    const struct nats_account *account = admission->account;
    const struct nats_callout *callout = admission->callout;
    if (!admission->permissions && account)
        admission->permissions = account->default_permissions;
    if (!slice_equal(callout->account, admission->user.audience))
        return true;
    admission->permissions = nats_callout_policy_permissions(callout, admission->permissions,
                                                             SLICE_NULL, &admission->owner->arena);
    return admission->permissions != NULL;
}

/* Takes ownership of admission->owner. */
static struct nats_auth_result admit(struct admission *admission)
{
    struct nats_auth_result auth = {.error = NATS_ERROR_AUTHORIZATION,
                                    .why = check_user(admission)};
    if (!auth.why && !add_rules(admission))
        auth.why = "out of memory";
    if (auth.why) {
        nats_claims_user_free(admission->owner);
        return auth;
    }
    const struct nats_account *account = admission->account;
    const struct json_node *rules = admission->user.nats;
    int64_t ends_ms = admission->user.expires_s * 1000;
    struct security_limits limits = {
        .subscriptions_max = nats_claims_lower(nats_claims_limit(rules, "subs"),
                                               account ? account->limits.subscriptions_max : -1),
        .payload_size_max = nats_claims_lower(nats_claims_limit(rules, "payload"),
                                              account ? account->limits.payload_size_max : -1),
    };
    admission->owner->config = nats_config_ref(admission->config);
    auth.principal = security_principal_new(&(struct security_principal_options){
        .login = SECURITY_LOGIN_CALLOUT,
        .account = account ? account->name : SLICE_NULL,
        .is_system = account && slice_equal(account->name, admission->config->system_account),
        .name = admission->name,
        .permissions = admission->permissions,
        .limits = &limits,
        .expires_ms = ends_ms > 0 && (admission->until_ms == 0 || ends_ms < admission->until_ms)
                          ? ends_ms
                          : admission->until_ms,
        .take_owner = admission->owner,
        .release = nats_claims_user_free,
    });
    if (!auth.principal)
        auth.why = "out of memory";
    return auth;
}

/* The issuing account must be the callout's own or one of its allowed accounts. */
static const char *check_account(const struct nats_callout *callout, struct slice token,
                                 struct arena *arena)
{
    struct security_jwt user;
    const char *why = security_jwt_decode(token, SECURITY_JWT_USER, false, arena, &user);
    if (why)
        return why;
    struct slice account = signer_of(&user);
    bool is_allowed = slice_equal(account, callout->account);
    for (size_t i = 0; i < callout->account_count && !is_allowed; i++)
        is_allowed = slice_equal(account, callout->accounts[i]) ||
                     slice_equal_text(callout->accounts[i], "*");
    return is_allowed ? NULL : "the account is not among the callout's allowed accounts";
}

static struct nats_auth_result authenticate_user(const struct nats_callout_response *expected,
                                                 struct slice token, struct arena *arena)
{
    struct nats_auth_result auth = {.error = NATS_ERROR_AUTHORIZATION, .why = "out of memory"};
    struct nats_credentials given = expected->given;
    given.jwt = token;
    if (expected->config->has_operator) {
        auth.why = check_account(expected->callout, token, arena);
        return auth.why
                   ? auth
                   : nats_operator_authenticate(expected->config, &given, NATS_OPERATOR_BY_CALLOUT);
    }
    struct admission admission = {
        .config = expected->config,
        .callout = expected->callout,
        .given = &expected->given,
        .owner = nats_claims_user_new(token),
        .name = expected->name,
    };
    return admission.owner ? admit(&admission) : auth;
}

struct nats_auth_result nats_callout_validate(const struct nats_callout_response *expected,
                                              struct diag *why)
{
    struct nats_auth_result auth = {.error = NATS_ERROR_AUTHORIZATION};
    struct security_jwt user;
    struct slice token = SLICE_NULL;
    struct arena arena;
    arena_init(&arena, TOKEN_ARENA_MAX);
    auth.why = read_response(expected, &arena, &token, why);
    if (!auth.why)
        auth.why = security_jwt_decode(token, SECURITY_JWT_USER, false, &arena, &user);
    if (!auth.why && !slice_equal(user.subject, expected->key))
        auth.why = "the callout's user JWT is for another user";
    if (!auth.why)
        auth = authenticate_user(expected, token, &arena);
    if (auth.why && auth.why != why->text)
        diag_set(why, "%s", auth.why);
    arena_deinit(&arena);
    return auth;
}

struct nats_auth_result nats_callout_reauthenticate(struct nats_config *config,
                                                    const struct security_principal *principal,
                                                    const struct nats_credentials *given)
{
    struct nats_auth_result auth = {.error = NATS_ERROR_AUTHORIZATION, .why = "out of memory"};
    struct admission admission = {
        .config = config,
        .callout = config->callout,
        .given = given,
        .owner = config->callout ? nats_claims_user_new(given->jwt) : NULL,
        .name = principal->name,
        .is_known = true,
    };
    return admission.owner ? admit(&admission) : auth;
}
