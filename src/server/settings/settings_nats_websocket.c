// Reads the block 'websocket' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_websocket.h"

#include <strings.h>

#include "lib/conf/conf_scalar.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_tls.h"

#define TIMEOUT_MAX_MS (3600 * 1000)

struct walk {
    struct server_settings *settings;
    struct nats_config_websocket *nats;
    struct diag *diag;
    bool has_port;
};

struct field {
    const char *names[6];
    enum err (*apply)(struct walk *walk, const struct conf_value *value, const struct field *field);
    size_t offset; /* in struct nats_config_websocket */
};

static void *target(const struct walk *walk, const struct field *field)
{
    return (uint8_t *)walk->nats + field->offset;
}

static enum err copy_text(struct walk *walk, const struct conf_value *value, struct slice *out)
{
    if (value->type == CONF_MAP || value->type == CONF_ARRAY)
        return conf_complain(walk->diag, &value->place, "a string is expected");
    *out = arena_copy(&walk->settings->nats->arena, value->text);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err apply_text(struct walk *walk, const struct conf_value *value,
                           const struct field *field)
{
    return copy_text(walk, value, target(walk, field));
}

static enum err read_flag(struct walk *walk, const struct conf_value *value,
                          const struct field *field, bool *out)
{
    if (value->type != CONF_BOOL)
        return conf_complain(walk->diag, &value->place, "'%s' must be true or false",
                             field->names[0]);
    *out = value->boolean;
    return ERR_OK;
}

static enum err apply_flag(struct walk *walk, const struct conf_value *value,
                           const struct field *field)
{
    return read_flag(walk, value, field, target(walk, field));
}

static enum err read_time(struct walk *walk, const struct conf_value *value, const char *name,
                          unsigned *out)
{
    int64_t time_ms = 0;
    if (conf_scalar_time_ms(value, 1000, &time_ms) != ERR_OK)
        time_ms = 0;
    if (time_ms < 1 || time_ms > TIMEOUT_MAX_MS)
        return conf_complain(walk->diag, &value->place,
                             "'%s' must be a duration such as \"2s\", at most one hour", name);
    *out = (unsigned)time_ms;
    return ERR_OK;
}

static enum err apply_time(struct walk *walk, const struct conf_value *value,
                           const struct field *field)
{
    return read_time(walk, value, field->names[0], target(walk, field));
}

/* --- the address ------------------------------------------------------------------------------ */

static enum err apply_listen(struct walk *walk, const struct conf_value *value,
                             const struct field *field)
{
    walk->has_port = true;
    walk->settings->websocket.is_port = false;
    return server_settings_nats_read_address(value, &walk->settings->websocket.address, walk->diag);
}

static enum err apply_port(struct walk *walk, const struct conf_value *value,
                           const struct field *field)
{
    uint16_t port = 0;
    enum err err = server_settings_nats_read_port(value, &port, walk->diag);
    walk->has_port = err || value->integer != 0;
    server_settings_nats_set_port(&walk->settings->websocket.address, port);
    return err;
}

static enum err apply_host(struct walk *walk, const struct conf_value *value,
                           const struct field *field)
{
    struct diag why;
    walk->settings->websocket.is_port = false;
    enum err err =
        server_settings_nats_set_host(&walk->settings->websocket.address, value->text, &why);
    return err ? conf_complain(walk->diag, &value->place, "%s", why.text) : ERR_OK;
}

/* --- the handshake ---------------------------------------------------------------------------- */

static enum err apply_tls(struct walk *walk, const struct conf_value *value,
                          const struct field *field)
{
    const struct server_settings_nats_tls_owner owner = {"websocket", &walk->nats->access.tls,
                                                         &walk->settings->websocket.tls};
    return server_settings_nats_tls_listener(walk->settings, &owner, value, walk->diag);
}

static enum err apply_no_tls(struct walk *walk, const struct conf_value *value,
                             const struct field *field)
{
    return read_flag(walk, value, field, &walk->settings->websocket.no_tls);
}

static enum err read_origin(struct walk *walk, const struct conf_value *value, struct http_url *out)
{
    struct slice text = SLICE_NULL;
    enum err err = copy_text(walk, value, &text);
    if (!err && !http_url_parse(text, out))
        err = conf_complain(walk->diag, &value->place,
                            "an origin must be a URL such as https://example.com");
    return err;
}

/* Accepts one origin or a list. */
static enum err apply_origins(struct walk *walk, const struct conf_value *value,
                              const struct field *field)
{
    size_t count = 1;
    bool is_list = value->type == CONF_ARRAY;
    for (const struct conf_item *item = is_list ? value->items : NULL; item; item = item->next)
        count++;
    struct http_url *origins =
        arena_alloc_array(&walk->settings->nats->arena, count, sizeof(*origins));
    if (!origins)
        return ERR_NO_MEMORY;
    enum err err = is_list ? ERR_OK : read_origin(walk, value, origins);
    count = is_list ? 0 : 1;
    for (const struct conf_item *item = is_list ? value->items : NULL; item && !err;
         item = item->next)
        err = read_origin(walk, &item->value, &origins[count++]);
    walk->nats->rules.origins = origins;
    walk->nats->rules.origin_count = count;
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

static enum err apply_headers(struct walk *walk, const struct conf_value *value,
                              const struct field *field)
{
    struct text lines;
    enum err err = ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place, "'headers' must be a map");
    text_init(&lines);
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next) {
        if (pair->value.type == CONF_MAP || pair->value.type == CONF_ARRAY ||
            !is_line(pair->key, true) || !is_line(pair->value.text, false) ||
            is_taken((const char *)pair->key.data))
            err = conf_complain(walk->diag, &pair->place, "invalid header \"%.80s\"",
                                (const char *)pair->key.data);
        text_add(&lines, pair->key);
        text_add_text(&lines, ": ");
        text_add(&lines, pair->value.text);
        text_add_text(&lines, "\r\n");
    }
    if (!err && lines.size > 0)
        walk->nats->rules.headers = arena_copy(&walk->settings->nats->arena, text_slice(&lines));
    if (!err && (lines.failed || (lines.size > 0 && !walk->nats->rules.headers.data)))
        err = ERR_NO_MEMORY;
    text_deinit(&lines);
    return err;
}

