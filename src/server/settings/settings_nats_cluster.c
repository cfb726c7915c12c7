// Reads the blocks 'cluster' and 'queue_groups' of nats-server.conf, and the options for routes.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_cluster.h"

#include <ctype.h>
#include <stdlib.h>

#include "lib/conf/conf_scalar.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_auth.h"
#include "server/settings/settings_nats_tls.h"
#include "server/settings/settings_setup.h"

#define TIMEOUT_MS     2000
#define TIMEOUT_MAX_MS (3600 * 1000)
#define COUNT_MAX      1000000
#define ROUTE_PORT     6222
#define ROUTES_MAX     1024
#define DEFAULT_NAME   "unnamed"

struct walk {
    struct server_settings *settings;
    struct nats_config_cluster *cluster;
    struct diag *diag;
    const char *name; /* of the field that is being read */
    void *target;     /* its place in cluster */
};

static enum err copy(struct walk *walk, struct slice text, struct slice *out)
{
    *out = arena_copy(&walk->settings->nats->arena, text);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_text(struct walk *walk, const struct conf_value *value, struct slice *out)
{
    if (value->type == CONF_MAP || value->type == CONF_ARRAY)
        return conf_complain(walk->diag, &value->place, "a string is expected");
    return copy(walk, value->text, out);
}

static enum err apply_name(struct walk *walk, const struct conf_value *value)
{
    if (value->text.size > 0 && memchr(value->text.data, ' ', value->text.size))
        return conf_complain(walk->diag, &value->place, "cluster name cannot contain spaces");
    return read_text(walk, value, &walk->cluster->name);
}

static enum err apply_flag(struct walk *walk, const struct conf_value *value)
{
    if (value->type != CONF_BOOL)
        return conf_complain(walk->diag, &value->place, "'%s' must be true or false", walk->name);
    *(bool *)walk->target = value->boolean;
    return ERR_OK;
}

static enum err apply_seed(struct walk *walk, const struct conf_value *value)
{
    walk->target = &walk->settings->nats_route.is_seed;
    return apply_flag(walk, value);
}

static enum err apply_count(struct walk *walk, const struct conf_value *value)
{
    int64_t count;
    if (conf_scalar_integer(value->text, &count) != ERR_OK || count < 0 || count > COUNT_MAX)
        return conf_complain(walk->diag, &value->place, "'%s' must be a number from 0 to %d",
                             walk->name, COUNT_MAX);
    *(unsigned *)walk->target = (unsigned)count;
    return ERR_OK;
}

static enum err apply_time(struct walk *walk, const struct conf_value *value)
{
    int64_t time_ms;
    if (conf_scalar_time_ms(value, 1000, &time_ms) != ERR_OK || time_ms < 1 ||
        time_ms > TIMEOUT_MAX_MS)
        return conf_complain(walk->diag, &value->place,
                             "'%s' must be a duration such as \"2s\", at most one hour",
                             walk->name);
    *(unsigned *)walk->target = (unsigned)time_ms;
    return ERR_OK;
}

static enum err apply_nothing(struct walk *walk, const struct conf_value *value)
{
    server_diagnostics_ignored_once(&walk->settings->report, walk->name,
                                    "each pair of servers has one uncompressed route",
                                    &value->place);
    return ERR_OK;
}

/* --- addresses -------------------------------------------------------------------------------- */

static struct slice after(struct slice text, const uint8_t *at)
{
    return slice_make(at, (size_t)(text.data + text.size - at));
}

/* Copies a part of a URL and decodes its percent escapes. */
static enum err decode(struct walk *walk, struct slice text, struct slice *out)
{
    uint8_t *copied = arena_alloc_array(&walk->settings->nats->arena, text.size + 1, 1);
    size_t size = 0;
    for (size_t i = 0; copied && i < text.size; i++) {
        bool is_escape = text.data[i] == '%' && i + 2 < text.size && isxdigit(text.data[i + 1]) &&
                         isxdigit(text.data[i + 2]);
        char digits[3] = {0};
        if (is_escape)
            memcpy(digits, text.data + i + 1, 2);
        copied[size++] = is_escape ? (uint8_t)strtoul(digits, NULL, 16) : text.data[i];
        i += is_escape ? 2 : 0;
    }
    *out = slice_make(copied, size);
    return copied ? ERR_OK : ERR_NO_MEMORY;
}

/* Takes the scheme and the credentials from "scheme://user:password@address/". */
static enum err take_credentials(struct walk *walk, struct slice *url,
                                 struct nats_config_route *out)
{
    const uint8_t *scheme = memmem(url->data, url->size, "://", 3);
    *url = scheme ? after(*url, scheme + 3) : *url;
    url->size -= url->size > 0 && url->data[url->size - 1] == '/';
    const uint8_t *at = memrchr(url->data, '@', url->size);
    if (!at)
        return ERR_OK;
    struct slice both = slice_make(url->data, (size_t)(at - url->data));
    const uint8_t *colon = memchr(both.data, ':', both.size);
    *url = after(*url, at + 1);
    enum err err =
        decode(walk, colon ? slice_make(both.data, (size_t)(colon - both.data)) : both, &out->user);
    return err ? err : decode(walk, after(both, colon ? colon + 1 : at), &out->password);
}

/* Reads a URL, "host:port" or a host. Without a port, out->port stays. */
static enum err read_url(struct walk *walk, const struct conf_value *value,
                         struct nats_config_route *out)
{
    struct slice host = value->type == CONF_STRING ? value->text : SLICE_LITERAL("");
    uint64_t port = out->port;
    enum err err = take_credentials(walk, &host, out);
    const uint8_t *colon = memrchr(host.data, ':', host.size);
    bool is_valid = true;
    if (colon && host.data[host.size - 1] != ']') {
        is_valid = text_parse_u64(after(host, colon + 1), &port) && port > 0 && port <= UINT16_MAX;
        host.size = (size_t)(colon - host.data);
    }
    if (host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']')
        host = slice_make(host.data + 1, host.size - 2);
    for (size_t i = 0; i < host.size; i++)
        is_valid &= host.data[i] > ' ' && host.data[i] != '/';
    if (!is_valid || host.size == 0 || host.size > SERVER_ADDRESS_HOST_MAX)
        return conf_complain(walk->diag, &value->place,
                             "'%s' needs an address such as nats://host:6222", walk->name);
    out->port = (uint16_t)port;
    return err ? err : copy(walk, host, &out->host);
}

enum err server_settings_nats_cluster_url(struct server_settings *settings, const char *name,
                                          const struct conf_value *value,
                                          struct nats_config_route *out, struct diag *diag)
{
    return read_url(&(struct walk){.settings = settings, .diag = diag, .name = name}, value, out);
}

static enum err apply_routes(struct walk *walk, const struct conf_value *value)
{
    size_t count = 0;
    if (value->type != CONF_ARRAY)
        return conf_complain(walk->diag, &value->place, "'routes' must be a list of URLs");
    for (const struct conf_item *item = value->items; item; item = item->next)
        count++;
    if (count > ROUTES_MAX)
        return conf_complain(walk->diag, &value->place, "more than %d routes", ROUTES_MAX);
    struct nats_config_route *routes =
        arena_alloc_array(&walk->settings->nats->arena, count, sizeof(*routes));
    enum err err = routes ? ERR_OK : ERR_NO_MEMORY;
    count = 0;
    for (const struct conf_item *item = value->items; item && !err; item = item->next) {
        routes[count].port = ROUTE_PORT;
        err = read_url(walk, &item->value, &routes[count++]);
    }
    walk->cluster->routes = routes;
    walk->cluster->route_count = err ? 0 : count;
    return err;
}

static enum err apply_advertise(struct walk *walk, const struct conf_value *value)
{
    struct nats_config_route address = {0};
    enum err err = read_url(walk, value, &address);
    walk->cluster->advertise_host = address.host;
    walk->cluster->advertise_port = address.port;
    return err;
}

static enum err apply_listen(struct walk *walk, const struct conf_value *value)
{
    walk->settings->nats_route.has_port = true;
    walk->settings->nats_route.is_port = false;
    return server_settings_nats_read_address(value, &walk->settings->nats_route.address,
                                             walk->diag);
}

static enum err apply_port(struct walk *walk, const struct conf_value *value)
{
    uint16_t port = 0;
    enum err err = server_settings_nats_read_port(value, &port, walk->diag);
    walk->settings->nats_route.has_port = err || value->integer != 0;
    server_settings_nats_set_port(&walk->settings->nats_route.address, port);
    return err;
}

static enum err apply_host(struct walk *walk, const struct conf_value *value)
{
    struct diag why;
    walk->settings->nats_route.is_port = false;
    enum err err =
        server_settings_nats_set_host(&walk->settings->nats_route.address, value->text, &why);
    return err ? conf_complain(walk->diag, &value->place, "%s", why.text) : ERR_OK;
}

/* --- access ----------------------------------------------------------------------------------- */

static enum err apply_tls(struct walk *walk, const struct conf_value *value)
{
    return server_settings_nats_tls_cluster(walk->settings, value, walk->diag);
}

static enum err apply_permissions(struct walk *walk, const struct conf_value *value)
{
    enum err err = server_settings_nats_auth_permissions(walk->settings->nats, value,
                                                         &walk->cluster->permissions, walk->diag);
    if (!err && walk->cluster->permissions->has_responses)
        return conf_complain(walk->diag, &value->place, "routes have no allow_responses");
    return err;
}

static enum err apply_login_pair(struct walk *walk, const struct conf_pair *pair)
{
    if (conf_key_equal(pair->key, "user") || conf_key_equal(pair->key, "username"))
        return read_text(walk, &pair->value, &walk->cluster->user);
    if (conf_key_equal(pair->key, "pass") || conf_key_equal(pair->key, "password"))
        return read_text(walk, &pair->value, &walk->cluster->password);
    if (!conf_key_equal(pair->key, "timeout"))
        return conf_complain(walk->diag, &pair->place,
                             "'authorization' of cluster has no field '%.80s': it has user, "
                             "password and timeout",
                             (const char *)pair->key.data);
    walk->name = "timeout";
    return apply_time(walk, &pair->value);
}

static enum err apply_login(struct walk *walk, const struct conf_value *value)
{
    enum err err = ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place, "'authorization' must be a map");
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        if (!pair->is_used)
            err = apply_login_pair(walk, pair);
    if (!err && walk->cluster->password.data && walk->cluster->user.size == 0)
        err = conf_complain(walk->diag, &value->place, "a password needs a user");
    return err;
}

