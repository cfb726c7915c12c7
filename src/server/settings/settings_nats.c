// Reads the top-level keys of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <netinet/in.h>
#include <stdio.h>

#include "broker/subject.h"
#include "lib/conf/conf_scalar.h"
#include "server/settings/settings_jetstream.h"
#include "server/settings/settings_nats_accounts.h"
#include "server/settings/settings_nats_auth.h"
#include "server/settings/settings_nats_callout.h"
#include "server/settings/settings_nats_cluster.h"
#include "server/settings/settings_nats_leaf.h"
#include "server/settings/settings_nats_mappings.h"
#include "server/settings/settings_nats_mqtt.h"
#include "server/settings/settings_nats_operator.h"
#include "server/settings/settings_nats_tls.h"
#include "server/settings/settings_nats_websocket.h"
#include "server/settings/settings_unsupported.h"

#define ADDRESS_TEXT_MAX 128

enum kind { KIND_SIZE, KIND_COUNT, KIND_FLAG, KIND_DURATION };

struct number {
    const char *key;
    enum kind kind;
    size_t offset; /* in struct nats_config */
    int64_t min;
    int64_t max;
};

static const struct number numbers[] = {
#define NATS_NUMBER(key, kind, field, min, max)                                                    \
    {key, KIND_##kind, offsetof(struct nats_config, field), min, max},
#include "server/settings/nats_settings_known.def"
#undef NATS_NUMBER
};

enum err server_settings_nats_init(struct server_settings *settings, struct diag *diag)
{
    settings->nats = nats_config_new();
    if (!settings->nats)
        return ERR_NO_MEMORY;
    enum err err = server_settings_nats_listen(settings, SLICE_LITERAL("127.0.0.1:4222"), diag);
    settings->nats_is_default = true;
    return err;
}

enum err server_settings_nats_listen(struct server_settings *settings, struct slice text,
                                     struct diag *diag)
{
    settings->nats_is_default = false;
    settings->has_nats = !slice_equal_text(text, "none");
    if (!settings->has_nats)
        return ERR_OK;
    return server_address_parse(text, &settings->nats_address, diag);
}

/* --- numbers ---------------------------------------------------------------------------------- */

static enum err read_number(const struct number *number, const struct conf_value *value,
                            int64_t *out, struct diag *diag)
{
    bool is_number = value->type == CONF_INTEGER;
    if (number->kind == KIND_FLAG) {
        if (value->type != CONF_BOOL)
            return conf_complain(diag, &value->place, "'%s' must be true or false", number->key);
        *out = value->boolean;
        return ERR_OK;
    }
    if (number->kind == KIND_DURATION) {
        /* nats-server takes a bare number for seconds. */
        if (conf_scalar_time_ms(value, 1000, out) == ERR_OK)
            return ERR_OK;
        return conf_complain(diag, &value->place, "'%s' must be a duration such as \"10s\"",
                             number->key);
    }
    if (!is_number)
        return conf_complain(diag, &value->place, "'%s' must be a number", number->key);
    *out = value->integer;
    return ERR_OK;
}

static enum err apply_number(struct server_settings *settings, const struct number *number,
                             const struct conf_value *value, struct diag *diag)
{
    int64_t read = 0;
    enum err err = read_number(number, value, &read, diag);
    if (err)
        return err;
    if (read < number->min || read > number->max)
        return conf_complain(diag, &value->place, "'%s' must be between %lld and %lld", number->key,
                             (long long)number->min, (long long)number->max);
    uint8_t *field = (uint8_t *)settings->nats + number->offset;
    if (number->kind == KIND_SIZE)
        *(size_t *)(void *)field = (size_t)read;
    else if (number->kind == KIND_FLAG)
        *(bool *)field = read != 0;
    else
        *(unsigned *)(void *)field = (unsigned)read;
    return ERR_OK;
}

/* --- addresses -------------------------------------------------------------------------------- */

static enum err text_of(const struct conf_value *value, const char *key, struct slice *out,
                        struct diag *diag)
{
    if (value->type == CONF_MAP || value->type == CONF_ARRAY)
        return conf_complain(diag, &value->place, "'%s' must be a single value", key);
    *out = value->text;
    return ERR_OK;
}

static enum err place_error(const struct conf_value *value, enum err err, struct diag *diag)
{
    struct diag why = *diag;
    return err ? conf_complain(diag, &value->place, "%s", why.text) : ERR_OK;
}

void server_settings_nats_set_port(struct server_address *address, uint16_t port)
{
    if (address->socket.ss_family == AF_INET6)
        ((struct sockaddr_in6 *)&address->socket)->sin6_port = htons(port);
    else
        ((struct sockaddr_in *)&address->socket)->sin_port = htons(port);
}

void server_settings_nats_share_host(const struct server_settings *settings,
                                     struct server_address *address)
{
    uint16_t port = server_address_port(&address->socket);
    *address = settings->nats_address;
    server_settings_nats_set_port(address, port);
}

/* -1 takes a free one, as in nats-server. */
static enum err read_port(const struct conf_value *value, uint16_t *out, struct diag *diag)
{
    if (value->type != CONF_INTEGER || value->integer < -1 || value->integer > 65535)
        return conf_complain(diag, &value->place, "a port must be a number from -1 to 65535");
    *out = value->integer < 0 ? 0 : (uint16_t)value->integer;
    return ERR_OK;
}

/* The port stays. */
static enum err set_host(struct server_address *address, struct slice host, struct diag *diag)
{
    char text[ADDRESS_TEXT_MAX];
    bool is_v6 = host.size > 0 && memchr(host.data, ':', host.size);
    int size = snprintf(text, sizeof(text), is_v6 ? "[%.*s]:%u" : "%.*s:%u", (int)host.size,
                        (const char *)host.data, server_address_port(&address->socket));
    if (size < 0 || (size_t)size >= sizeof(text)) {
        diag_set(diag, "the host is too long");
        return ERR_INVALID;
    }
    return server_address_parse(slice_text(text), address, diag);
}

enum err server_settings_nats_read_address(const struct conf_value *value,
                                           struct server_address *out, struct diag *diag)
{
    char text[ADDRESS_TEXT_MAX];
    struct slice words = value->text;
    if (value->type == CONF_INTEGER) {
        uint16_t port = 0;
        enum err err = read_port(value, &port, diag);
        if (err)
            return err;
        snprintf(text, sizeof(text), ":%u", port);
        words = slice_text(text);
    } else if (value->type != CONF_STRING) {
        return conf_complain(diag, &value->place, "expected an address such as 127.0.0.1:4222");
    } else if (words.size > 3 && words.size < sizeof(text) &&
               memcmp(words.data + words.size - 3, ":-1", 3) == 0) {
        snprintf(text, sizeof(text), "%.*s:0", (int)words.size - 3, (const char *)words.data);
        words = slice_text(text);
    }
    return place_error(value, server_address_parse(words, out, diag), diag);
}

enum err server_settings_nats_listener_address(const struct server_field_walk *walk,
                                               const struct conf_value *value)
{
    const struct server_settings_nats_listener *listener = walk->target;
    *listener->has_port = true;
    *listener->is_port = false;
    return server_settings_nats_read_address(value, listener->address, walk->diag);
}

enum err server_settings_nats_listener_port(const struct server_field_walk *walk,
                                            const struct conf_value *value)
{
    const struct server_settings_nats_listener *listener = walk->target;
    uint16_t port = 0;
    enum err err = read_port(value, &port, walk->diag);
    /* 0 disables the listener. A wrong port must not also be reported as a missing one. */
    *listener->has_port = err || value->integer != 0;
    server_settings_nats_set_port(listener->address, port);
    return err;
}

enum err server_settings_nats_listener_host(const struct server_field_walk *walk,
                                            const struct conf_value *value)
{
    const struct server_settings_nats_listener *listener = walk->target;
    *listener->is_port = false;
    return place_error(value, set_host(listener->address, value->text, walk->diag), walk->diag);
}

static enum err apply_listen(struct server_settings *settings, const struct conf_value *value,
                             struct diag *diag)
{
    settings->nats_is_default = false;
    settings->has_nats = value->type != CONF_STRING || !slice_equal_text(value->text, "none");
    return settings->has_nats
               ? server_settings_nats_read_address(value, &settings->nats_address, diag)
               : ERR_OK;
}

static enum err apply_http(struct server_settings *settings, const struct conf_value *value,
                           bool is_secure, struct diag *diag)
{
    if (settings->has_http && settings->http_is_secure != is_secure)
        return conf_complain(diag, &value->place,
                             "monitoring has one port: set either http or https");
    settings->http_is_default = false;
    settings->has_http = value->type != CONF_STRING || !slice_equal_text(value->text, "none");
    if (!settings->has_http)
        return ERR_OK;
    settings->http_is_secure = is_secure;
    settings->http_is_port =
        value->type == CONF_INTEGER || (value->text.size > 0 && value->text.data[0] == ':');
    return server_settings_nats_read_address(value, &settings->http_address, diag);
}

/* listeners of Confluent's registry begin with "http://". */
static enum err apply_registry(struct server_settings *settings, const struct conf_value *value,
                               struct diag *diag)
{
    struct conf_value address = *value;
    if (value->type == CONF_STRING && value->text.size > 7 &&
        memcmp(value->text.data, "http://", 7) == 0)
        address.text = slice_make(value->text.data + 7, value->text.size - 7);
    settings->has_registry = true;
    settings->registry_is_port =
        value->type == CONF_INTEGER || (address.text.size > 0 && address.text.data[0] == ':');
    return server_settings_nats_read_address(&address, &settings->registry_address, diag);
}

/* --- all keys --------------------------------------------------------------------------------- */

static bool is_key(const struct conf_pair *pair, const char *name, const char *other)
{
    return conf_key_equal(pair->key, name) || (other && conf_key_equal(pair->key, other));
}

static enum err apply_path(const struct conf_value *value, const char *key, const char **out,
                           struct diag *diag)
{
    struct slice text = SLICE_NULL;
    enum err err = text_of(value, key, &text, diag);
    if (!err && (text.size == 0 || memchr(text.data, 0, text.size)))
        err = conf_complain(diag, &value->place, "'%s' must be a path", key);
    if (!err)
        *out = (const char *)text.data;
    return err;
}

static enum err apply_name(struct server_settings *settings, const struct conf_value *value,
                           struct diag *diag)
{
    struct slice text = SLICE_NULL;
    enum err err = text_of(value, "server_name", &text, diag);
    if (err)
        return err;
    if (text.size == 0 || memchr(text.data, ' ', text.size))
        return conf_complain(diag, &value->place,
                             "'server_name' must not be empty or contain spaces");
    settings->nats->server_name = arena_copy(&settings->nats->arena, text);
    return settings->nats->server_name.data ? ERR_OK : ERR_NO_MEMORY;
}

/* Reports and filters have the tags in lower case, as in nats-server. */
static enum err apply_tags(struct server_settings *settings, const struct conf_value *value,
                           struct diag *diag)
{
    struct nats_config *config = settings->nats;
    enum err err = server_settings_jetstream_tags(settings, value, diag);
    if (err)
        return err;
    size_t count = settings->jetstream.tag_count;
    struct slice *tags = arena_alloc_array(&config->arena, count + 1, sizeof(*tags));
    if (!tags)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        struct slice tag = settings->jetstream.tags[i];
        uint8_t *lower = arena_alloc_array(&config->arena, tag.size + 1, 1);
        if (!lower)
            return ERR_NO_MEMORY;
        for (size_t at = 0; at < tag.size; at++)
            lower[at] = (uint8_t)tolower(tag.data[at]);
        tags[i] = slice_make(lower, tag.size);
    }
    config->tags = tags;
    config->tag_count = count;
    return ERR_OK;
}

