// Opens the listener for routes, and connects the NATS cluster with the KRaft cluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/cluster.h"
#include "lib/bus/peers.h"
#include "nats/nats.h"
#include "server/server.h"

struct server_routes {
    struct listener *listener; /* NULL without a `cluster` block */
    struct bus_peers *peers;   /* of core 0; likewise */
    struct cluster *cluster;   /* NULL on a standalone server */
    struct cluster_listener changes;
    struct bus_peer_listener releases;
    struct logger *logger;
    int32_t *node_ids; /* the brokers whose registered address is in use */
    size_t node_count;
};

enum err server_routes_open(struct server *server, struct diag *diag);
/* Call before the cluster is closed. */
void server_routes_close(struct server_routes *routes);
