// Kafka's rules for a leader: ISR membership and the high watermark.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/isr.h"

#include <stdlib.h>

#include "lib/base/check.h"

struct cluster_isr *cluster_isr_new(uint64_t lag_ns)
{
    struct cluster_isr *isr = calloc(1, sizeof(*isr));
    if (!isr)
        return NULL;
    isr->epoch = -1;
    isr->partition_epoch = -1;
    isr->damage_offset = -1;
    isr->in_sync_min = 1;
    isr->lag_ns = lag_ns;
    return isr;
}

void cluster_isr_free(struct cluster_isr *isr)
{
    if (!isr)
        return;
    if (isr->side)
        isr->side->main = NULL;
    if (isr->main)
        isr->main->side = NULL;
    free(isr->followers);
    free(isr);
}

struct cluster_follower_state *cluster_isr_follower(const struct cluster_isr *isr, int32_t id)
{
    for (size_t i = 0; i < isr->follower_count; i++)
        if (isr->followers[i].id == id)
            return &isr->followers[i];
    return NULL;
}

void cluster_isr_link(struct cluster_isr *main, struct cluster_isr *side)
{
    CHECK(main->epoch == side->epoch); /* invariant 16: one leadership for both logs */
    main->side = side;
    side->main = main;
}

/* Returns the state that holds the membership. */
static const struct cluster_isr *main_of(const struct cluster_isr *isr)
{
    return isr->main ? isr->main : isr;
}

bool cluster_isr_has(const struct cluster_isr *isr, int32_t id)
{
    const struct cluster_follower_state *member = cluster_isr_follower(main_of(isr), id);
    return member && member->is_in_sync;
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
static struct cluster_follower_state follower_init(int32_t id, bool is_in_sync,
                                                   struct cluster_moment at)
{
    return (struct cluster_follower_state){.id = id,
                                           .end = -1,
                                           .start = -1,
                                           .broker_epoch = -1,
                                           .caught_up_ns = is_in_sync ? at.now_ns : 0,
                                           .last_fetch_end = -1,
                                           .progress_ns = at.now_ns,
                                           .is_in_sync = is_in_sync};
}

static bool has_same_followers(const struct cluster_isr *isr, int32_t node_id,
                               const struct kafka_partition_record *partition)
{
    size_t count = 0;
    for (size_t i = 0; i < partition->replicas_count; i++) {
        int32_t id = partition->replicas[i];
        if (id != node_id && (count == isr->follower_count || isr->followers[count++].id != id))
            return false;
    }
    return count == isr->follower_count;
}

/* A stream's main log and side log must list the same followers in the same order. Only the main
 * log gets the controller's responses, so it must apply a change of the replicas even if a response
 * has already given it that partition epoch. */
enum err cluster_isr_update(struct cluster_isr *isr, int32_t node_id,
                            const struct kafka_partition_record *partition,
                            struct cluster_moment at)
{
    bool is_new = isr->epoch != partition->leader_epoch;
    if (!is_new && partition->partition_epoch <= isr->partition_epoch &&
        has_same_followers(isr, node_id, partition))
        return ERR_OK; /* the controller's response arrived first */
    struct cluster_follower_state *followers =
        calloc(MAX(partition->replicas_count, 1), sizeof(*followers));
    size_t count = 0;
    if (!followers)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < partition->replicas_count; i++) {
        int32_t id = partition->replicas[i];
        bool is_in_sync = lists(partition->isr, partition->isr_count, id);
        const struct cluster_follower_state *old = is_new ? NULL : cluster_isr_follower(isr, id);
        if (id == node_id)
            continue;
        followers[count] = old ? *old : follower_init(id, is_in_sync, at);
        followers[count].is_in_sync = is_in_sync;
        followers[count].is_proposed = false;
        count++;
    }
    free(isr->followers);
    isr->followers = followers;
    isr->follower_count = count;
    isr->is_pending = false;
    isr->is_sent = false;
    isr->partition_epoch = partition->partition_epoch;
    if (is_new) {
        isr->epoch_start = at.end;
        isr->damage_offset = -1;
    }
    isr->epoch = partition->leader_epoch;
    return ERR_OK;
}

