// Connects to the addresses at which other servers of the cluster are expected.
// SPDX-License-Identifier: Apache-2.0
//
// A seed remembers the id of the server that it reached, and rests while that server is a peer by
// any route. Configured and registered seeds are tried forever, those from gossip a few times.
#include <stdlib.h>

#include "lib/base/backoff.h"
#include "lib/base/units.h"
#include "lib/reactor/dial.h"
#include "nats/route/route.h"

#define PAUSE_MS_MIN    50u
#define PAUSE_MS_MAX    1000u
#define BACKOFF_MS_MAX  30000u
#define DIAL_MS         3000u
#define STABLE_MS       1000u /* a route that ends sooner counts as a failure */
#define GOSSIP_FAILURES 4u    /* both ends may close a duplicate, so one attempt is not enough */

bool nats_route_seed_is_connected(const struct nats_seed *seed)
{
    return seed->is_identified && (slice_equal(text_slice(&seed->id), seed->routes->self.id) ||
                                   nats_route_find(seed->routes, text_slice(&seed->id)));
}

static bool is_at(const struct nats_seed *seed, struct slice host, uint16_t port)
{
    return seed->port == port && slice_equal_text(host, seed->host);
}

/* The pause is random, so that two servers do not keep connecting to each other at once. */
static void schedule(struct nats_seed *seed)
{
    struct core *core = seed->routes->home->core;
    unsigned limit_ms = seed->routes->config->cluster.has_backoff ? BACKOFF_MS_MAX : PAUSE_MS_MAX;
    uint64_t pause_ms = backoff_delay(PAUSE_MS_MIN, limit_ms, seed->failures);
    pause_ms += core_random(core) % (2 * PAUSE_MS_MIN);
    core_timer_set(core, &seed->timer, core_now_ns(core) + pause_ms * NS_PER_MS);
}

static void on_dialled(void *arg, struct conn *conn, const char *why)
{
    struct nats_seed *seed = arg;
    struct logger *logger = seed->routes->home->nats->options.logger;
    enum log_level level =
        seed->failures == 0 && seed->kind != NATS_SEED_GOSSIP ? LOG_INFO : LOG_DEBUG;
    seed->dial = NULL;
    seed->route = conn ? nats_route_new(seed->routes, conn, seed) : NULL;
    if (seed->route) {
        nats_route_handshake_begin(seed->route);
        return;
    }
    if (!conn && log_enabled(logger, level))
        log_line(logger, level, "nats", "cannot open a route to %s:%u, and will try again: %s",
                 seed->kind == NATS_SEED_ADDRESS ? seed->address : seed->host, seed->port, why);
    seed->failures++;
    schedule(seed);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct nats_seed *seed = CONTAINER_OF(timer, struct nats_seed, timer);
    struct nats_routes *routes = seed->routes;
    const struct nats_config_cluster *cluster = &routes->config->cluster;
    bool is_over = nats_route_seed_is_connected(seed) || conn_is_shutdown(core_reactor(core));
    if (seed->kind == NATS_SEED_GOSSIP &&
        (is_over || seed->failures >= GOSSIP_FAILURES + cluster->connect_retries)) {
        nats_route_seed_remove(seed);
        return;
    }
    if (is_over)
        return;
    security_tls_unref(seed->tls);
    seed->tls = routes->tls[1] ? security_tls_ref(routes->tls[1]) : NULL;
    struct dial_options options = {
        .host = seed->host,
        .address = seed->kind == NATS_SEED_ADDRESS ? seed->address : NULL,
        .port = seed->port,
        .take_context = routes->tls[1] ? security_tls_context(routes->tls[1]) : NULL,
        .timeout_ms = DIAL_MS + (routes->tls[1] ? cluster->tls_timeout_ms : 0),
        .ops = &nats_route_ops,
        .limits = &routes->limits,
        .done = on_dialled,
        .arg = seed,
    };
    seed->dial = dial_start(core, &options);
    if (!seed->dial)
        on_dialled(seed, NULL, err_text(ERR_NO_MEMORY));
}

