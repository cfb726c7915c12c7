// This node's own administrative requests to the active controller.
// SPDX-License-Identifier: Apache-2.0
//
// The controller receives the requests in the order in which they were sent. A request may be
// delivered twice, or after its sender has given up, and the controller has no compare-and-set.
// A reassignment or a cancellation is tried for 5 s, and any other request for 30 s.
#pragma once

#include "cluster/rpc.h"

struct cluster;

/* Each kind uses the fields of struct cluster_admin that its comment names. */
enum cluster_admin_kind {
    /* Creates `topic` with one partition on `replicas` and with `settings`. Sets topic_id. */
    CLUSTER_ADMIN_CREATE,
    /* Moves `partition` of `topic` to `replicas`, or only reorders them. The controller adds the
     * new replicas, waits until they are in sync, and then removes the others. */
    CLUSTER_ADMIN_REASSIGN,
    /* Cancels the reassignment of `partition` of `topic`. Succeeds if none is in progress. */
    CLUSTER_ADMIN_CANCEL,
    /* Makes the first replica of `partition` of `topic` its leader, if that replica is in sync.
     * Succeeds if it leads already. The election is never unclean. */
    CLUSTER_ADMIN_ELECT,
    /* Changes `settings` of `topic`. If topic is null, it changes those of `broker`, or the
     * cluster-wide defaults if broker is -1. */
    CLUSTER_ADMIN_CONFIGURE,
    /* Adds partitions to `topic`, so that it has `partition` of them. */
    CLUSTER_ADMIN_GROW,
    /* Removes the registration of `broker`. */
    CLUSTER_ADMIN_UNREGISTER,
};

/* The operations of IncrementalAlterConfigs. The last two apply to settings that are lists. */
enum cluster_admin_operation {
    CLUSTER_ADMIN_SET,
    CLUSTER_ADMIN_DELETE,
    CLUSTER_ADMIN_APPEND,
    CLUSTER_ADMIN_SUBTRACT,
};

struct cluster_admin_setting {
    struct slice name;
    struct slice value;
    enum cluster_admin_operation operation;
};

/* The struct and the data that it points to must stay valid until done, or until cluster_close().
 */
struct cluster_admin {
    void (*done)(struct cluster_admin *admin); /* called once, never synchronously */
    enum cluster_admin_kind kind;
    struct slice topic;
    int32_t partition;
    int32_t broker;
    const int32_t *replicas; /* the first is the preferred leader */
    size_t replica_count;
    /* A reassignment that would change the number of replicas is refused. Controllers older than
     * Kafka 4.1 do not check this. */
    bool keeps_replica_count;
    const struct cluster_admin_setting *settings;
    size_t setting_count;
    /* Result: EXISTS (the topic; it may be this request's own success), NOT_FOUND (the topic, the
     * partition or the broker), ACCESS, INVALID (any other refusal), NO_MEMORY, CANCELLED (the node
     * is leaving), or TIMEOUT (the change may have been made). The metadata image may show a
     * successful change only later. */
    enum err err;
    struct diag error; /* the message, if err is set */
    struct uuid topic_id;
    struct cluster_rpc rpc; /* private */
};

/* Core 0 only. */
void cluster_admin_send(struct cluster *cluster, struct cluster_admin *admin);
/* Whether the metadata image had all committed changes at most this long ago. Core 0 only. */
bool cluster_admin_is_current(const struct cluster *cluster, uint64_t age_ms_max);
/* Returns the time at which that was last true, or 0 if it never was. Core 0 only. */
uint64_t cluster_admin_fresh_ns(const struct cluster *cluster);
/* Returns the duration of this node's lease. */
uint64_t cluster_admin_session_ms(const struct cluster *cluster);
/* Whether this node's lease is valid now. Core 0 only. */
bool cluster_admin_has_lease(const struct cluster *cluster);
