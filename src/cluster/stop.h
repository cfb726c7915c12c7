// Checks how stopping this node would affect the partitions that have a replica here.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "cluster/image.h"

struct cluster_stop {
    size_t unread;    /* partitions that would have no leader */
    size_t unwritten; /* other partitions that would have too few replicas for acks=all */
    struct diag why;  /* names one affected partition; empty if stopping is safe */
};

void cluster_stop_judge(const struct cluster_image *image, int32_t node_id, int32_t in_sync_min,
                        struct cluster_stop *out);
