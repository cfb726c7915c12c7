// The leader lease: heartbeats renew it, and after a lapse it also requires fresh metadata.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/lease.h"

/* A paused node resumes with stale metadata. Its first heartbeat unfences it before it has learned
 * who leads its partitions now. */
void cluster_lease_renew(struct cluster_lease *lease, uint64_t sent_ns, uint64_t now_ns)
{
    if (lease->renewed_ns > 0 && now_ns - lease->renewed_ns >= lease->session_ns)
        lease->resumed_ns = now_ns;
    lease->renewed_ns = sent_ns;
}

uint64_t cluster_lease_until_ns(const struct cluster_lease *lease, uint64_t fresh_ns)
{
    return fresh_ns >= lease->resumed_ns ? lease->renewed_ns + lease->session_ns : 0;
}
