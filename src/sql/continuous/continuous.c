// Keeps the catalogue of definitions, and runs changes to it one at a time.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/slice_prefix.h"
#include "sql/continuous/change.h"
#include "sql/continuous/letters.h"
#include "sql/continuous/shared.h"
#include "sql/continuous/task.h"

#define RETRY_NS UINT64_C(2000000000)

/* --- the catalogue ---------------------------------------------------------------------------- */

struct continuous_query *continuous_find(const struct continuous *continuous, uint8_t kind,
                                         struct slice stored)
{
    uint8_t key[1 + BROKER_TOPIC_NAME_SIZE_MAX] = {kind};
    if (stored.size == 0 || stored.size >= sizeof(key))
        return NULL;
    memcpy(key + 1, stored.data, stored.size);
    struct continuous_query *query = map_get(&continuous->by_key, slice_make(key, 1 + stored.size));
    return query && query->definition ? query : NULL;
}

struct continuous_query *continuous_view_of(const struct continuous *continuous,
                                            const struct broker_topic *topic)
{
    struct continuous_query *query = continuous_find(continuous, CONTINUOUS_KEY_QUERY, topic->name);
    return query && uuid_equal(&query->definition->target.id, &topic->id) ? query : NULL;
}

struct continuous_query *continuous_add(struct continuous *continuous, struct slice key)
{
    struct continuous_query *query = calloc(1, sizeof(*query));
    if (!query)
        return NULL;
    CHECK(key.size <= sizeof(query->key_bytes));
    query->continuous = continuous;
    query->key = slice_make(memcpy(query->key_bytes, key.data, key.size), key.size);
    list_init(&query->node);
    list_init(&query->work_node);
    if (map_put(&continuous->by_key, query->key, query, NULL))
        return query;
    free(query);
    return NULL;
}

uint64_t continuous_damage(const struct continuous *continuous)
{
    /* The tracker of a cluster's topic stops at damage, and so never passes any. */
    return continuous->shared ? 0 : statelog_partition_at(&continuous->log, 0)->damage;
}

void continuous_define(struct continuous_query *query,
                       struct continuous_definition *take_definition)
{
    struct continuous *continuous = query->continuous;
    struct budget *budget = reactor_budget(continuous->options.reactor);
    continuous_letters_define(query, take_definition);
    continuous_expiry_define(continuous);
    if (query->definition)
        budget_release(budget, query->definition->arena.size_total);
    else
        list_push_back(&continuous->queries, &query->node);
    continuous_definition_free(query->definition);
    query->definition = take_definition;
    if (take_definition) {
        budget_charge_always(budget, take_definition->arena.size_total);
        query->damage = continuous_damage(continuous);
        continuous->serial = MAX(continuous->serial, take_definition->serial);
        continuous->serial = MAX(continuous->serial, take_definition->refreshed);
        return;
    }
    continuous_task_free_all(query);
    operator_plan_free(query->plan);
    list_remove(&query->node);
    list_remove(&query->work_node);
    map_remove(&continuous->by_key, query->key);
    free(query);
}

static void forget_all(struct continuous *continuous)
{
    list_for_each_safe (node, following, &continuous->queries)
        continuous_define(LIST_ENTRY(node, struct continuous_query, node), NULL);
}

/* Whether the topic may have a definition that this node has not read since its start. */
static bool lacks_definitions(const struct continuous *continuous, const struct broker_topic *topic)
{
    const struct continuous_shared *shared = continuous->shared;
    if (!shared)
        return continuous->load_err != ERR_OK;
    return !shared->was_synced && continuous_shared_topic(shared) &&
           broker_topic_find_id(continuous->core, BROKER_SCOPE_CLUSTER, &topic->id);
}

