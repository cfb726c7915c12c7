// Reads the block 'websocket' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_websocket.h"

#include <strings.h>

#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_tls.h"

/* --- the handshake ---------------------------------------------------------------------------- */

static enum err read_origin(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct slice text = SLICE_NULL;
    enum err err = server_field_read_text(walk, value, &text);
    if (!err && !http_url_parse(text, walk->target))
        err = conf_complain(walk->diag, &value->place,
                            "an origin must be a URL such as https://example.com");
    return err;
}

static enum err read_origins(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct websocket_rules *rules = walk->target;
    struct server_field_list list = {read_origin, .item_size = sizeof(*rules->origins)};
    enum err err = server_field_read_list(walk, value, &list);
    rules->origins = list.items;
    rules->origin_count = list.count;
    return err;
}

/* Returns true for header names that the handshake itself uses. */
static bool is_taken(const char *name)
{
    static const char *const names[] = {"host", "content-length", "connection", "upgrade",
                                        "nats-no-masking"};
    static const char prefix[] = "sec-websocket-";
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (strcasecmp(name, names[i]) == 0)
            return true;
    return strncasecmp(name, prefix, strlen(prefix)) == 0;
}

static bool is_line(struct slice text, bool is_name)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f ||
            (is_name && strchr(" :", text.data[i]) != NULL))
            return false;
    return text.size > 0 || !is_name;
}

static enum err read_headers(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct slice *out = walk->target;
    struct text lines;
    enum err err = ERR_OK;
    if (value->type != CONF_MAP)
        return server_field_reject(walk, value, "a map");
    text_init(&lines);
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next) {
        if (!server_field_is_scalar(&pair->value) || !is_line(pair->key, true) ||
            !is_line(pair->value.text, false) || is_taken((const char *)pair->key.data))
            err = conf_complain(walk->diag, &pair->place, "invalid header \"%.80s\"",
                                (const char *)pair->key.data);
        text_add(&lines, pair->key);
        text_add_text(&lines, ": ");
        text_add(&lines, pair->value.text);
        text_add_text(&lines, "\r\n");
    }
    if (!err && lines.size > 0)
        *out = arena_copy(&walk->settings->nats->arena, text_slice(&lines));
    if (!err && (lines.failed || (lines.size > 0 && !out->data)))
        err = ERR_NO_MEMORY;
    text_deinit(&lines);
    return err;
}

/* --- authentication --------------------------------------------------------------------------- */

static enum err reject_login_key(const struct server_field_walk *walk,
                                 const struct conf_value *value)
{
    return conf_complain(walk->diag, &walk->pair->place,
                         "'authorization' of this block has no field '%.80s': it has user, "
                         "password, token and timeout",
                         (const char *)walk->pair->key.data);
}

enum err server_settings_nats_websocket_logins(const struct server_field_walk *walk,
                                               const struct conf_value *value)
{
    struct nats_config_access *own = walk->target;
    const struct server_field fields[] = {
        {{"user", "username"}, .text = &own->user.name},
        {{"pass", "password"}, .text = &own->user.password},
        {{"token"}, .text = &own->token},
        {{"timeout"}, .number = &own->auth_timeout_ms, .range = &server_field_up_to_hour},
        {.names = {NULL}},
    };
    const struct server_field_block block = {
        "authorization", fields, .variables = SERVER_FIELD_SKIP_ALL, .other = reject_login_key};
    enum err err = server_field_read_block(walk, &block, value);
    if (!err && own->user.name.data && own->token.data)
        err = conf_complain(walk->diag, &value->place, "specify either user or token, not both");
    if (!err && own->user.password.data && own->user.name.size == 0)
        err = conf_complain(walk->diag, &value->place, "a password needs a user");
    return err;
}

const char *server_settings_nats_websocket_check(const struct server_settings *settings,
                                                 const struct nats_config_access *own)
{
    const struct nats_config *config = settings->nats;
    bool has_login = own->user.name.data || own->token.data;
    if (!settings->has_nats)
        return "it needs a listener for NATS clients: set listen";
    if (own->no_auth_name.data && !nats_config_user(config, own->no_auth_name))
        return "its no_auth_user is not a configured user";
    if (has_login && config->user_count > 0 && !config->single_user)
        return "its authorization cannot be combined with server-wide users";
    return has_login && config->has_operator
               ? "its authorization cannot be combined with an operator"
               : NULL;
}

