// Opens the listener for routes, and keeps a route to each broker that has registered one.
// SPDX-License-Identifier: Apache-2.0
#include "server/routes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/metadata/image.h"
#include "cluster/verdict.h"
#include "server/secure.h"
#include "server/settings/ports.h"
#include "server/settings/settings_nats_cluster.h"
#include "server/state.h"

#define PREVIOUS_RELEASE "0.6"

/* Returns false if the broker has registered no address for routes. */
static bool add_broker(struct bus_peers *peers, const struct kafka_register_broker_record *broker)
{
    for (size_t i = 0; i < broker->end_points_count; i++)
        if (slice_equal_text(broker->end_points[i].name, SERVER_SETTINGS_ROUTE_LISTENER))
            return peers->ops->set_address(peers, broker->broker_id, broker->end_points[i].host,
                                           broker->end_points[i].port) == ERR_OK;
    return false;
}

/* Takes the new list of brokers, and forgets the addresses of the others. */
static void replace_nodes(struct server_routes *routes, int32_t *take_ids, size_t count)
{
    for (size_t i = 0; i < routes->node_count; i++) {
        size_t at = 0;
        while (at < count && take_ids[at] != routes->node_ids[i])
            at++;
        if (at == count)
            (void)routes->peers->ops->set_address(routes->peers, routes->node_ids[i], SLICE_NULL,
                                                  0);
    }
    free(routes->node_ids);
    routes->node_ids = take_ids;
    routes->node_count = count;
}

static void image_changed(struct cluster_listener *listener)
{
    struct server_routes *routes = CONTAINER_OF(listener, struct server_routes, changes);
    const struct cluster_image *image = cluster_ops.metadata(routes->cluster);
    int32_t own_id = routes->peers->ops->self(routes->peers)->node_id;
    int32_t *ids =
        image ? calloc(cluster_image_count(image, CLUSTER_RECORD_REGISTER_BROKER) + 1, sizeof(*ids))
              : NULL;
    size_t count = 0;
    struct arena arena;
    if (!ids)
        return;
    arena_init(&arena, 0);
    const struct cluster_entry *entry = cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
    for (; entry; entry = cluster_image_next(entry)) {
        struct cluster_record record;
        if (cluster_record_decode(entry->value, &arena, &record, NULL) == ERR_OK &&
            record.register_broker.broker_id != own_id &&
            add_broker(routes->peers, &record.register_broker))
            ids[count++] = record.register_broker.broker_id;
    }
    arena_deinit(&arena);
    replace_nodes(routes, ids, count);
}

/* Whether the peer is a broker whose release is older than the previous one. */
static bool is_outdated(const struct bus_peer *peer)
{
    char software[32];
    (void)snprintf(software, sizeof(software), "%.*s", (int)MIN(peer->software.size, 24),
                   (const char *)slice_or_empty(peer->software).data);
    return peer->node_id != BUS_NODE_NONE && strverscmp(software, "leat " PREVIOUS_RELEASE) < 0;
}

/* A node that has joined an outdated cluster halts, so that the others continue without it. One
 * outdated node must not halt an upgraded cluster, which therefore only reports it. */
static void release_check(struct bus_peer_listener *listener, const struct bus_peer *peer,
                          enum bus_peer_event event)
{
    struct server_routes *routes = CONTAINER_OF(listener, struct server_routes, releases);
    if (event != BUS_PEER_UP || !is_outdated(peer))
        return;
    const struct bus_peer *other;
    bool has_current = false;
    for (size_t position = 0; (other = routes->peers->ops->next(routes->peers, &position));)
        has_current |= other->node_id != BUS_NODE_NONE && !is_outdated(other);
    struct diag why;
    diag_set(&why,
             "node %d runs a release before " PREVIOUS_RELEASE "; stop all nodes and start them "
             "with this release, or go back to the backups and upgrade release by release",
             peer->node_id);
    if (has_current)
        log_error(routes->logger, "cluster", "%s", why.text);
    else
        cluster_verdict_set_halt(routes->cluster, "cannot run beside its peers", why.text);
}

