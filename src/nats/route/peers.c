// Keeps each core's copy of the peers, offers it to services, and lists their addresses.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "nats/auth/config_gateway.h"
#include "nats/auth/config_leaf.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/gateways.h"
#include "nats/route/route.h"

static struct nats_peers *peers_of(struct bus_peers *bus)
{
    return CONTAINER_OF(bus, struct nats_peers, bus);
}

static struct nats_routes *routes_of(struct bus_peers *bus)
{
    return peers_of(bus)->home->nats->routes;
}

/* --- addresses for clients -------------------------------------------------------------------- */

void nats_peers_add_address(struct text *out, struct slice host, uint16_t port)
{
    bool is_ipv6 = host.size > 0 && host.data[0] != '[' && memchr(host.data, ':', host.size);
    text_add_text(out, is_ipv6 ? "[" : "");
    text_add(out, host);
    text_add_format(out, "%s:%u", is_ipv6 ? "]" : "", port);
}

void nats_peers_add_own_url(const struct nats_core *home, enum nats_kind kind, const char *local,
                            struct text *out)
{
    const struct nats *nats = home->nats;
    bool is_websocket = kind == NATS_KIND_WEBSOCKET;
    uint16_t port = is_websocket ? nats->ws.port : nats->port;
    const char *host = is_websocket ? nats->ws.host : nats->host;
    if (kind == NATS_KIND_LEAF) {
        port = nats->leaf_port;
        host = nats->leaf_host;
    }
    if (port == 0)
        return;
    struct slice given = kind == NATS_KIND_LEAF ? nats->options.config->leaf->advertise
                         : is_websocket         ? nats->ws.config->websocket.advertise
                                                : home->config->client_advertise;
    const uint8_t *colon = given.size > 0 ? memrchr(given.data, ':', given.size) : NULL;
    if (colon && (colon == memchr(given.data, ':', given.size) || colon[-1] == ']'))
        text_add(out, given);
    else if (given.size > 0)
        nats_peers_add_address(out, given, port);
    else if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        nats_peers_add_address(out, slice_text(local), port);
    else
        nats_peers_add_address(out, slice_text(host), port);
}

static struct slice urls_of(const struct nats_link *link, enum nats_kind kind)
{
    if (!link || link->peer.is_lame || link->event == BUS_PEER_DOWN)
        return SLICE_NULL;
    return kind == NATS_KIND_WEBSOCKET ? link->websocket_urls : link->client_urls;
}

/* A server that stops closes its routes, but its clients must keep the peers' addresses. */
bool nats_peers_advertises(const struct nats_core *home)
{
    return !home->config->cluster.no_advertise && !conn_is_shutdown(core_reactor(home->core));
}

void nats_peers_add_urls(const struct nats_core *home, enum nats_kind kind, const char *local,
                         struct text *out)
{
    if (!nats_peers_advertises(home))
        return;
    if (!home->is_lame)
        nats_peers_add_own_url(home, kind, local, out);
    list_for_each (node, &home->peers->links)
        text_add(out, urls_of(LIST_ENTRY(node, struct nats_link, node), kind));
}

/* --- changes ---------------------------------------------------------------------------------- */

static void link_free(struct nats_link *link)
{
    list_remove(&link->node);
    buf_unref(link->out);
    text_deinit(&link->groups);
    free(link);
}

static void task_run(struct core *core, struct core_task *task)
{
    struct nats_peers *peers = CONTAINER_OF(task, struct nats_peers, task);
    list_for_each_safe (node, following, &peers->retired)
        link_free(LIST_ENTRY(node, struct nats_link, node));
    nats_parcel_flush(peers->home);
}

void nats_peers_notify(struct nats_peers *peers, const struct bus_peer *peer,
                       enum bus_peer_event event)
{
    list_for_each_safe (node, following, &peers->listeners) {
        struct bus_peer_listener *listener = LIST_ENTRY(node, struct bus_peer_listener, node);
        listener->changed(listener, peer, event);
    }
}

static const struct bus_peer *located(const struct nats_peers *peers, struct nats_link *link)
{
    link->peer.core = nats_peers_core(peers, link->place);
    return &link->peer;
}

void nats_peers_notify_moved(struct nats_peers *peers, uint32_t place)
{
    if (peers->places[place]->is_gateway)
        return;
    const struct bus_peer *peer = located(peers, peers->places[place]);
    list_for_each_safe (node, following, &peers->listeners) {
        struct bus_peer_listener *listener = LIST_ENTRY(node, struct bus_peer_listener, node);
        if (listener->moved)
            listener->moved(listener, peer);
    }
}

static struct list *list_for(struct nats_peers *peers, const struct nats_link *link)
{
    if (!link->is_gateway)
        return &peers->links;
    return link->is_outbound ? &peers->gateways : &peers->entries;
}