/* Another form is ignored and not refused, because earlier releases accepted any value. */
static enum err apply_metadata(struct server_settings *settings, const struct conf_pair *block)
{
    struct nats_config *config = settings->nats;
    const struct nats_config_label **last = &config->metadata;
    bool is_valid = block->value.type == CONF_MAP;
    for (const struct conf_pair *pair = is_valid ? block->value.pairs : NULL; pair;
         pair = pair->next) {
        is_valid &= pair->value.type != CONF_MAP && pair->value.type != CONF_ARRAY;
        struct nats_config_label *label = arena_alloc_array(&config->arena, 1, sizeof(*label));
        if (!label)
            return ERR_NO_MEMORY;
        label->name = arena_copy(&config->arena, pair->key);
        label->value = arena_copy(&config->arena, slice_or_empty(pair->value.text));
        if (!label->name.data || !label->value.data)
            return ERR_NO_MEMORY;
        *last = label;
        last = &label->next;
    }
    if (is_valid)
        return ERR_OK;
    config->metadata = NULL;
    server_diagnostics_ignored_once(&settings->report, "server_metadata",
                                    "it must be a block of strings", &block->place);
    return ERR_OK;
}

/* The first token of topics as subjects; false: they are none. */
static enum err apply_view(struct server_settings *settings, const struct conf_value *value,
                           struct diag *diag)
{
    struct nats_config *config = settings->nats;
    if (value->type == CONF_BOOL && !value->boolean) {
        config->view_prefix = SLICE_NULL;
        return ERR_OK;
    }
    if (value->type != CONF_STRING || !broker_subject_prefix_is_legal(value->text))
        return conf_complain(diag, &value->place,
                             "'leat_view' must be one subject token, or false");
    config->view_prefix = arena_copy(&config->arena, value->text);
    return config->view_prefix.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err apply_place(struct server_settings *settings, const struct conf_pair *pair,
                            struct diag *diag)
{
    const struct conf_value *value = &pair->value;
    struct slice text = SLICE_NULL;
    uint16_t port = 0;
    if (is_key(pair, "leafnodes", "leaf") || is_key(pair, "default_js_domain", NULL)) {
        *(is_key(pair, "leafnodes", "leaf") ? &settings->leaf.block : &settings->leaf.domains) =
            value;
        return ERR_OK;
    }
    if (is_key(pair, "listen", NULL))
        return apply_listen(settings, value, diag);
    if (is_key(pair, "http", NULL) || is_key(pair, "http_port", "monitor_port"))
        return apply_http(settings, value, false, diag);
    if (is_key(pair, "https", "https_port"))
        return apply_http(settings, value, true, diag);
    if (is_key(pair, "schema_registry", NULL) && !settings->is_nats_server)
        return apply_registry(settings, value, diag);
    if (is_key(pair, "port", NULL)) {
        enum err err = read_port(value, &port, diag);
        settings->nats_is_default = false;
        server_settings_nats_set_port(&settings->nats_address, port);
        return err;
    }
    if (!is_key(pair, "host", "net"))
        return ERR_NOT_FOUND;
    enum err err = text_of(value, "host", &text, diag);
    if (!err)
        err = place_error(value, set_host(&settings->nats_address, text, diag), diag);
    settings->nats_is_default = false;
    settings->has_nats = true;
    return err;
}

/* What Leat does not have may be switched off. */
static bool asks_for_nothing(const struct conf_pair *pair)
{
    const struct conf_value *value = &pair->value;
    return value->type == CONF_BOOL && !value->boolean &&
           server_settings_unsupported_nats(pair->key);
}

/* debug and trace make the log say more. */
static enum err apply_loudness(struct server_settings *settings, const struct conf_pair *pair,
                               struct diag *diag)
{
    bool is_trace = is_key(pair, "trace", NULL);
    if (!is_trace && !is_key(pair, "debug", NULL))
        return ERR_NOT_FOUND;
    if (pair->value.type != CONF_BOOL)
        return conf_complain(diag, &pair->value.place, "'%s' must be true or false",
                             is_trace ? "trace" : "debug");
    if (pair->value.boolean)
        settings->log_level = MIN(settings->log_level, is_trace ? LOG_TRACE : LOG_DEBUG);
    return ERR_OK;
}

/* Pages lie below it: "/nats" makes /healthz /nats/healthz. */
static enum err apply_base_path(struct server_settings *settings, const struct conf_value *value,
                                struct diag *diag)
{
    struct slice text = SLICE_NULL;
    enum err err = text_of(value, "http_base_path", &text, diag);
    while (!err && text.size > 0 && text.data[text.size - 1] == '/')
        text.size--;
    if (err || text.size == 0)
        return err;
    bool has_slash = text.data[0] == '/';
    uint8_t *path = arena_alloc_array(&settings->arena, text.size + 2, 1);
    if (!path)
        return ERR_NO_MEMORY;
    path[0] = '/';
    memcpy(path + !has_slash, text.data, text.size);
    path[text.size + !has_slash] = 0;
    settings->http_base_path = slice_make(path, text.size + !has_slash);
    return ERR_OK;
}

static enum err apply_text(struct server_settings *settings, const struct conf_value *value,
                           const char *key, struct slice *out, struct diag *diag)
{
    struct slice text = SLICE_NULL;
    enum err err = text_of(value, key, &text, diag);
    if (!err)
        *out = arena_copy(&settings->nats->arena, text);
    return err || out->data ? err : ERR_NO_MEMORY;
}

enum err server_settings_nats_apply(struct server_settings *settings, const struct conf_pair *pair,
                                    struct diag *diag)
{
    const struct conf_value *value = &pair->value;
    const struct server_field_walk walk = {settings, .diag = diag};
    enum err err = apply_loudness(settings, pair, diag);
    if (err != ERR_NOT_FOUND)
        return err;
    if (asks_for_nothing(pair))
        return ERR_OK;
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        if (conf_key_equal(pair->key, numbers[i].key))
            return apply_number(settings, &numbers[i], value, diag);
    if (is_key(pair, "server_name", NULL))
        return apply_name(settings, value, diag);
    if (is_key(pair, "leat_view", NULL))
        return apply_view(settings, value, diag);
    if (is_key(pair, "pid_file", "pidfile"))
        return apply_path(value, "pid_file", &settings->pid_file, diag);
    if (is_key(pair, "log_file", "logfile"))
        return apply_path(value, "log_file", &settings->log_file, diag);
    if (is_key(pair, "ports_file_dir", NULL))
        return apply_path(value, "ports_file_dir", &settings->ports_file_dir, diag);
    if (is_key(pair, "http_base_path", NULL))
        return apply_base_path(settings, value, diag);
    if (is_key(pair, "jetstream", NULL))
        return server_settings_jetstream(settings, value, diag);
    if (is_key(pair, "server_tags", NULL))
        return apply_tags(settings, value, diag);
    if (is_key(pair, "feature_flags", NULL))
        return server_settings_jetstream_flags(settings, value);
    if (is_key(pair, "server_metadata", NULL))
        return apply_metadata(settings, pair);
    if (is_key(pair, "store_dir", "storedir"))
        return server_settings_jetstream_store_dir(settings, value, diag);
    if (is_key(pair, "authorization", NULL)) {
        settings->nats_callout = conf_get(value, "auth_callout");
        if (!settings->nats_callout)
            settings->nats_callout = conf_get(value, "auth_hook");
        return server_settings_nats_auth(settings->nats, value, diag);
    }
    const struct server_field fields[] = {
        {{"tls"}, .read = server_settings_nats_tls},
        {{"ocsp"}, .read = server_settings_nats_tls_staples},
        {{"ocsp_cache"}, .read = server_settings_nats_tls_cache},
        {{"mqtt"}, .read = server_settings_nats_mqtt},
        {{"websocket", "ws"}, .read = server_settings_nats_websocket},
        {{"cluster"}, .read = server_settings_nats_cluster},
        {{"queue_groups"}, .read = server_settings_nats_cluster_queues},
        {{"client_advertise"}, .text = &settings->nats->client_advertise},
        {.names = {NULL}},
    };
    err = server_field_read_pair(&walk, fields, pair);
    if (err == ERR_NOT_FOUND)
        err = server_settings_nats_operator(settings, pair);
    if (err != ERR_NOT_FOUND)
        return err;
    if (is_key(pair, "mappings", "maps"))
        return server_settings_nats_mappings(settings->nats, value,
                                             SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL),
                                             &settings->nats->mappings, diag);
    if (is_key(pair, "accounts", NULL))
        return server_settings_nats_accounts(settings->nats, value, diag);
    if (is_key(pair, "system_account", "system"))
        return apply_text(settings, value, "system_account", &settings->nats->system_account, diag);
    if (is_key(pair, "no_auth_user", NULL))
        return apply_text(settings, value, "no_auth_user", &settings->nats->no_auth_name, diag);
    return apply_place(settings, pair, diag);
}

