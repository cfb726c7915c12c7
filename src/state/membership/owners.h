// Maps each partition or task of a group to its single owner.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "state/membership/parts.h"

struct owner {
    struct group_part part;
    void *holder;
    int32_t epoch; /* the owner's epoch when it got the partition: KIP-1251 */
};

struct owners {
    struct budget *budget; /* may be NULL */
    struct map by_part;
};

void membership_owners_init(struct owners *owners, struct budget *budget, uint64_t seed);
/* Also frees the remaining entries. */
void membership_owners_deinit(struct owners *owners);
/* Returns NULL if the partition has no owner. Valid until the next change. */
struct owner *membership_owners_get(const struct owners *owners, const struct group_part *part);
/* Has no effect if holder already owns the partition; CHECKs that no other member owns it.
 * ERR_NO_MEMORY. */
enum err membership_owners_put(struct owners *owners, const struct group_part *part, void *holder,
                               int32_t epoch);
/* Has no effect if holder does not own the partition. */
void membership_owners_drop(struct owners *owners, const struct group_part *part,
                            const void *holder);
