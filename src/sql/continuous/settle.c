// Stores a definition, then creates or deletes topics until they agree with it.
// SPDX-License-Identifier: Apache-2.0
//
// A definition has the ids of its topics before they exist. A query therefore recognizes its own
// topics after a crash at any point, and never uses or deletes another topic of the same name.
//
// In a cluster the controller chooses the ids. There a topic is marked with a part of the id in the
// definition, and the definition gets the real id when it becomes ready. The mark is the value of
// message.timestamp.before.max.ms, and is so large that it limits nothing.
#include <inttypes.h>
#include <stdio.h>

#include "cluster/create.h"
#include "sql/continuous/change.h"
#include "sql/continuous/port.h"
#include "sql/continuous/retention.h"
#include "sql/continuous/shared.h"
#include "sql/continuous/task.h"
#include "sql/frozen/frozen.h"

#define SETTING(name, value)                                                                       \
    ((struct broker_setting_pair){SLICE_LITERAL(name), SLICE_LITERAL(value)})
#define NO_LIMIT_MS "9223372036854775807"
#define MARK_MIN    (INT64_C(1) << 62)

static struct continuous_change *change_of(struct broker_call *call)
{
    return CONTAINER_OF(call, struct continuous_change, enter);
}

/* Ends the change after an error that may pass. The query is settled again later. */
static void postpone(struct continuous_change *change, enum err err, const char *what)
{
    struct continuous_query *query = change->query;
    if (!change->result.err)
        (void)continuous_change_fail(change, ERR_AGAIN, "%s: %s. The server keeps trying.", what,
                                     err_text(err));
    query->problem = change->result.message;
    continuous_delay(query);
    continuous_change_end(change);
}

/* --- storing ---------------------------------------------------------------------------------- */

/* The previous definition stays in effect. */
static void store_fail(struct continuous_change *change, enum err err)
{
    struct continuous_query *query = change->query;
    continuous_definition_free(change->next);
    change->next = NULL;
    if (!change->result.err && err != ERR_CONCURRENT)
        (void)continuous_change_fail(change, err == ERR_TOO_LARGE ? ERR_INVALID : ERR_AGAIN,
                                     "The definition cannot be stored: %s.",
                                     change->diag.text[0] ? change->diag.text : err_text(err));
    if (query && !query->definition)
        continuous_define(query, NULL);
    else if (query && err == ERR_CONCURRENT && query->definition->phase == CONTINUOUS_READY)
        continuous_unsettle(query);
    else if (query)
        continuous_delay(query);
    if (err == ERR_CONCURRENT)
        continuous_change_repeat(change);
    else
        continuous_change_end(change);
}

void continuous_settle_stored(struct continuous_change *change, enum err err)
{
    struct continuous_query *query = change->query;
    if (err) {
        store_fail(change, err);
        return;
    }
    DCHECK(continuous_task_are_stopped(query)); /* invariant 7 */
    continuous_define(query, change->next);
    change->next = NULL;
    change->result.is_stored = true;
    if (change->is_removing) {
        change->query = NULL;
    } else if (change->plan) {
        operator_plan_free(query->plan);
        query->plan = change->plan;
        change->plan = NULL;
    }
    change->step = 0;
    continuous_settle(change);
}

static void store_done(struct broker_call *call)
{
    struct continuous_change *change = change_of(call);
    buf_unref(change->append.batch.buf);
    continuous_settle_stored(change, call->err);
}

static void enter_serve(struct core *core, struct broker_call *call)
{
    struct statelog_partition *partition;
    struct continuous_change *change = change_of(call);
    if (change->continuous->shared || statelog_enter(&change->continuous->log, call, change->key,
                                                     true, &partition) == STATELOG_GO)
        broker_call_finish(core, call, ERR_OK);
}

