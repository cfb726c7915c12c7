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
#include "server/settings/settings_nats_gateway.h"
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

static enum err text_of(const struct server_field_walk *walk, const struct conf_value *value,
                        struct slice *out)
{
    if (!server_field_is_scalar(value))
        return server_field_reject(walk, value, "a single value");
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

static enum err apply_listen(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    settings->nats_is_default = false;
    settings->has_nats = value->type != CONF_STRING || !slice_equal_text(value->text, "none");
    return settings->has_nats
               ? server_settings_nats_read_address(value, &settings->nats_address, walk->diag)
               : ERR_OK;
}

static enum err apply_http(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    bool is_secure = strcmp(walk->name, "https") == 0;
    if (settings->has_http && settings->http_is_secure != is_secure)
        return conf_complain(walk->diag, &value->place,
                             "monitoring has one port: set either http or https");
    settings->http_is_default = false;
    settings->has_http = value->type != CONF_STRING || !slice_equal_text(value->text, "none");
    if (!settings->has_http)
        return ERR_OK;
    settings->http_is_secure = is_secure;
    settings->http_is_port =
        value->type == CONF_INTEGER || (value->text.size > 0 && value->text.data[0] == ':');
    return server_settings_nats_read_address(value, &settings->http_address, walk->diag);
}

/* listeners of Confluent's registry begin with "http://". */
static enum err apply_registry(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    struct conf_value address = *value;
    if (settings->is_nats_server)
        return ERR_NOT_FOUND;
    if (value->type == CONF_STRING && value->text.size > 7 &&
        memcmp(value->text.data, "http://", 7) == 0)
        address.text = slice_make(value->text.data + 7, value->text.size - 7);
    settings->has_registry = true;
    settings->registry_is_port =
        value->type == CONF_INTEGER || (address.text.size > 0 && address.text.data[0] == ':');
    return server_settings_nats_read_address(&address, &settings->registry_address, walk->diag);
}

static enum err apply_port(const struct server_field_walk *walk, const struct conf_value *value)
{
    uint16_t port = 0;
    enum err err = read_port(value, &port, walk->diag);
    walk->settings->nats_is_default = false;
    server_settings_nats_set_port(&walk->settings->nats_address, port);
    return err;
}

static enum err apply_host(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    struct slice text = SLICE_NULL;
    enum err err = text_of(walk, value, &text);
    if (!err)
        err = place_error(value, set_host(&settings->nats_address, text, walk->diag), walk->diag);
    settings->nats_is_default = false;
    settings->has_nats = true;
    return err;
}

/* --- all keys --------------------------------------------------------------------------------- */

static enum err apply_path(const struct server_field_walk *walk, const struct conf_value *value)
{
    const char **out = walk->target;
    struct slice text = SLICE_NULL;
    enum err err = text_of(walk, value, &text);
    if (!err && (text.size == 0 || memchr(text.data, 0, text.size)))
        err = server_field_reject(walk, value, "a path");
    if (!err)
        *out = (const char *)text.data;
    return err;
}

static enum err apply_name(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct slice text = SLICE_NULL;
    enum err err = text_of(walk, value, &text);
    if (err)
        return err;
    if (text.size == 0 || memchr(text.data, ' ', text.size))
        return conf_complain(walk->diag, &value->place,
                             "'server_name' must not be empty or contain spaces");
    return server_field_read_text(walk, value, &walk->settings->nats->server_name);
}

/* Reports and filters have the tags in lower case, as in nats-server. */
static enum err apply_tags(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    struct nats_config *config = settings->nats;
    enum err err = server_settings_jetstream_tags(walk, value);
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

static enum err apply_metadata(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config *config = walk->settings->nats;
    const struct nats_config_label **last = &config->metadata;
    bool is_valid = value->type == CONF_MAP;
    for (const struct conf_pair *pair = is_valid ? value->pairs : NULL; pair; pair = pair->next) {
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
    return is_valid ? ERR_OK : server_field_reject(walk, value, "a block of strings");
}

/* The first token of topics as subjects; false: they are none. */
static enum err apply_view(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config *config = walk->settings->nats;
    if (value->type == CONF_BOOL && !value->boolean) {
        config->view_prefix = SLICE_NULL;
        return ERR_OK;
    }
    if (value->type != CONF_STRING || !broker_subject_prefix_is_legal(value->text))
        return conf_complain(walk->diag, &value->place,
                             "'leat_view' must be one subject token, or false");
    return server_field_read_text(walk, value, &config->view_prefix);
}

/* What Leat does not have may be switched off. */
static bool asks_for_nothing(const struct conf_pair *pair)
{
    const struct conf_value *value = &pair->value;
    return value->type == CONF_BOOL && !value->boolean &&
           server_settings_unsupported_nats(pair->key);
}

/* debug and trace make the log say more. */
static enum err apply_loudness(const struct server_field_walk *walk, const struct conf_value *value)
{
    enum log_level level = strcmp(walk->name, "trace") == 0 ? LOG_TRACE : LOG_DEBUG;
    bool is_on = false;
    enum err err = server_field_read_flag(walk, value, &is_on);
    if (is_on)
        walk->settings->log_level = MIN(walk->settings->log_level, level);
    return err;
}

/* Pages lie below it: "/nats" makes /healthz /nats/healthz. */
static enum err apply_base_path(const struct server_field_walk *walk,
                                const struct conf_value *value)
{
    struct slice text = SLICE_NULL;
    enum err err = text_of(walk, value, &text);
    while (!err && text.size > 0 && text.data[text.size - 1] == '/')
        text.size--;
    if (err || text.size == 0)
        return err;
    bool has_slash = text.data[0] == '/';
    uint8_t *path = arena_alloc_array(&walk->settings->arena, text.size + 2, 1);
    if (!path)
        return ERR_NO_MEMORY;
    path[0] = '/';
    memcpy(path + !has_slash, text.data, text.size);
    path[text.size + !has_slash] = 0;
    walk->settings->http_base_path = slice_make(path, text.size + !has_slash);
    return ERR_OK;
}

static enum err apply_text(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct slice text = SLICE_NULL;
    enum err err = text_of(walk, value, &text);
    return err ? err : server_field_read_text(walk, value, walk->target);
}

static enum err read_balancer(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct security_acl_host *host = walk->target;
    *host = security_acl_host_parse(value->type == CONF_STRING ? value->text : SLICE_LITERAL(""));
    if (host->kind != SECURITY_ACL_HOST_ADDRESS && host->kind != SECURITY_ACL_HOST_NETWORK)
        return server_field_reject(walk, value,
                                   "a list of addresses or networks such as \"10.0.0.0/24\"");
    return ERR_OK;
}

static enum err apply_balancers(const struct server_field_walk *walk,
                                const struct conf_value *value)
{
    struct server_field_list list = {read_balancer, .item_size = sizeof(struct security_acl_host)};
    enum err err = server_field_read_list(walk, value, &list);
    walk->settings->nats->balancers = list.items;
    walk->settings->nats->balancer_count = list.count;
    /* An empty list must not be taken for the default, which permits every address. */
    return err || list.count > 0 ? err
                                 : server_field_reject(walk, value, "a list that is not empty");
}

enum err server_settings_nats_apply(struct server_settings *settings, const struct conf_pair *pair,
                                    struct diag *diag)
{
    struct nats_config *config = settings->nats;
    const struct server_field fields[] = {
        {{"listen"}, .read = apply_listen},
        {{"port"}, .read = apply_port},
        {{"host", "net"}, .read = apply_host},
        {{"client_advertise"}, .text = &config->client_advertise},
        {{"http", "http_port", "monitor_port"}, .read = apply_http},
        {{"https", "https_port"}, .read = apply_http},
        {{"http_base_path"}, .read = apply_base_path},
        {{"schema_registry"}, .read = apply_registry},
        {{"server_name"}, .read = apply_name},
        {{"server_tags"}, .read = apply_tags},
        {{"server_metadata"}, .read = apply_metadata},
        {{"leat_balancers"}, .read = apply_balancers},
        {{"leat_view"}, .read = apply_view},
        {{"debug"}, .read = apply_loudness},
        {{"trace"}, .read = apply_loudness},
        {{"pid_file", "pidfile"}, .read = apply_path, .target = &settings->pid_file},
        {{"log_file", "logfile"}, .read = apply_path, .target = &settings->log_file},
        {{"ports_file_dir"}, .read = apply_path, .target = &settings->ports_file_dir},
        {{"jetstream"}, .read = server_settings_jetstream},
        {{"store_dir", "storedir"}, .read = server_settings_jetstream_store_dir},
        {{"feature_flags"}, .read = server_settings_jetstream_flags},
        {{"authorization"}, .read = server_settings_nats_auth},
        {{"accounts"}, .read = server_settings_nats_accounts},
        {{"system_account", "system"}, .read = apply_text, .target = &config->system_account},
        {{"no_auth_user"}, .read = apply_text, .target = &config->no_auth_name},
        {{"mappings", "maps"}, .read = server_settings_nats_mappings},
        {{"tls"}, .read = server_settings_nats_tls},
        {{"ocsp"}, .read = server_settings_nats_tls_staples},
        {{"ocsp_cache"}, .read = server_settings_nats_tls_cache},
        {{"mqtt"}, .read = server_settings_nats_mqtt},
        {{"websocket", "ws"}, .read = server_settings_nats_websocket},
        {{"cluster"}, .read = server_settings_nats_cluster},
        {{"gateway"}, .read = server_settings_nats_gateway},
        {{"queue_groups"}, .read = server_settings_nats_cluster_queues},
        {{"leafnodes", "leaf"}, .later = &settings->leaf.block},
        {{"default_js_domain"}, .later = &settings->leaf.domains},
        {.names = {NULL}},
    };
    const struct server_field_walk walk = {settings, .diag = diag};
    if (asks_for_nothing(pair))
        return ERR_OK;
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        if (conf_key_equal(pair->key, numbers[i].key))
            return apply_number(settings, &numbers[i], &pair->value, diag);
    enum err err = server_field_read_pair(&walk, fields, pair);
    return err == ERR_NOT_FOUND ? server_settings_nats_operator(&walk, pair) : err;
}

/* Removes the name, and returns true, if it is that of the anonymous user and not of a defined one.
 */
static bool take_anonymous(const struct nats_config *config, struct slice *name)
{
    if (!slice_equal(*name, security_principal_anonymous.name) || nats_config_user(config, *name))
        return false;
    *name = SLICE_NULL;
    return true;
}

static enum err finish_users(struct server_settings *settings, struct diag *diag)
{
    struct nats_config *config = settings->nats;
    settings->nats_anonymous = take_anonymous(config, &config->no_auth_name);
    settings->websocket.anonymous = take_anonymous(config, &config->websocket.access.no_auth_name);
    settings->mqtt.anonymous = take_anonymous(config, &config->mqtt.access.no_auth_name);
    enum err err = server_settings_nats_accounts_finish(config, diag);
    if (err || !nats_config_needs_login(config) || config->is_open ||
        !(settings->nats_anonymous || settings->websocket.anonymous || settings->mqtt.anonymous))
        return err;
    diag_set(
        diag,
        "no_auth_user: \"ANONYMOUS\" is not a configured user: add { user: ANONYMOUS } to users");
    return ERR_INVALID;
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
    if (config->has_proxy_protocol && config->balancer_count == 0 && settings->guard_words.is_on) {
        diag_set(diag, "proxy_protocol with an authorizer needs leat_balancers, because any client "
                       "could otherwise choose the address that the ACLs see");
        return ERR_INVALID;
    }
    err = server_settings_nats_gateway_finish(settings, diag);
    if (!err)
        err = server_settings_nats_cluster_finish(settings, diag);
    if (!err)
        err = server_settings_nats_operator_finish(settings, diag);
    if (!err)
        err = finish_users(settings, diag);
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
    diag_set(diag, "no_auth_user: \"%s\" is not a configured user",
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