/* --- follower progress ------------------------------------------------------------------------ */

/* Records the new log end offset. An idle follower is not expected to fetch, so it counts as caught
 * up until the moment at which the log grows. */
static void end_take(struct cluster_isr *isr, struct cluster_moment at)
{
    for (size_t i = 0; i < isr->follower_count && at.end > isr->end; i++) {
        struct cluster_follower_state *follower = &isr->followers[i];
        if (follower->end < isr->end)
            continue;
        follower->progress_ns = at.now_ns;
        if (follower->is_idle)
            follower->caught_up_ns = at.now_ns;
    }
    isr->end = at.end;
}

/* A follower was caught up at its previous Fetch if it now fetches from the log end of that time. A
 * follower that moves back below the high watermark has lost records; the leader does not wait for
 * it. */
void cluster_isr_fetched(struct cluster_isr *isr, struct cluster_follower_state *follower,
                         int64_t offset, struct cluster_moment at)
{
    end_take(isr, at);
    if (offset >= at.end)
        follower->caught_up_ns = at.now_ns;
    else if (offset < MIN(follower->end, isr->high_watermark))
        follower->caught_up_ns = 0;
    else if (follower->last_fetch_end >= 0 && offset >= follower->last_fetch_end)
        follower->caught_up_ns = MAX(follower->caught_up_ns, follower->last_fetch_ns);
    if (offset > follower->end)
        follower->progress_ns = at.now_ns;
    follower->end = offset;
    follower->last_fetch_end = at.end;
    follower->last_fetch_ns = at.now_ns;
}

/* A condition on a follower in one log. */
typedef bool (*follower_fn)(const struct cluster_isr *isr,
                            const struct cluster_follower_state *follower, uint64_t now_ns);

static bool holds_in_all_logs(const struct cluster_isr *isr, size_t index, follower_fn condition,
                              uint64_t now_ns)
{
    const struct cluster_isr *main = main_of(isr), *side = main->side;
    return condition(main, &main->followers[index], now_ns) &&
           (!side || condition(side, &side->followers[index], now_ns));
}

/* Whether the follower has the records below the offset, as far as this leader can supply them. */
static bool has_reached(const struct cluster_isr *isr,
                        const struct cluster_follower_state *follower, int64_t offset)
{
    bool is_cut = isr->damage_offset >= isr->high_watermark;
    return follower->end >= (is_cut ? MIN(offset, isr->damage_offset) : offset);
}

static bool is_caught_up(const struct cluster_isr *isr,
                         const struct cluster_follower_state *follower, uint64_t now_ns)
{
    return has_reached(isr, follower, isr->end) ||
           (follower->caught_up_ns > 0 && now_ns - follower->caught_up_ns <= isr->lag_ns);
}

static bool has_answered(const struct cluster_isr *isr,
                         const struct cluster_follower_state *follower, uint64_t now_ns)
{
    return has_reached(isr, follower, isr->end) && follower->round == isr->round;
}

/* The opposite of stalled: the leader has not waited for the follower for stall_ns. */
static bool is_moving(const struct cluster_isr *isr, const struct cluster_follower_state *follower,
                      uint64_t now_ns)
{
    return isr->stall_ns == 0 || has_answered(isr, follower, now_ns) ||
           now_ns - follower->progress_ns <= isr->stall_ns;
}

static bool keeps_up(const struct cluster_isr *isr, const struct cluster_follower_state *follower,
                     uint64_t now_ns)
{
    return is_caught_up(isr, follower, now_ns) && is_moving(isr, follower, now_ns);
}

/* While an ISR change is pending, both the old and the new ISR count: a joining replica may already
 * be a member, and a leaving one may still be. */
static bool is_counted(const struct cluster_isr *isr, const struct cluster_follower_state *follower)
{
    return follower->is_in_sync || (isr->is_pending && follower->is_proposed);
}

bool cluster_isr_lacks_replicas(const struct cluster_isr *isr)
{
    isr = main_of(isr);
    int32_t wanted = MIN(isr->in_sync_min, (int32_t)isr->follower_count + 1);
    int32_t count = 1;
    for (size_t i = 0; i < isr->follower_count; i++)
        count += isr->followers[i].is_in_sync;
    return count < wanted;
}