enum err server_settings_nats_finish(struct server_settings *settings, struct diag *diag)
{
    struct nats_config *config = settings->nats;
    enum err err = server_settings_nats_tls_finish(settings, diag);
    config->has_jetstream = settings->jetstream.is_on;
    if (err)
        return err;
    if (settings->http_is_port)
        server_settings_nats_share_host(settings, &settings->http_address);
    if (settings->registry_is_port)
        server_settings_nats_share_host(settings, &settings->registry_address);
    if (config->payload_size_max > config->pending_size_max) {
        diag_set(diag, "max_payload cannot be higher than max_pending");
        return ERR_INVALID;
    }
    err = server_settings_nats_cluster_finish(settings, diag);
    if (!err)
        err = server_settings_nats_operator_finish(settings, diag);
    if (!err)
        err = server_settings_nats_accounts_finish(config, diag);
    if (!err)
        err = server_settings_nats_callout_finish(settings, diag);
    if (!err)
        err = server_settings_nats_websocket_finish(settings, diag);
    if (!err)
        err = server_settings_nats_mqtt_finish(settings, diag);
    if (!err)
        err = server_settings_nats_leaf(settings, diag);
    if (err || !config->no_auth_name.data)
        return err;
    config->no_auth_user = nats_config_user(config, config->no_auth_name);
    if (config->no_auth_user)
        return ERR_OK;
    diag_set(diag, "no_auth_user: \"%s\" is not one of the users",
             (const char *)config->no_auth_name.data);
    return ERR_INVALID;
}

