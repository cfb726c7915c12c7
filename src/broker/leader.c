// Serves the replicas that this node leads as partitions; delays appends until they replicate.
// SPDX-License-Identifier: Apache-2.0
#include "broker/leader.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/leader_state.h"
#include "broker/loss.h"
#include "cluster/replication/offer.h"
#include "cluster/replication/repairs.h"
#include "cluster/replication/reserve.h"
#include "store/log/store_remote.h"

/* Interval for rechecking a trim: it also completes if a lagging follower is fenced. */
#define TRIM_POLL_NS UINT64_C(250000000)

static struct broker_leader *leader_of(struct broker_replication *replication)
{
    return CONTAINER_OF(replication, struct broker_leader, replication);
}

/* --- appends waiting for replication ---------------------------------------------------------- */

static struct broker_append *append_of(struct list *node)
{
    return CONTAINER_OF(LIST_ENTRY(node, struct broker_call, node), struct broker_append, call);
}

static int64_t append_end(const struct broker_append *append)
{
    return append->base_offset + append->store.header.last_offset_delta + 1;
}

/* The timer is set to the earliest deadline of any waiting append. */
static void timer_set(struct broker_leader *leader, uint64_t deadline_ns)
{
    if (core_timer_is_set(&leader->timer) && leader->deadline_ns <= deadline_ns)
        return;
    leader->deadline_ns = deadline_ns;
    core_timer_set(leader->core, &leader->timer, deadline_ns);
}

static bool overlaps(const struct broker_append *append, struct cluster_span span)
{
    return append->base_offset < span.next && append_end(append) > span.first;
}

/* A producer's retry can be the duplicate of a batch that the followers have skipped, also under an
 * earlier leadership of this replica. A stream would take the failure of a new batch for its
 * removal from the log, so it gets no error. */
static bool is_skipped(const struct broker_leader *leader, const struct broker_append *append)
{
    const struct cluster_replica *replica = leader->replica;
    bool is_retry = append->store.result == ERR_DUPLICATE;
    if (is_retry && !replica->mark.is_unreadable && overlaps(append, cluster_marks_damage(replica)))
        return true;
    return (is_retry || !replica->partner) &&
           overlaps(append, (struct cluster_span){leader->skipped_first, leader->skipped_next});
}

/* If too few replicas are in sync now, the append fails: it is written but may still be lost. An
 * append of the server's own succeeds as soon as all in-sync replicas have it. */
static enum err append_result(const struct broker_leader *leader, struct broker_append *append,
                              enum err err)
{
    if (is_skipped(leader, append))
        return ERR_IO;
    if (!cluster_isr_lacks_replicas(leader->replica->isr) ||
        (broker_origin_rules(append->origin)->survives_small_isr && !err))
        return err;
    append->lacks_replicas = true;
    return ERR_LIMIT;
}

/* Completes the appends below the high watermark. The list is in log order. */
static void waiting_complete(struct broker_leader *leader)
{
    struct list *node;
    while ((node = list_first(&leader->waiting))) {
        struct broker_append *append = append_of(node);
        if (append_end(append) > leader->partition->high_watermark)
            return;
        list_remove(node);
        broker_call_finish(leader->core, &append->call, append_result(leader, append, ERR_OK));
    }
}

/* Fails the appends that have timed out. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct broker_leader *leader = CONTAINER_OF(timer, struct broker_leader, timer);
    uint64_t now_ns = core_now_ns(core), next_ns = UINT64_MAX;
    list_for_each_safe (node, following, &leader->waiting) {
        struct broker_append *append = append_of(node);
        if (append->deadline_ns > now_ns) {
            next_ns = MIN(next_ns, append->deadline_ns);
            continue;
        }
        list_remove(node);
        broker_call_finish(core, &append->call, append_result(leader, append, ERR_TIMEOUT));
    }
    if (next_ns < UINT64_MAX)
        timer_set(leader, next_ns);
}

/* --- trims waiting for replication ------------------------------------------------------------ */

static struct broker_trim *trim_of(struct list *node)
{
    return CONTAINER_OF(LIST_ENTRY(node, struct broker_call, node), struct broker_trim, call);
}

/* Completes the trims that all live replicas have applied, and fails any that have timed out. */
static void trims_complete(struct broker_leader *leader)
{
    if (list_empty(&leader->trims))
        return;
    struct core *core = leader->core;
    int64_t low = cluster_leaders_low_watermark(leader->replica);
    uint64_t now_ns = core_now_ns(core), next_ns = now_ns + TRIM_POLL_NS;
    list_for_each_safe (node, following, &leader->trims) {
        struct broker_trim *trim = trim_of(node);
        if (low < trim->offset && now_ns < trim->deadline_ns) {
            next_ns = MIN(next_ns, trim->deadline_ns);
            continue;
        }
        list_remove(node);
        trim->log_start = low;
        broker_call_finish(core, &trim->call, low < trim->offset ? ERR_TIMEOUT : ERR_OK);
    }
    if (!list_empty(&leader->trims))
        core_timer_set(core, &leader->trim_timer, next_ns);
}