/* Counts the in-sync followers that have stated in this leader epoch that they have disk space. */
static int32_t count_with_space(const struct cluster_isr *isr)
{
    int32_t count = 0;
    for (size_t i = 0; i < isr->follower_count; i++) {
        const struct cluster_follower_state *follower = &isr->followers[i];
        count += follower->is_in_sync && follower->end >= 0 && !follower->is_full;
    }
    return count;
}

/* Whether the follower's disk is full, and the partition can take records without it. */
static bool is_spared(const struct cluster_isr *isr, const struct cluster_follower_state *follower)
{
    return follower->is_full && count_with_space(isr) + !isr->is_full >= isr->in_sync_min;
}

/* The leader counts as having space, because its store refuses the records otherwise. */
bool cluster_isr_needs_full_follower(const struct cluster_isr *isr)
{
    for (size_t i = 0; i < isr->follower_count; i++)
        if (isr->followers[i].is_in_sync && isr->followers[i].is_full)
            return count_with_space(isr) + 1 < isr->in_sync_min;
    return false;
}

bool cluster_isr_can_spare_leader(const struct cluster_isr *isr)
{
    return count_with_space(isr) >= isr->in_sync_min;
}

/* A follower with a full disk copies records outside the ISR only while that is too small. */
static bool is_welcome(const struct cluster_isr *isr, const struct cluster_follower_state *member)
{
    return member->may_join && (!member->is_full || cluster_isr_lacks_replicas(isr));
}

/* Whether every replica that the controllers may elect has the records below the offset. */
static bool is_replicated(const struct cluster_isr *isr, int64_t offset)
{
    const struct cluster_isr *main = main_of(isr);
    for (size_t i = 0; i < isr->follower_count; i++) {
        const struct cluster_follower_state *member = &main->followers[i];
        bool may_be_in_sync = member->is_in_sync || (main->is_pending && member->is_proposed);
        if (may_be_in_sync && isr->followers[i].end < offset)
            return false;
    }
    return offset <= isr->end;
}

/* A replica that is about to join also holds back the high watermark; otherwise it could never
 * reach it under load. Below min.insync.replicas the high watermark does not advance, so that any
 * eligible replica can lead (KIP-966). */
bool cluster_isr_advance(struct cluster_isr *isr, struct cluster_moment at)
{
    const struct cluster_isr *main = main_of(isr);
    int64_t high_watermark = at.end;
    end_take(isr, at);
    if (cluster_isr_lacks_replicas(isr))
        return false;
    for (size_t i = 0; i < isr->follower_count; i++) {
        const struct cluster_follower_state *member = &main->followers[i];
        if (is_counted(main, member) ||
            (is_welcome(main, member) && holds_in_all_logs(isr, i, keeps_up, at.now_ns)))
            high_watermark = MIN(high_watermark, isr->followers[i].end);
    }
    if (high_watermark <= isr->high_watermark)
        return false;
    CHECK(is_replicated(isr, high_watermark)); /* invariant 10 */
    isr->high_watermark = high_watermark;
    return true;
}

bool cluster_isr_is_elsewhere(const struct cluster_isr *isr, int64_t first, int64_t next)
{
    for (size_t i = 0; i < isr->follower_count; i++) {
        const struct cluster_follower_state *follower = &isr->followers[i];
        if (follower->start < 0 ||
            (follower->end > first && follower->start < MIN(follower->end, next)))
            return true;
    }
    return false;
}

/* --- read rounds ------------------------------------------------------------------------------ */

void cluster_isr_round_begin(struct cluster_isr *side, uint64_t now_ns)
{
    for (size_t i = 0; i < side->follower_count; i++)
        if (has_answered(side, &side->followers[i], now_ns))
            side->followers[i].progress_ns = now_ns;
    /* No earlier leadership of this process has used the number. */
    side->round = MAX(side->round + 1, (int64_t)now_ns);
}

bool cluster_isr_is_confirmed(const struct cluster_isr *side)
{
    const struct cluster_isr *main = main_of(side);
    for (size_t i = 0; i < side->follower_count; i++)
        if (is_counted(main, &main->followers[i]) && side->followers[i].round != side->round)
            return false;
    return true;
}