static void open_ports_report(const struct server_options *options)
{
    const struct server_settings *settings = options->settings;
    bool restricts_clients =
        nats_config_needs_login(settings->nats) || settings->nats->tls.verifies;
    for (size_t i = 0; settings->cluster.is_self_managed && i < settings->kafka_listener_count; i++)
        restricts_clients |= settings->kafka_listeners[i].sasl != NULL;
    if (!restricts_clients || settings->nats->cluster.user.data || settings->nats_route.tls)
        return;
    log_warn(options->logger, "server",
             "clients must log in, but any host may open a route and reach every account: set "
             "authorization or tls in the block 'cluster'");
}

static bool signs_clients(const struct server_options *options, const struct server_tls *clients)
{
    return clients && clients->clients != SECURITY_TLS_CLIENTS_ANY &&
           server_tls_share_authority(options->settings->nats_route.tls, clients, options->os);
}

/* A client's certificate that is also valid for servers and names the client's machine cannot be
 * distinguished from that of a new node. */
static void shared_authority_report(const struct server_options *options)
{
    const struct server_settings *settings = options->settings;
    const struct nats_config_cluster *cluster = &settings->nats->cluster;
    if (!settings->nats_route.tls || cluster->user.data || cluster->has_pins ||
        cluster->checks_known_urls)
        return;
    bool is_shared = signs_clients(options, settings->tls) ||
                     signs_clients(options, settings->websocket.tls) ||
                     signs_clients(options, settings->mqtt.tls);
    for (size_t i = 0; i < server_settings_kafka_client_count(settings); i++)
        is_shared = is_shared || signs_clients(options, settings->kafka_listeners[i].tls);
    if (is_shared)
        log_warn(options->logger, "server",
                 "one authority signs the certificates of clients and of nodes, so every server "
                 "certificate from it can join the cluster: use another ca_file in the block "
                 "'cluster', or add authorization, pinned_certs or "
                 "verify_cert_and_check_known_urls");
}

static enum err listen_for_routes(struct server_routes *routes,
                                  const struct server_options *options, struct nats *nats,
                                  struct cluster *cluster, struct diag *diag)
{
    const struct server_settings *settings = options->settings;
    struct server_address address = settings->nats_route.address;
    enum err err = server_address_resolve(&address, options->os, diag);
    if (!err)
        err =
            nats_listen_routes(nats, &address.socket, address.socket_size, &routes->listener, diag);
    if (err) {
        server_ports_complain(SERVER_PORT_ROUTE, &address, settings->is_nats_server, diag);
        return err;
    }
    if (!server_address_is_loopback(&address.socket))
        open_ports_report(options);
    shared_authority_report(options);
    routes->peers = nats_bus(nats)->peers;
    routes->cluster = cluster;
    if (!cluster)
        return ERR_OK;
    routes->peers->ops->set_node_id(routes->peers, settings->broker.node_id);
    routes->changes.changed = image_changed;
    cluster_listen(cluster, &routes->changes);
    routes->logger = options->logger;
    routes->releases.changed = release_check;
    routes->peers->ops->listen(routes->peers, &routes->releases);
    return ERR_OK;
}

enum err server_routes_open(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct server_routes *routes = &server->routes;
    enum err err = ERR_OK;
    if (!settings->nats->cluster.is_on)
        return ERR_OK;
    if (settings->nats_route.tls)
        err = server_secure_add(server, &routes->listener, settings->nats_route.tls, diag);
    if (!err && settings->nats_route.tls)
        err = server_secure_add(server, &routes->peers, settings->nats_route.tls_outgoing, diag);
    return err ? err
               : listen_for_routes(routes, &server->options, server->nats, server->cluster, diag);
}

void server_routes_close(struct server_routes *routes)
{
    if (routes->cluster) {
        list_remove(&routes->changes.node);
        routes->peers->ops->unlisten(routes->peers, &routes->releases);
    }
    free(routes->node_ids);
}
