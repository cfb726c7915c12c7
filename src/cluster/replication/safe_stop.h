// Checks how stopping this node would affect the partitions that have a replica here.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"
#include "lib/base/err.h"

struct cluster_safe_stop {
    size_t without_leader;   /* partitions that would have no leader */
    size_t without_replicas; /* other partitions that would have too few replicas for acks=all */
    struct diag why;         /* names one affected partition; empty if stopping is safe */
};

void cluster_safe_stop_check(const struct cluster_image *image, int32_t node_id,
                             int32_t in_sync_min, struct cluster_safe_stop *out);
