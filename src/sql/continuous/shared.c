// Tracks the cluster's topic __queries, and applies its records to this node's catalogue.
// SPDX-License-Identifier: Apache-2.0
//
// The topic is polled, because a long poll would delay the node's other reads from its leader.
#include "sql/continuous/shared.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/table.h"
#include "lib/base/point.h"
#include "sql/continuous/change.h"
#include "sql/continuous/letters.h"
#include "sql/continuous/task.h"

#define POLL_NS  UINT64_C(250000000)
#define HURRY_NS UINT64_C(5000000)
#define LEASE_NS (20 * POLL_NS) /* see letters.c */

struct pending_record {
    struct list node;
    int64_t offset;
    struct slice key;
    struct slice value;
    uint8_t bytes[];
};

const struct broker_topic *continuous_shared_topic(const struct continuous_shared *shared)
{
    return broker_topic_find(shared->continuous->core, BROKER_SCOPE_CLUSTER,
                             SLICE_LITERAL(CONTINUOUS_TOPIC));
}

/* --- pending records -------------------------------------------------------------------------- */

static enum err pending_add(struct continuous_shared *shared, int64_t offset, struct slice key,
                            struct slice value)
{
    struct pending_record *record = malloc(sizeof(*record) + key.size + value.size);
    if (!record)
        return ERR_NO_MEMORY;
    record->offset = offset;
    record->key = slice_make(memcpy(record->bytes, key.data, key.size), key.size);
    record->value = value;
    if (value.data)
        record->value.data = memcpy(record->bytes + key.size, value.data, value.size);
    list_push_back(&shared->pending, &record->node);
    return ERR_OK;
}

static void pending_free(struct pending_record *record)
{
    list_remove(&record->node);
    free(record);
}

static struct pending_record *first_definition(const struct continuous_shared *shared)
{
    list_for_each (node, &shared->pending) {
        struct pending_record *record = LIST_ENTRY(node, struct pending_record, node);
        if (record->key.data[0] != CONTINUOUS_SHARED_KEY_STATUS)
            return record;
    }
    return NULL;
}

int64_t continuous_shared_first(const struct continuous_shared *shared)
{
    const struct pending_record *record = first_definition(shared);
    return record ? record->offset : INT64_MAX;
}

void continuous_shared_skip(struct continuous_shared *shared)
{
    pending_free(first_definition(shared));
}

/* --- reading ---------------------------------------------------------------------------------- */

static void read_in(struct continuous_shared *shared, uint64_t delay_ns)
{
    struct core *core = shared->continuous->core;
    if (!shared->tracker.is_busy && !shared->continuous->is_stopping)
        core_timer_set(core, &shared->timer, core_now_ns(core) + delay_ns);
}

void continuous_shared_hurry(struct continuous_shared *shared)
{
    read_in(shared, 0);
}

void continuous_shared_sync(struct continuous_shared *shared)
{
    shared->sync_wanted++;
    read_in(shared, 0);
}

bool continuous_shared_is_synced(const struct continuous_shared *shared)
{
    return !shared || (shared->sync_ended == shared->sync_wanted && !shared->continuous->load_err &&
                       !first_definition(shared));
}

/* Returns -1 while the metadata lacks the topic. */
static int32_t leader_epoch(const struct continuous_shared *shared)
{
    const struct broker_topic *topic = continuous_shared_topic(shared);
    struct broker_routed_nodes nodes;
    struct arena arena;
    arena_init(&arena, 0);
    bool is_found =
        topic && broker_routed_nodes(shared->continuous->core, topic, 0, &arena, &nodes);
    arena_deinit(&arena);
    return is_found ? nodes.leader_epoch : -1;
}

static void sync_end(struct continuous_shared *shared, enum err err)
{
    shared->sync_ended = shared->sync_begun;
    shared->continuous->load_err = err == ERR_LOADING ? ERR_AGAIN : err;
}

static enum err record_take(struct broker_tracker *tracker,
                            const struct broker_tracker_record *record)
{
    struct continuous_shared *shared = CONTAINER_OF(tracker, struct continuous_shared, tracker);
    return record->key.size > 0 ? pending_add(shared, record->offset, record->key, record->value)
                                : ERR_OK;
}

