// Passes the bucket's features to the registration.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/bucket.h"

#include "cluster/state.h"

void cluster_bucket_announce(struct cluster *cluster, const char *feature, bool restores)
{
    cluster_lifecycle_announce_bucket(cluster->lifecycle, feature, restores);
}

const char *cluster_bucket_cluster_id(const struct cluster *cluster)
{
    return cluster->identity.cluster_id;
}