struct nats_seed *nats_route_seed_add(struct nats_routes *routes, enum nats_seed_kind kind,
                                      struct slice host, uint16_t port)
{
    struct nats_seed *seed =
        host.size <= NATS_ROUTE_HOST_SIZE_MAX ? calloc(1, sizeof(*seed) + host.size + 1) : NULL;
    if (!seed)
        return NULL;
    seed->routes = routes;
    seed->kind = kind;
    seed->port = port;
    slice_put((uint8_t *)seed->host, host);
    list_push_back(&routes->seeds, &seed->node);
    nats_route_name_init(seed);
    core_timer_init(&seed->timer, timer_run);
    core_timer_set(routes->home->core, &seed->timer, 0);
    return seed;
}

void nats_route_seed_remove(struct nats_seed *seed)
{
    if (seed->dial)
        dial_cancel(seed->dial);
    if (seed->route)
        seed->route->seed = NULL;
    core_timer_cancel(seed->routes->home->core, &seed->timer);
    nats_route_name_deinit(seed);
    list_remove(&seed->node);
    text_deinit(&seed->id);
    security_tls_unref(seed->tls);
    free(seed);
}

static void set_id(struct nats_seed *seed, struct slice id)
{
    text_clear(&seed->id);
    text_add(&seed->id, id);
    seed->is_identified = !seed->id.failed;
}

static bool is_from_file(const struct nats_seed *seed)
{
    return seed->kind == NATS_SEED_CONFIGURED || seed->kind == NATS_SEED_ADDRESS;
}

void nats_route_seed_notify(const struct nats_seed *seed)
{
    struct nats_routes *routes = seed->routes;
    const struct nats_route *route = nats_route_find(routes, text_slice(&seed->id));
    if (route)
        nats_peers_publish(route, BUS_PEER_CHANGED);
    else if (slice_equal(text_slice(&seed->id), routes->self.id))
        nats_peers_notify(routes->home->peers, nats_peers_self(routes), BUS_PEER_CHANGED);
}

void nats_route_seed_identify(struct nats_seed *seed, struct slice id)
{
    set_id(seed, id);
    if (!is_from_file(seed))
        return;
    nats_route_name_identified(seed);
    nats_route_seed_notify(seed);
}

void nats_route_seed_discover(struct nats_routes *routes, const struct bus_peer *server)
{
    size_t count = 0;
    if (server->port == 0 || slice_equal(server->id, routes->self.id) ||
        nats_route_find(routes, server->id))
        return;
    list_for_each (node, &routes->seeds) {
        struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        count++;
        if (!is_at(seed, server->host, server->port))
            continue;
        if (seed->dial || seed->route)
            return;
        seed->is_identified = false; /* another server is at the address now */
        seed->failures = seed->kind == NATS_SEED_GOSSIP ? 0 : seed->failures;
        core_timer_set(routes->home->core, &seed->timer, 0);
        return;
    }
    struct nats_seed *seed =
        count < NATS_ROUTE_CONNECTIONS_MAX
            ? nats_route_seed_add(routes, NATS_SEED_GOSSIP, server->host, server->port)
            : NULL;
    if (seed)
        set_id(seed, server->id);
}

void nats_route_seed_closed(struct nats_route *route)
{
    struct nats_routes *routes = route->routes;
    bool has_lasted = core_now_ns(routes->home->core) - route->opened_ns >= STABLE_MS * NS_PER_MS;
    bool has_seed = route->seed != NULL;
    if (route->seed) {
        route->seed->failures = has_lasted && route->place ? 0 : route->seed->failures + 1;
        route->seed->route = NULL;
        schedule(route->seed);
        route->seed = NULL;
    }
    if (!route->place)
        return;
    list_for_each (node, &routes->seeds) {
        struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        if (!seed->is_identified || !slice_equal(text_slice(&seed->id), route->info.peer.id))
            continue;
        has_seed = true;
        if (!seed->dial && !seed->route && !core_timer_is_set(&seed->timer))
            schedule(seed);
    }
    if (has_seed || route->info.peer.port == 0 || route->is_solicited)
        return;
    struct nats_seed *seed =
        nats_route_seed_add(routes, NATS_SEED_GOSSIP, route->info.peer.host, route->info.peer.port);
    if (seed) {
        set_id(seed, route->info.peer.id);
        schedule(seed);
    }
}

/* --- configured and registered addresses ------------------------------------------------------ */

