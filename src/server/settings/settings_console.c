// Reads the blocks 'console', 'monitoring' and 'postgres', and enables the default HTTP port.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_console.h"

#include "lib/http/url.h"
#include "lib/security/jwt.h"
#include "server/settings/settings_nats.h"

/* One setting of such a block. */
struct flag {
    const char *name; /* NULL ends the list */
    bool *out;
    struct slice *out_list; /* used instead of out; the items have commas between them */
    enum err (*add)(const struct conf_value *value, struct text *out, struct diag *diag);
};

/* Validates a network and appends it to out. The test is that a valid network contains its own
 * address. */
static enum err add_network(const struct conf_value *value, struct text *out, struct diag *diag)
{
    char address[64] = "";
    struct slice text = value->type == CONF_STRING ? value->text : SLICE_LITERAL("");
    const uint8_t *slash = memchr(text.data, '/', MIN(text.size, sizeof(address)));
    if (slash)
        memcpy(address, text.data, (size_t)(slash - text.data));
    if (memchr(text.data, ',', text.size) || !security_jwt_networks_contain(text, address))
        return conf_complain(diag, &value->place,
                             "'trusted_networks' must list networks such as \"172.17.0.0/16\"");
    text_add_text(out, out->size > 0 ? "," : "");
    text_add(out, text);
    return ERR_OK;
}

/* Appends an origin in the form in which browsers send it. */
static bool add_named_origin(const struct conf_value *value, struct text *out)
{
    struct slice text = value->type == CONF_STRING ? value->text : SLICE_LITERAL("");
    struct http_url url;
    if (memchr(text.data, ',', text.size) || memchr(text.data, '*', text.size) ||
        !http_url_parse(text, &url) || url.path.size > 1)
        return false;
    text_add_text(out, out->size > 0 ? "," : "");
    text_add_text(out, url.is_secure ? "https://" : "http://");
    http_url_add_host(&url, out);
    return true;
}

static enum err add_origin(const struct conf_value *value, struct text *out, struct diag *diag)
{
    if (value->type == CONF_STRING && slice_equal_text(value->text, "*"))
        text_add_text(out, out->size > 0 ? ",*" : "*");
    else if (!add_named_origin(value, out))
        return conf_complain(diag, &value->place,
                             "'allowed_origins' must list origins such as "
                             "\"https://example.com:8443\", or \"*\" for all");
    return ERR_OK;
}

/* With "*", every site that a local user visits could read the records of a server without logins.
 */
static enum err add_event_origin(const struct conf_value *value, struct text *out,
                                 struct diag *diag)
{
    if (add_named_origin(value, out))
        return ERR_OK;
    return conf_complain(diag, &value->place,
                         "'event_origins' must list origins such as "
                         "\"https://example.com:8443\", without wildcards");
}

static enum err read_list(const struct conf_value *value, const struct flag *flag,
                          struct arena *arena, struct diag *diag)
{
    struct slice *out = flag->out_list;
    struct text all;
    text_init(&all);
    bool is_list = value->type == CONF_ARRAY;
    enum err err = is_list ? ERR_OK : flag->add(value, &all, diag);
    for (const struct conf_item *item = is_list ? value->items : NULL; item && !err;
         item = item->next)
        err = flag->add(&item->value, &all, diag);
    *out = all.size > 0 ? arena_copy(arena, text_slice(&all)) : SLICE_NULL;
    if (!err && (all.failed || (all.size > 0 && !out->data)))
        err = ERR_NO_MEMORY;
    text_deinit(&all);
    return err;
}

static enum err read_flag(const struct conf_pair *block, const struct conf_pair *pair,
                          const struct flag *flags, struct arena *arena, struct diag *diag)
{
    while (flags->name && !conf_key_equal(pair->key, flags->name))
        flags++;
    if (!flags->name)
        return conf_complain(diag, &pair->place, "'%.*s' has no setting '%.*s'",
                             (int)block->key.size, (const char *)block->key.data,
                             (int)pair->key.size, (const char *)pair->key.data);
    if (flags->out_list)
        return read_list(&pair->value, flags, arena, diag);
    if (pair->value.type != CONF_BOOL)
        return conf_complain(diag, &pair->value.place, "'%s' must be true or false", flags->name);
    *flags->out = pair->value.boolean;
    return ERR_OK;
}

static enum err read_block(const struct conf_pair *block, const struct flag *flags,
                           struct arena *arena, struct diag *diag)
{
    const struct conf_value *value = &block->value;
    int size = (int)block->key.size;
    const char *key = (const char *)block->key.data;
    enum err err = ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(diag, &value->place,
                             "'%.*s' must be a block such as %.*s { %s: true }", size, key, size,
                             key, flags->name);
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        err = read_flag(block, pair, flags, arena, diag);
    return err;
}

static enum err read_postgres_address(struct server_settings *settings,
                                      const struct conf_value *value, struct diag *diag)
{
    settings->postgres.is_on = value->type != CONF_STRING || !slice_equal_text(value->text, "none");
    settings->postgres.is_port =
        value->type == CONF_INTEGER || (value->text.size > 0 && value->text.data[0] == ':');
    return settings->postgres.is_on
               ? server_settings_nats_read_address(value, &settings->postgres.address, diag)
               : ERR_OK;
}

