// Kafka's rules for a leader: ISR membership and the high watermark.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/lead.h"

#include <stdlib.h>

struct cluster_lead *cluster_lead_new(uint64_t lag_ns)
{
    struct cluster_lead *lead = calloc(1, sizeof(*lead));
    if (!lead)
        return NULL;
    lead->epoch = -1;
    lead->partition_epoch = -1;
    lead->in_sync_min = 1;
    lead->lag_ns = lag_ns;
    return lead;
}

void cluster_lead_free(struct cluster_lead *lead)
{
    if (!lead)
        return;
    free(lead->peers);
    free(lead);
}

struct cluster_peer *cluster_lead_peer(const struct cluster_lead *lead, int32_t id)
{
    for (size_t i = 0; i < lead->peer_count; i++)
        if (lead->peers[i].id == id)
            return &lead->peers[i];
    return NULL;
}

static bool lists(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* --- metadata changes ------------------------------------------------------------------------- */

/* A new leader gives each in-sync follower the full lag time to catch up. */
static struct cluster_peer peer_begin(int32_t id, bool is_in_sync, struct cluster_moment at)
{
    return (struct cluster_peer){.id = id,
                                 .end = -1,
                                 .start = -1,
                                 .broker_epoch = -1,
                                 .caught_up_ns = is_in_sync ? at.now_ns : 0,
                                 .then_end = -1,
                                 .is_in_sync = is_in_sync};
}

enum err cluster_lead_take(struct cluster_lead *lead, int32_t node_id,
                           const struct kafka_partition_record *partition, struct cluster_moment at)
{
    bool is_new = lead->epoch != partition->leader_epoch;
    if (!is_new && partition->partition_epoch <= lead->partition_epoch)
        return ERR_OK; /* the controller's response arrived first */
    struct cluster_peer *peers = calloc(MAX(partition->replicas_count, 1), sizeof(*peers));
    size_t count = 0;
    if (!peers)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < partition->replicas_count; i++) {
        int32_t id = partition->replicas[i];
        bool is_in_sync = lists(partition->isr, partition->isr_count, id);
        const struct cluster_peer *old = is_new ? NULL : cluster_lead_peer(lead, id);
        if (id == node_id)
            continue;
        peers[count] = old ? *old : peer_begin(id, is_in_sync, at);
        peers[count].is_in_sync = is_in_sync;
        peers[count].is_wanted = false;
        count++;
    }
    free(lead->peers);
    lead->peers = peers;
    lead->peer_count = count;
    lead->is_asking = false;
    lead->is_sent = false;
    lead->partition_epoch = partition->partition_epoch;
    if (is_new)
        lead->epoch_start = at.end;
    lead->epoch = partition->leader_epoch;
    return ERR_OK;
}

/* --- follower progress ------------------------------------------------------------------------ */

/* An idle follower is not expected to fetch: it was caught up until the log grew. */
static void end_take(struct cluster_lead *lead, struct cluster_moment at)
{
    for (size_t i = 0; i < lead->peer_count && at.end > lead->end; i++)
        if (lead->peers[i].is_resting && lead->peers[i].end >= lead->end)
            lead->peers[i].caught_up_ns = at.now_ns;
    lead->end = at.end;
}

/* A follower was caught up at its previous Fetch if it now fetches from the log end of that time. A
 * follower that moves back below the high watermark has lost records; the leader does not wait for
 * it. */
void cluster_lead_fetched(struct cluster_lead *lead, struct cluster_peer *peer, int64_t offset,
                          struct cluster_moment at)
{
    end_take(lead, at);
    if (offset >= at.end)
        peer->caught_up_ns = at.now_ns;
    else if (offset < MIN(peer->end, lead->high))
        peer->caught_up_ns = 0;
    else if (peer->then_end >= 0 && offset >= peer->then_end)
        peer->caught_up_ns = MAX(peer->caught_up_ns, peer->then_ns);
    peer->end = offset;
    peer->then_end = at.end;
    peer->then_ns = at.now_ns;
}