static void step_done(struct broker_tracker *tracker, enum err err)
{
    struct continuous_shared *shared = CONTAINER_OF(tracker, struct continuous_shared, tracker);
    /* An empty answer below the limit means that compaction has left only gaps. */
    if (!err && tracker->is_empty)
        tracker->offset = MAX(tracker->offset, tracker->limit);
    bool has_more = tracker->offset < tracker->limit;
    if (!err && shared->asked_epoch >= 0)
        shared->sure_epoch = shared->asked_epoch;
    if (!err && !has_more && tracker->is_whole && leader_epoch(shared) == shared->sure_epoch)
        shared->reached_ns = shared->read_ns;
    if (shared->sync_ended != shared->sync_begun && (err || tracker->offset >= tracker->end)) {
        shared->needs_sweep |= !err && !shared->is_loaded;
        shared->is_loaded |= !err;
        sync_end(shared, err);
    }
    bool is_awaited = shared->sync_ended != shared->sync_wanted || shared->proposal.is_waiting ||
                      !list_empty(&shared->continuous->answers);
    uint64_t poll_ns =
        FAULT_POINT("continuous: a node reads the definitions late") ? 8 * POLL_NS : POLL_NS;
    read_in(shared, err ? POLL_NS : has_more ? 0 : is_awaited ? HURRY_NS : poll_ns);
    continuous_propose_resume(shared);
    continuous_proceed(shared->continuous);
}

/* If the topic was deleted and created again, the definitions of the old one no longer apply. */
static enum err topic_adopt(struct continuous_shared *shared, const struct broker_topic *topic)
{
    list_for_each_safe (node, following, &shared->pending)
        pending_free(LIST_ENTRY(node, struct pending_record, node));
    list_for_each (node, &shared->continuous->queries)
        if (pending_add(shared, -1, LIST_ENTRY(node, struct continuous_query, node)->key,
                        SLICE_NULL))
            return ERR_NO_MEMORY;
    shared->topic_id = topic->id;
    broker_tracker_restart(&shared->tracker);
    shared->is_loaded = false;
    shared->sync_wanted++;
    shared->sync_ended = shared->sync_begun;
    return ERR_OK;
}

static void read_run(struct core *core, struct core_timer *timer)
{
    struct continuous_shared *shared = CONTAINER_OF(timer, struct continuous_shared, timer);
    /* Until the registry is loaded, a stream would be taken for an ordinary topic. */
    bool is_known = broker_cluster_is_known(core) && broker_table_has_shared(core);
    const struct broker_topic *topic = is_known ? continuous_shared_topic(shared) : NULL;
    if (!topic) { /* the topic listener requests a sync when it appears */
        shared->sync_begun = shared->sync_wanted;
        sync_end(shared, is_known ? ERR_OK : ERR_AGAIN);
        if (shared->continuous->load_err || shared->proposal.is_waiting)
            read_in(shared, POLL_NS);
        continuous_propose_resume(shared);
        continuous_proceed(shared->continuous);
        return;
    }
    if (!uuid_equal(&topic->id, &shared->topic_id) && topic_adopt(shared, topic)) {
        read_in(shared, POLL_NS);
        return;
    }
    bool is_idle = shared->sync_ended == shared->sync_begun;
    if (is_idle && shared->continuous->load_err && shared->sync_wanted == shared->sync_begun)
        shared->sync_wanted++;
    /* A new leader serves reads up to a high watermark that may be too low, but it reports the end
     * only once it knows which records are committed. */
    int32_t epoch = leader_epoch(shared);
    bool has_new_leader = epoch >= 0 && epoch != shared->sure_epoch;
    if (is_idle && (shared->sync_wanted != shared->sync_begun || has_new_leader)) {
        shared->sync_begun = shared->sync_wanted;
        shared->asked_epoch = epoch;
        broker_tracker_find_end(&shared->tracker, topic);
    } else {
        shared->asked_epoch = -1;
        shared->read_ns = core_now_ns(core);
        broker_tracker_read(&shared->tracker, topic);
    }
}

/* A new definition may have other tasks and another plan. It may also be the RESUME that a webhook
 * sink, which has one task, has asked for. Without memory the sink only asks again. */
static void tasks_forget(struct continuous_query *query)
{
    enum continuous_doubt doubt = query->tasks ? query->tasks[0].doubt : CONTINUOUS_DOUBT_NONE;
    continuous_task_free_all(query);
    operator_plan_free(query->plan);
    query->plan = NULL;
    if (doubt && !query->definition->is_unreadable && continuous_task_new_all(query) == ERR_OK)
        query->tasks[0].doubt = doubt;
}

/* --- applying --------------------------------------------------------------------------------- */

