// Replica fetchers: a connection to each broker that leads a partition replicated on this core.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/brokers.h"
#include "cluster/replication/homes.h"

struct cluster_fetcher; /* one for each core */

struct cluster_fetcher_options {
    struct cluster_home *home;
    struct cluster_inter_broker between;
    int32_t node_id;
};

/* Returns NULL if out of memory. */
struct cluster_fetcher *cluster_fetcher_new(const struct cluster_fetcher_options *options);
void cluster_fetcher_free(struct cluster_fetcher *fetcher); /* accepts NULL */
/* Call when the metadata of local replicas has changed. */
void cluster_fetcher_update(struct cluster_fetcher *fetcher, const struct cluster_dirty *dirty);
/* Call when the leader, assignment or repair state of one replica has changed. */
void cluster_fetcher_touch(struct cluster_fetcher *fetcher, const struct cluster_replica *replica);
/* Call after any metadata change: aborts requests to leaders that have restarted. */
void cluster_fetcher_renew(struct cluster_fetcher *fetcher);
