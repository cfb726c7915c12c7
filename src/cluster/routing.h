// Chooses the broker to which a request goes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"
#include "lib/base/uuid.h"

struct cluster;
struct core;

/* The topics whose partitions are led by the coordinators. */
#define CLUSTER_ROUTING_GROUPS       SLICE_LITERAL("__consumer_offsets")
#define CLUSTER_ROUTING_TRANSACTIONS SLICE_LITERAL("__transaction_state")
#define CLUSTER_ROUTING_SHARES       SLICE_LITERAL("__share_group_state")

enum cluster_target_kind {
    CLUSTER_TARGET_CONTROLLER, /* the active one */
    CLUSTER_TARGET_BROKER,
    CLUSTER_TARGET_LEADER,
    CLUSTER_TARGET_COORDINATOR,
};

/* The receiver of a request; made by the functions below. */
struct cluster_target {
    enum cluster_target_kind kind;
    int32_t broker;
    const struct uuid *topic_id;
    int32_t partition;
    struct slice topic;
    struct slice key;
    bool excludes_self;
};

static inline struct cluster_target cluster_routing_to_controller(void)
{
    return (struct cluster_target){.kind = CLUSTER_TARGET_CONTROLLER};
}

static inline struct cluster_target cluster_routing_to_broker(int32_t broker)
{
    return (struct cluster_target){.kind = CLUSTER_TARGET_BROKER, .broker = broker};
}

/* Callers serve the partitions that this node leads. If the metadata names this node nevertheless,
 * it is about to take over, and a request to itself would be refused. */
static inline struct cluster_target cluster_routing_to_leader(const struct uuid *topic,
                                                              int32_t partition)
{
    return (struct cluster_target){.kind = CLUSTER_TARGET_LEADER,
                                   .topic_id = topic,
                                   .partition = partition,
                                   .excludes_self = true};
}

static inline struct cluster_target cluster_routing_to_coordinator(struct slice topic,
                                                                   struct slice key)
{
    return (struct cluster_target){.kind = CLUSTER_TARGET_COORDINATOR, .topic = topic, .key = key};
}

/* Finds the broker of a target other than the controller. Fails with ERR_OFFLINE if there is none
 * or if this node does not contact brokers, and with ERR_MOVED if the target excludes this node and
 * this node is the broker. */
enum err cluster_routing_find(const struct cluster *cluster, struct cluster_target target,
                              int32_t *out_broker);
/* Returns the partition's leader according to this node's metadata, or -1 if there is none. */
int32_t cluster_routing_leader(const struct cluster *cluster, const struct uuid *topic,
                               int32_t partition);
/* Returns the coordinator of a group or transactional id, which is the leader of its partition of
 * the given internal topic, or -1 if there is none. */
int32_t cluster_routing_coordinator(const struct cluster *cluster, struct slice topic,
                                    struct slice id);
/* Returns the min.insync.replicas that applies to a topic on this node. */
int32_t cluster_routing_in_sync_min(const struct cluster *cluster, struct slice topic);
/* Returns the number of a topic's partitions and sets its id, or returns 0 if it is unknown. */
uint32_t cluster_routing_partitions(const struct cluster *cluster, struct slice topic,
                                    struct uuid *out_id);

/* --- On any core --- */

/* Notes that a follower has sent a Fetch. */
void cluster_routing_fetched(const struct cluster *cluster, const struct core *core);
/* Whether a client with a connection of this age should try another node, because this one has lost
 * the controllers and its followers. A new connection is served, since all nodes may be so. */
bool cluster_routing_sends_away(const struct cluster *cluster, const struct core *core,
                                uint64_t age_ms);