/* Everything that can fail is done before the record is written. */
static void enter_done(struct broker_call *call)
{
    struct continuous_change *change = change_of(call);
    struct continuous *continuous = change->continuous;
    struct build_record record = {.timestamp_ms = core_wall_ms(continuous->core),
                                  .key = change->key};
    enum err err = call->err;
    change->diag.text[0] = 0;
    if (!err && !change->is_removing) {
        text_clear(&change->value);
        continuous_definition_encode(&change->draft, &change->value);
        record.value = text_slice(&change->value);
        err = change->value.failed ? ERR_NO_MEMORY
                                   : continuous_definition_decode(record.value, &change->next);
    }
    if (!err && !change->query)
        change->query = continuous_add(continuous, change->key);
    if (err || !change->query) {
        store_fail(change, err ? err : ERR_NO_MEMORY);
        return;
    }
    if (continuous->shared) {
        continuous_propose(continuous->shared, &record);
        return;
    }
    change->append = (struct broker_append){.call.done = store_done};
    statelog_append(&continuous->log, 0, &record, &change->append);
}

void continuous_settle_resume(struct continuous_change *change)
{
    if (!change->is_stopping || (change->query && !continuous_task_are_stopped(change->query)))
        return;
    change->is_stopping = false;
    change->enter = (struct broker_call){.done = enter_done};
    broker_call_to_owner(change->continuous->core, &change->enter, enter_serve);
}

void continuous_settle_store(struct continuous_change *change)
{
    if (change->query)
        continuous_task_stop_all(change->query);
    change->is_stopping = true;
    continuous_settle_resume(change);
}

static int64_t mark_of(const struct continuous_topic *topic)
{
    return (int64_t)(be64_get(topic->id.bytes) >> 2) | MARK_MIN;
}

bool continuous_settle_is_marked(const struct broker_topic *topic)
{
    int64_t mark = topic->config->message_timestamp_before_max_ms;
    return mark >= MARK_MIN && mark < INT64_MAX;
}

/* Returns the topic if the query has created it, or else NULL. */
static const struct broker_topic *own_find(const struct continuous_change *change,
                                           const struct continuous_topic *topic)
{
    struct core *core = change->continuous->core;
    if (topic == &change->query->definition->history) /* no client can use its name */
        return topic->stored.data ? broker_topic_find(core, BROKER_SCOPE_CLUSTER, topic->stored)
                                  : NULL;
    const struct broker_topic *found = broker_topic_find_id(core, BROKER_SCOPE_CLUSTER, &topic->id);
    if (found || !change->continuous->shared || uuid_is_zero(&topic->id))
        return found;
    found = broker_topic_find(core, BROKER_SCOPE_CLUSTER, topic->stored);
    return found && found->config->message_timestamp_before_max_ms == mark_of(topic) ? found : NULL;
}

static void phase_store(struct continuous_change *change, enum continuous_phase phase)
{
    struct continuous_definition *draft = &change->draft;
    struct continuous_topic *topics[] = {&draft->dead, &draft->target, &draft->state,
                                         &draft->by_key};
    *draft = *change->query->definition;
    draft->phase = phase;
    for (size_t i = 0; i < COUNT_OF(topics); i++) {
        const struct broker_topic *found = own_find(change, topics[i]);
        topics[i]->id = found ? found->id : topics[i]->id;
    }
    continuous_settle_store(change);
}

/* --- creating --------------------------------------------------------------------------------- */

enum own_topic { OWN_DEAD, OWN_TARGET, OWN_STATE, OWN_BY_KEY, OWN_HISTORY, OWN_COUNT };

static const struct continuous_topic *own_topic(const struct continuous_change *change)
{
    const struct continuous_definition *definition = change->query->definition;
    return change->step == OWN_DEAD     ? &definition->dead
           : change->step == OWN_TARGET ? &definition->target
           : change->step == OWN_STATE  ? &definition->state
           : change->step == OWN_BY_KEY ? &definition->by_key
                                        : &definition->history;
}

