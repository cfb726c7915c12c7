// Authenticates the server at the other end of a route, and decides whether it becomes a peer.
// SPDX-License-Identifier: Apache-2.0
//
// The accepting server sends INFO at once. The connecting server sends CONNECT, and its own INFO
// only after it has seen that the other is not a peer already. A Leat node that accepts sends a
// second INFO when it has taken the other as a peer, and a Leat node that connects waits for that.
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/security/password.h"
#include "nats/delivery/describe.h"
#include "nats/route/route.h"

/* The check of a password against a bcrypt hash. */
struct nats_route_login {
    struct core_work work;
    struct nats_route *route;   /* NULL once it is closed */
    struct nats_config *config; /* a reference, which keeps hash */
    struct slice hash;
    bool is_good;
    size_t size;
    uint8_t password[] COUNTED_BY(size);
};

static void set_deadline(struct nats_route *route, unsigned after_ms)
{
    struct core *core = route->routes->home->core;
    core_timer_set(core, &route->timer, core_now_ns(core) + after_ms * NS_PER_MS);
}

/* --- CONNECT ---------------------------------------------------------------------------------- */

/* Without credentials of its own, a seed uses those of the authorization block or, if that has only
 * a hash, those of any configured route. */
static struct nats_config_route credentials_of(const struct nats_seed *seed)
{
    const struct nats_config_cluster *cluster = &seed->routes->config->cluster;
    const struct nats_config_route *entry = nats_route_seed_entry(seed);
    if (entry && entry->user.data)
        return *entry;
    if (cluster->user.data && !security_password_is_hash(cluster->password))
        return (struct nats_config_route){.user = cluster->user, .password = cluster->password};
    for (size_t i = 0; i < cluster->route_count; i++)
        if (cluster->routes[i].user.data)
            return cluster->routes[i];
    return (struct nats_config_route){0};
}

static void send_connect(struct nats_route *route)
{
    const struct nats_routes *routes = route->routes;
    struct nats_config_route credentials = credentials_of(route->seed);
    struct text line = {0}, json = {0};
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    json_object(w, NULL);
    json_bool(w, "echo", true);
    json_bool(w, "verbose", false);
    json_bool(w, "pedantic", false);
    json_string_nonnull(w, "user", credentials.user);
    json_string_nonnull(w, "pass", credentials.password);
    json_bool(w, "tls_required", routes->tls[1] != NULL);
    json_bool(w, "headers", true);
    json_string(w, "name", routes->self.id);
    json_string(w, "cluster", routes->cluster_name);
    json_bool(w, "lnoc", true);
    json_bool(w, "ln", true);
    json_end(w);
    text_add_format(&line, "CONNECT %s\r\n", json.failed ? "" : json.data);
    line.failed |= json.failed;
    text_deinit(&json);
    nats_route_send(route, &line);
}

void nats_route_handshake_begin(struct nats_route *route)
{
    const struct nats_config_cluster *cluster = route->routes->settings;
    bool needs_login = !route->is_solicited && (cluster->user.data || nats_route_is_gateway(route));
    nats_route_certificate_keep(route);
    if (!nats_route_certificate_check_pin(route))
        return;
    set_deadline(route, needs_login ? cluster->auth_timeout_ms : NATS_ROUTE_HANDSHAKE_MS);
    if (nats_route_is_gateway(route))
        route->routes->gateway_ops->begin(route);
    else if (route->is_solicited)
        send_connect(route);
    else
        nats_route_info_send(route);
}

/* Whether this server has no cluster name yet, and can take this one. */
static bool may_take_name(const struct nats_routes *routes, struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] <= ' ')
            return false;
    return routes->first_config->cluster.is_unnamed && name.size > 0 &&
           name.size <= sizeof(routes->adopted_name) && !slice_equal(name, routes->cluster_name) &&
           slice_equal(routes->cluster_name, routes->first_config->cluster.name);
}

/* The name changes only once, so that the server never joins two clusters. Its other peers take the
 * name when they connect again, and its other cores with their next link. */
