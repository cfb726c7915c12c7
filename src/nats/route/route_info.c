// Reads and writes the INFO of a route.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/config_leaf.h"
#include "nats/delivery/describe.h"
#include "nats/route/route.h"
//
// A Leat node adds the member "leat", an object that nats-server ignores. The node id and the text
// for founding are in it only when the INFO goes to a peer or to a server that this one has
// dialled.

#define LEAT_PROTOCOL 1
#define SCHEME        "nats-route://"

static bool is_true(const struct json_node *object, const char *key)
{
    return json_is(json_get(object, key), JSON_TRUE);
}

/* Parses "nats-route://host:port/". Returns false if out of memory; a malformed URL is ignored. */
static bool read_url(struct slice url, struct nats_route_info *out)
{
    size_t start = sizeof(SCHEME) - 1;
    struct wire_nats_route_address address;
    if (url.size <= start || memcmp(url.data, SCHEME, start) != 0)
        return true;
    struct slice rest =
        slice_make(url.data + start, url.size - start - (url.data[url.size - 1] == '/'));
    if (!wire_nats_route_parse_address(rest, &address))
        return true;
    out->peer.host = arena_copy(&out->arena, slice_text(address.host));
    out->peer.port = address.port;
    return out->peer.host.data != NULL;
}

static bool read_urls(const struct json_node *array, struct arena *arena, struct slice *out)
{
    struct text urls = {0};
    for (const struct json_node *at = json_is(array, JSON_ARRAY) ? array->first : NULL; at;
         at = at->next)
        if (at->kind == JSON_STRING && wire_nats_route_is_word(at->text)) {
            text_add_text(&urls, " ");
            text_add(&urls, at->text);
        }
    *out = urls.size > 0 ? arena_copy(arena, text_slice(&urls)) : SLICE_NULL;
    bool is_complete = !urls.failed && out->size == urls.size;
    text_deinit(&urls);
    return is_complete;
}

static void read_peer(const struct json_node *root, const struct json_node *leat,
                      struct bus_peer *out)
{
    int64_t node_id, port = json_get_int(root, "port");
    bool has_node =
        json_to_int(json_get(leat, "node_id"), &node_id) && node_id >= 0 && node_id <= INT32_MAX;
    out->id = json_get_string(root, "server_id");
    out->name = json_get_string(root, "server_name");
    if (out->name.size == 0)
        out->name = out->id.data ? out->id : SLICE_LITERAL("");
    out->port = port > 0 && port <= UINT16_MAX ? (uint16_t)port : 0;
    out->node_id = has_node ? (int32_t)node_id : BUS_NODE_NONE;
    out->is_leat = json_get_int(leat, "protocol") >= LEAT_PROTOCOL;
    out->has_jetstream = is_true(root, "jetstream");
    out->names_askers = is_true(leat, "askers");
    out->software = json_get_string(root, "go");
    out->is_lame = is_true(root, "ldm");
    out->info = json_get_string(leat, "info");
}