/* Errors: ERR_BUSY while the query's tasks stop, ERR_CORRUPT, ERR_NO_MEMORY. */
static enum err definition_apply(struct continuous_shared *shared,
                                 const struct pending_record *record)
{
    struct continuous *continuous = shared->continuous;
    struct continuous_query *query = map_get(&continuous->by_key, record->key);
    if (query && !continuous_task_are_stopped(query)) {
        continuous_task_stop_all(query);
        return ERR_BUSY;
    }
    shared->needs_sweep |= query && !record->value.data;
    enum err err = continuous_load(continuous, record->key, record->value);
    query = map_get(&continuous->by_key, record->key);
    if (err == ERR_NO_MEMORY || !query)
        return err;
    query->offset = record->offset;
    tasks_forget(query);
    /* The node that has begun a statement gets time to complete it. */
    if (query->definition->phase == CONTINUOUS_READY)
        continuous_unsettle(query);
    else
        continuous_delay(query);
    return err;
}

static enum err sweep_run(struct continuous_job *job)
{
    return continuous_restore_sweep(CONTAINER_OF(job, struct continuous_shared, sweep)->continuous);
}

static void sweep_done(struct continuous_job *job, enum err err)
{
    struct continuous_shared *shared = CONTAINER_OF(job, struct continuous_shared, sweep);
    if (err)
        log_warn(core_logger(shared->continuous->core), "continuous",
                 "cannot delete the state files of dropped queries: %s", err_text(err));
    shared->is_sweeping = false;
    continuous_proceed(shared->continuous);
}

bool continuous_shared_apply(struct continuous_shared *shared)
{
    struct continuous *continuous = shared->continuous;
    if (shared->is_sweeping)
        return false;
    list_for_each_safe (node, following, &shared->pending) {
        struct pending_record *record = LIST_ENTRY(node, struct pending_record, node);
        enum err err = record->key.data[0] == CONTINUOUS_SHARED_KEY_STATUS
                           ? continuous_status_apply(shared, record->key, record->value)
                           : definition_apply(shared, record);
        if (err == ERR_BUSY || err == ERR_NO_MEMORY)
            return false;
        if (err)
            log_warn(core_logger(continuous->core), "continuous",
                     "ignored the record at offset %" PRId64 " of " CONTINUOUS_TOPIC ": %s",
                     record->offset, err_text(err));
        pending_free(record);
    }
    shared->known_ns = shared->reached_ns;
    shared->was_synced |= shared->is_loaded || continuous_shared_is_synced(shared);
    continuous_letters_confirm(continuous);
    if (shared->was_synced)
        continuous_expiry_confirm(continuous, shared->known_ns);
    continuous_change_answer(continuous);
    if (shared->sync_ended != shared->sync_wanted)
        return false;
    if (!shared->needs_sweep || !shared->is_loaded || continuous->load_err ||
        continuous_threads_start(&continuous->threads, continuous->options.query))
        return true;
    shared->needs_sweep = false;
    shared->is_sweeping = true;
    continuous_threads_submit(&continuous->threads, &shared->sweep, true);
    return false;
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err continuous_shared_open(struct continuous *continuous)
{
    static const struct broker_tracker_ops ops = {
        .record = record_take, .done = step_done, .batch_size_max = STATELOG_BATCH_SIZE_MAX};
    struct continuous_shared *shared = calloc(1, sizeof(*shared));
    if (!shared)
        return ERR_NO_MEMORY;
    shared->continuous = continuous;
    shared->sweep.run = sweep_run;
    shared->sweep.done = sweep_done;
    list_init(&shared->pending);
    core_timer_init(&shared->timer, read_run);
    broker_tracker_init(&shared->tracker, &ops, continuous->core);
    continuous_status_init(shared);
    continuous->shared = shared;
    continuous->letters.lease_ns = LEASE_NS;
    continuous_shared_sync(shared);
    return ERR_OK;
}

void continuous_shared_stop(struct continuous_shared *shared)
{
    core_timer_cancel(shared->continuous->core, &shared->timer);
    core_timer_cancel(shared->continuous->core, &shared->status_timer);
    continuous_propose_resume(shared);
}

bool continuous_shared_is_active(const struct continuous_shared *shared)
{
    return shared && (shared->tracker.is_busy || shared->is_sweeping || shared->is_publishing);
}

void continuous_shared_close(struct continuous_shared *shared)
{
    if (!shared)
        return;
    core_timer_cancel(shared->continuous->core, &shared->timer);
    list_for_each_safe (node, following, &shared->pending)
        pending_free(LIST_ENTRY(node, struct pending_record, node));
    broker_tracker_deinit(&shared->tracker);
    free(shared);
}