void continuous_describe(const struct continuous *continuous, const struct broker_topic *topic,
                         struct query_declaration *out)
{
    const struct continuous_query *source =
        continuous_find(continuous, CONTINUOUS_KEY_SOURCE, topic->name);
    const struct continuous_query *view = continuous_view_of(continuous, topic);
    *out = (struct query_declaration){.source =
                                          source ? source->definition->statement.text : SLICE_NULL};
    out->is_pending = lacks_definitions(continuous, topic);
    if (view && view->plan) {
        out->fields = operator_plan_fields(view->plan);
        out->is_changing = operator_plan_summary(view->plan)->is_changing;
    } else if (view || (continuous->shared && !continuous->shared->is_loaded &&
                        continuous_settle_is_marked(topic))) {
        /* The plan or the definitions are not loaded, but a view that changes rows is compacted. */
        out->is_changing = strcmp(topic->config->cleanup_policy, "compact") == 0;
        out->is_pending |=
            view ? !view->problem.text[0] : continuous_shared_topic(continuous->shared) != NULL;
    }
    /* Without its envelope, a source would return replaced and deleted rows. Without its plan, a
     * view would have the columns and types that its records suggest. */
    out->is_required = (out->is_pending || view) && !out->fields;
}

/* --- loading ---------------------------------------------------------------------------------- */