/* Returns true if the query should have created this topic, but has not. */
static bool is_lacking(const struct continuous_change *change, const struct continuous_topic *topic)
{
    bool is_own = topic == &change->query->definition->history ? topic->stored.data != NULL
                                                               : !uuid_is_zero(&topic->id);
    return is_own && !own_find(change, topic);
}

/* The topics that clients read get as many replicas as the first source has. */
static int32_t replication_factor(struct continuous_change *change)
{
    struct core *core = change->continuous->core;
    const struct continuous_definition *definition = change->query->definition;
    struct broker_routed_nodes nodes;
    if (!change->continuous->shared || definition->input_count == 0)
        return -1;
    if (change->step >= OWN_STATE)
        return CLUSTER_CREATE_ON_QUERY_NODES;
    const struct broker_topic *source =
        broker_topic_find(core, BROKER_SCOPE_CLUSTER, definition->inputs[0].stored);
    return source && broker_routed_nodes(core, source, 0, &change->arena, &nodes)
               ? (int32_t)nodes.replica_count
               : -1;
}

/* Records keep the time of their input, so no time may be refused or expire, except in a history.
 * broker/mask_letters.c recognizes the dead letters of a dropped query by these settings. */
static size_t settings_fill(struct continuous_change *change)
{
    struct broker_setting_pair *at = change->settings;
    bool is_shared = change->continuous->shared != NULL;
    bool is_changing = operator_plan_summary(change->query->plan)->is_changing;
    bool is_compacted = change->step == OWN_STATE || (change->step == OWN_TARGET && is_changing);
    *at++ =
        is_compacted ? SETTING("cleanup.policy", "compact") : SETTING("cleanup.policy", "delete");
    (void)snprintf(change->mark, sizeof(change->mark), "%" PRId64,
                   is_shared ? mark_of(own_topic(change)) : INT64_MAX);
    *at++ = (struct broker_setting_pair){SLICE_LITERAL("message.timestamp.before.max.ms"),
                                         slice_text(change->mark)};
    *at++ = SETTING("message.timestamp.after.max.ms", NO_LIMIT_MS);
    *at++ = is_shared ? SETTING("unclean.leader.election.enable", "false")
                      : SETTING("leat.durability", "fsync");
    if (change->step == OWN_STATE ||
        change->step == OWN_HISTORY) /* they are read only as plain batches */
        *at++ = SETTING("compression.type", "producer");
    if (change->step != OWN_TARGET)
        *at++ = SETTING("max.message.bytes", "2147483647");
    if (is_compacted || change->step >= OWN_BY_KEY) /* the active segment cannot shrink */
        *at++ = SETTING("segment.bytes", "67108864");
    (void)snprintf(change->retention, sizeof(change->retention), "%" PRId64,
                   change->step == OWN_HISTORY ? continuous_retention_of_history(change) : -1);
    if (!is_compacted)
        *at++ = (struct broker_setting_pair){SLICE_LITERAL("retention.ms"),
                                             slice_text(change->retention)};
    if (change->step == OWN_BY_KEY)
        *at++ = SETTING("retention.bytes", "-1");
    return (size_t)(at - change->settings);
}

static void create_done(struct broker_call *call)
{
    struct continuous_change *change = change_of(call);
    const struct continuous_definition *definition = change->query->definition;
    /* A controller does not say who has created the topic, and the metadata may be late. */
    if (!call->err && !own_find(change, own_topic(change)))
        call->err = broker_topic_find(change->continuous->core, BROKER_SCOPE_CLUSTER,
                                      own_topic(change)->stored)
                        ? ERR_EXISTS
                        : ERR_TIMEOUT;
    bool is_history = change->step == OWN_HISTORY; /* any node may create it, and at any time */
    bool is_final = call->err == ERR_EXISTS || call->err == ERR_INVALID || call->err == ERR_LIMIT;
    if (!call->err || (is_history && own_find(change, own_topic(change)))) {
        continuous_settle(change);
    } else if (!is_final ||
               (is_history && (call->err == ERR_EXISTS || definition->phase == CONTINUOUS_READY))) {
        postpone(change, call->err, "A topic of the query cannot be created");
    } else {
        (void)continuous_change_fail(change, ERR_INVALID, "The topic %s cannot be created: %s.",
                                     own_topic(change)->name,
                                     call->diag.text[0] ? call->diag.text : err_text(call->err));
        log_warn(core_logger(change->continuous->core), "continuous", "query %s: %s",
                 (const char *)definition->statement.name.data, change->result.message.text);
        phase_store(change, definition->phase == CONTINUOUS_CREATING ? CONTINUOUS_DROPPING
                                                                     : CONTINUOUS_READY);
    }
}

