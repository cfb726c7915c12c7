// Follows the leaders of this node's copies: one connection to each broker that leads any.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/brokers.h"
#include "cluster/membership.h"
#include "cluster/replicas.h"

struct cluster_followers; /* on core 0 */

struct cluster_followers_options {
    struct core *core;
    struct cluster_replicas *replicas;
    struct cluster_between between;
    const struct cluster_membership *membership;
    int32_t node_id;
};

/* NULL: out of memory. */
struct cluster_followers *cluster_followers_new(const struct cluster_followers_options *options);
void cluster_followers_free(struct cluster_followers *followers); /* NULL is allowed */
/* The metadata has changed for copies here. */
void cluster_followers_update(struct cluster_followers *followers,
                              const struct cluster_dirty *dirty);
/* The same for one replica: its leader, its assignment or its repair has changed. */
void cluster_followers_touch(struct cluster_followers *followers,
                             const struct cluster_replica *replica);
/* It has changed anyhow: leaders may have started anew. */
void cluster_followers_renew(struct cluster_followers *followers);