static void trim_timer_run(struct core *core, struct core_timer *timer)
{
    trims_complete(CONTAINER_OF(timer, struct broker_leader, trim_timer));
}

/* --- the replication interface ---------------------------------------------------------------- */

/* A placed batch gets this leader's epoch, by which the replicas find where their logs diverge. The
 * batches of a side log are placed at its end, so that they may be larger than a segment. */
static void placed_stamp(const struct cluster_replica *replica, struct store_append *append)
{
    if (cluster_replicas_is_side(replica))
        append->header.base_offset = store_log_end(replica->log);
    append->header.leader_epoch = replica->isr->epoch;
    append->owns_gap = true;
    batch_stamp(append->batch.buf->data + append->batch.offset, append->header.base_offset,
                replica->isr->epoch);
}

/* An append with acks=all needs no lease, because a deposed leader cannot complete it. */
static enum err replication_admit(struct broker_replication *replication,
                                  struct broker_append *append)
{
    const struct cluster_replica *replica = leader_of(replication)->replica;
    const struct broker_partition *partition = leader_of(replication)->partition;
    const struct broker_origin_rules *rules = broker_origin_rules(append->origin);
    /* Invariants 9 and 16 of replication: the log is served, and no client writes to a side log. */
    CHECK(!replica->is_read && !replica->truncation.done);
    CHECK(!cluster_replicas_is_side(replica) || append->origin == BROKER_ORIGIN_COPY);
    if (cluster_offer_is_broken(replica))
        return ERR_MOVED;
    if (replica->partner && !partition->hook && !rules->skips_hook)
        return ERR_BUSY; /* a stream's rules apply to every batch */
    if (!cluster_reserve_admits(replica, &append->store)) {
        diag_set(&append->call.diag, "the disks of too many replicas are full");
        return ERR_DISK_FULL;
    }
    if (rules->keeps_offsets)
        placed_stamp(replica, &append->store);
    append->acks_all |= rules->always_replicates;
    if (!append->acks_all)
        return cluster_leaders_has_lease(replica) ? ERR_OK : ERR_MOVED;
    if (!cluster_isr_lacks_replicas(replica->isr))
        return ERR_OK;
    append->lacks_replicas = true;
    diag_set(&append->call.diag, "fewer replicas are in sync than min.insync.replicas");
    return ERR_LIMIT;
}

static void replication_appended(struct broker_replication *replication)
{
    struct broker_leader *leader = leader_of(replication);
    if (cluster_offer_extend(leader->replica))
        broker_watch_wake(leader->core, leader->partition);
}

static void replication_durable(struct broker_replication *replication)
{
    cluster_leaders_grown(leader_of(replication)->replica);
}

static void replication_trimmed(struct broker_replication *replication)
{
    replication->version++;
    cluster_replicas_stream_changed(leader_of(replication)->replica);
    broker_watch_wake(leader_of(replication)->core, leader_of(replication)->partition);
}

static void replication_closed(struct broker_replication *replication)
{
    struct broker_leader *leader = leader_of(replication);
    struct list *node;
    core_timer_cancel(leader->core, &leader->timer);
    while ((node = list_pop_front(&leader->waiting)))
        broker_call_finish(leader->core, &append_of(node)->call, ERR_MOVED);
    core_timer_cancel(leader->core, &leader->trim_timer);
    while ((node = list_pop_front(&leader->trims)))
        broker_call_finish(leader->core, &trim_of(node)->call, ERR_MOVED);
    broker_rounds_fail(leader, ERR_MOVED);
}

static bool replication_hold(struct broker_replication *replication, struct broker_append *append)
{
    struct broker_leader *leader = leader_of(replication);
    if (is_skipped(leader, append)) {
        broker_call_finish(leader->core, &append->call, ERR_IO);
        return true;
    }
    if (append_end(append) <= leader->partition->high_watermark)
        return false;
    bool is_patient =
        broker_origin_rules(append->origin)->always_replicates && append->wait_ns == 0;
    append->deadline_ns = is_patient ? UINT64_MAX : core_now_ns(leader->core) + append->wait_ns;
    list_push_back(&leader->waiting, &append->call.node);
    if (!is_patient)
        timer_set(leader, append->deadline_ns);
    return true;
}

