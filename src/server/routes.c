// Opens the listener for routes, and keeps a route to each broker that has registered one.
// SPDX-License-Identifier: Apache-2.0
#include "server/routes.h"

#include <stdlib.h>

#include "cluster/metadata/image.h"
#include "lib/bus/peers.h"
#include "server/settings/settings_nats_cluster.h"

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

enum err server_routes_open(struct server_routes *routes, const struct server_options *options,
                            struct nats *nats, struct cluster *cluster, struct diag *diag)
{
    const struct server_settings *settings = options->settings;
    struct server_address address = settings->nats_route.address;
    enum err err = server_address_resolve(&address, options->os, diag);
    if (!err)
        err =
            nats_listen_routes(nats, &address.socket, address.socket_size, &routes->listener, diag);
    if (err) {
        server_address_complain("route", &address, settings->is_nats_server, diag);
        return err;
    }
    if (nats_config_needs_login(settings->nats) && !settings->nats->cluster.user.data &&
        !settings->nats_route.tls && !server_address_is_loopback(&address.socket))
        log_warn(options->logger, "server",
                 "clients must log in, but any host may open a route and reach every account: set "
                 "authorization or tls in the block 'cluster'");
    routes->peers = nats_bus(nats)->peers;
    routes->cluster = cluster;
    if (!cluster)
        return ERR_OK;
    routes->peers->ops->set_node_id(routes->peers, settings->broker.node_id);
    routes->changes.changed = image_changed;
    cluster_listen(cluster, &routes->changes);
    return ERR_OK;
}

void server_routes_close(struct server_routes *routes)
{
    if (routes->cluster)
        list_remove(&routes->changes.node);
    free(routes->node_ids);
}
