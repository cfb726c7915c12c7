// Lets an elected replica of a tiered partition continue after the records in the bucket.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/homes.h"

#define CLUSTER_TIERED_POLL_MS 50

/* Call before an idle replica begins to lead. Returns true if it must wait; the caller then asks
 * again after CLUSTER_TIERED_POLL_MS. */
bool cluster_tiered_holds(const struct cluster_home *home, struct cluster_replica *replica);