static void replication_hold_trim(struct broker_replication *replication, struct broker_trim *trim)
{
    struct broker_leader *leader = leader_of(replication);
    trim->deadline_ns = core_now_ns(leader->core) + trim->wait_ns;
    list_push_back(&leader->trims, &trim->call.node);
    trims_complete(leader);
}

/* Only an in-sync follower may be marked idle: any other needs its fetches to rejoin the ISR. */
static enum err replication_fetched(struct broker_replication *replication,
                                    struct broker_read *read)
{
    struct broker_leader *leader = leader_of(replication);
    const struct cluster_isr *state = leader->replica->isr;
    struct cluster_span has = {read->replica_start, read->offset};
    enum err err = cluster_leaders_fetched(leader->replica, read->replica->id, read->replica->epoch,
                                           has, read->replica->is_disk_full);
    if (err)
        return err;
    cluster_purges_delay(leader->replica);
    trims_complete(leader);
    struct cluster_follower_state *follower = cluster_isr_follower(state, read->replica->id);
    follower->round = read->replica_round;
    broker_rounds_check(leader);
    leader->is_round_announced = true;
    follower->is_idle = cluster_isr_has(state, follower->id) && follower->round == state->round &&
                        read->offset == state->high_watermark &&
                        read->offset == cluster_offer_limit(leader->replica);
    read->is_idle = follower->is_idle;
    read->version = replication->version;
    read->round = state->round;
    return ERR_OK;
}

static struct cluster_throttle *replication_throttle(struct broker_replication *replication,
                                                     const struct broker_read *read)
{
    const struct cluster_replica *replica = leader_of(replication)->replica;
    if (!replica->leader_throttle || read->offset >= read->high_watermark)
        return NULL;
    const struct cluster_follower_state *follower =
        cluster_isr_follower(replica->isr, read->replica->id);
    return follower && !cluster_isr_has(replica->isr, follower->id) ? replica->leader_throttle
                                                                    : NULL;
}

/* A follower that skips records has no damage, so as a leader it would hide their loss. */
static bool follower_must_wait(const struct broker_leader *leader, struct cluster_span damage)
{
    const struct broker_partition *partition = leader->partition;
    const struct broker_loss loss = {
        partition->topic_id, (int32_t)partition->index, {damage.first, damage.next}};
    if (damage.first >= partition->high_watermark || cluster_replicas_is_side(leader->replica) ||
        broker_loss_skip_end(leader->core, &loss) == damage.next)
        return false;
    broker_loss_report(leader->core, &loss);
    return true;
}

/* Decides whether damaged records are lost. If not, a client gets ERR_MOVED, so that it looks up
 * the leader again; the leader is about to change. */
static enum err replication_damaged(struct broker_replication *replication,
                                    const struct broker_read *read)
{
    struct broker_leader *leader = leader_of(replication);
    struct cluster_span damage = {read->offset, read->store.offset_next};
    bool is_replica = read->replica && read->replica != &broker_cluster_self;
    if (!cluster_repairs_may_skip(leader->replica, damage, is_replica))
        return is_replica ? ERR_IO : ERR_MOVED;
    if (is_replica && follower_must_wait(leader, damage))
        return ERR_IO;
    if (damage.next > leader->partition->high_watermark) {
        if (is_replica && !cluster_marks_damage_keep(leader->replica, damage))
            return ERR_IO; /* is_skipped() needs the damage after a restart, too */
        bool is_first = leader->skipped_next == 0;
        leader->skipped_first = is_first ? damage.first : MIN(leader->skipped_first, damage.first);
        leader->skipped_next = MAX(leader->skipped_next, damage.next);
    }
    return ERR_CORRUPT;
}

static const struct broker_replication_ops replication_ops = {
    .admit = replication_admit,
    .appended = replication_appended,
    .durable = replication_durable,
    .trimmed = replication_trimmed,
    .closed = replication_closed,
    .hold = replication_hold,
    .fetched = replication_fetched,
    .throttle = replication_throttle,
    .damaged = replication_damaged,
    .hold_trim = replication_hold_trim,
};

/* --- gaining and losing leadership ------------------------------------------------------------ */