/* --- the blocks ------------------------------------------------------------------------------- */

#define FIELD(name) offsetof(struct nats_config_cluster, name)

static const struct field {
    const char *name;
    enum err (*apply)(struct walk *walk, const struct conf_value *value);
    size_t offset;
} fields[] = {
    {"name", apply_name, 0},
    {"listen", apply_listen, 0},
    {"port", apply_port, 0},
    {"host", apply_host, 0},
    {"net", apply_host, 0},
    {"routes", apply_routes, 0},
    {"seed", apply_seed, 0},
    {"authorization", apply_login, FIELD(auth_timeout_ms)},
    {"tls", apply_tls, 0},
    {"permissions", apply_permissions, 0},
    {"advertise", apply_advertise, 0},
    {"cluster_advertise", apply_advertise, 0},
    {"no_advertise", apply_flag, FIELD(no_advertise)},
    {"connect_retries", apply_count, FIELD(connect_retries)},
    {"connect_backoff", apply_flag, FIELD(has_backoff)},
    {"ping_interval", apply_time, FIELD(ping_interval_ms)},
    {"ping_max", apply_count, FIELD(ping_max)},
    {"write_deadline", apply_time, FIELD(write_deadline_ms)},
    {"write_timeout", apply_nothing, 0},
    {"pool_size", apply_nothing, 0},
    {"accounts", apply_nothing, 0},
    {"compression", apply_nothing, 0},
};