static void take_name(struct nats_route *route, struct slice name)
{
    struct nats_routes *routes = route->routes;
    if (!may_take_name(routes, name))
        return;
    memcpy(routes->adopted_name, name.data, name.size);
    routes->cluster_name = slice_make(routes->adopted_name, name.size);
    log_info(routes->home->nats->options.logger, "nats", "Cluster name updated to %.*s",
             (int)name.size, routes->adopted_name);
    list_for_each (node, &routes->all) {
        struct nats_route *other = LIST_ENTRY(node, struct nats_route, node);
        if (other != route && !other->is_closing)
            nats_route_end(other, "the cluster has a name now");
    }
}

static void decide(struct nats_route *route, bool is_good)
{
    route->is_authenticated = is_good;
    if (is_good)
        take_name(route, text_slice(&route->offered_name));
    if (is_good)
        set_deadline(route, NATS_ROUTE_HANDSHAKE_MS);
    else
        nats_route_fail(route, "Authorization Violation");
}

/* The deadline of the handshake ends a route whose refusal is delayed. */
static void password_checked(struct nats_route *route, bool is_good)
{
    struct nats_core *home = route->routes->home;
    const struct security_throttle_login login = {.peer = &route->peer_address,
                                                  .user = SLICE_LITERAL("\nroute"),
                                                  .is_correct = is_good,
                                                  .now_ns = core_now_ns(home->core),
                                                  .random = core_random(home->core)};
    unsigned delay_ms;
    if (!security_throttle_count(&home->throttle, &login, &delay_ms)) {
        nats_route_fail(route, "Authentication Timeout");
    } else if (delay_ms > 0) {
        nats_conn_wait(route->io.client, NATS_WAIT_DELAY);
        set_deadline(route, delay_ms);
    } else if (is_good) {
        nats_route_certificate_check(route, decide);
    } else {
        decide(route, false);
    }
}

static void login_run(struct core_work *work)
{
    struct nats_route_login *login = CONTAINER_OF(work, struct nats_route_login, work);
    login->is_good = security_password_check(login->hash, slice_make(login->password, login->size));
}

static void login_done(struct core *core, struct core_work *work)
{
    struct nats_route_login *login = CONTAINER_OF(work, struct nats_route_login, work);
    struct nats_route *route = login->route;
    if (route) {
        route->login = NULL;
        password_checked(route, login->is_good);
        nats_conn_resume(route->io.client, NATS_WAIT_LOGIN);
    }
    nats_config_unref(login->config);
    free(login);
}

static void log_in(struct nats_route *route, struct slice user, struct slice password)
{
    struct nats_config *config = route->routes->config;
    const struct nats_config_cluster *cluster = route->routes->settings;
    bool is_user = cluster->maps ? nats_route_certificate_names_user(route)
                                 : security_password_is_same(cluster->user, user);
    if (!cluster->user.data) {
        /* The port stays open after a reload that has taken the block out of effect. */
        if (nats_route_is_gateway(route) || route->routes->home->config->cluster.is_on)
            nats_route_certificate_check(route, decide);
        else
            decide(route, false);
        return;
    }
    if (cluster->maps && cluster->password.size == 0) {
        password_checked(route, is_user);
        return;
    }
    if (!is_user || !security_password_is_hash(cluster->password)) {
        password_checked(route, is_user && security_password_is_same(cluster->password, password));
        return;
    }
    struct nats_route_login *login = malloc(sizeof(*login) + password.size);
    if (!login) {
        nats_route_end(route, err_text(ERR_NO_MEMORY));
        return;
    }
    *login = (struct nats_route_login){.work = {.run = login_run, .done = login_done},
                                       .route = route,
                                       .config = nats_config_ref(config),
                                       .hash = cluster->password,
                                       .size = password.size};
    slice_put(login->password, password);
    route->login = login;
    set_deadline(route, NATS_ROUTE_HANDSHAKE_MS);
    nats_conn_wait(route->io.client, NATS_WAIT_LOGIN);
    core_work_submit(route->routes->home->core, CORE_LANE_COMPUTE, &login->work);
}

void nats_route_handshake_forget(struct nats_route *route)
{
    if (route->login)
        route->login->route = NULL;
    nats_route_certificate_forget(route);
}