static void *leader_begin(struct core *core, struct cluster_replica *replica)
{
    struct broker_led *led = malloc(sizeof(*led));
    struct broker_leader *leader = calloc(1, sizeof(*leader));
    struct topic_settings *settings = broker_topic_config_new(broker_core(core)->settings);
    if (settings) /* delete nothing until broker_cluster_update() applies the topic's settings */
        settings->log.retain = settings->log.compact = settings->log.async = false;
    if (leader && led && settings)
        leader->partition = broker_partition_lend(core, &replica->key, settings, replica->log);
    broker_topic_config_unref(settings);
    if (!leader || !leader->partition) {
        free(leader);
        free(led);
        return NULL;
    }
    leader->replication = (struct broker_replication){.ops = &replication_ops, .version = 1};
    leader->core = core;
    leader->led = led;
    leader->replica = replica;
    list_init(&leader->waiting);
    list_init(&leader->trims);
    core_timer_init(&leader->timer, timer_run);
    core_timer_init(&leader->trim_timer, trim_timer_run);
    broker_rounds_init(leader);
    list_push_back(&broker_core(core)->leaders, &leader->node);
    leader->partition->is_stream = replica->partner != NULL;
    if (!replica->partner)
        store_log_config_set(replica->log, &leader->partition->settings->log);
    store_remote_lead_set(replica->log, true);
    cluster_purges_lead(replica);
    leader->partition->leader = leader;
    leader->partition->replication = &leader->replication;
    leader->partition->high_watermark = replica->isr->high_watermark;
    atomic_store_explicit(&leader->partition->epoch, replica->isr->epoch, memory_order_relaxed);
    broker_led_begin(core, led, leader->partition);
    return leader;
}

static void leader_end(void *holder)
{
    const struct broker_leader *leader = holder;
    broker_led_end(leader->core, leader->led);
    if (leader->partition->is_stream)
        broker_stream_deposed(leader->core, &leader->partition->topic_id);
    broker_partition_close(leader->core, leader->partition);
}

static void leader_changed(void *holder)
{
    struct broker_leader *leader = holder;
    struct broker_partition *partition = leader->partition;
    atomic_store_explicit(&partition->epoch, leader->replica->isr->epoch, memory_order_relaxed);
    partition->is_stream |= leader->replica->partner != NULL;
    /* The partition epoch grows with each change of the leader or of the replicas. */
    leader->replication.version += leader->partition_epoch != leader->replica->isr->partition_epoch;
    leader->partition_epoch = leader->replica->isr->partition_epoch;
    /* Consumers on the followers wait for a new high watermark. */
    leader->replication.version += partition->broker->has_selector && !partition->is_stream &&
                                   leader->replica->isr->high_watermark > partition->high_watermark;
    /* Invariant 28 of replication: consumers have read up to the old high watermark. */
    CHECK(leader->replica->isr->high_watermark >= partition->high_watermark);
    broker_partition_high_watermark_set(partition, leader->replica->isr->high_watermark);
    waiting_complete(leader);
    broker_rounds_check(leader);
    cluster_replicas_stream_changed(leader->replica);
}

bool broker_leader_has_lease(const struct broker_leader *leader)
{
    return cluster_leaders_has_lease(leader->replica);
}

int64_t broker_leader_offered(const struct broker_leader *leader)
{
    return cluster_offer_limit(leader->replica);
}

bool broker_leader_has_lost_records(const struct broker_leader *leader)
{
    return cluster_offer_is_broken(leader->replica);
}

bool broker_leader_is_behind(const struct broker_leader *leader)
{
    const struct cluster_isr *state = leader->replica->isr;
    return state->high_watermark < state->epoch_start;
}

bool broker_leader_is_established(const struct broker_partition *partition)
{
    return partition->leader && !broker_partition_is_gone(partition) &&
           broker_leader_has_lease(partition->leader) &&
           !broker_leader_is_behind(partition->leader);
}

bool broker_leader_is_certain(const struct broker_partition *partition)
{
    return partition->leader ? broker_leader_is_established(partition)
                             : !broker_partition_is_gone(partition);
}

void broker_leader_return(struct broker_partition *partition, bool is_stopped)
{
    struct broker_leader *leader = partition->leader;
    store_log_events_set(partition->log, NULL, NULL);
    store_remote_lead_set(partition->log, false);
    store_replica_purges_delay(partition->log, 0);
    if (is_stopped)
        cluster_replicas_drop(leader->replica);
    else
        cluster_replicas_return(leader->replica);
    partition->leader = NULL;
    core_timer_cancel(leader->core, &leader->timer); /* appends may still be waiting at shutdown */
    core_timer_cancel(leader->core, &leader->trim_timer);
    core_timer_cancel(leader->core, &leader->round_timer);
    list_remove(&leader->node);
    free(leader);
}

const struct cluster_leaders_ops broker_leader_ops = {.begin = leader_begin,
                                                      .end = leader_end,
                                                      .moved = leader_changed,
                                                      .updated = broker_cluster_update};

void broker_leader_close(struct core *core)
{
    struct list *node;
    while ((node = list_first(&broker_core(core)->leaders)))
        broker_partition_drop(LIST_ENTRY(node, struct broker_leader, node)->partition);
}
