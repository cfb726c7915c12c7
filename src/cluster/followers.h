// Replica fetchers: one connection to each broker that leads a partition replicated here.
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

/* Returns NULL if out of memory. */
struct cluster_followers *cluster_followers_new(const struct cluster_followers_options *options);
void cluster_followers_free(struct cluster_followers *followers); /* accepts NULL */
/* Call when the metadata of local replicas has changed. */
void cluster_followers_update(struct cluster_followers *followers,
                              const struct cluster_dirty *dirty);
/* Call when the leader, assignment or repair state of one replica has changed. */
void cluster_followers_touch(struct cluster_followers *followers,
                             const struct cluster_replica *replica);
/* Call after any metadata change: aborts requests to leaders that have restarted. */
void cluster_followers_renew(struct cluster_followers *followers);
