// Chooses the broker to which a request goes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"
#include "lib/base/uuid.h"

struct cluster;

/* Returns the partition's leader according to this node's metadata, or -1 if there is none. */
int32_t cluster_routing_leader(const struct cluster *cluster, const struct uuid *topic,
                               int32_t partition);
/* Returns the coordinator of a group or transactional id, which is the leader of its partition of
 * the given internal topic, or -1 if there is none. */
int32_t cluster_routing_coordinator(const struct cluster *cluster, struct slice topic,
                                    struct slice id);
