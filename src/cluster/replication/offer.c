// Keeps a leader from writing two different records at one offset in one leader epoch (ADR 23).
// SPDX-License-Identifier: Apache-2.0
//
// Replicas compare their logs only by leader epochs and offsets. If a failed write removes records
// that a follower has fetched, the follower could not distinguish them from their replacements.
// The log therefore stays as it is until the partition has a new leader epoch. The offer needs no
// place on disk, because the registration of a new process ends the leaderships of the last one.
#include "cluster/replication/offer.h"

#include "cluster/replication/isr.h"

/* A new leader epoch makes the leader forget the followers' positions, and makes them compare their
 * logs again. Records that are still in the log remain offered. */
void cluster_offer_update(struct cluster_replica *replica,
                          const struct kafka_partition_record *partition)
{
    struct cluster_offer *offer = &replica->offer;
    if (offer->epoch != replica->isr->epoch)
        offer->end = MIN(offer->end, store_log_end(replica->log));
    offer->epoch = replica->isr->epoch;
    offer->can_yield = partition->directories_count > 0;
}

static bool has_successor(const struct cluster_isr *isr)
{
    for (size_t i = 0; i < isr->follower_count; i++)
        if (cluster_isr_has(isr, isr->followers[i].id))
            return true;
    return false;
}

/* A failed write would cost the leadership. That risk is not taken if no follower could take over,
 * or on a full disk, where writes are likely to fail and deletions must continue. */
bool cluster_offer_extend(struct cluster_replica *replica)
{
    struct cluster_offer *offer = &replica->offer;
    int64_t end = store_log_end(replica->log);
    CHECK(end >= offer->end); /* invariant 29 */
    if (end == offer->end || !offer->can_yield || !has_successor(replica->isr) ||
        cluster_replicas_lack_space(replica->set))
        return false;
    offer->end = end;
    return true;
}

int64_t cluster_offer_limit(const struct cluster_replica *replica)
{
    return MAX(store_log_durable(replica->log), replica->offer.end);
}

bool cluster_offer_is_broken(const struct cluster_replica *replica)
{
    return store_log_end(replica->log) < replica->offer.end;
}

static bool log_needs_epoch(const struct cluster_replica *replica, int32_t epoch)
{
    return replica && replica->log && replica->offer.epoch == epoch &&
           cluster_offer_is_broken(replica);
}

bool cluster_offer_needs_epoch(const struct cluster_replica *replica)
{
    return log_needs_epoch(replica, replica->leader_epoch) ||
           log_needs_epoch(replica->partner, replica->leader_epoch);
}