enum err continuous_load(struct continuous *continuous, struct slice key, struct slice value)
{
    struct continuous_definition *definition = NULL;
    if (key.size < 2 || key.size > 1 + BROKER_TOPIC_NAME_SIZE_MAX)
        return ERR_CORRUPT;
    enum err err = value.data ? continuous_definition_decode(value, &definition) : ERR_OK;
    /* The record has passed its checksum, so the other definitions are not in doubt. */
    if (err && err != ERR_NO_MEMORY)
        err = continuous_definition_salvage(key, value, &definition);
    if (err)
        return err;
    struct continuous_query *query = map_get(&continuous->by_key, key);
    if (!query && definition)
        query = continuous_add(continuous, key);
    if (query)
        continuous_define(query, definition);
    else
        continuous_definition_free(definition);
    return query || !value.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err record_load(struct statelog_partition *partition, const struct batch_header *header,
                            const struct record *record)
{
    struct continuous *continuous = CONTAINER_OF(partition->statelog, struct continuous, log);
    struct slice key = record->key;
    /* A kind of definition that a later release adds must not count as damage. */
    if (key.size > 0 && !continuous_definition_is_kind(key.data[0]))
        return ERR_OK;
    return continuous_load(continuous, key, record->value);
}

static void partition_loaded(struct statelog_partition *partition, enum err err)
{
    if (err)
        forget_all(CONTAINER_OF(partition->statelog, struct continuous, log));
}

static void retry_later(struct continuous *continuous)
{
    if (!continuous->is_stopping && !core_timer_is_set(&continuous->retry))
        core_timer_set(continuous->core, &continuous->retry,
                       core_now_ns(continuous->core) + RETRY_NS);
}

static void all_loaded(struct statelog *log, enum err err)
{
    struct continuous *continuous = CONTAINER_OF(log, struct continuous, log);
    continuous->is_reading = false;
    continuous->load_err = err;
    if (err) {
        retry_later(continuous);
    } else {
        continuous_letters_confirm(continuous);
        continuous_expiry_confirm(continuous, UINT64_MAX);
    }
    list_for_each (node, &continuous->queries)
        list_push_back(&continuous->unsettled,
                       &LIST_ENTRY(node, struct continuous_query, node)->work_node);
    continuous_proceed(continuous);
}

static const struct statelog_ops log_ops = {.topic = CONTINUOUS_TOPIC,
                                            .what = "the definitions of continuous queries",
                                            .segment_bytes = "16777216",
                                            .partition_size = sizeof(struct statelog_partition),
                                            .record = record_load,
                                            .loaded = partition_loaded,
                                            .loaded_all = all_loaded};

/* A client of an earlier release may have created a topic of this name. It is not internal, and its
 * records must not be trusted. */
static bool has_definitions(const struct continuous *continuous)
{
    const struct broker_topic *topic =
        broker_topic_find(continuous->core, BROKER_SCOPE_LOCAL, SLICE_LITERAL(CONTINUOUS_TOPIC));
    return topic && topic->internal;
}

/* --- changes ---------------------------------------------------------------------------------- */

void continuous_unsettle(struct continuous_query *query)
{
    list_remove(&query->work_node);
    list_push_back(&query->continuous->unsettled, &query->work_node);
    continuous_proceed(query->continuous);
}

void continuous_delay(struct continuous_query *query)
{
    list_remove(&query->work_node);
    list_push_back(&query->continuous->delayed, &query->work_node);
    retry_later(query->continuous);
}

static void retry_run(struct core *core, struct core_timer *timer)
{
    struct continuous *continuous = CONTAINER_OF(timer, struct continuous, retry);
    list_splice_back(&continuous->unsettled, &continuous->delayed);
    if (continuous->shared)
        continuous_shared_sync(continuous->shared);
    else if (continuous->load_err)
        continuous->load_err = ERR_LOADING;
    continuous_proceed(continuous);
}

bool continuous_is_loading(const struct continuous *continuous)
{
    return continuous->is_loading;
}

void continuous_wait(struct continuous *continuous, struct continuous_waiter *waiter)
{
    list_push_back(&continuous->waiters, &waiter->node);
}

static void loading_end(struct continuous *continuous)
{
    struct list *node;
    continuous->is_loading = false;
    while ((node = list_pop_front(&continuous->waiters))) {
        struct continuous_waiter *waiter = LIST_ENTRY(node, struct continuous_waiter, node);
        waiter->done(waiter);
    }
}

static void next_run(struct core *core, struct core_task *task)
{
    struct continuous *continuous = CONTAINER_OF(task, struct continuous, next);
    if (continuous->change) {
        continuous_settle_resume(continuous->change);
    } else if (continuous->is_stopping) {
        if (continuous->is_holding && !continuous_is_active(continuous)) {
            continuous->is_holding = false;
            broker_release(core);
        }
    } else if (continuous->shared && !continuous_shared_apply(continuous->shared)) {
        return;
    } else if (continuous->load_err == ERR_LOADING) {
        continuous->is_reading = true;
        statelog_load_all(&continuous->log);
    } else if (!continuous->load_err && !list_empty(&continuous->unsettled)) {
        continuous_change_settle(
            LIST_ENTRY(list_pop_front(&continuous->unsettled), struct continuous_query, work_node));
    } else {
        loading_end(continuous);
        continuous_change_next(continuous);
    }
}

void continuous_proceed(struct continuous *continuous)
{
    core_task_post(continuous->core, &continuous->next);
}

/* --- opening and closing ---------------------------------------------------------------------- */

/* Whether this node has become the leader of a partition of a state topic. */
static bool takes_over(const struct broker_topic *before, const struct broker_topic *after)
{
    if (!before || !after || !slice_has_prefix_text(after->name, BROKER_QUERY_NAMES_STATE))
        return false;
    for (uint32_t i = 0; i < MIN(before->partition_count, after->partition_count); i++)
        if (after->partitions[i] && after->partitions[i] != before->partitions[i])
            return true;
    return false;
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    struct continuous *continuous = CONTAINER_OF(listener, struct continuous, listener);
    struct slice name = after ? after->name : before->name;
    bool is_created = !before && slice_equal_text(name, CONTINUOUS_TOPIC);
    /* A task's previous leader may have confirmed a pause or replacement that is not known here.
     * Likewise, another node may be deleting the topics of a query that it has dropped. */
    bool needs_sync =
        is_created || takes_over(before, after) || (!after && continuous_settle_is_marked(before));
    if (continuous->shared && !continuous->is_stopping) {
        continuous->is_loading |= is_created && broker_cluster_is_new(continuous->core);
        if (needs_sync)
            continuous_shared_sync(continuous->shared);
        /* New dead letters count as those of a dropped query until their definition is known. */
        if (!before && continuous_settle_is_marked(after))
            continuous_shared_hurry(continuous->shared);
    }
    continuous_expiry_notice(continuous, name);
    list_for_each (node, &continuous->queries)
        continuous_task_notice(LIST_ENTRY(node, struct continuous_query, node), name);
}

/* A member leaves the queries of its time as a standalone server untouched. */
static enum err load_begin(struct continuous *continuous)
{
    bool is_ignored = continuous->options.is_member && has_definitions(continuous);
    if (is_ignored)
        log_warn(core_logger(continuous->core), "continuous",
                 "the continuous queries of the standalone server are kept, but do not run while "
                 "this node is a member of a cluster");
    if (continuous->options.cluster) {
        broker_cluster_listen(continuous->core, &continuous->listener);
        return continuous_shared_open(continuous);
    }
    broker_topic_listen(continuous->core, &continuous->listener);
    if (!is_ignored && has_definitions(continuous)) {
        continuous->is_loading = true;
        continuous->load_err = ERR_LOADING;
        continuous_proceed(continuous);
    } else {
        continuous_expiry_confirm(continuous, UINT64_MAX);
    }
    return ERR_OK;
}

enum err continuous_open(const struct continuous_options *options, struct continuous **out)
{
    struct continuous *continuous = calloc(1, sizeof(*continuous));
    struct core *core = reactor_core(options->reactor, 0);
    if (!continuous)
        return ERR_NO_MEMORY;
    continuous->options = *options;
    if (!options->view_prefix.data)
        continuous->options.view_prefix = SLICE_LITERAL("kafka");
    continuous->core = core;
    continuous_threads_init(&continuous->threads, core);
    continuous_courier_init(&continuous->courier, core, options->endpoints.count);
    statelog_init(&continuous->log, &log_ops, core, 1);
    map_init(&continuous->by_key, core_random(core));
    list_init(&continuous->queries);
    list_init(&continuous->statements);
    list_init(&continuous->answers);
    list_init(&continuous->refreshes);
    list_init(&continuous->unsettled);
    list_init(&continuous->delayed);
    list_init(&continuous->waiters);
    core_task_init(&continuous->next, next_run);
    core_timer_init(&continuous->retry, retry_run);
    continuous_letters_init(continuous);
    continuous_expiry_init(continuous);
    continuous->listener.changed = topic_changed;
    enum err err = load_begin(continuous);
    if (err)
        continuous_close(continuous);
    else
        *out = continuous;
    return err;
}

bool continuous_is_active(const struct continuous *continuous)
{
    return continuous &&
           (continuous->change || continuous->active_count > 0 || continuous->is_reading ||
            continuous->expiry.is_altering || continuous_shared_is_active(continuous->shared));
}

void continuous_stop(struct continuous *continuous)
{
    if (!continuous || continuous->is_stopping)
        return;
    continuous->is_stopping = true;
    core_timer_cancel(continuous->core, &continuous->retry);
    core_timer_cancel(continuous->core, &continuous->letters.timer);
    continuous_expiry_cancel(continuous);
    loading_end(continuous);
    continuous_change_refuse_all(continuous);
    continuous_refresh_refuse_all(continuous);
    if (continuous->shared)
        continuous_shared_stop(continuous->shared);
    list_for_each (node, &continuous->queries)
        continuous_task_stop_all(LIST_ENTRY(node, struct continuous_query, node));
    continuous->is_holding = continuous_is_active(continuous);
    if (continuous->is_holding)
        broker_hold(continuous->core);
}

void continuous_close(struct continuous *continuous)
{
    if (!continuous)
        return;
    list_remove(&continuous->listener.node);
    core_task_cancel(&continuous->next);
    continuous_threads_deinit(&continuous->threads);
    continuous_courier_deinit(&continuous->courier);
    forget_all(continuous);
    core_timer_cancel(continuous->core, &continuous->letters.timer);
    continuous_expiry_cancel(continuous);
    continuous_shared_close(continuous->shared);
    statelog_deinit(&continuous->log);
    map_deinit(&continuous->by_key);
    free(continuous);
}
