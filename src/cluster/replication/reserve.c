// Keeps a partition's replicas in sync when too few of them have disk space.
// SPDX-License-Identifier: Apache-2.0
//
// Equal disks fill together. Consumers, the ends of transactions and deletions then still need a
// high watermark that advances, and so min.insync.replicas replicas. A follower states in its Fetch
// that its disk is full, and the leader alone decides, so that two replicas never leave in reliance
// on each other:
//
// - If enough in-sync replicas have space, the full ones leave the ISR and stop copying.
// - Otherwise all stay, and the leader refuses the records of clients. The followers use their
//   reserves for the records that it had accepted, and for the server's own state.
//
// A leader that ignores the statement fills a part of the follower's reserve; see log_dirs.c.
#include "cluster/replication/reserve.h"

#include "cluster/replication/leaders.h"

static enum store_reserve_claim claim_of(struct slice topic)
{
    if (slice_equal_text(topic, "__leat_metadata")) /* it records the deletion of a stream */
        return STORE_RESERVE_DELETION;
    return cluster_homes_is_pinned(topic) ? STORE_RESERVE_STATE : STORE_RESERVE_RECORDS;
}

void cluster_reserve_update(struct cluster_replica *replica, const struct cluster_image *image,
                            const struct kafka_partition_record *partition, int32_t in_sync_min)
{
    struct slice topic;
    if (!cluster_image_topic_name(image, &replica->key.topic, &topic))
        return;
    replica->claim = claim_of(topic);
    replica->is_missed =
        !replica->is_in_sync &&
        partition->isr_count < (size_t)cluster_leaders_in_sync_min(image, topic, in_sync_min);
}

bool cluster_reserve_follows(const struct cluster_replica *replica)
{
    return replica->is_in_sync || replica->is_missed;
}

/* A side log deletes its old records, and each open transaction needs only one marker. */
static bool has_room(const struct cluster_replica *replica, const struct batch_header *header,
                     enum store_reserve_claim claim)
{
    return cluster_replicas_is_side(replica) || (header->attributes & BATCH_CONTROL) ||
           store_reserve_has_room(replica->log, claim, header->size);
}

/* A stream serves no request, not even a purge, until the messages that its leader has accepted are
 * committed. They are therefore as urgent as the server's own state. */
static enum store_reserve_claim copy_claim(const struct cluster_replica *replica,
                                           const struct batch_header *header)
{
    bool blocks_stream = replica->partner && batch_last_offset(header) >= replica->leader_end;
    return blocks_stream ? STORE_RESERVE_STATE : replica->claim;
}

bool cluster_reserve_may_copy(const struct cluster_replica *replica,
                              const struct batch_header *header)
{
    return cluster_replicas_is_side(replica) ||
           (cluster_replicas_lack_space(replica->set) && cluster_reserve_follows(replica) &&
            has_room(replica, header, copy_claim(replica, header)));
}

bool cluster_reserve_admits(const struct cluster_replica *replica,
                            const struct store_append *append)
{
    if (append->may_use_reserve)
        return !cluster_replicas_lack_space(replica->set) ||
               has_room(replica, &append->header, replica->claim);
    return !cluster_isr_needs_full_follower(replica->isr);
}