static enum err apply_pair(struct walk *walk, const struct conf_pair *pair)
{
    /* Files of nats-server may have a variable of this name, as in `routes: [$seed]`. */
    if (pair->is_used && conf_key_equal(pair->key, "seed"))
        return ERR_OK;
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        if (!conf_key_equal(pair->key, fields[i].name))
            continue;
        walk->name = fields[i].name;
        walk->target = (uint8_t *)walk->cluster + fields[i].offset;
        return fields[i].apply(walk, &pair->value);
    }
    return pair->is_used ? ERR_OK
                         : conf_complain(walk->diag, &pair->place, "'cluster' has no field '%.80s'",
                                         (const char *)pair->key.data);
}

/* Sets the defaults when the block or one of its options is first met. */
static enum err begin(struct walk *walk, const struct conf_place *place)
{
    struct server_settings *settings = walk->settings;
    if (settings->nats_route.place.file)
        return ERR_OK;
    settings->nats_route.place = *place;
    settings->nats_route.is_port = true;
    walk->cluster->auth_timeout_ms = walk->cluster->tls_timeout_ms = TIMEOUT_MS;
    return server_address_parse(SLICE_LITERAL("127.0.0.1:0"), &settings->nats_route.address,
                                walk->diag);
}

static bool asks_for_routes(const struct conf_value *block)
{
    const struct conf_value *routes = conf_get(block, "routes");
    const struct conf_value *seed = conf_get(block, "seed");
    return (routes && (routes->type != CONF_ARRAY || routes->items)) ||
           (seed && seed->type == CONF_BOOL && seed->boolean);
}

