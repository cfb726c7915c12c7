// Publishes the status of this node's tasks in __queries, and takes that of the others from there.
// SPDX-License-Identifier: Apache-2.0
//
// The key of a record is 't', the task's index as a big-endian 32-bit number, and the key of the
// query. The value is a JSON object, in which "id" is that of the state topic:
//
//   {"id":UUID, "node":N, "state":N, "reason":"...", "loss":true, "known":true, "pending":true,
//    "behind":true, "input":N, "partition":N, "size":N, "definition":OFFSET,
//    and the members of the table "numbers"}
#include "broker/routed.h"
#include "cluster/query_nodes.h"
#include "lib/base/crc32c.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "sql/continuous/shared.h"
#include "sql/continuous/task.h"

#define PUBLISH_NS    (NS_PER_S / 4)
#define BATCH_SIZE    ((size_t)512 << 10) /* the remaining tasks wait for the next batch */
#define KEY_HEAD_SIZE 5

static const struct {
    const char *name;
    size_t offset; /* of an int64_t */
} numbers[] = {{"in", offsetof(struct continuous_status, counts.records_in)},
               {"out", offsetof(struct continuous_status, counts.records_out)},
               {"dead", offsetof(struct continuous_status, counts.dead_letters)},
               {"skipped", offsetof(struct continuous_status, counts.skipped)},
               {"rounded", offsetof(struct continuous_status, counts.rounded)},
               {"lag", offsetof(struct continuous_status, lag)},
               {"frontier", offsetof(struct continuous_status, frontier)},
               {"watermark", offsetof(struct continuous_status, watermark_ms)},
               {"output_watermark", offsetof(struct continuous_status, output_watermark_ms)}};

/* --- the record ------------------------------------------------------------------------------- */

static void encode(const struct continuous_task *task, struct text *out)
{
    const struct continuous_status *status = &task->status;
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&task->query->definition->state.id, id);
    json_object(w, NULL);
    json_text(w, "id", id);
    json_int(w, "node", broker_node_id(broker_of(task->core)));
    json_int(w, "definition", task->query->offset);
    json_int(w, "state", status->state);
    json_text(w, "reason", status->reason.text);
    json_flag(w, "loss", task->halt == CONTINUOUS_HALT_LOSS);
    json_flag(w, "known", status->is_known);
    json_flag(w, "pending", status->has_pending);
    json_flag(w, "behind", status->is_behind);
    json_int(w, "input", (int64_t)status->behind_input);
    json_int(w, "partition", status->behind_partition);
    json_int(w, "size", (int64_t)status->state_size);
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        int64_t number;
        memcpy(&number, (const uint8_t *)status + numbers[i].offset, sizeof(number));
        json_int(w, numbers[i].name, number);
    }
    json_end(w);
}

static enum err root_decode(const struct json_node *root, struct continuous_published *out)
{
    struct continuous_status *status = &out->status;
    struct slice reason = slice_or_empty(json_get_string(root, "reason"));
    int64_t state = json_get_int(root, "state");
    if (state < 0 || state > CONTINUOUS_STATE_PAUSED ||
        !uuid_from_text(json_get_string(root, "id"), &out->state_id))
        return ERR_CORRUPT;
    out->node = (int32_t)json_get_int(root, "node");
    /* No statement can wait for an earlier release. */
    out->definition_offset =
        json_get(root, "definition") ? json_get_int(root, "definition") : INT64_MAX;
    out->has_loss = json_is(json_get(root, "loss"), JSON_TRUE);
    status->state = (enum continuous_state)state;
    diag_set(&status->reason, "%.*s", (int)reason.size, (const char *)reason.data);
    status->is_known = json_is(json_get(root, "known"), JSON_TRUE);
    status->has_pending = json_is(json_get(root, "pending"), JSON_TRUE);
    status->is_behind = json_is(json_get(root, "behind"), JSON_TRUE);
    status->behind_input = (size_t)json_get_int(root, "input");
    status->behind_partition = (int32_t)json_get_int(root, "partition");
    status->state_size = (uint64_t)json_get_int(root, "size");
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        int64_t number = json_get_int(root, numbers[i].name);
        memcpy((uint8_t *)status + numbers[i].offset, &number, sizeof(number));
    }
    if (!json_get(root, "frontier")) /* an earlier release, for which no reader can wait */
        status->frontier = INT64_MAX;
    return status->counts.records_in < 0 || status->counts.records_out < 0 ? ERR_CORRUPT : ERR_OK;
}