static void create_next(struct continuous_change *change)
{
    const struct continuous_definition *definition = change->query->definition;
    size_t end = definition->phase == CONTINUOUS_REPAIRING ? OWN_DEAD + 1 : OWN_COUNT;
    if (definition->phase == CONTINUOUS_READY) /* a sink of 0.6 was stored without a history */
        change->step = OWN_HISTORY;
    while (change->step < end && !is_lacking(change, own_topic(change)))
        change->step++;
    if (change->step == end) {
        phase_store(change, CONTINUOUS_READY);
        return;
    }
    const int32_t counts[] = {[OWN_DEAD] = 1,
                              [OWN_TARGET] = definition->partition_count,
                              [OWN_STATE] = (int32_t)continuous_task_count(definition),
                              [OWN_BY_KEY] = (int32_t)definition->statement.options.parallelism,
                              [OWN_HISTORY] = 1};
    const struct uuid *id = &own_topic(change)->id;
    change->create = (struct broker_topic_create){.call.done = create_done,
                                                  .name = own_topic(change)->stored,
                                                  .id = uuid_is_zero(id) ? NULL : id,
                                                  .partition_count = counts[change->step],
                                                  .scope = BROKER_SCOPE_CLUSTER,
                                                  .replication_factor = replication_factor(change),
                                                  .settings = change->settings,
                                                  .setting_count = settings_fill(change),
                                                  .internal = change->step >= OWN_STATE ||
                                                              change->continuous->shared};
    broker_topic_create(change->continuous->core, &change->create);
}

/* --- dropping --------------------------------------------------------------------------------- */

static enum err files_run(struct continuous_job *job)
{
    const struct continuous_query *query = CONTAINER_OF(job, struct continuous_change, job)->query;
    return continuous_restore_remove_files(query);
}

static void files_done(struct continuous_job *job, enum err err)
{
    struct continuous_change *change = CONTAINER_OF(job, struct continuous_change, job);
    if (err) {
        postpone(change, err, "The state file of the query cannot be deleted");
        return;
    }
    change->is_removing = true;
    continuous_settle_store(change);
}

static void drop_continue(struct continuous_change *change, enum err err)
{
    if (err) {
        postpone(change, err, "The query cannot be dropped");
        return;
    }
    change->step++;
    continuous_settle(change);
}

static void delete_done(struct broker_call *call)
{
    struct continuous_change *change = change_of(call);
    if (call->err == ERR_UNSUPPORTED && !change->result.err)
        diag_set(&change->result.message,
                 "Its topics remain, because delete.topic.enable is false.");
    bool is_done = call->err == ERR_UNSUPPORTED || call->err == ERR_NOT_FOUND;
    drop_continue(change, is_done ? ERR_OK : call->err);
}

static void fence_done(struct continuous_transaction *fence, enum err err)
{
    drop_continue(CONTAINER_OF(fence, struct continuous_change, fence), err);
}

/* Deletes the topics. Then it fences each task, because a transaction that a crash left open would
 * block the readers of a sink's target. Last it deletes the files. */