enum err server_settings_nats_set(struct server_settings *settings, const char *key,
                                  struct slice text, struct diag *diag)
{
    static const char *const numeric[] = {"port", "http_port", "https_port"};
    struct conf_pair pair = {
        .key = slice_text(key),
        .place = {.file = "command line"},
        .value = {.type = CONF_STRING, .text = text, .place = {.file = "command line"}},
    };
    for (size_t i = 0; i < COUNT_OF(numeric); i++) {
        if (strcmp(key, numeric[i]) != 0)
            continue;
        if (conf_scalar_integer(text, &pair.value.integer) != ERR_OK) {
            diag_set(diag, "a port must be a number from -1 to 65535");
            return ERR_INVALID;
        }
        pair.value.type = CONF_INTEGER;
    }
    return server_settings_nats_apply(settings, &pair, diag);
}

enum err server_settings_nats_login(struct server_settings *settings, struct slice user,
                                    struct slice password, struct slice token, struct diag *diag)
{
    struct nats_config *config = settings->nats;
    if (user.data ? !password.data || token.data : !token.data) {
        diag_set(diag, "specify either user and pass, or auth, but not both");
        return ERR_INVALID;
    }
    config->token = token.data ? arena_copy(&config->arena, token) : SLICE_NULL;
    nats_config_drop_users(config);
    if (token.data)
        return config->token.data ? ERR_OK : ERR_NO_MEMORY;
    struct nats_user *only = arena_alloc_array(&config->arena, 1, sizeof(*only));
    if (!only)
        return ERR_NO_MEMORY;
    only->name = arena_copy(&config->arena, user);
    only->password = arena_copy(&config->arena, password);
    return nats_config_add_user(config, only);
}