static void link_arrives(struct core *core, struct core_message *message)
{
    struct nats_link *link = CONTAINER_OF(message, struct nats_link, message);
    struct nats_core *home = nats_state_of(core);
    struct nats_peers *peers = home->peers;
    struct nats_link *before = peers->places[link->place];
    bool is_up = link->event != BUS_PEER_DOWN;
    if (!is_up && peers->egresses[link->place] &&
        peers->egresses[link->place]->route_id == link->peer.route_id)
        nats_peers_output_close(peers, link->place);
    if (before) {
        list_remove(&before->node);
        list_push_back(&peers->retired, &before->node);
    }
    list_push_back(is_up ? list_for(peers, link) : &peers->retired, &link->node);
    core_task_post(core, &peers->task);
    peers->places[link->place] = is_up ? link : NULL;
    peers->place_end = MAX(peers->place_end, link->place + 1);
    if (link->is_gateway) /* invariant 1 of nats/gateway */
        return;
    peers->is_first = true;
    peers->has_short = false;
    list_for_each (node, &peers->links) {
        const struct nats_link *each = LIST_ENTRY(node, struct nats_link, node);
        peers->is_first &= !each->precedes;
        peers->has_short |= each->is_short;
    }
    bool is_renamed = !slice_equal(peers->bus.cluster_name, link->cluster_name);
    if (is_renamed)
        peers->bus.cluster_name = link->cluster_name;
    if (is_renamed || (home->nats->leaves && link->leaf_urls.size > 0) ||
        !slice_equal(urls_of(before, NATS_KIND_STANDARD), urls_of(link, NATS_KIND_STANDARD)) ||
        !slice_equal(urls_of(before, NATS_KIND_WEBSOCKET), urls_of(link, NATS_KIND_WEBSOCKET))) {
        peers->urls_serial++;
        home->nats->ops->urls_changed(home);
    }
    nats_peers_notify(peers, &link->peer, link->event);
}

static struct nats_link *link_new(const struct nats_route *route, enum bus_peer_event event)
{
    const struct nats_route_info *info = &route->info;
    int32_t own_id = route->routes->self.node_id;
    char local[INET6_ADDRSTRLEN];
    (void)nats_describe_address(&route->local_address, local);
    struct nats_link head = {
        .peer = info->peer,
        .message.run = link_arrives,
        .event = event,
        .place = route->place,
        .client_urls = info->client_urls,
        .websocket_urls = info->websocket_urls,
        .leaf_urls = info->leaf_urls,
        .cluster_name = route->routes->cluster_name,
        .has_headers = info->has_headers,
        .reads_lmsg = info->reads_lmsg,
        .traces = info->traces,
        .reports_answers = info->reports_answers,
        .has_shares = info->has_shares,
        .grants_permits =
            info->grants_permits && info->peer.is_leat && !nats_route_is_gateway(route),
        .is_short = info->is_short,
        .shares_users = info->shares_users,
        .reads_unexported = info->reads_unexported,
        .is_member = own_id != BUS_NODE_NONE && info->peer.node_id != BUS_NODE_NONE,
        .is_gateway = nats_route_is_gateway(route),
        .is_outbound = route->is_solicited,
    };
    if (route->routes->home->nats->gateways)
        nats_gateways_hash(head.is_gateway ? info->cluster : info->peer.id, head.hash);
    head.peer.route_id = route->id;
    head.precedes = head.is_member && info->peer.node_id < own_id;
    head.peer.route_host = nats_route_seed_host(route->routes, info->peer.id);
    head.peer.local_host = slice_text(local);
    struct slice *const texts[] = {&head.peer.name,       &head.peer.id,         &head.peer.host,
                                   &head.peer.route_host, &head.peer.local_host, &head.peer.info,
                                   &head.client_urls,     &head.websocket_urls,  &head.leaf_urls,
                                   &head.peer.region,     &head.peer.software};
    size_t size = 0;
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        size += texts[i]->size;
    struct nats_link *link = malloc(sizeof(*link) + size);
    CHECK(link); /* a core that missed a change would send to the wrong server */
    uint8_t *at = link->texts;
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        at = slice_put(at, *texts[i]);
        texts[i]->data = at - texts[i]->size;
    }
    if (!head.is_gateway)
        head.peer.region = SLICE_NULL;
    memcpy(link, &head, offsetof(struct nats_link, texts));
    return link;
}

void nats_peers_publish(const struct nats_route *route, enum bus_peer_event event)
{
    struct nats_core *home = route->routes->home;
    nats_announce_flush(home); /* the interest of the place's previous peer ends first */
    nats_parcel_flush(home);   /* and a route's last lines precede its close */
    for (unsigned to = 1; to < home->nats->core_count; to++)
        core_send(home->core, to, &link_new(route, event)->message);
    link_arrives(home->core, &link_new(route, event)->message);
}

/* --- the interface for services --------------------------------------------------------------- */

static const struct bus_peer *next(struct bus_peers *bus, size_t *position)
{
    const struct nats_peers *peers = peers_of(bus);
    while (*position < peers->place_end) {
        struct nats_link *link = peers->places[(*position)++];
        if (link && !link->is_gateway)
            return located(peers, link);
    }
    return NULL;
}

