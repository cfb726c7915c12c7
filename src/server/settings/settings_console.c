// Reads the blocks 'console', 'monitoring' and 'postgres', and enables the default HTTP port.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_console.h"

#include <ctype.h>

#include "lib/http/url.h"
#include "lib/security/jwt.h"
#include "server/settings/ports.h"
#include "server/settings/settings_nats.h"

/* Validates a network and appends it to the target. The test is that a valid network contains its
 * own address. */
static enum err add_network(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct text *out = walk->target;
    char address[64] = "";
    struct slice text = value->type == CONF_STRING ? value->text : SLICE_LITERAL("");
    const uint8_t *slash = memchr(text.data, '/', MIN(text.size, sizeof(address)));
    if (slash)
        memcpy(address, text.data, (size_t)(slash - text.data));
    if (memchr(text.data, ',', text.size) || !security_jwt_networks_contain(text, address))
        return conf_complain(walk->diag, &value->place,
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

static enum err add_origin(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct text *out = walk->target;
    if (value->type == CONF_STRING && slice_equal_text(value->text, "*"))
        text_add_text(out, out->size > 0 ? ",*" : "*");
    else if (!add_named_origin(value, out))
        return conf_complain(walk->diag, &value->place,
                             "'allowed_origins' must list origins such as "
                             "\"https://example.com:8443\", or \"*\" for all");
    return ERR_OK;
}

/* With "*", every site that a local user visits could read the records of a server without logins.
 */
static enum err add_event_origin(const struct server_field_walk *walk,
                                 const struct conf_value *value)
{
    if (add_named_origin(value, walk->target))
        return ERR_OK;
    return conf_complain(walk->diag, &value->place,
                         "'event_origins' must list origins such as "
                         "\"https://example.com:8443\", without wildcards");
}

static enum err add_host(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct text *out = walk->target;
    struct slice text = value->type == CONF_STRING ? value->text : SLICE_LITERAL("");
    bool is_valid = text.size > 1;
    for (size_t i = 0; i < text.size; i++)
        is_valid &= isalnum(text.data[i]) || text.data[i] == '.' || text.data[i] == '-' ||
                    text.data[i] == '_';
    if (!is_valid)
        return conf_complain(walk->diag, &value->place,
                             "'hosts' must list names without a port, such as "
                             "\"leat.example.com\", or \".example.com\" for a whole domain");
    text_add_text(out, out->size > 0 ? "," : "");
    text_add(out, text);
    return ERR_OK;
}

/* A list that is stored with commas between its items. */
struct joined {
    struct slice *out;
    server_field_fn add;
};

static enum err read_joined(const struct server_field_walk *walk, const struct conf_value *value)
{
    const struct joined *joined = walk->target;
    struct slice *out = joined->out;
    struct text all;
    text_init(&all);
    enum err err = server_field_read_each(walk, value, joined->add, &all);
    *out = all.size > 0 ? arena_copy(&walk->settings->arena, text_slice(&all)) : SLICE_NULL;
    if (!err && (all.failed || (all.size > 0 && !out->data)))
        err = ERR_NO_MEMORY;
    text_deinit(&all);
    return err;
}

static enum err read_block(const struct server_field_walk *walk, const struct server_field *fields,
                           const struct conf_value *value)
{
    const char *key = (const char *)walk->pair->key.data;
    const struct server_field_block block = {key, fields, SERVER_FIELD_SETTINGS,
                                             .variables = SERVER_FIELD_SKIP_NONE};
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place,
                             "'%s' must be a block such as %s { %s: true }", key, key,
                             fields->names[0]);
    return server_field_read_block(walk, &block, value);
}

static enum err read_console(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct joined networks = {&walk->settings->console_networks, add_network};
    struct joined origins = {&walk->settings->event_origins, add_event_origin};
    const struct server_field fields[] = {
        {{"read_only"}, .flag = &walk->settings->console_is_read_only},
        {{"trusted_networks"}, .read = read_joined, .target = &networks},
        {{"event_origins"}, .read = read_joined, .target = &origins},
        {.names = {NULL}},
    };
    return read_block(walk, fields, value);
}

static enum err read_monitoring(const struct server_field_walk *walk,
                                const struct conf_value *value)
{
    struct joined origins = {&walk->settings->monitoring_origins, add_origin};
    struct joined hosts = {&walk->settings->monitoring_hosts, add_host};
    const struct server_field fields[] = {
        {{"login"}, .flag = &walk->settings->monitoring_asks_login},
        {{"verify"}, .flag = &walk->settings->monitoring_verifies},
        {{"allowed_origins"}, .read = read_joined, .target = &origins},
        {{"hosts"}, .read = read_joined, .target = &hosts},
        {.names = {NULL}},
    };
    walk->settings->monitoring_has_login_key |= value->type == CONF_MAP && conf_get(value, "login");
    return read_block(walk, fields, value);
}

static enum err read_postgres_address(const struct server_field_walk *walk,
                                      const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    settings->postgres.is_on = value->type != CONF_STRING || !slice_equal_text(value->text, "none");
    settings->postgres.is_port =
        value->type == CONF_INTEGER || (value->text.size > 0 && value->text.data[0] == ':');
    return settings->postgres.is_on
               ? server_settings_nats_read_address(value, &settings->postgres.address, walk->diag)
               : ERR_OK;
}

/* The value is an address, or a block. */
static enum err read_postgres(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    const struct server_field fields[] = {
        {{"listen"}, .read = read_postgres_address},
        {{"tls"}, .flag = &settings->postgres.is_secure},
        {{"cleartext_passwords"}, .flag = &settings->postgres.asks_cleartext},
        {.names = {NULL}},
    };
    /* A file for nats-server or for version 0.3 may have a variable of this name. */
    if (value->type != CONF_MAP) {
        enum err err = read_postgres_address(walk, value);
        if (err != ERR_INVALID || !walk->pair->is_used)
            return err;
        settings->postgres.is_on = false;
        return ERR_NOT_FOUND;
    }
    if (!conf_get(value, "listen") && walk->pair->is_used)
        return ERR_NOT_FOUND;
    if (!conf_get(value, "listen"))
        return conf_complain(
            walk->diag, &value->place,
            "'postgres' needs an address: postgres { listen: \"127.0.0.1:5432\" }");
    settings->postgres.has_tls_key = conf_get(value, "tls") != NULL;
    return read_block(walk, fields, value);
}

static enum err read_dialect(const struct server_field_walk *walk, const struct conf_value *value)
{
    bool is_postgres = slice_equal_text(value->text, "postgres");
    if (!is_postgres && !slice_equal_text(value->text, "sqlite"))
        return server_field_reject(walk, value, "sqlite or postgres");
    walk->settings->has_postgres_dialect = is_postgres;
    return ERR_OK;
}

static enum err read_earlier_sqlite(const struct server_field_walk *walk,
                                    const struct conf_value *value)
{
    struct slice rest = slice_or_empty(value->text);
    int64_t version = 0;
    for (int i = 0; i < 3; i++) {
        const uint8_t *dot = i < 2 ? memchr(rest.data, '.', rest.size) : NULL;
        size_t size = dot ? (size_t)(dot - rest.data) : rest.size;
        uint64_t part;
        if (!text_parse_u64(slice_make(rest.data, size), &part) || part > 999 ||
            (i == 0 && part < 3))
            return server_field_reject(walk, value, "a version of SQLite, such as \"3.46.1\"");
        version = version * 1000 + (int64_t)part;
        rest = dot ? slice_make(dot + 1, rest.size - size - 1) : SLICE_LITERAL("");
    }
    walk->settings->earlier_sqlite = version;
    return ERR_OK;
}

enum err server_settings_console(struct server_settings *settings, const struct conf_pair *pair,
                                 struct diag *diag)
{
    static const struct server_field fields[] = {
        {{"console"}, .read = read_console},
        {{"monitoring"}, .read = read_monitoring},
        {{"postgres"}, .read = read_postgres},
        {{"sql_dialect"}, .read = read_dialect},
        {{"earlier_sqlite"}, .read = read_earlier_sqlite},
        {.names = {NULL}},
    };
    return server_field_read_pair(&(struct server_field_walk){settings, .diag = diag}, fields,
                                  pair);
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

/* A host name that is not yet resolved counts as reachable from other machines. */
static bool uses_certificate(const struct server_settings *settings,
                             const struct server_address *address)
{
    return settings->http_is_secure ||
           (settings->tls && (address->host[0] || !server_address_is_loopback(&address->socket)));
}

static enum err finish_postgres(struct server_settings *settings, struct diag *diag)
{
    if (settings->postgres.is_port)
        server_settings_nats_share_host(settings, &settings->postgres.address);
    if (!settings->postgres.has_tls_key)
        settings->postgres.is_secure = uses_certificate(settings, &settings->postgres.address);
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
    settings->registry_is_secure =
        settings->has_registry && uses_certificate(settings, &settings->registry_address);
    if (settings->has_http && !server_ports_is_nats_server(settings))
        settings->http_is_secure = uses_certificate(settings, &settings->http_address);
    share_kafka_names(settings);
    settings->http_is_default =
        settings->http_is_default && !settings->is_nats_server && is_at_default_port(settings);
    if (!settings->http_is_default)
        return ERR_OK;
    settings->has_http = true;
    return server_address_parse(SLICE_LITERAL("127.0.0.1:8222"), &settings->http_address, diag);
}