const struct nats_config_route *nats_route_seed_entry(const struct nats_seed *seed)
{
    const struct nats_config_cluster *cluster = &seed->routes->config->cluster;
    for (size_t i = 0; i < cluster->route_count; i++)
        if (is_at(seed, cluster->routes[i].host, cluster->routes[i].port))
            return &cluster->routes[i];
    return NULL;
}

static bool is_configured(const struct nats_routes *routes, const struct nats_config_route *entry)
{
    list_for_each (node, &routes->seeds) {
        const struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        if (seed->kind == NATS_SEED_CONFIGURED && is_at(seed, entry->host, entry->port))
            return true;
    }
    return false;
}

void nats_route_seed_configure(struct nats_routes *routes)
{
    const struct nats_config_cluster *cluster = &routes->config->cluster;
    list_for_each_safe (node, following, &routes->seeds) {
        struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        struct nats_route *route = seed->route;
        if (!is_from_file(seed) || nats_route_seed_entry(seed))
            continue;
        nats_route_seed_remove(seed);
        if (route)
            nats_route_end(route, "it was removed from the configuration");
    }
    for (size_t i = 0; i < cluster->route_count; i++) {
        const struct nats_config_route *entry = &cluster->routes[i];
        if (!is_configured(routes, entry) &&
            !nats_route_seed_add(routes, NATS_SEED_CONFIGURED, entry->host, entry->port))
            log_error(routes->home->nats->options.logger, "nats", "cannot add a route: %s",
                      err_text(ERR_NO_MEMORY));
    }
}

/* A name that several servers share stands for none of them, so the address takes its place. This
 * server keeps its own host for good, and therefore takes a name only if it is known to be its own.
 */
struct slice nats_route_seed_host(const struct nats_routes *routes, struct slice id)
{
    struct slice address = SLICE_NULL;
    list_for_each (node, &routes->seeds) {
        const struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        if (!is_from_file(seed) || !seed->is_identified || !slice_equal(text_slice(&seed->id), id))
            continue;
        bool is_shared = nats_route_name_is_shared(seed);
        if (seed->kind == NATS_SEED_ADDRESS && is_shared)
            address = slice_text(seed->address);
        if (seed->kind == NATS_SEED_CONFIGURED && !is_shared &&
            (!slice_equal(id, routes->self.id) || nats_route_name_is_exclusive(seed)))
            return slice_text(seed->host);
    }
    return address;
}

/* An address of a single server need not answer: the server may listen on another one. */
size_t nats_route_seed_missing_count(const struct nats_routes *routes, struct text *addresses)
{
    size_t count = routes->self.port == 0 ? routes->config->cluster.route_count : 0;
    list_for_each (node, &routes->seeds) {
        const struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        bool is_missing = false;
        if (seed->kind == NATS_SEED_CONFIGURED)
            is_missing = !nats_route_seed_is_connected(seed) || seed->name.is_pending;
        else if (seed->kind == NATS_SEED_ADDRESS)
            is_missing = !nats_route_seed_is_connected(seed) && nats_route_name_is_shared(seed);
        if (!is_missing)
            continue;
        const char *host = seed->kind == NATS_SEED_ADDRESS ? seed->address : seed->host;
        text_add_format(addresses, strchr(host, ':') ? "%s[%s]:%u" : "%s%s:%u",
                        addresses->size > 0 ? ", " : "", host, seed->port);
        count++;
    }
    return count;
}

enum err nats_route_seed_register(struct nats_routes *routes, int32_t node_id, struct slice host,
                                  uint16_t port)
{
    list_for_each_safe (node, following, &routes->seeds) {
        struct nats_seed *seed = LIST_ENTRY(node, struct nats_seed, node);
        if (seed->kind != NATS_SEED_REGISTERED || seed->node_id != node_id)
            continue;
        if (host.data && is_at(seed, host, port))
            return ERR_OK;
        nats_route_seed_remove(seed);
    }
    if (!host.data)
        return ERR_OK;
    struct nats_seed *seed = nats_route_seed_add(routes, NATS_SEED_REGISTERED, host, port);
    if (!seed)
        return host.size > NATS_ROUTE_HOST_SIZE_MAX ? ERR_INVALID : ERR_NO_MEMORY;
    seed->node_id = node_id;
    return ERR_OK;
}