const char *nats_route_handshake_printable(struct slice name,
                                           char out[NATS_ROUTE_HOST_SIZE_MAX + 1])
{
    size_t size = MIN(name.size, (size_t)NATS_ROUTE_HOST_SIZE_MAX);
    for (size_t i = 0; i < size; i++)
        out[i] = (char)(name.data[i] < ' ' || name.data[i] == '\'' ? '?' : name.data[i]);
    out[size] = '\0';
    return out;
}

static void refuse_cluster(struct nats_route *route, struct slice name)
{
    char theirs[NATS_ROUTE_HOST_SIZE_MAX + 1], ours[NATS_ROUTE_HOST_SIZE_MAX + 1], error[640];
    (void)snprintf(error, sizeof(error),
                   "Rejecting connection, cluster name \"%s\" does not match \"%s\"",
                   nats_route_handshake_printable(name, theirs),
                   nats_route_handshake_printable(route->routes->cluster_name, ours));
    nats_route_fail(route, error);
}

static void refuse_gateway(struct nats_route *route, struct slice name)
{
    char theirs[NATS_ROUTE_HOST_SIZE_MAX + 1], error[384];
    (void)snprintf(error, sizeof(error),
                   "Rejecting connection from gateway \"%s\" on the Route port",
                   nats_route_handshake_printable(name, theirs));
    nats_route_fail(route, error);
}

/* Returns false if the CONNECT is that of another cluster. */
static bool accepts_cluster(struct nats_route *route, const struct json_node *connect)
{
    struct slice name = json_get_string(connect, "cluster");
    if (slice_equal(name, route->routes->cluster_name) ||
        json_is(json_get(connect, "cluster_dynamic"), JSON_TRUE))
        return true;
    text_clear(&route->offered_name);
    if (may_take_name(route->routes, name))
        text_add(&route->offered_name, name);
    return route->offered_name.size > 0;
}

/* Returns false, after closing the route, if the CONNECT is not that of a server of this cluster.
 */
static bool accepts(struct nats_route *route, const struct json_node *connect)
{
    if (json_get_string(connect, "lang").size > 0)
        nats_route_fail(route, "attempted to connect to route port");
    else if (json_get_string(connect, "gateway").size > 0)
        refuse_gateway(route, json_get_string(connect, "gateway"));
    else if (!accepts_cluster(route, connect))
        refuse_cluster(route, json_get_string(connect, "cluster"));
    return !route->is_closing;
}

void nats_route_handshake_connect(struct nats_route *route, struct slice json)
{
    struct arena arena;
    struct json_node *root = NULL;
    arena_init(&arena, 0);
    if (json_parse(json, JSON_TREE_UNIQUE, &arena, &root) != ERR_OK || !json_is(root, JSON_OBJECT))
        nats_route_end(route, "its CONNECT is malformed");
    else if (route->is_authenticated)
        nats_route_end(route, "it sent CONNECT out of turn");
    else if (nats_route_is_gateway(route) ? route->routes->gateway_ops->accepts(route, root)
                                          : accepts(route, root))
        log_in(route, json_get_string(root, "user"), json_get_string(root, "pass"));
    arena_deinit(&arena);
}

/* --- INFO ------------------------------------------------------------------------------------- */

/* Returns false, after closing the route, if the server cannot be a peer. */
static bool check(struct nats_route *route)
{
    const struct nats_routes *routes = route->routes;
    const struct nats_route_info *info = &route->info;
    /* The nodes of a Leat cluster get the block one after the other. */
    bool lacks_gateways =
        info->gateway_url.data && !routes->home->nats->gateways && !info->peer.is_leat;
    if (!info->is_for_clients && !lacks_gateways)
        take_name(route, info->cluster);
    if (info->is_for_clients)
        nats_route_end(route, "the port is not that of a cluster block");
    else if (info->cluster.size > 0 && !slice_equal(info->cluster, routes->cluster_name))
        refuse_cluster(route, info->cluster);
    else if (lacks_gateways)
        nats_route_end(route, "it has gateways, so this server needs the block 'gateway' too");
    else if (slice_equal(info->peer.name, routes->self.name) &&
             !slice_equal(info->peer.id, routes->self.id))
        nats_route_end(route, "it has the same server_name as this server");
    return !route->is_closing;
}

