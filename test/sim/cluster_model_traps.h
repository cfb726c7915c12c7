// Disk faults that strike a leader while a follower has records that the leader has not synced.
// SPDX-License-Identifier: Apache-2.0
//
// That state lasts for less than one sync, so a fault at a random time would seldom meet it.
#pragma once

#include <errno.h>

#include "cluster/replication/homes.h"
#include "cluster/replication/isr.h"
#include "sim/cluster_model_world.h"

#define TRAP_WORKER_NS (20 * MS) /* the disk is this slow while a trap is set */

enum trap {
    TRAP_NONE,
    TRAP_MEMORY, /* one write fails, and the log goes back and accepts records at once */
    TRAP_SPACE,  /* the same, but the disk counts as full for a while */
    TRAP_SYNC,   /* the log goes offline */
    TRAP_POWER,
    TRAP_COUNT
};

static inline enum trap trap_choose(struct world *world)
{
    return (enum trap)(1 + dice(world, TRAP_COUNT - 1));
}

/* Whether a follower has confirmed records above the durable end of this leader's log. */
static inline bool replica_is_outrun(const struct cluster_replica *replica)
{
    for (size_t i = 0; replica && replica->isr && i < replica->isr->follower_count; i++)
        if (replica->isr->followers[i].end > store_log_durable(replica->log))
            return true;
    return false;
}

/* Likewise, for any log that the host leads. */
static inline bool is_outrun(const struct host *host, struct cluster_homes *homes)
{
    for (unsigned i = 0; i < reactor_core_count(host->reactor); i++) {
        const struct cluster_replica *replica;
        size_t position = 0;
        while ((replica = cluster_replicas_next(cluster_homes_at(homes, i)->replicas, &position)))
            if (replica_is_outrun(replica))
                return true;
    }
    return false;
}

/* Makes the next count writes or syncs of the journals fail (0: all of them), or cuts the power
 * before or after the next write. */
static inline void trap_spring(struct host *host, enum trap trap, uint64_t count)
{
    static const int errors[] = {[TRAP_MEMORY] = ENOMEM, [TRAP_SPACE] = ENOSPC, [TRAP_SYNC] = EIO};
    TRACE(host, "is behind a follower, and gets trap %d", trap);
    host->worker_ns_max = WORKER_NS;
    if (trap == TRAP_POWER) {
        os_fake_cut_power(host->fake, os_fake_operation_count(host->fake) + 1,
                          dice(host->world, 2));
        return;
    }
    host->was_full |= trap == TRAP_SPACE;
    os_fake_fault_clear(host->fake);
    os_fake_fault_add(host->fake, &(struct os_fake_fault){.kind = trap == TRAP_SYNC ? OS_FAKE_SYNC
                                                                                    : OS_FAKE_WRITE,
                                                          .path_part = "/journal/",
                                                          .count = count,
                                                          .error = errors[trap],
                                                          .forget = true});
}