static enum err read_cluster(struct walk *walk, const struct conf_pair *block)
{
    const struct conf_value *value = &block->value;
    if (value->type == CONF_BOOL && !value->boolean)
        return ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place,
                             "'cluster' must be a map: cluster { name: NAME, port: 6222 }");
    enum err err = begin(walk, &block->place);
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        err = apply_pair(walk, pair);
    if (!err && walk->cluster->maps && !walk->cluster->user.data)
        err = conf_complain(walk->diag, &value->place,
                            "verify_and_map needs authorization { user } in the block 'cluster'");
    if (!err || err == ERR_NO_MEMORY || asks_for_routes(value))
        return err;
    /* The mistake matters only if an option asks for routes. */
    walk->settings->nats_route.mistake =
        (const char *)arena_copy(&walk->settings->arena, slice_text(walk->diag->text)).data;
    walk->diag->text[0] = 0;
    return walk->settings->nats_route.mistake ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_queue_groups(struct walk *walk, const struct conf_value *value)
{
    if (value->type != CONF_MAP)
        return conf_complain(
            walk->diag, &value->place,
            "'queue_groups' must be a map: queue_groups { balance: least_loaded }");
    for (const struct conf_pair *pair = value->pairs; pair; pair = pair->next) {
        bool is_least_loaded = slice_equal_text(pair->value.text, "least_loaded");
        if (pair->is_used)
            continue;
        if (!conf_key_equal(pair->key, "balance"))
            return conf_complain(walk->diag, &pair->place, "'queue_groups' has no field '%.80s'",
                                 (const char *)pair->key.data);
        if (!is_least_loaded && !slice_equal_text(pair->value.text, "random"))
            return conf_complain(walk->diag, &pair->value.place,
                                 "'balance' must be random or least_loaded");
        walk->settings->nats->is_least_loaded = is_least_loaded;
    }
    return ERR_OK;
}

enum err server_settings_nats_cluster(struct server_settings *settings,
                                      const struct conf_pair *pair, struct diag *diag)
{
    struct walk walk = {.settings = settings, .cluster = &settings->nats->cluster, .diag = diag};
    if (conf_key_equal(pair->key, "cluster"))
        return read_cluster(&walk, pair);
    if (conf_key_equal(pair->key, "queue_groups"))
        return read_queue_groups(&walk, &pair->value);
    if (conf_key_equal(pair->key, "client_advertise"))
        return read_text(&walk, &pair->value, &settings->nats->client_advertise);
    return ERR_NOT_FOUND;
}

/* --- the command line ------------------------------------------------------------------------- */

/* Turns a text with commas into a list. */
static enum err split(struct walk *walk, struct conf_value *value)
{
    struct slice rest = value->text;
    struct conf_item **last = &value->items;
    while (rest.size > 0) {
        const uint8_t *end = memchr(rest.data, ',', rest.size);
        size_t size = end ? (size_t)(end - rest.data) : rest.size;
        size_t skipped = rest.data[0] == ' ';
        *last = arena_alloc_array(&walk->settings->arena, 1, sizeof(**last));
        if (!*last)
            return ERR_NO_MEMORY;
        (*last)->value =
            (struct conf_value){.type = CONF_STRING,
                                .place = value->place,
                                .text = slice_make(rest.data + skipped, size - skipped)};
        last = &(*last)->next;
        rest = after(rest, rest.data + size + (end != NULL));
    }
    value->type = CONF_ARRAY;
    return ERR_OK;
}

enum err server_settings_nats_cluster_option(struct server_settings *settings, const char *name,
                                             struct slice text, struct diag *diag)
{
    struct walk walk = {.settings = settings, .cluster = &settings->nats->cluster, .diag = diag};
    struct conf_pair pair = {.key = slice_text(name + strspn(name, "-")), .place.file = name};
    struct nats_config_route login = {0};
    pair.value = (struct conf_value){.type = CONF_STRING, .text = text, .place = pair.place};
    if (conf_key_equal(pair.key, "client_advertise"))
        return server_settings_nats_cluster(settings, &pair, diag);
    enum err err = begin(&walk, &pair.place);
    if (err)
        return err;
    if (conf_key_equal(pair.key, "cluster") || conf_key_equal(pair.key, "cluster_listen")) {
        pair.key = SLICE_LITERAL("listen");
        settings->nats_route.is_by_option = true;
        err = take_credentials(&walk, &pair.value.text, &login);
    } else if (conf_key_equal(pair.key, "cluster_name")) {
        pair.key = SLICE_LITERAL("name");
    } else if (conf_key_equal(pair.key, "routes")) {
        err = split(&walk, &pair.value);
    } else if (conf_key_equal(pair.key, "no_advertise")) {
        pair.value.type = CONF_BOOL;
        pair.value.boolean = true;
    }
    if (login.user.data) {
        walk.cluster->user = login.user;
        walk.cluster->password = login.password;
    }
    return err ? err : apply_pair(&walk, &pair);
}