enum err continuous_status_decode(struct slice value, struct continuous_published *out)
{
    struct json_node *root;
    struct arena scratch;
    arena_init(&scratch, 0);
    enum err err = json_parse(value, JSON_TREE_VERBATIM, &scratch, &root);
    if (!err)
        err = root_decode(root, out);
    arena_deinit(&scratch);
    return err && err != ERR_NO_MEMORY ? ERR_CORRUPT : err;
}

/* --- publishing ------------------------------------------------------------------------------- */

void continuous_status_publish(struct continuous_shared *shared)
{
    if (shared && !shared->continuous->is_stopping && !core_timer_is_set(&shared->status_timer))
        core_timer_set(shared->continuous->core, &shared->status_timer,
                       core_now_ns(shared->continuous->core) + PUBLISH_NS);
}

/* The readers of a view that changes rows use no watermark. */
static bool needs_announcement(const struct continuous_task *task)
{
    const struct continuous_query *query = task->query;
    return task->status.is_behind && !task->is_announced &&
           query->definition->statement.object == SYNTAX_VIEW && task->role != OPERATOR_SPLIT &&
           !operator_plan_summary(query->plan)->is_changing;
}

bool continuous_status_announce(struct continuous_shared *shared, struct continuous_task *task)
{
    if (!shared || !needs_announcement(task))
        return true;
    if (!shared->continuous->is_stopping)
        core_timer_set(task->core, &shared->status_timer, 0);
    return false;
}

/* After a failure the waiting tasks are not woken, so that the next attempt has the usual delay. */
static void task_published(struct continuous_task *task, enum err err)
{
    if (err)
        task->published_crc = 0;
    task->is_announced |= task->is_announcing && !err;
    task->is_announcing = false;
    if (!err && task->stage == CONTINUOUS_STAGE_COMMIT && !task->is_busy)
        continuous_task_wake(task);
}

static void publish_done(struct broker_call *call)
{
    struct continuous_shared *shared =
        CONTAINER_OF(call, struct continuous_shared, status_append.call);
    buf_unref(shared->status_append.batch.buf);
    shared->is_publishing = false;
    list_for_each (node, &shared->continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        for (size_t i = 0; i < query->task_count; i++)
            task_published(&query->tasks[i], call->err);
    }
    continuous_status_publish(shared);
    continuous_proceed(shared->continuous);
}

/* Adds the status of a task of this node, if it has changed. */
static void task_add(struct continuous_task *task, struct text *value, struct build *build)
{
    uint8_t key[KEY_HEAD_SIZE + sizeof(task->query->key_bytes)] = {CONTINUOUS_SHARED_KEY_STATUS};
    if (task->stage == CONTINUOUS_STAGE_STOPPED || task->must_stop)
        return;
    text_clear(value);
    encode(task, value);
    uint32_t crc = crc32c(0, value->data, value->size);
    if (value->failed || crc == task->published_crc)
        return;
    be32_put(key + 1, task->index);
    memcpy(key + KEY_HEAD_SIZE, task->query->key.data, task->query->key.size);
    const struct build_record record = {.timestamp_ms = core_wall_ms(task->core),
                                        .key =
                                            slice_make(key, KEY_HEAD_SIZE + task->query->key.size),
                                        .value = text_slice(value)};
    if (build_add(build, &record))
        return;
    task->published_crc = crc;
    task->is_announcing = task->status.is_behind;
    task->is_announced &= task->status.is_behind;
}

static void batch_send(struct continuous_shared *shared, const struct broker_topic *topic,
                       struct build *build)
{
    struct core *core = shared->continuous->core;
    size_t size = build_size(build);
    struct buf *buf = buf_pool_get(core_buffers(core), size);
    shared->is_publishing = true;
    shared->status_append = (struct broker_append){.call.done = publish_done,
                                                   .batch = {.buf = buf, .size = (uint32_t)size},
                                                   .may_forward = true};
    if (!buf) {
        broker_call_fail(core, &shared->status_append.call, ERR_NO_MEMORY);
        return;
    }
    build_write(build, buf->data);
    broker_append(core, topic, 0, &shared->status_append);
}

static void publish_run(struct core *core, struct core_timer *timer)
{
    struct continuous_shared *shared = CONTAINER_OF(timer, struct continuous_shared, status_timer);
    const struct broker_topic *topic = continuous_shared_topic(shared);
    struct build build;
    struct text value;
    if (!topic || shared->is_publishing)
        return;
    build_init(&build, BATCH_SIZE);
    text_init(&value);
    list_for_each (node, &shared->continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        for (size_t i = 0; i < query->task_count; i++)
            task_add(&query->tasks[i], &value, &build);
    }
    if (build.header.record_count > 0)
        batch_send(shared, topic, &build);
    text_deinit(&value);
    build_deinit(&build);
}

