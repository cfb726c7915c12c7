// Reads the blocks 'cluster' and 'queue_groups' of nats-server.conf, and the options for routes.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_cluster.h"

#include "lib/base/percent.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_auth.h"
#include "server/settings/settings_nats_tls.h"
#include "server/settings/settings_setup.h"

#define TIMEOUT_MS   2000
#define ROUTE_PORT   6222
#define ROUTES_MAX   1024
#define DEFAULT_NAME "unnamed"

/* --- addresses -------------------------------------------------------------------------------- */

static struct slice after(struct slice text, const uint8_t *at)
{
    return slice_make(at, (size_t)(text.data + text.size - at));
}

/* Copies a part of a URL and decodes its percent escapes. */
static enum err decode(const struct server_field_walk *walk, struct slice text, struct slice *out)
{
    uint8_t *copied = arena_alloc_array(&walk->settings->nats->arena, text.size + 1, 1);
    *out = copied ? percent_read(text, PERCENT_PATH, copied) : SLICE_NULL;
    return copied ? ERR_OK : ERR_NO_MEMORY;
}

/* Takes the scheme and the credentials from "scheme://user:password@address/". */
static enum err take_credentials(const struct server_field_walk *walk, struct slice *url,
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

enum err server_settings_nats_cluster_url(const struct server_field_walk *walk,
                                          const struct conf_value *value,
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
    out->host = arena_copy(&walk->settings->nats->arena, host);
    return out->host.data ? err : ERR_NO_MEMORY;
}

static enum err read_route(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_route *route = walk->target;
    route->port = ROUTE_PORT;
    return server_settings_nats_cluster_url(walk, value, route);
}

static enum err read_routes(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_cluster *cluster = &walk->settings->nats->cluster;
    struct server_field_list list = {read_route, .item_size = sizeof(*cluster->routes)};
    size_t count = 0;
    if (value->type != CONF_ARRAY)
        return server_field_reject(walk, value, "a list of URLs");
    for (const struct conf_item *item = value->items; item; item = item->next)
        count++;
    if (count > ROUTES_MAX)
        return conf_complain(walk->diag, &value->place, "more than %d routes", ROUTES_MAX);
    enum err err = server_field_read_list(walk, value, &list);
    cluster->routes = list.items;
    cluster->route_count = err ? 0 : list.count;
    return err;
}

enum err server_settings_nats_cluster_advertise(const struct server_field_walk *walk,
                                                const struct conf_value *value)
{
    struct nats_config_cluster *cluster = walk->target;
    struct nats_config_route address = {0};
    enum err err = server_settings_nats_cluster_url(walk, value, &address);
    cluster->advertise_host = address.host;
    cluster->advertise_port = address.port;
    return err;
}

/* --- access ----------------------------------------------------------------------------------- */

static enum err read_permissions(const struct server_field_walk *walk,
                                 const struct conf_value *value)
{
    const struct security_permissions **permissions = walk->target;
    enum err err = server_settings_nats_auth_permissions(walk, value);
    if (!err && (*permissions)->has_responses)
        return conf_complain(walk->diag, &value->place, "routes have no allow_responses");
    return err;
}

static enum err reject_login_key(const struct server_field_walk *walk,
                                 const struct conf_value *value)
{
    return conf_complain(
        walk->diag, &walk->pair->place,
        "'authorization' of a cluster or a gateway has no field '%.80s': it has user, "
        "password and timeout",
        (const char *)walk->pair->key.data);
}

enum err server_settings_nats_cluster_login(const struct server_field_walk *walk,
                                            const struct conf_value *value)
{
    struct nats_config_cluster *cluster = walk->target;
    const struct server_field fields[] = {
        {{"user", "username"}, .text = &cluster->user},
        {{"pass", "password"}, .text = &cluster->password},
        {{"timeout"}, .number = &cluster->auth_timeout_ms, .range = &server_field_up_to_hour},
        {.names = {NULL}},
    };
    const struct server_field_block block = {
        "authorization", fields, .variables = SERVER_FIELD_SKIP_ALL, .other = reject_login_key};
    enum err err = server_field_read_block(walk, &block, value);
    if (!err && cluster->password.data && cluster->user.size == 0)
        err = conf_complain(walk->diag, &value->place, "a password needs a user");
    return err;
}

/* --- the blocks ------------------------------------------------------------------------------- */

static enum err read_name(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (value->text.size > 0 && memchr(value->text.data, ' ', value->text.size))
        return conf_complain(walk->diag, &value->place, "cluster name cannot contain spaces");
    return server_field_read_text(walk, value, &walk->settings->nats->cluster.name);
}

/* Files of nats-server may have a variable of this name, as in `routes: [$seed]`. */
static enum err read_seed(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (walk->pair->is_used)
        return ERR_OK;
    return server_field_read_flag(walk, value, &walk->settings->nats_route.is_seed);
}

static enum err ignore(const struct server_field_walk *walk, const struct conf_value *value)
{
    server_diagnostics_ignored_once(&walk->settings->report, walk->name,
                                    "each pair of servers has one uncompressed route",
                                    &value->place);
    return ERR_OK;
}

static enum err read_fields(const struct server_field_walk *walk, const struct conf_value *value)
{
    static const struct server_field_range count = {SERVER_FIELD_DIGITS, 0, 1000000,
                                                    .words = "a number from 0 to 1000000"};
    struct server_settings *settings = walk->settings;
    struct nats_config_cluster *cluster = &settings->nats->cluster;
    struct server_settings_nats_listener listener = {&settings->nats_route.address,
                                                     &settings->nats_route.has_port,
                                                     &settings->nats_route.is_port};
    struct server_settings_nats_tls_port tls = {
        "cluster", "cluster routes",          "routes",
        cluster,   &settings->nats_route.tls, &settings->nats_route.tls_outgoing};
    const struct server_field fields[] = {
        {{"name"}, .read = read_name},
        {{"listen"}, .read = server_settings_nats_listener_address, .target = &listener},
        {{"port"}, .read = server_settings_nats_listener_port, .target = &listener},
        {{"host", "net"}, .read = server_settings_nats_listener_host, .target = &listener},
        {{"routes"}, .read = read_routes},
        {{"seed"}, .read = read_seed},
        {{"authorization"}, .read = server_settings_nats_cluster_login, .target = cluster},
        {{"tls"}, .read = server_settings_nats_tls_servers, .target = &tls},
        {{"permissions"}, .read = read_permissions, .target = &cluster->permissions},
        {{"advertise"}, .read = server_settings_nats_cluster_advertise, .target = cluster},
        {{"cluster_advertise"}, .read = server_settings_nats_cluster_advertise, .target = cluster},
        {{"no_advertise"}, .flag = &cluster->no_advertise},
        {{"connect_retries"}, .number = &cluster->connect_retries, .range = &count},
        {{"connect_backoff"}, .flag = &cluster->has_backoff},
        {{"ping_interval"},
         .number = &cluster->ping_interval_ms,
         .range = &server_field_up_to_hour},
        {{"ping_max"}, .number = &cluster->ping_max, .range = &count},
        {{"write_deadline"},
         .number = &cluster->write_deadline_ms,
         .range = &server_field_up_to_hour},
        {{"write_timeout"}, .read = ignore},
        {{"pool_size"}, .read = ignore},
        {{"accounts"}, .read = ignore},
        {{"compression"}, .read = ignore},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"cluster", .fields = fields};
    return server_field_read_block(walk, &block, value);
}

/* Sets the defaults when the block or one of its options is first met. */
static enum err begin(const struct server_field_walk *walk, const struct conf_place *place)
{
    struct server_settings *settings = walk->settings;
    if (settings->nats_route.place.file)
        return ERR_OK;
    settings->nats_route.place = *place;
    settings->nats_route.is_port = true;
    settings->nats->cluster.auth_timeout_ms = settings->nats->cluster.tls_timeout_ms = TIMEOUT_MS;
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

enum err server_settings_nats_cluster(const struct server_field_walk *walk,
                                      const struct conf_value *value)
{
    const struct nats_config_cluster *cluster = &walk->settings->nats->cluster;
    if (server_field_is_false(value))
        return ERR_OK;
    if (value->type != CONF_MAP)
        return server_field_reject(walk, value, "a map: cluster { name: NAME, port: 6222 }");
    enum err err = begin(walk, &walk->pair->place);
    if (!err)
        err = read_fields(walk, value);
    if (!err && cluster->maps && !cluster->user.data)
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

static enum err read_balance(const struct server_field_walk *walk, const struct conf_value *value)
{
    bool is_least_loaded = slice_equal_text(value->text, "least_loaded");
    if (!is_least_loaded && !slice_equal_text(value->text, "random"))
        return server_field_reject(walk, value, "random or least_loaded");
    walk->settings->nats->is_least_loaded = is_least_loaded;
    return ERR_OK;
}

enum err server_settings_nats_cluster_queues(const struct server_field_walk *walk,
                                             const struct conf_value *value)
{
    const struct server_field fields[] = {{{"balance"}, .read = read_balance}, {.names = {NULL}}};
    const struct server_field_block block = {"queue_groups", fields,
                                             .variables = SERVER_FIELD_SKIP_ALL};
    if (value->type != CONF_MAP)
        return server_field_reject(walk, value, "a map: queue_groups { balance: least_loaded }");
    return server_field_read_block(walk, &block, value);
}

/* --- the command line ------------------------------------------------------------------------- */

/* Turns a text with commas into a list. */
static enum err split(const struct server_field_walk *walk, struct conf_value *value)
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
    const struct server_field_walk walk = {settings, .diag = diag};
    struct conf_pair pair = {.key = slice_text(name + strspn(name, "-")), .place.file = name};
    struct nats_config_route login = {0};
    pair.value = (struct conf_value){.type = CONF_STRING, .text = text, .place = pair.place};
    if (conf_key_equal(pair.key, "client_advertise"))
        return server_settings_nats_apply(settings, &pair, diag);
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
        settings->nats->cluster.user = login.user;
        settings->nats->cluster.password = login.password;
    }
    return err ? err : read_fields(&walk, &(struct conf_value){.type = CONF_MAP, .pairs = &pair});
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

/* nats-server demands a route even for a region of one server, which then lists itself. A node that
 * has joined a cluster as its seed stays there. */
static bool is_region_of_one(struct server_settings *settings, const struct conf_source *source)
{
    const struct nats_config_cluster *cluster = &settings->nats->cluster;
    return settings->nats->gateway && cluster->route_count == 1 && !settings->nats_route.is_seed &&
           server_settings_setup_is_wanted(settings) &&
           server_settings_setup_is_this_machine(cluster->routes->host) &&
           cluster->routes->port == server_address_port(&settings->nats_route.address.socket) &&
           server_settings_setup_stored_id(settings, source) == 0;
}

const char *server_settings_nats_cluster_objection(struct server_settings *settings,
                                                   const struct conf_source *source)
{
    const struct server_tls *tls = settings->nats_route.tls;
    const struct nats_config *config = settings->nats;
    if (config->cluster.is_on && is_region_of_one(settings, source))
        return "its only route leads to itself, so this server is a region with its own JetStream: "
               "to found or join a cluster, add the other routes or 'seed: true' to the block";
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
        cluster->route_count = 0;
        return ERR_OK;
    }
    if (settings->nats_route.is_port)
        server_settings_nats_share_host(settings, &settings->nats_route.address);
    cluster->is_on = true;
    return ERR_OK;
}