/* --- the block -------------------------------------------------------------------------------- */

static enum err read_fields(const struct server_field_walk *walk, const struct conf_value *value,
                            bool *has_port)
{
    struct server_settings *settings = walk->settings;
    struct nats_config_websocket *own = &settings->nats->websocket;
    struct websocket_rules *rules = &own->rules;
    struct server_settings_nats_listener listener = {&settings->websocket.address, has_port,
                                                     &settings->websocket.is_port};
    struct server_settings_nats_tls_owner owner = {"websocket", &own->access.tls,
                                                   &settings->websocket.tls};
    const struct server_field fields[] = {
        {{"listen"}, .read = server_settings_nats_listener_address, .target = &listener},
        {{"port"}, .read = server_settings_nats_listener_port, .target = &listener},
        {{"host", "net"}, .read = server_settings_nats_listener_host, .target = &listener},
        {{"advertise"}, .text = &own->advertise},
        {{"no_tls"}, .flag = &settings->websocket.no_tls},
        {{"tls"}, .read = server_settings_nats_tls_listener, .target = &owner},
        {{"same_origin"}, .flag = &rules->same_origin},
        {{"allowed_origins", "allowed_origin", "allow_origins", "allow_origin", "origins",
          "origin"},
         .read = read_origins,
         .target = rules},
        {{"handshake_timeout"},
         .number = &own->handshake_timeout_ms,
         .range = &server_field_up_to_hour},
        {{"compression", "compress"}, .flag = &rules->compresses},
        {{"authorization", "authentication"},
         .read = server_settings_nats_websocket_logins,
         .target = &own->access},
        {{"jwt_cookie"}, .text = &rules->cookies[WEBSOCKET_COOKIE_JWT]},
        {{"user_cookie"}, .text = &rules->cookies[WEBSOCKET_COOKIE_USER]},
        {{"pass_cookie"}, .text = &rules->cookies[WEBSOCKET_COOKIE_PASS]},
        {{"token_cookie"}, .text = &rules->cookies[WEBSOCKET_COOKIE_TOKEN]},
        {{"no_auth_user"}, .text = &own->access.no_auth_name},
        {{"headers"}, .read = read_headers, .target = &rules->headers},
        {{"ping_interval"}, .number = &own->ping_interval_ms, .range = &server_field_up_to_hour},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"websocket", .fields = fields};
    enum err err = server_address_parse(SLICE_LITERAL("127.0.0.1:0"), listener.address, walk->diag);
    settings->websocket.is_port = true;
    return err ? err : server_field_read_block(walk, &block, value);
}

enum err server_settings_nats_websocket(const struct server_field_walk *walk,
                                        const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    bool has_port = false;
    if (server_field_is_false(value))
        return ERR_OK;
    if (value->type != CONF_MAP)
        return server_field_reject(walk, value, "a map: websocket { port: 8080, tls { ... } }");
    enum err err = read_fields(walk, value, &has_port);
    if (err)
        return err;
    settings->nats->websocket.is_on = has_port;
    if (has_port && !settings->websocket.tls && !settings->websocket.no_tls)
        return conf_complain(walk->diag, &value->place,
                             "websocket requires TLS configuration: tls { cert_file, "
                             "key_file }, or no_tls: true if a proxy terminates TLS");
    return ERR_OK;
}

enum err server_settings_nats_websocket_finish(struct server_settings *settings, struct diag *diag)
{
    struct nats_config *config = settings->nats;
    struct nats_config_websocket *own = &config->websocket;
    if (!own->is_on)
        return ERR_OK;
    if (settings->websocket.is_port)
        server_settings_nats_share_host(settings, &settings->websocket.address);
    own->rules.is_secure = settings->websocket.tls != NULL;
    own->access.tls.verifies =
        own->rules.is_secure && settings->websocket.tls->clients == SECURITY_TLS_CLIENTS_REQUIRED;
    const char *why = server_settings_nats_websocket_check(settings, &own->access);
    if (!why && own->rules.cookies[WEBSOCKET_COOKIE_JWT].data && !config->has_operator)
        why = "its jwt_cookie needs an operator";
    if (!why)
        return ERR_OK;
    diag_set(diag, "websocket: %s", why);
    return ERR_INVALID;
}