bool nats_route_info_parse(struct slice json, const char *seen, struct nats_route_info *out)
{
    struct json_node *root = NULL;
    *out = (struct nats_route_info){0};
    arena_init(&out->arena, 0);
    json = json.size <= NATS_ROUTE_GREETING_SIZE_MAX ? arena_copy(&out->arena, json) : SLICE_NULL;
    out->peer.host = arena_copy(&out->arena, slice_text(seen));
    if (!json.data || !out->peer.host.data ||
        json_parse(json, JSON_TREE_UNIQUE, &out->arena, &root) != ERR_OK ||
        !json_is(root, JSON_OBJECT))
        return false;
    const struct json_node *leat = json_get(root, "leat");
    read_peer(root, leat, &out->peer);
    out->cluster = is_true(root, "cluster_dynamic") ? SLICE_NULL : json_get_string(root, "cluster");
    out->has_headers = is_true(root, "headers");
    if (json_get_string(root, "gateway_url").size > 0)
        out->gateway_url = json_get_string(root, "gateway_url");
    out->is_for_clients = json_get_int(root, "client_id") != 0;
    out->is_gossip = json_get_string(root, "gateway").size > 0;
    out->is_ignored = json_get_string(root, "route_account").size > 0;
    out->is_accepting = is_true(leat, "accepted");
    out->names_leaf = is_true(root, "lnocu");
    out->reads_lmsg = is_true(root, "lnoc");
    out->needs_login = is_true(root, "auth_required");
    out->reports_answers = is_true(leat, "least_loaded");
    out->has_shares = is_true(leat, "shares");
    out->grants_permits = is_true(leat, "permits");
    out->is_short = is_true(leat, "short");
    out->limits_export = json_is(json_get(root, "export"), JSON_OBJECT);
    out->traces = json_get_int(root, "proto") >= NATS_ROUTE_PROTOCOL;
    return read_url(json_get_string(root, "ip"), out) &&
           read_urls(json_get(root, "connect_urls"), &out->arena, &out->client_urls) &&
           read_urls(json_get(root, "leafnode_urls"), &out->arena, &out->leaf_urls) &&
           read_urls(json_get(root, "ws_connect_urls"), &out->arena, &out->websocket_urls);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void add_server(struct json_writer *w, const struct bus_peer *server, bool has_url)
{
    struct text url = {0};
    json_object(w, NULL);
    json_string(w, "server_id", server->id);
    json_string(w, "server_name", server->name);
    json_string(w, "host", server->host);
    json_uint(w, "port", server->port);
    text_add_text(&url, SCHEME);
    nats_peers_add_address(&url, server->host, server->port);
    text_add_text(&url, "/");
    if (has_url)
        json_string(w, "ip", text_slice(&url));
    w->out->failed |= url.failed;
    text_deinit(&url);
}

static void add_url(struct json_writer *w, const char *key, const struct nats_routes *routes,
                    enum nats_kind kind)
{
    struct text url = {0};
    nats_peers_add_own_url(routes->home, kind, routes->local_host, &url);
    if (url.size > 0 && !(kind == NATS_KIND_LEAF ? routes->first_config->leaf->no_advertise
                                                 : routes->config->cluster.no_advertise)) {
        json_array(w, key);
        json_string(w, NULL, text_slice(&url));
        json_end(w);
    }
    text_deinit(&url);
}

static void add_gateway_url(struct json_writer *w, const struct nats_route *route)
{
    const struct nats_routes *gateways = route->routes->home->nats->gateways;
    struct text url = {0};
    if (gateways)
        gateways->gateway_ops->add_own_url(route, &url);
    json_string_nonempty(w, "gateway_url", text_slice(&url));
    text_deinit(&url);
}

static void add_leat(struct json_writer *w, const struct nats_route *route)
{
    const struct nats_routes *routes = route->routes;
    json_object(w, "leat");
    json_int(w, "protocol", LEAT_PROTOCOL);
    json_bool(w, "shares", true);
    if (route->has_info && route->info.peer.is_leat) {
        json_flag(w, "accepted", route->is_peer);
        json_flag(w, "least_loaded", routes->first_config->is_least_loaded);
        json_flag(w, "short", routes->is_short);
        json_flag(w, "askers", true);
        json_flag(w, "permits", true);
        json_int(w, "node_id", routes->self.node_id);
        json_string_nonempty(w, "info", routes->self.info);
    }
    json_end(w);
}

void nats_route_info_send_json(struct nats_route *route, const struct text *json)
{
    struct text line = {.failed = json->failed};
    text_add_text(&line, "INFO ");
    text_add(&line, text_slice(json));
    text_add_text(&line, " \r\n");
    nats_route_send(route, &line);
}

void nats_route_info_send(struct nats_route *route)
{
    struct nats_routes *routes = route->routes;
    const struct nats *nats = routes->home->nats;
    const struct nats_config *config = routes->config;
    struct text json = {0};
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    (void)nats_describe_address(&route->local_address, routes->local_host);
    routes->self.local_host = slice_text(routes->local_host);
    add_server(w, &routes->self, routes->first_config->cluster.advertise_host.data != NULL);
    json_text(w, "version", NATS_VERSION);
    json_int(w, "proto", NATS_ROUTE_PROTOCOL);
    json_text(w, "go", nats->options.software);
    json_bool(w, "headers", true);
    json_flag(w, "auth_required", config->cluster.user.data != NULL);
    json_flag(w, "tls_required", routes->tls[0] != NULL);
    json_flag(w, "tls_verify", routes->tls[0] != NULL);
    json_uint(w, "max_payload", config->payload_size_max);
    json_flag(w, "jetstream", routes->self.has_jetstream);
    json_string(w, "cluster", routes->cluster_name);
    json_string_nonnull(w, "domain", nats->options.domain);
    add_url(w, "connect_urls", routes, NATS_KIND_STANDARD);
    add_url(w, "ws_connect_urls", routes, NATS_KIND_WEBSOCKET);
    add_url(w, "leafnode_urls", routes, NATS_KIND_LEAF);
    add_gateway_url(w, route);
    json_flag(w, "ldm", routes->self.is_lame);
    json_bool(w, "lnoc", true);
    json_bool(w, "lnocu", true);
    json_bool(w, "ln", true);
    add_leat(w, route);
    json_end(w);
    nats_route_info_send_json(route, &json);
    text_deinit(&json);
    route->has_sent_info = true;
}

void nats_route_info_update(struct nats_routes *routes)
{
    list_for_each (node, &routes->all) {
        struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        if (route->has_sent_info && route->has_info && !route->is_closing)
            nats_route_info_send(route);
    }
}

void nats_route_info_gossip(const struct nats_route *route)
{
    struct text json = {0};
    struct json_writer *w = JSON_WRITER(&json, JSON_PLAIN);
    add_server(w, &route->info.peer, true);
    json_flag(w, "auth_required", route->info.needs_login);
    json_string(w, "cluster", route->routes->cluster_name);
    json_end(w);
    list_for_each (node, &route->routes->all) {
        struct nats_route *other = LIST_ENTRY(node, struct nats_route, node);
        if (other != route && other->is_peer && route->info.peer.port != 0)
            nats_route_info_send_json(other, &json);
    }
    text_deinit(&json);
}