/* --- whether the block takes effect ------------------------------------------------------------
 */

static bool is_asked_for(const struct server_settings *settings)
{
    return settings->nats->cluster.route_count > 0 || settings->nats_route.is_by_option ||
           settings->nats_route.is_seed;
}

/* Returns whether every host that reaches the port for routes also reaches that for clients. */
static bool is_beside_clients(const struct server_settings *settings)
{
    const struct server_address *clients = &settings->nats_address;
    struct server_address route = settings->nats_route.address;
    server_settings_nats_set_port(&route, server_address_port(&clients->socket));
    return server_address_equal(&route, clients) || server_address_is_loopback(&route.socket) ||
           server_address_is_any(clients);
}

static bool has_tls_files(struct server_settings *settings, const struct conf_source *source)
{
    const struct server_tls *tls = settings->nats_route.tls;
    const char *const paths[] = {tls->keys[0].certificates_file, tls->keys[0].key_file,
                                 tls->trusted.certificates_file};
    struct slice bytes;
    struct diag ignored;
    for (size_t i = 0; source && i < COUNT_OF(paths); i++)
        if (paths[i] && source->read(source->arg, paths[i], &settings->arena, &bytes, &ignored))
            return false;
    return true;
}

const char *server_settings_nats_cluster_objection(struct server_settings *settings,
                                                   const struct conf_source *source)
{
    const struct server_tls *tls = settings->nats_route.tls;
    const struct nats_config *config = settings->nats;
    if (!config->cluster.is_on || is_asked_for(settings))
        return NULL;
    if (server_settings_setup_is_wanted(settings))
        return "JetStream stays on this single server: to found or join a cluster, add routes or "
               "'seed: true' to the block";
    if (tls && !has_tls_files(settings, source))
        return "a file of its tls block cannot be read";
    if (config->cluster.user.data || (tls && tls->trusted.certificates_file))
        return NULL;
    bool is_open = settings->has_nats && !nats_config_needs_login(config) && !settings->tls &&
                   !settings->authorizer && is_beside_clients(settings);
    return is_open ? NULL
                   : "its port stays closed, because it would bypass the restrictions on clients: "
                     "add authorization or tls with ca_file to the block, or 'seed: true' to let "
                     "any server join";
}

enum err server_settings_nats_cluster_finish(struct server_settings *settings, struct diag *diag)
{
    struct nats_config_cluster *cluster = &settings->nats->cluster;
    const struct conf_place *place = &settings->nats_route.place;
    bool must_open = cluster->route_count > 0 || settings->nats_route.is_seed;
    if (!place->file)
        return ERR_OK;
    if (settings->nats_route.mistake && is_asked_for(settings)) {
        diag_set(diag, "%s", settings->nats_route.mistake);
        return ERR_INVALID;
    }
    if (must_open && !settings->nats_route.has_port)
        return conf_complain(diag, place,
                             "the cluster has %s, but it has no port: set cluster { name, listen "
                             "}, or the options --cluster_name and --cluster",
                             cluster->route_count > 0 ? "routes" : "a seed");
    /* nats-server makes up a name, and gives it up for that of any peer. */
    cluster->is_unnamed = must_open && cluster->name.size == 0;
    if (cluster->is_unnamed)
        cluster->name = SLICE_LITERAL(DEFAULT_NAME);
    const char *why = settings->nats_route.mistake     ? settings->nats_route.mistake
                      : !settings->nats_route.has_port ? "it has no port"
                      : cluster->name.size == 0
                          ? "it has no name: add one, or 'seed: true' to let other servers join"
                          : settings->nats_route.objection;
    settings->nats_route.objection = why;
    if (why) {
        server_diagnostics_ignored_once(&settings->report, place->line ? "cluster" : place->file,
                                        why, place);
        settings->nats_route.tls = settings->nats_route.tls_outgoing = NULL;
        return ERR_OK;
    }
    if (settings->nats_route.is_port) {
        uint16_t port = server_address_port(&settings->nats_route.address.socket);
        settings->nats_route.address = settings->nats_address;
        server_settings_nats_set_port(&settings->nats_route.address, port);
    }
    cluster->is_on = true;
    return ERR_OK;
}