/* If two Leat nodes connect to each other at once, both keep the connection that the node with the
 * smaller id has opened. In every other case the older connection stays. */
static bool replaces(const struct nats_route *route, const struct nats_route *older)
{
    bool is_smaller = slice_compare(route->routes->self.id, route->info.peer.id) < 0;
    return route->info.peer.is_leat && route->is_solicited != older->is_solicited &&
           route->is_solicited == is_smaller;
}

/* The ping ends the older route at once if the other server has lost it. */
static void close_duplicate(struct nats_route *route, struct nats_route *older)
{
    nats_route_ping(older);
    nats_route_end(route, NULL);
}

/* Ends the routes to earlier processes of a node that has restarted without closing them. */
static void end_predecessors(const struct nats_route *route)
{
    const struct bus_peer *peer = &route->info.peer;
    list_for_each (node, &route->routes->all) {
        struct nats_route *other = LIST_ENTRY(node, struct nats_route, node);
        if (!other->is_peer || other == route || !slice_equal(other->info.peer.name, peer->name))
            continue;
        if (peer->node_id != BUS_NODE_NONE && other->info.peer.node_id == peer->node_id)
            nats_route_end(other, "the node has connected again with a new server id");
        else
            nats_route_ping(other);
    }
}

static void join(struct nats_route *route)
{
    struct nats_route *older = nats_route_find(route->routes, route->info.peer.id);
    if (older && !replaces(route, older)) {
        close_duplicate(route, older);
        return;
    }
    if (older)
        nats_route_end(older, NULL);
    end_predecessors(route);
    nats_route_join(route);
}

/* Handles the first INFO of the server to which this one has connected. */
static void introduce(struct nats_route *route)
{
    struct nats_route *older = nats_route_find(route->routes, route->info.peer.id);
    if (older) {
        close_duplicate(route, older);
        return;
    }
    nats_route_info_send(route);
    if (!route->info.peer.is_leat)
        join(route);
}

static void adopt(struct nats_route *route, struct nats_route_info *take_info)
{
    bool is_first = !route->has_info;
    /* After a reload, a nats-server may export subjects whose subscriptions it has dropped. */
    bool may_export_more = route->is_peer && route->info.limits_export;
    /* The protocol of a route does not change. */
    take_info->peer.is_leat = is_first ? take_info->peer.is_leat : route->info.peer.is_leat;
    arena_deinit(&route->info.arena);
    route->info = *take_info;
    route->has_info = true;
    if (!check(route))
        return;
    if (may_export_more)
        nats_route_announce_all(route);
    if (is_first && route->seed)
        nats_route_seed_identify(route->seed, route->info.peer.id);
    if (slice_equal(route->info.peer.id, route->routes->self.id))
        nats_route_end(route, NULL);
    else if (route->is_peer)
        nats_peers_publish(route, BUS_PEER_CHANGED);
    else if (is_first && route->is_solicited)
        introduce(route);
    else if (!route->is_solicited || route->info.is_accepting)
        join(route);
}

void nats_route_handshake_info(struct nats_route *route, struct slice json)
{
    char seen[INET6_ADDRSTRLEN];
    struct nats_route_info info;
    const struct nats_routes *gateways = route->routes->home->nats->gateways;
    (void)nats_describe_address(&route->peer_address, seen);
    if (!nats_route_info_parse(json, seen, &info)) {
        nats_route_end(route, "its INFO is malformed");
    } else if (info.is_gossip) {
        if (gateways && route->is_peer)
            gateways->gateway_ops->gossip(route, json);
    } else if (!info.is_ignored &&
               (!route->has_info || slice_equal(info.peer.id, route->info.peer.id))) {
        adopt(route, &info);
        return;
    } else if (!info.is_ignored && route->is_peer) {
        nats_route_seed_discover(route->routes, &info.peer);
    }
    arena_deinit(&info.arena);
}