static bool is_caught_up(const struct cluster_lead *lead, const struct cluster_peer *peer,
                         struct cluster_moment at)
{
    return peer->end >= at.end ||
           (peer->caught_up_ns > 0 && at.now_ns - peer->caught_up_ns <= lead->lag_ns);
}

/* While an ISR change is pending, both the old and the new ISR count: a joining replica may already
 * be a member, and a leaving one may still be. */
static bool is_counted(const struct cluster_lead *lead, const struct cluster_peer *peer)
{
    return peer->is_in_sync || (lead->is_asking && peer->is_wanted);
}

bool cluster_lead_lacks_replicas(const struct cluster_lead *lead)
{
    int32_t wanted = MIN(lead->in_sync_min, (int32_t)lead->peer_count + 1);
    int32_t count = 1;
    for (size_t i = 0; i < lead->peer_count; i++)
        count += lead->peers[i].is_in_sync;
    return count < wanted;
}

/* A replica that is about to join also holds back the high watermark; otherwise it could never
 * reach it under load. Below min.insync.replicas the high watermark does not advance, so that any
 * eligible replica can lead (KIP-966). */
bool cluster_lead_advance(struct cluster_lead *lead, struct cluster_moment at)
{
    int64_t high = at.end;
    end_take(lead, at);
    if (cluster_lead_lacks_replicas(lead))
        return false;
    for (size_t i = 0; i < lead->peer_count; i++) {
        const struct cluster_peer *peer = &lead->peers[i];
        bool is_near = peer->may_join && is_caught_up(lead, peer, at);
        if (is_counted(lead, peer) || is_near)
            high = MIN(high, peer->end);
    }
    if (high <= lead->high)
        return false;
    lead->high = high;
    return true;
}

bool cluster_lead_is_elsewhere(const struct cluster_lead *lead, int64_t first, int64_t next)
{
    for (size_t i = 0; i < lead->peer_count; i++) {
        const struct cluster_peer *peer = &lead->peers[i];
        if (peer->start < 0 || (peer->end > first && peer->start < MIN(peer->end, next)))
            return true;
    }
    return false;
}

/* --- ISR changes ------------------------------------------------------------------------------ */

/* The follower must have every record that a consumer may have read, and be caught up to the log
 * end; reaching a stalled high watermark is not enough. */
static bool should_join(const struct cluster_lead *lead, const struct cluster_peer *peer,
                        struct cluster_moment at)
{
    return peer->may_join && peer->end >= lead->high && peer->end >= lead->epoch_start &&
           is_caught_up(lead, peer, at);
}

bool cluster_lead_judge(struct cluster_lead *lead, struct cluster_moment at)
{
    bool is_other = false;
    end_take(lead, at);
    if (lead->is_asking)
        return false;
    for (size_t i = 0; i < lead->peer_count; i++) {
        struct cluster_peer *peer = &lead->peers[i];
        peer->is_wanted =
            peer->is_in_sync ? is_caught_up(lead, peer, at) : should_join(lead, peer, at);
        is_other |= peer->is_wanted != peer->is_in_sync;
    }
    lead->is_asking = is_other;
    lead->is_sent = false;
    return is_other;
}

void cluster_lead_answer(struct cluster_lead *lead, enum cluster_verdict verdict,
                         const int32_t *in_sync, size_t in_sync_count, int32_t partition_epoch)
{
    lead->is_sent = verdict == CLUSTER_VERDICT_WAIT;
    if (verdict == CLUSTER_VERDICT_WAIT || verdict == CLUSTER_VERDICT_AGAIN)
        return;
    lead->is_asking = false;
    if (verdict != CLUSTER_VERDICT_DONE || partition_epoch < lead->partition_epoch)
        return;
    lead->partition_epoch = partition_epoch;
    for (size_t i = 0; i < lead->peer_count; i++)
        lead->peers[i].is_in_sync = lists(in_sync, in_sync_count, lead->peers[i].id);
}