static void drop_next(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    const struct continuous_definition *definition = change->query->definition;
    while (change->step < OWN_COUNT && !own_find(change, own_topic(change)))
        change->step++;
    if (change->step < OWN_COUNT) {
        change->delete =
            (struct broker_topic_delete){.call.done = delete_done,
                                         .scope = BROKER_SCOPE_CLUSTER,
                                         .id = own_find(change, own_topic(change))->id};
        broker_topic_delete(continuous->core, &change->delete);
    } else if (change->step - OWN_COUNT < continuous_task_count(definition)) {
        struct slice id = continuous_port_transactional_id(
            change->query, (uint32_t)(change->step - OWN_COUNT), change->transactional_id);
        continuous_transaction_claim(&change->fence, continuous, id, fence_done);
    } else {
        change->job.run = files_run;
        change->job.done = files_done;
        continuous_threads_submit(&continuous->threads, &change->job, true);
    }
}

/* --- starting --------------------------------------------------------------------------------- */

static enum err load_run(struct continuous_job *job)
{
    struct continuous_change *change = CONTAINER_OF(job, struct continuous_change, job);
    const struct continuous_definition *definition = change->query->definition;
    struct syntax_error error;
    enum err err =
        operator_plan_load(definition->plan, frozen_plan, &job->meter, &change->plan, &error);
    if (err) {
        change->diag = error.diag;
        return err;
    }
    diag_set(&change->diag, "It does not match the definition.");
    const struct operator_summary *summary = operator_plan_summary(change->plan);
    return summary->input_count == definition->input_count &&
                   summary->is_split == (definition->by_key.stored.data != NULL)
               ? ERR_OK
               : ERR_CORRUPT;
}

static void load_done(struct continuous_job *job, enum err err)
{
    struct continuous_change *change = CONTAINER_OF(job, struct continuous_change, job);
    if (err == ERR_INVALID || err == ERR_CORRUPT) {
        diag_set(&change->query->problem, "The stored plan cannot be used. %s", change->diag.text);
        continuous_change_end(change);
    } else if (err) {
        postpone(change, err, "The plan of the query cannot be loaded");
    } else {
        change->query->plan = change->plan;
        change->plan = NULL;
        continuous_settle(change);
    }
}

void continuous_settle(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    struct continuous_query *query = change->query;
    if (!query) {
        continuous_change_end(change);
        return;
    }
    enum continuous_phase phase = query->definition->phase;
    list_remove(&query->work_node);
    query->problem.text[0] = 0;
    if (query->definition->is_unreadable) {
        diag_set(&query->problem, CONTINUOUS_UNREADABLE);
        log_warn(core_logger(continuous->core), "continuous", "%s: " CONTINUOUS_UNREADABLE,
                 (const char *)query->definition->statement.name.data);
    }
    if (!syntax_is_continuous(&query->definition->statement) || query->definition->is_unreadable) {
        continuous_change_end(change);
        return;
    }
    if (continuous_threads_start(&continuous->threads, continuous->options.query)) {
        postpone(change, ERR_NO_MEMORY, "No thread can be started for the query");
    } else if (phase == CONTINUOUS_DROPPING) {
        drop_next(change);
    } else if (!query->plan) {
        change->job.run = load_run;
        change->job.done = load_done;
        continuous_threads_submit(&continuous->threads, &change->job, true);
    } else if (query->damage != continuous_damage(continuous)) {
        diag_set(&query->problem,
                 "Later records of " CONTINUOUS_TOPIC " are damaged, so the query may have been "
                 "paused, replaced or dropped. RESUME confirms this definition.");
        continuous_change_end(change);
    } else if (phase != CONTINUOUS_READY || is_lacking(change, &query->definition->history)) {
        create_next(change);
    } else if (continuous_task_start_all(query)) {
        postpone(change, ERR_NO_MEMORY, "The query cannot be started");
    } else if (change->statement.verb == SYNTAX_REFRESH) {
        continuous_refresh_wait(change);
    } else {
        continuous_change_end_when_applied(change);
    }
}