static const struct bus_peer *find(struct bus_peers *bus, int32_t node_id)
{
    list_for_each (node, &peers_of(bus)->links) {
        struct nats_link *link = LIST_ENTRY(node, struct nats_link, node);
        if (link->peer.node_id == node_id && node_id != BUS_NODE_NONE)
            return located(peers_of(bus), link);
    }
    return NULL;
}

static void listener_add(struct bus_peers *bus, struct bus_peer_listener *listener)
{
    list_push_back(&peers_of(bus)->listeners, &listener->node);
}

static void listener_remove(struct bus_peers *bus, struct bus_peer_listener *listener)
{
    list_remove(&listener->node);
}

const struct bus_peer *nats_peers_self(struct nats_routes *routes)
{
    routes->self.route_host = nats_route_seed_host(routes, routes->self.id);
    return &routes->self;
}

static const struct bus_peer *self(struct bus_peers *bus)
{
    return nats_peers_self(routes_of(bus));
}

static void endpoint_open(struct bus_peers *bus, struct bus_endpoint *endpoint)
{
    list_push_back(&peers_of(bus)->endpoints, &endpoint->node);
}

static void endpoint_close(struct bus_peers *bus, struct bus_endpoint *endpoint)
{
    list_remove(&endpoint->node);
}

static void set_node_id(struct bus_peers *bus, int32_t node_id)
{
    struct nats_routes *routes = routes_of(bus);
    if (routes->self.node_id == node_id)
        return;
    routes->self.node_id = node_id;
    nats_route_info_update(routes);
    list_for_each (node, &routes->all) {
        const struct nats_route *route = LIST_ENTRY(node, struct nats_route, node);
        if (route->is_peer)
            nats_peers_publish(route, BUS_PEER_CHANGED);
    }
}

static enum err set_info(struct bus_peers *bus, struct slice info)
{
    struct nats_routes *routes = routes_of(bus);
    struct text copy = {0};
    if (info.size > BUS_INFO_SIZE_MAX || !text_is_utf8(info))
        return ERR_INVALID;
    if (slice_equal(info, routes->self.info))
        return ERR_OK;
    text_add(&copy, info);
    if (copy.failed)
        return ERR_NO_MEMORY;
    text_deinit(&routes->info);
    routes->info = copy;
    routes->self.info = text_slice(&copy);
    nats_route_info_update(routes);
    return ERR_OK;
}

static enum err set_address(struct bus_peers *bus, int32_t node_id, struct slice host,
                            uint16_t port)
{
    return nats_route_seed_register(routes_of(bus), node_id, host, port);
}

static size_t missing_count(struct bus_peers *bus, struct text *addresses)
{
    return nats_route_seed_missing_count(routes_of(bus), addresses);
}

static bool region_next(struct bus_peers *bus, size_t *position, struct bus_region *out)
{
    const struct nats_routes *gateways = peers_of(bus)->home->nats->gateways;
    return gateways && gateways->gateway_ops->region_next(gateways, position, out);
}

static const struct bus_peers_ops ops = {
    .next = next,
    .find = find,
    .listen = listener_add,
    .unlisten = listener_remove,
    .send = nats_peers_send_addressed,
    .send_to_region = nats_gateways_send_addressed,
    .self = self,
    .region_next = region_next,
    .endpoint_open = endpoint_open,
    .endpoint_close = endpoint_close,
    .set_node_id = set_node_id,
    .set_info = set_info,
    .set_address = set_address,
    .missing_count = missing_count,
};

bool nats_peers_open(struct nats_core *home)
{
    struct nats_routes *routes = home->nats->routes;
    struct nats_peers *peers = routes ? calloc(1, sizeof(*peers)) : NULL;
    if (!peers)
        return !routes;
    const struct nats_config_gateway *gateway = routes->first_config->gateway;
    peers->bus = (struct bus_peers){
        .ops = &ops,
        .cluster_name = routes->first_config->cluster.name,
        .has_gateways = gateway != NULL,
        /* Without private replies, one user's rights in another region would serve everyone. */
        .shares_users =
            gateway && gateway->shares_users && home->is_guarded && !home->shares_replies};
    peers->home = home;
    peers->output = &routes->output;
    peers->is_first = true;
    list_init(&peers->links);
    list_init(&peers->gateways);
    list_init(&peers->entries);
    list_init(&peers->retired);
    list_init(&peers->listeners);
    list_init(&peers->endpoints);
    list_init(&peers->waiting_egresses);
    list_init(&peers->syncs);
    if (core_id(home->core) == 0)
        list_push_back(&peers->endpoints, &routes->conns_endpoint.node);
    core_task_init(&peers->task, task_run);
    home->peers = peers;
    home->bus->bus.peers = &peers->bus;
    return true;
}

void nats_peers_close(struct nats_core *home)
{
    struct nats_peers *peers = home->peers;
    if (!peers)
        return;
    core_task_cancel(&peers->task);
    list_splice_back(&peers->retired, &peers->links);
    list_splice_back(&peers->retired, &peers->gateways);
    list_splice_back(&peers->retired, &peers->entries);
    list_for_each_safe (node, following, &peers->retired)
        link_free(LIST_ENTRY(node, struct nats_link, node));
    free(peers);
    home->peers = NULL;
}
