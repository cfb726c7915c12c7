// Identifies the clusters of leaf nodes, and finds their queue groups.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/leaves.h"

#include "lib/base/hash.h"
#include "lib/wire/nats_route.h"

uint64_t nats_leaves_origin(struct slice cluster, uint32_t account, bool is_hub)
{
    return nats_leaves_origin_flip(hash_siphash((const uint64_t[2]){0, is_hub}, cluster) | 1,
                                   account);
}

uint64_t nats_leaves_origin_flip(uint64_t origin, uint32_t account)
{
    return origin ^ (account * UINT64_C(0x9e3779b97f4a7c15)) << 1;
}

const struct interest_group *nats_leaves_far_group(const struct interest_match *match,
                                                   struct slice name)
{
    for (uint32_t i = 0; i < match->group_count; i++)
        if (match->groups[i].name.size == name.size + 1 &&
            slice_equal(nats_leaves_group_name(match->groups[i].name), name))
            return &match->groups[i];
    return NULL;
}

bool nats_leaves_is_named(const struct nats_core *home, struct slice group)
{
    struct slice names = home->named_groups, name;
    while (wire_nats_route_next_word(&names, &name))
        if (slice_equal(name, nats_leaves_group_name(group)))
            return true;
    return false;
}
