// Announces this node's bucket to the other brokers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>

struct cluster;

/* Adds the features of cluster/metadata/buckets.h to the registrations. Call before the reactor
 * runs. The text must outlive the cluster. */
void cluster_bucket_announce(struct cluster *cluster, const char *feature, bool restores);
/* Returns the buffer of the cluster id, which is filled when the metadata is loaded. Core 0
 * only. */
const char *cluster_bucket_cluster_id(const struct cluster *cluster);