/* The value is an address, or a block. */
static enum err read_postgres(struct server_settings *settings, const struct conf_pair *block,
                              struct diag *diag)
{
    const struct flag flags[] = {{"tls", .out = &settings->postgres.is_secure},
                                 {"cleartext_passwords", .out = &settings->postgres.asks_cleartext},
                                 {.name = NULL}};
    const struct conf_value *value = &block->value;
    /* A file for nats-server or for version 0.3 may have a variable of this name. */
    if (value->type != CONF_MAP) {
        enum err err = read_postgres_address(settings, value, diag);
        if (err != ERR_INVALID || !block->is_used)
            return err;
        settings->postgres.is_on = false;
        return ERR_NOT_FOUND;
    }
    if (!conf_get(value, "listen") && block->is_used)
        return ERR_NOT_FOUND;
    if (!conf_get(value, "listen"))
        return conf_complain(
            diag, &value->place,
            "'postgres' needs an address: postgres { listen: \"127.0.0.1:5432\" }");
    settings->postgres.has_tls_key = conf_get(value, "tls") != NULL;
    enum err err = ERR_OK;
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        err = conf_key_equal(pair->key, "listen")
                  ? read_postgres_address(settings, &pair->value, diag)
                  : read_flag(block, pair, flags, &settings->arena, diag);
    return err;
}

static enum err read_dialect(struct server_settings *settings, const struct conf_value *value,
                             struct diag *diag)
{
    struct slice name = value->type == CONF_STRING ? value->text : SLICE_LITERAL("");
    settings->has_postgres_dialect = slice_equal_text(name, "postgres");
    return settings->has_postgres_dialect || slice_equal_text(name, "sqlite")
               ? ERR_OK
               : conf_complain(diag, &value->place, "'sql_dialect' must be sqlite or postgres");
}

enum err server_settings_console(struct server_settings *settings, const struct conf_pair *pair,
                                 struct diag *diag)
{
    const struct flag console[] = {
        {"read_only", .out = &settings->console_is_read_only},
        {"trusted_networks", .out_list = &settings->console_networks, .add = add_network},
        {"event_origins", .out_list = &settings->event_origins, .add = add_event_origin},
        {.name = NULL}};
    const struct flag monitoring[] = {
        {"login", .out = &settings->monitoring_asks_login},
        {"verify", .out = &settings->monitoring_verifies},
        {"allowed_origins", .out_list = &settings->monitoring_origins, .add = add_origin},
        {.name = NULL}};
    if (conf_key_equal(pair->key, "console"))
        return read_block(pair, console, &settings->arena, diag);
    if (conf_key_equal(pair->key, "monitoring"))
        return read_block(pair, monitoring, &settings->arena, diag);
    if (conf_key_equal(pair->key, "postgres"))
        return read_postgres(settings, pair, diag);
    if (conf_key_equal(pair->key, "sql_dialect"))
        return read_dialect(settings, &pair->value, diag);
    return ERR_NOT_FOUND;
}

/* Whether this server uses a default Kafka or NATS port. Only one server on a machine can, so only
 * that server opens the console's default port. */
static bool is_at_default_port(const struct server_settings *settings)
{
    for (size_t i = 0; i < settings->kafka_listener_count; i++)
        if (server_address_port(&settings->kafka_listeners[i].address.socket) == 9092)
            return true;
    return settings->has_nats && server_address_port(&settings->nats_address.socket) == 4222;
}

/* Whether the Kafka listener accepts every client certificate that HTTPS accepts, without a further
 * login. */
static bool trusts_alike(const struct server_kafka_listener *listener,
                         const struct server_tls *https)
{
    const struct server_tls *tls = listener->tls;
    const char *file = tls ? tls->trusted.certificates_file : NULL;
    return file && !listener->sasl && tls->clients != SECURITY_TLS_CLIENTS_ANY &&
           !tls->trusted.certificates && https->trusted.certificates_file &&
           strcmp(file, https->trusted.certificates_file) == 0 &&
           (tls->pin_count == 0 || tls->pins == https->pins) &&
           (!tls->peer.is_on || https->peer.is_on);
}

static void share_kafka_names(struct server_settings *settings)
{
    for (size_t i = 0; settings->monitoring_verifies && i < settings->kafka_listener_count; i++)
        if (trusts_alike(&settings->kafka_listeners[i], &settings->http_tls)) {
            settings->http_tls.rules = settings->kafka_listeners[i].tls->rules;
            settings->http_has_kafka_names = true;
            return;
        }
}

static enum err finish_postgres(struct server_settings *settings, struct diag *diag)
{
    if (!settings->postgres.has_tls_key)
        settings->postgres.is_secure = settings->http_is_secure;
    if (settings->postgres.is_port)
        server_settings_nats_share_host(settings, &settings->postgres.address);
    if (settings->postgres.is_secure && !settings->tls)
        diag_set(diag, "postgres { tls: true } needs a certificate: tls { cert_file, key_file }");
    else if (!settings->postgres.is_secure && settings->postgres.asks_cleartext)
        diag_set(diag, "cleartext_passwords of postgres needs tls: true");
    else if (!settings->postgres.is_secure && settings->monitoring_verifies)
        diag_set(diag, "monitoring { verify: true } needs postgres { tls: true }");
    else
        return ERR_OK;
    return ERR_INVALID;
}

enum err server_settings_console_finish(struct server_settings *settings, struct diag *diag)
{
    if (settings->postgres.is_on && finish_postgres(settings, diag))
        return ERR_INVALID;
    share_kafka_names(settings);
    settings->http_is_default =
        settings->http_is_default && !settings->is_nats_server && is_at_default_port(settings);
    if (!settings->http_is_default)
        return ERR_OK;
    settings->has_http = true;
    return server_address_parse(SLICE_LITERAL("127.0.0.1:8222"), &settings->http_address, diag);
}