/* --- authentication --------------------------------------------------------------------------- */

static enum err apply_login_pair(struct walk *walk, struct nats_config_access *own,
                                 const struct conf_pair *pair)
{
    const struct {
        const char *name;
        struct slice *out;
    } texts[] = {
        {"user", &own->user.name},     {"username", &own->user.name},
        {"pass", &own->user.password}, {"password", &own->user.password},
        {"token", &own->token},
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (conf_key_equal(pair->key, texts[i].name))
            return copy_text(walk, &pair->value, texts[i].out);
    if (conf_key_equal(pair->key, "timeout"))
        return read_time(walk, &pair->value, "timeout", &own->auth_timeout_ms);
    return conf_complain(walk->diag, &pair->place,
                         "'authorization' of this block has no field '%.80s': it has user, "
                         "password, token and timeout",
                         (const char *)pair->key.data);
}

enum err server_settings_nats_websocket_logins(struct server_settings *settings,
                                               struct nats_config_access *own,
                                               const struct conf_value *value, struct diag *diag)
{
    struct walk walk = {.settings = settings, .diag = diag};
    enum err err = ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(diag, &value->place, "'authorization' must be a map");
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        if (!pair->is_used)
            err = apply_login_pair(&walk, own, pair);
    if (!err && own->user.name.data && own->token.data)
        err = conf_complain(diag, &value->place, "specify either user or token, not both");
    if (!err && own->user.password.data && own->user.name.size == 0)
        err = conf_complain(diag, &value->place, "a password needs a user");
    return err;
}

static enum err apply_login(struct walk *walk, const struct conf_value *value,
                            const struct field *field)
{
    return server_settings_nats_websocket_logins(walk->settings, &walk->nats->access, value,
                                                 walk->diag);
}

const char *server_settings_nats_websocket_check(const struct server_settings *settings,
                                                 const struct nats_config_access *own)
{
    const struct nats_config *config = settings->nats;
    bool has_login = own->user.name.data || own->token.data;
    if (!settings->has_nats)
        return "it needs a listener for NATS clients: set listen";
    if (own->no_auth_name.data && !nats_config_user(config, own->no_auth_name))
        return "its no_auth_user is not one of the users";
    if (has_login && config->user_count > 0 && !config->single_user)
        return "its authorization cannot be combined with server-wide users";
    return has_login && config->has_operator
               ? "its authorization cannot be combined with an operator"
               : NULL;
}

/* --- the block -------------------------------------------------------------------------------- */

#define FIELD(name)  offsetof(struct nats_config_websocket, name)
#define COOKIE(name) FIELD(rules.cookies) + WEBSOCKET_COOKIE_##name * sizeof(struct slice)

static const struct field fields[] = {
    {{"listen"}, apply_listen, 0},
    {{"port"}, apply_port, 0},
    {{"host", "net"}, apply_host, 0},
    {{"advertise"}, apply_text, FIELD(advertise)},
    {{"no_tls"}, apply_no_tls, 0},
    {{"tls"}, apply_tls, 0},
    {{"same_origin"}, apply_flag, FIELD(rules.same_origin)},
    {{"allowed_origins", "allowed_origin", "allow_origins", "allow_origin", "origins", "origin"},
     apply_origins,
     0},
    {{"handshake_timeout"}, apply_time, FIELD(handshake_timeout_ms)},
    {{"compression", "compress"}, apply_flag, FIELD(rules.compresses)},
    {{"authorization", "authentication"}, apply_login, 0},
    {{"jwt_cookie"}, apply_text, COOKIE(JWT)},
    {{"user_cookie"}, apply_text, COOKIE(USER)},
    {{"pass_cookie"}, apply_text, COOKIE(PASS)},
    {{"token_cookie"}, apply_text, COOKIE(TOKEN)},
    {{"no_auth_user"}, apply_text, FIELD(access.no_auth_name)},
    {{"headers"}, apply_headers, 0},
    {{"ping_interval"}, apply_time, FIELD(ping_interval_ms)},
};

static const struct field *find(struct slice key)
{
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        for (size_t j = 0; j < COUNT_OF(fields[i].names) && fields[i].names[j]; j++)
            if (conf_key_equal(key, fields[i].names[j]))
                return &fields[i];
    return NULL;
}

enum err server_settings_nats_websocket(struct server_settings *settings,
                                        const struct conf_value *value, struct diag *diag)
{
    struct walk walk = {settings, &settings->nats->websocket, diag, false};
    if (value->type == CONF_BOOL && !value->boolean)
        return ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(diag, &value->place,
                             "'websocket' must be a map: websocket { port: 8080, tls { ... } }");
    enum err err =
        server_address_parse(SLICE_LITERAL("127.0.0.1:0"), &settings->websocket.address, diag);
    settings->websocket.is_port = true;
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next) {
        const struct field *field = find(pair->key);
        if (field)
            err = field->apply(&walk, &pair->value, field);
        else if (!pair->is_used)
            err = conf_complain(diag, &pair->place, "'websocket' has no field '%.80s'",
                                (const char *)pair->key.data);
    }
    if (err)
        return err;
    walk.nats->is_on = walk.has_port;
    if (walk.has_port && !settings->websocket.tls && !settings->websocket.no_tls)
        return conf_complain(diag, &value->place,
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
    if (settings->websocket.is_port) {
        uint16_t port = server_address_port(&settings->websocket.address.socket);
        settings->websocket.address = settings->nats_address;
        server_settings_nats_set_port(&settings->websocket.address, port);
    }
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
