// Decides whether the server at the other end of a gateway belongs to a cluster that is accepted.
// SPDX-License-Identifier: Apache-2.0
//
// The accepting server sends INFO at once. The dialling server checks it, and only then sends
// CONNECT with its password, and its own INFO. Nothing confirms the login.
#include <stdio.h>

#include "lib/security/password.h"
#include "nats/gateway/gateway.h"

#define NAME_MEMORY (NATS_ROUTE_HOST_SIZE_MAX + 1)
#define ERROR_SIZE  (3 * NAME_MEMORY + 96)

void nats_gateway_handshake_begin(struct nats_route *route)
{
    if (!route->is_solicited)
        nats_gateway_info_send(route);
}

static bool is_true(const struct json_node *object, const char *key)
{
    return json_is(json_get(object, key), JSON_TRUE);
}

/* --- both directions -------------------------------------------------------------------------- */

static bool has_own_server(const struct nats_routes *cluster, struct slice name)
{
    list_for_each (node, &cluster->all) {
        const struct nats_route *peer = LIST_ENTRY(node, struct nats_route, node);
        if (peer->is_peer && slice_equal(peer->info.peer.name, name))
            return true;
    }
    return slice_equal(cluster->self.name, name);
}

/* Keeps the first INFO. Returns false, after closing the route, if the server cannot be served. */
static bool adopt(struct nats_route *route, const struct json_node *root)
{
    struct nats_route_info *info = &route->info;
    struct slice id = json_get_string(root, "server_id");
    struct slice name = json_get_string(root, "server_name");
    info->cluster = arena_copy(&info->arena, json_get_string(root, "gateway"));
    info->peer = (struct bus_peer){.id = arena_copy(&info->arena, slice_or_empty(id)),
                                   .name = arena_copy(&info->arena, name.size > 0 ? name : id),
                                   .node_id = BUS_NODE_NONE,
                                   .region = info->cluster};
    info->peer.has_jetstream =
        is_true(root, "leat_jetstream") && route->routes->first_config->has_jetstream;
    info->shares_users = info->peer.has_jetstream && is_true(root, "leat_shared_users") &&
                         route->routes->home->peers->bus.shares_users;
    info->reads_unexported = is_true(root, "leat_unexported");
    info->has_headers = is_true(root, "headers") && !route->routes->config->no_headers;
    info->traces = json_get_int(root, "proto") >= NATS_ROUTE_PROTOCOL;
    route->has_info = info->cluster.data && info->peer.id.size > 0 && info->peer.name.data;
    if (!route->has_info)
        nats_route_end(route, "its INFO is malformed");
    else if (!is_true(root, "gateway_iom") || !is_true(root, "gateway_nrp"))
        nats_route_end(route, "it lacks the interest-only mode of nats-server 2.9 and later");
    else if (has_own_server(route->routes->home->nats->routes, info->peer.name))
        nats_route_end(route, "it has the same server_name as a server of this cluster");
    return !route->is_closing;
}

/* --- inbound ---------------------------------------------------------------------------------- */

/* Returns false, after closing the route, if a server of this cluster may not connect. */
static bool admits(struct nats_route *route, struct slice name)
{
    const struct nats_gateways *gateways = nats_gateway_of(route->routes);
    struct slice own = route->routes->cluster_name;
    char memory[NAME_MEMORY], error[ERROR_SIZE];
    if (name.size == 0) {
        nats_route_fail(route, "attempted to connect to gateway port");
    } else if (!wire_nats_route_is_word(name) || name.size > NATS_ROUTE_HOST_SIZE_MAX ||
               slice_equal(name, own) ||
               (gateways->config->rejects_unknown && !nats_gateway_region_find(gateways, name))) {
        (void)snprintf(error, sizeof(error), "Connection to gateway \"%s\" rejected",
                       nats_route_handshake_printable(own, memory));
        nats_route_fail(route, error);
    }
    return !route->is_closing;
}

bool nats_gateway_handshake_accepts(struct nats_route *route, const struct json_node *connect)
{
    return admits(route, json_get_string(connect, "gateway"));
}