void continuous_status_init(struct continuous_shared *shared)
{
    core_timer_init(&shared->status_timer, publish_run);
}

/* --- following -------------------------------------------------------------------------------- */

enum err continuous_status_apply(struct continuous_shared *shared, struct slice key,
                                 struct slice value)
{
    struct continuous *continuous = shared->continuous;
    if (key.size <= KEY_HEAD_SIZE || !value.data)
        return ERR_OK;
    uint32_t index = be32_get(key.data + 1);
    struct continuous_query *query = map_get(
        &continuous->by_key, slice_make(key.data + KEY_HEAD_SIZE, key.size - KEY_HEAD_SIZE));
    /* The number of tasks of an unreadable definition is not known. */
    if (!query || !syntax_is_continuous(&query->definition->statement) ||
        query->definition->is_unreadable || index >= continuous_task_count(query->definition))
        return ERR_OK;
    if (continuous_task_new_all(query))
        return ERR_NO_MEMORY;
    struct continuous_task *task = &query->tasks[index];
    const struct continuous_status *before = &task->published.status;
    struct continuous_published next = task->published;
    enum err err = continuous_status_decode(value, &next);
    if (err || !uuid_equal(&next.state_id, &query->definition->state.id))
        return err;
    if (shared->is_loaded && before->is_known && next.status.is_known)
        continuous_task_count_rate(task->core, &before->counts, &next.status);
    bool is_news = next.status.output_watermark_ms != before->output_watermark_ms ||
                   next.status.has_pending != before->has_pending ||
                   next.status.behind_partition != before->behind_partition ||
                   next.status.is_behind != before->is_behind ||
                   next.status.frontier != before->frontier || next.node != task->published.node;
    task->published = next;
    if (next.node == broker_node_id(broker_of(task->core)))
        return ERR_OK;
    /* If the task runs here, its predecessor was late and must not have the last word. */
    task->published_crc = 0;
    task->is_announced = false;
    if (task->stage != CONTINUOUS_STAGE_STOPPED)
        continuous_status_publish(shared);
    else if (is_news)
        continuous_frontier_wake_readers(task);
    return ERR_OK;
}

int32_t continuous_status_node(const struct continuous_query *query, uint32_t task_index)
{
    return broker_routed_leader(query->continuous->core, &query->definition->state.id,
                                (int32_t)task_index);
}

bool continuous_status_is_applied(const struct continuous_query *query, int64_t offset)
{
    for (uint32_t i = 0; i < continuous_task_count(query->definition); i++) {
        const struct continuous_task *task = query->tasks ? &query->tasks[i] : NULL;
        if (task && task->stage != CONTINUOUS_STAGE_STOPPED)
            continue;
        if (!task || task->published.node != continuous_status_node(query, i) ||
            task->published.definition_offset < offset)
            return false;
    }
    return true;
}

static void task_refresh(struct continuous_task *task)
{
    struct continuous_status *status = &task->status;
    int32_t node = continuous_status_node(task->query, task->index);
    bool is_current = node >= 0 && node == task->published.node;
    *status = task->published.status;
    /* Each new definition restarts the task, so a halt under an older one is over. */
    bool is_restarting = task->published.definition_offset < task->query->offset;
    task->halt = is_current && !is_restarting && task->published.has_loss ? CONTINUOUS_HALT_LOSS
                                                                          : CONTINUOUS_HALT_NONE;
    if (is_restarting)
        status->state = CONTINUOUS_STATE_STARTING;
    if (is_current)
        return;
    status->state = CONTINUOUS_STATE_STARTING;
    status->lag = -1;
    status->has_pending = status->is_behind = true;
    if (node < 0 && task->query->definition->phase == CONTINUOUS_READY) {
        status->state = CONTINUOUS_STATE_RETRYING;
        diag_set(&status->reason, "Partition %u of the state topic %s has no leader.", task->index,
                 task->query->definition->state.name);
    } else if (node >= 0 &&
               !cluster_query_nodes_has(task->query->continuous->options.cluster, node)) {
        status->state = CONTINUOUS_STATE_PAUSED;
        diag_set(&status->reason,
                 "Broker %d leads partition %u of the state topic %s, but cannot run queries. Move "
                 "the partition to Leat nodes.",
                 node, task->index, task->query->definition->state.name);
    }
}

uint64_t continuous_status_refresh(struct continuous_query *query)
{
    uint64_t known_ns = core_now_ns(query->continuous->core);
    for (size_t i = 0; query->continuous->shared && i < query->task_count; i++)
        if (query->tasks[i].stage == CONTINUOUS_STAGE_STOPPED) {
            task_refresh(&query->tasks[i]);
            known_ns = query->continuous->shared->known_ns;
        }
    return known_ns;
}
