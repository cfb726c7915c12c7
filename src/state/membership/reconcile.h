// One reconciliation step: a member first revokes partitions, then acquires the free ones.
// SPDX-License-Identifier: Apache-2.0
//
// Used for the partitions of a consumer group (KIP-848) and the tasks of a streams group
// (KIP-1071).
#pragma once

#include "state/membership/parts.h"

enum consumer_state { CONSUMER_STABLE, CONSUMER_UNREVOKED, CONSUMER_UNRELEASED };

struct reconcile {
    struct budget *budget;
    const struct group_parts *assigned;
    const struct group_parts *revoking;
    const struct group_parts *target;
    const struct group_parts *owned; /* as reported by the member; NULL: not reported */
    int32_t assignment_epoch;
    /* Whether the member may acquire a partition that is not assigned to it yet. */
    bool (*is_free)(void *arg, const struct group_part *part);
    void *arg;
    /* in and out */
    enum consumer_state state;
    int32_t epoch;
    /* out, if the member's state changes */
    struct group_parts next_assigned;
    struct group_parts next_revoking;
    size_t assigned_room; /* private */
    size_t revoking_room;
};

/* If *out_moves is set, the caller applies next_assigned, next_revoking, state and epoch to the
 * member; otherwise nothing changes. ERR_NO_MEMORY. Call membership_reconcile_end() afterwards,
 * also after an error. */
enum err membership_reconcile_begin(struct reconcile *step, bool *out_moves);
void membership_reconcile_end(struct reconcile *step);
