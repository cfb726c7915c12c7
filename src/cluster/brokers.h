// Looks up other brokers: their inter-broker addresses, partition leaders and coordinators.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/observer.h"

struct cluster;

struct cluster_between {
    const struct cluster_observer *observer;
    const char *listener; /* name of the inter-broker listener */
    struct cluster_secure secure;
};

/* Returns false if the metadata has no address for the broker with a matching security protocol. */
NODISCARD bool cluster_brokers_find(const struct cluster_between *between, int32_t id,
                                    struct cluster_address *out);
/* Aborts the channel's pending request if the broker has restarted since it was sent. A broker that
 * lost power neither responds nor closes the connection. Returns true if it aborted. */
bool cluster_brokers_renew(const struct cluster_between *between, int32_t id,
                           struct cluster_channel *channel);
/* Returns the partition's leader according to this node's metadata, or -1 if there is none. */
int32_t cluster_brokers_leader(const struct cluster *cluster, const struct uuid *topic,
                               int32_t partition);
/* Returns the coordinator of a group or transactional id, which is the leader of its partition of
 * the given internal topic, or -1 if there is none. */
int32_t cluster_brokers_coordinator(const struct cluster *cluster, struct slice topic,
                                    struct slice id);