static void open_inbound(struct nats_route *route, const struct json_node *info)
{
    struct nats_gateways *gateways = nats_gateway_of(route->routes);
    if (!admits(route, json_get_string(info, "gateway")) || !adopt(route, info))
        return;
    nats_route_join(route);
    if (!route->is_peer)
        return;
    nats_gateway_info_send(route); /* the peers may have changed since the greeting */
    nats_route_announce_all(route);
    nats_gateway_region_discover(gateways, info);
    list_for_each (node, &gateways->regions) {
        const struct nats_region *region = LIST_ENTRY(node, struct nats_region, node);
        if (!slice_equal(nats_gateway_name(region), route->info.cluster))
            nats_gateway_info_gossip(route, region);
    }
}

/* --- outbound --------------------------------------------------------------------------------- */

static void send_connect(struct nats_route *route)
{
    const struct nats_routes *routes = route->routes;
    const struct nats_config_route *url = route->region->login;
    bool has_own = !url && !security_password_is_hash(routes->settings->password);
    struct text line = {0}, json = {0};
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    json_object(w, NULL);
    json_bool(w, "verbose", false);
    json_bool(w, "pedantic", false);
    if (url || has_own) {
        json_string_nonnull(w, "user", url ? url->user : routes->settings->user);
        json_string_nonnull(w, "pass", url ? url->password : routes->settings->password);
    }
    json_bool(w, "tls_required", route->is_secure);
    json_string(w, "name", routes->self.id);
    json_string(w, "gateway", routes->cluster_name);
    json_end(w);
    text_add_format(&line, "CONNECT %s\r\n", json.failed ? "" : json.data);
    line.failed |= json.failed;
    text_deinit(&json);
    nats_route_send(route, &line);
}

static void refuse_outbound(struct nats_route *route, struct slice found)
{
    char own[NAME_MEMORY], wanted[NAME_MEMORY], other[NAME_MEMORY], error[ERROR_SIZE];
    (void)nats_route_handshake_printable(nats_gateway_name(route->region), wanted);
    if (found.size == 0)
        (void)snprintf(error, sizeof(error),
                       "Attempt to connect to gateway \"%s\" using wrong port", wanted);
    else
        (void)snprintf(
            error, sizeof(error),
            "Connection from \"%s\" rejected, wanted to connect to \"%s\", this is \"%s\"",
            nats_route_handshake_printable(route->routes->cluster_name, own), wanted,
            nats_route_handshake_printable(found, other));
    nats_route_fail(route, error);
}

/* The region's own list of addresses is current, so it replaces the addresses from gossip. */
static void update_urls(struct nats_route *route, const struct json_node *info)
{
    struct nats_region *region = route->region;
    const struct json_node *urls = json_get(info, "gateway_urls");
    if (!json_is(urls, JSON_ARRAY) || !urls->first)
        return;
    if (urls->count < region->server_count) /* an address does not identify the lost server */
        nats_route_conns_forget(route, true);
    region->server_count = urls->count;
    text_clear(&region->discovered);
    nats_gateway_region_discover(region->gateways, info);
    nats_gateway_region_share(region);
}

static void open_outbound(struct nats_route *route, const struct json_node *info)
{
    if (!adopt(route, info))
        return;
    send_connect(route);
    nats_gateway_info_send(route);
    nats_route_join(route);
    nats_route_ping(route); /* queue groups need the round trip */
    update_urls(route, info);
}

static void read_outbound(struct nats_route *route, const struct json_node *info)
{
    struct slice name = json_get_string(info, "gateway");
    if (route->has_info && json_get_int(info, "gateway_cmd") == NATS_GATEWAY_GOSSIP)
        nats_gateway_region_discover(route->region->gateways, info);
    else if (!slice_equal(name, nats_gateway_name(route->region)))
        refuse_outbound(route, name);
    else if (route->has_info)
        update_urls(route, info);
    else
        open_outbound(route, info);
}

void nats_gateway_handshake_info(struct nats_route *route, struct slice json)
{
    struct arena arena;
    struct json_node *info = NULL;
    arena_init(&arena, 0);
    if (json.size > NATS_ROUTE_GREETING_SIZE_MAX ||
        json_parse(json, JSON_TREE_UNIQUE, &arena, &info) != ERR_OK || !json_is(info, JSON_OBJECT))
        nats_route_end(route, "its INFO is malformed");
    else if (route->is_solicited)
        read_outbound(route, info);
    else if (!route->has_info)
        open_inbound(route, info);
    arena_deinit(&arena);
}
