// Cluster partitions that this node leads; their logs belong to the cluster's replicas.
// SPDX-License-Identifier: Apache-2.0
//
// Appends and reads work as on a local partition, except that readers stop at the high watermark
// and an append can wait for the in-sync replicas. The topic is not a local topic: look it up
// with BROKER_SCOPE_CLUSTER.
#pragma once

#include "broker/broker.h"
#include "cluster/replication/leaders.h"

/* Whether this node leads the cluster's partition, holds its lease, and knows which records are
 * committed. Call on its home core, which is core 0 for the server's own topics. */
bool broker_leader_is_established(const struct broker_partition *partition);
/* Whether no other node can have taken the partition over: it is local, or its leader is
 * established. */
bool broker_leader_is_certain(const struct broker_partition *partition);

/* For cluster_options.leaders. */
extern const struct cluster_leaders_ops broker_leader_ops;