bool cluster_isr_is_waiting(const struct cluster_isr *isr)
{
    for (size_t i = 0; i < isr->follower_count; i++)
        if (main_of(isr)->followers[i].is_in_sync && !has_answered(isr, &isr->followers[i], 0))
            return true;
    return isr->high_watermark < isr->end;
}

bool cluster_isr_is_silent(const struct cluster_isr *isr, size_t index, uint64_t since_ns)
{
    const struct cluster_follower_state *follower = &isr->followers[index];
    return follower->last_fetch_ns < since_ns &&
           (!isr->side || isr->side->followers[index].last_fetch_ns < since_ns) &&
           (!follower->is_in_sync || !holds_in_all_logs(isr, index, has_answered, 0));
}

/* --- ISR changes ------------------------------------------------------------------------------ */

/* The follower must have every record that a consumer may have read, and be caught up to the log
 * end; reaching a stalled high watermark is not enough. */
static bool is_ready(const struct cluster_isr *isr, const struct cluster_follower_state *follower,
                     uint64_t now_ns)
{
    /* A position in the side log may be that of an earlier process, whose disk is gone. */
    const struct cluster_follower_state *member = cluster_isr_follower(main_of(isr), follower->id);
    return is_welcome(isr, member) && member->broker_epoch == follower->broker_epoch &&
           follower->end >= isr->high_watermark && has_reached(isr, follower, isr->epoch_start) &&
           keeps_up(isr, follower, now_ns);
}

/* Stalled followers leave only if enough others stay. One follower at least must stay, because the
 * fault lies more likely with a leader that receives no Fetch at all. */
static bool can_drop_stalled(const struct cluster_isr *isr, uint64_t now_ns)
{
    int32_t count = 1;
    for (size_t i = 0; i < isr->follower_count; i++)
        count += isr->followers[i].is_in_sync && holds_in_all_logs(isr, i, keeps_up, now_ns);
    return count >= MAX(isr->in_sync_min, 2);
}

static bool has_committed(const struct cluster_isr *isr,
                          const struct cluster_follower_state *follower, uint64_t now_ns)
{
    return follower->end >= isr->high_watermark;
}

bool cluster_isr_propose(struct cluster_isr *isr, struct cluster_moment at)
{
    bool is_other = false;
    CHECK(!isr->main); /* invariant 16: a side log has no membership of its own */
    end_take(isr, at);
    if (isr->is_pending)
        return false;
    follower_fn stays = can_drop_stalled(isr, at.now_ns) ? keeps_up : is_caught_up;
    for (size_t i = 0; i < isr->follower_count; i++) {
        struct cluster_follower_state *follower = &isr->followers[i];
        follower->is_proposed =
            !is_spared(isr, follower) &&
            holds_in_all_logs(isr, i, follower->is_in_sync ? stays : is_ready, at.now_ns);
        /* Invariants 10 and 16: a replica joins only with the committed records of both logs. */
        CHECK(follower->is_in_sync || !follower->is_proposed ||
              holds_in_all_logs(isr, i, has_committed, at.now_ns));
        is_other |= follower->is_proposed != follower->is_in_sync;
    }
    isr->is_pending = is_other;
    isr->is_sent = false;
    return is_other;
}

void cluster_isr_resolve(struct cluster_isr *isr, enum cluster_isr_outcome outcome,
                         const int32_t *in_sync, size_t in_sync_count, int32_t partition_epoch)
{
    isr->is_sent = outcome == CLUSTER_ISR_OUTCOME_WAIT;
    if (outcome == CLUSTER_ISR_OUTCOME_WAIT || outcome == CLUSTER_ISR_OUTCOME_AGAIN)
        return;
    isr->is_pending = false;
    if (outcome != CLUSTER_ISR_OUTCOME_DONE || partition_epoch < isr->partition_epoch)
        return;
    isr->partition_epoch = partition_epoch;
    for (size_t i = 0; i < isr->follower_count; i++)
        isr->followers[i].is_in_sync = lists(in_sync, in_sync_count, isr->followers[i].id);
}
