// Serves the replicas that this node leads as partitions; delays appends until they replicate.
// SPDX-License-Identifier: Apache-2.0
#include "broker/lead.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/keeper.h"
#include "broker/lead_state.h"

#define TRIM_LOOK_NS UINT64_C(250000000) /* polls, since a lagging follower may get fenced */

static struct broker_lead *of(struct broker_keeper *keeper)
{
    return CONTAINER_OF(keeper, struct broker_lead, keeper);
}

static struct core *core_of(const struct broker_lead *lead)
{
    return reactor_core(lead->broker->reactor, 0);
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
static void timer_set(struct broker_lead *lead, uint64_t deadline_ns)
{
    if (core_timer_is_set(&lead->timer) && lead->deadline_ns <= deadline_ns)
        return;
    lead->deadline_ns = deadline_ns;
    core_timer_set(core_of(lead), &lead->timer, deadline_ns);
}

/* If too few replicas are in sync now, the append fails: it is written but may still be lost. An
 * internal append succeeds as soon as all in-sync replicas have it. */
static enum err append_verdict(const struct broker_lead *lead, struct broker_append *append,
                               enum err err)
{
    if (!cluster_lead_lacks_replicas(lead->replica->isr) || (append->internal && !err))
        return err;
    append->lacks_replicas = true;
    return ERR_LIMIT;
}

/* Completes the appends below the high watermark. The list is in log order. */
static void waiting_look(struct broker_lead *lead)
{
    struct list *node;
    while ((node = list_first(&lead->waiting))) {
        struct broker_append *append = append_of(node);
        if (append_end(append) > lead->partition->high)
            return;
        list_remove(node);
        broker_call_finish(core_of(lead), &append->call, append_verdict(lead, append, ERR_OK));
    }
}

/* Fails the appends that have timed out. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct broker_lead *lead = CONTAINER_OF(timer, struct broker_lead, timer);
    uint64_t now_ns = core_now_ns(core), next_ns = UINT64_MAX;
    list_for_each_safe (node, following, &lead->waiting) {
        struct broker_append *append = append_of(node);
        if (append->deadline_ns > now_ns) {
            next_ns = MIN(next_ns, append->deadline_ns);
            continue;
        }
        list_remove(node);
        broker_call_finish(core, &append->call, append_verdict(lead, append, ERR_TIMEOUT));
    }
    if (next_ns < UINT64_MAX)
        timer_set(lead, next_ns);
}

/* --- trims waiting for replication ------------------------------------------------------------ */

static struct broker_trim *trim_of(struct list *node)
{
    return CONTAINER_OF(LIST_ENTRY(node, struct broker_call, node), struct broker_trim, call);
}

/* Completes the trims that all live replicas have applied, and fails any that have timed out. */
static void trims_look(struct broker_lead *lead)
{
    if (list_empty(&lead->trims))
        return;
    struct core *core = core_of(lead);
    int64_t low = cluster_leads_low(lead->replica);
    uint64_t now_ns = core_now_ns(core), next_ns = now_ns + TRIM_LOOK_NS;
    list_for_each_safe (node, following, &lead->trims) {
        struct broker_trim *trim = trim_of(node);
        if (low < trim->offset && now_ns < trim->deadline_ns) {
            next_ns = MIN(next_ns, trim->deadline_ns);
            continue;
        }
        list_remove(node);
        trim->log_start = low;
        broker_call_finish(core, &trim->call, low < trim->offset ? ERR_TIMEOUT : ERR_OK);
    }
    if (!list_empty(&lead->trims))
        core_timer_set(core, &lead->trim_timer, next_ns);
}

static void trim_timer_run(struct core *core, struct core_timer *timer)
{
    trims_look(CONTAINER_OF(timer, struct broker_lead, trim_timer));
}

/* --- the replication interface ---------------------------------------------------------------- */

/* acks=all needs no lease: a deposed leader cannot complete such an append. */
static enum err keeper_admit(struct broker_keeper *keeper, struct broker_append *append)
{
    const struct cluster_replica *replica = of(keeper)->replica;
    if (!append->wants_all)
        return cluster_leads_is_sure(replica) ? ERR_OK : ERR_MOVED;
    if (!cluster_lead_lacks_replicas(replica->isr))
        return ERR_OK;
    append->lacks_replicas = true;
    diag_set(&append->call.diag, "fewer replicas are in sync than min.insync.replicas");
    return ERR_LIMIT;
}

static void keeper_appended(struct broker_keeper *keeper, const struct broker_append *append)
{
}

static void keeper_visible(struct broker_keeper *keeper, int64_t next)
{
    cluster_leads_grown(of(keeper)->replica);
}

static void keeper_trimmed(struct broker_keeper *keeper, int64_t start)
{
    keeper->version++;
    broker_watch_wake(core_of(of(keeper)), of(keeper)->partition);
}

static void keeper_closed(struct broker_keeper *keeper)
{
    struct broker_lead *lead = of(keeper);
    struct list *node;
    core_timer_cancel(core_of(lead), &lead->timer);
    while ((node = list_pop_front(&lead->waiting)))
        broker_call_finish(core_of(lead), &append_of(node)->call, ERR_MOVED);
    core_timer_cancel(core_of(lead), &lead->trim_timer);
    while ((node = list_pop_front(&lead->trims)))
        broker_call_finish(core_of(lead), &trim_of(node)->call, ERR_MOVED);
}

static bool keeper_hold(struct broker_keeper *keeper, struct broker_append *append)
{
    struct broker_lead *lead = of(keeper);
    if (append_end(append) <= lead->partition->high)
        return false;
    append->deadline_ns = core_now_ns(core_of(lead)) + append->wait_ns;
    list_push_back(&lead->waiting, &append->call.node);
    timer_set(lead, append->deadline_ns);
    return true;
}

static void keeper_hold_trim(struct broker_keeper *keeper, struct broker_trim *trim)
{
    struct broker_lead *lead = of(keeper);
    trim->deadline_ns = core_now_ns(core_of(lead)) + trim->wait_ns;
    list_push_back(&lead->trims, &trim->call.node);
    trims_look(lead);
}

/* Only an in-sync follower may be marked idle: any other needs its fetches to rejoin the ISR. */
static enum err keeper_fetched(struct broker_keeper *keeper, struct broker_read *read)
{
    struct broker_lead *lead = of(keeper);
    const struct cluster_lead *state = lead->replica->isr;
    struct cluster_span has = {read->replica_start, read->offset};
    enum err err =
        cluster_leads_fetched(lead->replica, read->replica->id, read->replica->epoch, has);
    if (err)
        return err;
    trims_look(lead);
    struct cluster_peer *peer = cluster_lead_peer(state, read->replica->id);
    peer->is_resting = peer->is_in_sync && read->offset == state->high &&
                       read->offset == store_log_durable(lead->partition->log);
    if (peer->is_resting)
        read->version = keeper->version;
    return ERR_OK;
}

/* ERR_MOVED makes a client look up the leader again, which is about to change. */
static enum err keeper_damaged(struct broker_keeper *keeper, const struct broker_read *read)
{
    struct cluster_span damage = {read->offset, read->store.offset_next};
    bool is_replica = read->replica && read->replica != &broker_cluster_self;
    if (cluster_leads_may_skip(of(keeper)->replica, damage, is_replica))
        return ERR_CORRUPT;
    return is_replica ? ERR_IO : ERR_MOVED;
}

static const struct broker_keeper_ops keeper_ops = {
    .admit = keeper_admit,
    .appended = keeper_appended,
    .visible = keeper_visible,
    .trimmed = keeper_trimmed,
    .closed = keeper_closed,
    .hold = keeper_hold,
    .fetched = keeper_fetched,
    .damaged = keeper_damaged,
    .hold_trim = keeper_hold_trim,
};

/* --- gaining and losing leadership ------------------------------------------------------------ */

static void *lead_begin(void *arg, struct cluster_replica *replica)
{
    struct broker *broker = arg;
    struct core *core = reactor_core(broker->reactor, 0);
    struct broker_lead *lead = calloc(1, sizeof(*lead));
    struct topic_settings *settings = broker_topic_config_new(broker_core(core)->settings);
    if (settings) /* delete nothing until broker_cluster_told() applies the topic's settings */
        settings->log.retain = settings->log.compact = settings->log.async = false;
    if (lead && settings)
        lead->partition = broker_partition_lend(broker, &replica->key, settings, replica->log);
    broker_topic_config_unref(settings);
    if (!lead || !lead->partition) {
        free(lead);
        return NULL;
    }
    lead->keeper = (struct broker_keeper){.ops = &keeper_ops, .version = 1};
    lead->broker = broker;
    lead->replica = replica;
    list_init(&lead->waiting);
    list_init(&lead->trims);
    core_timer_init(&lead->timer, timer_run);
    core_timer_init(&lead->trim_timer, trim_timer_run);
    list_push_back(&broker->leads, &lead->node);
    lead->partition->lead = lead;
    lead->partition->keeper = &lead->keeper;
    lead->partition->high = replica->isr->high;
    atomic_store_explicit(&lead->partition->epoch, replica->isr->epoch, memory_order_relaxed);
    broker_cluster_led(broker, &replica->key.topic);
    return lead;
}

static void lead_end(void *arg, void *holder)
{
    const struct broker_lead *lead = holder;
    broker_cluster_led(lead->broker, &lead->partition->topic_id);
    broker_partition_close(core_of(lead), lead->partition);
}

static void lead_moved(void *arg, void *holder)
{
    struct broker_lead *lead = holder;
    struct broker_partition *partition = lead->partition;
    partition->high = lead->replica->isr->high;
    atomic_store_explicit(&partition->epoch, lead->replica->isr->epoch, memory_order_relaxed);
    /* The partition epoch grows with each change of the leader or of the replicas. */
    lead->keeper.version += lead->partition_epoch != lead->replica->isr->partition_epoch;
    lead->partition_epoch = lead->replica->isr->partition_epoch;
    broker_watch_wake(core_of(lead), partition);
    waiting_look(lead);
}

bool broker_lead_is_sure(const struct broker_lead *lead)
{
    return cluster_leads_is_sure(lead->replica);
}

bool broker_lead_is_behind(const struct broker_lead *lead)
{
    const struct cluster_lead *state = lead->replica->isr;
    return state->high < state->epoch_start;
}

void broker_lead_return(struct broker_partition *partition, bool is_stopped)
{
    struct broker_lead *lead = partition->lead;
    store_log_events_set(partition->log, NULL, NULL);
    if (is_stopped)
        cluster_replicas_drop(lead->replica);
    else
        cluster_replicas_return(lead->replica);
    partition->lead = NULL;
    core_timer_cancel(core_of(lead), &lead->timer); /* appends may still be waiting at shutdown */
    core_timer_cancel(core_of(lead), &lead->trim_timer);
    list_remove(&lead->node);
    free(lead);
}

const struct cluster_leads_ops broker_lead_ops = {
    .begin = lead_begin, .end = lead_end, .moved = lead_moved, .told = broker_cluster_told};

void broker_lead_close(struct broker *broker)
{
    struct list *node;
    while ((node = list_first(&broker->leads)))
        broker_partition_drop(LIST_ENTRY(node, struct broker_lead, node)->partition);
}
