// Gives more replicas to the server's own topics that were created on fewer than three nodes.
// SPDX-License-Identifier: Apache-2.0
//
// These are the topics of queries, of schemas and of the audit log. Such a topic is recognized by
// its min.insync.replicas=1 (cluster/create.h), which becomes 2 when the replicas are in sync. The
// leader of each partition sends the requests.
#pragma once

#include "cluster/admin.h"
#include "cluster/cluster.h"
#include "cluster/query_nodes.h"

/* Core 0 only; initially zeroed. It must outlive the cluster. */
struct server_own_topics {
    struct core *core; /* NULL unless it is open */
    struct cluster *cluster;
    int32_t node_id;
    struct cluster_listener listener;
    struct core_timer timer;
    struct cluster_admin admin;
    struct cluster_admin_setting setting;
    struct text topic; /* of the request */
    int32_t replicas[CLUSTER_QUERY_NODES_REPLICAS];
    bool is_busy;
    enum err reported; /* the result of the last request */
};

void server_own_topics_open(struct server_own_topics *topics, struct reactor *reactor,
                            struct cluster *cluster);
void server_own_topics_close(struct server_own_topics *topics);
