// Holds the topics of a task for one start.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/registry/restored.h"
#include "broker/stream_config.h"
#include "lib/json/json.h"
#include "sql/continuous/task.h"

/* --- opening and closing ---------------------------------------------------------------------- */

/* A topic that the query has created is found by its id, and any other by its name. */
static const struct broker_topic *destination_find(struct core *core,
                                                   const struct continuous_topic *stored)
{
    if (!uuid_is_zero(&stored->id))
        return broker_topic_find_id(core, BROKER_SCOPE_CLUSTER, &stored->id);
    return stored->stored.data ? broker_topic_find(core, BROKER_SCOPE_CLUSTER, stored->stored)
                               : NULL;
}

static bool destination_open(struct core *core, const struct continuous_topic *stored,
                             struct continuous_destination *out)
{
    const struct broker_topic *topic = destination_find(core, stored);
    if (!topic)
        return true;
    out->topic = broker_topic_ref(topic);
    out->slots = calloc(topic->partition_count, sizeof(*out->slots));
    return out->slots != NULL;
}

static void destination_close(struct continuous_destination *destination)
{
    broker_topic_unref(destination->topic);
    free(destination->slots);
    *destination = (struct continuous_destination){0};
}

/* Returns the number of the input's partitions. */
static size_t input_open(struct continuous_task *task, size_t index)
{
    static const struct operator_input by_key = {0};
    const struct continuous_definition *definition = task->query->definition;
    bool is_by_key = index == definition->input_count;
    struct continuous_input *input = &task->inputs[index];
    input->task = task;
    input->index = index;
    input->stored = is_by_key ? &definition->by_key : &definition->inputs[index];
    input->planned = is_by_key ? &by_key : &operator_plan_summary(task->query->plan)->inputs[index];
    const struct broker_topic *topic =
        broker_topic_find(task->core, BROKER_SCOPE_CLUSTER, input->stored->stored);
    input->source.topic = topic ? broker_topic_ref(topic) : NULL;
    if (topic)
        broker_registry_restored_ids(task->core, &topic->id, &input->earlier_ids);
    input->source.caller = &task->caller;
    input->source.name_size = strlen(input->stored->name);
    memcpy(input->source.name, input->stored->name, input->source.name_size);
    input->decode.options = task->query->continuous->threads.host.options;
    input->decode.is_exact = true;
    input->decode.source = &input->source;
    return topic ? topic->partition_count : 0;
}

static size_t inputs_size(const struct continuous_task *task)
{
    return task->input_count * sizeof(*task->inputs) +
           task->partition_count * sizeof(*task->partitions);
}

static bool inputs_open(struct continuous_task *task)
{
    size_t count = 0,
           input_count = task->query->definition->input_count + (task->role == OPERATOR_KEYED);
    task->inputs = calloc(input_count + 1, sizeof(*task->inputs));
    if (!task->inputs)
        return false;
    while (task->input_count < input_count)
        count += input_open(task, task->input_count++);
    task->partitions = calloc(count + 1, sizeof(*task->partitions));
    for (size_t i = 0; task->partitions && i < input_count; i++) {
        const struct broker_topic *topic = task->inputs[i].source.topic;
        uint32_t first = 0, end = topic ? topic->partition_count : 0;
        if (i == task->query->definition->input_count) { /* only its own by-key partition */
            first = task->index - task->query->definition->statement.options.parallelism;
            end = MIN(end, first + 1);
        }
        for (uint32_t j = first; j < end; j++)
            task->partitions[task->partition_count++] = (struct continuous_partition){
                .input = &task->inputs[i],
                .index = j,
                .position = -1,
                .restored_end = broker_registry_restored_end(task->core, &topic->id, j),
                .leader = -1,
                .watermark = {OPERATOR_NO_TIME, OPERATOR_NO_TIME, 0},
                .candidate_ms = OPERATOR_NO_TIME};
    }
    budget_charge_always(reactor_budget(core_reactor(task->core)), inputs_size(task));
    return task->partitions != NULL;
}

enum err continuous_topics_open(struct continuous_task *task)
{
    const struct continuous_definition *definition = task->query->definition;
    task->sink = continuous_sink_of(definition, destination_find(task->core, &definition->target));
    if (!inputs_open(task) || !destination_open(task->core, &definition->dead, &task->dead) ||
        !destination_open(task->core, &definition->state, &task->state) ||
        !destination_open(task->core, &definition->by_key, &task->by_key) ||
        !destination_open(task->core, &definition->history, &task->history))
        return ERR_NO_MEMORY;
    return task->sink->open(task);
}

enum err continuous_topics_open_target(struct continuous_task *task)
{
    const struct continuous_topic *stored = &task->query->definition->target;
    return destination_open(task->core, stored, &task->target) ? ERR_OK : ERR_NO_MEMORY;
}

void continuous_topics_close(struct continuous_task *task)
{
    budget_release(reactor_budget(core_reactor(task->core)), inputs_size(task));
    for (size_t i = 0; i < task->input_count; i++) {
        broker_topic_unref(task->inputs[i].source.topic);
        query_decode_deinit(&task->inputs[i].decode);
        text_deinit(&task->inputs[i].earlier_ids);
    }
    free(task->inputs);
    free(task->partitions);
    task->inputs = NULL;
    task->partitions = NULL;
    task->input_count = task->partition_count = 0;
    continuous_revision_clear(&task->revision);
    continuous_follow_clear(task);
    if (task->sink->close)
        task->sink->close(task);
    destination_close(&task->target);
    destination_close(&task->dead);
    destination_close(&task->state);
    destination_close(&task->by_key);
    destination_close(&task->history);
    security_principal_unref(task->caller.principal);
    task->caller.principal = NULL;
}

/* Returns a member of a stream's configuration, or a JSON null. */
static struct json_token stream_option(const struct broker_topic *topic, const char *name)
{
    const struct broker_stream_config *config = topic->stream_config;
    struct json_token token;
    return config && json_find(slice_make(config->text, config->size), name, &token)
               ? token
               : (struct json_token){.kind = JSON_NULL};
}

const char *continuous_topics_refusal(const struct broker_topic *topic)
{
    if (stream_option(topic, "mirror").kind == JSON_OBJECT)
        return "is a mirror";
    if (stream_option(topic, "sealed").kind == JSON_TRUE)
        return "is sealed";
    return stream_option(topic, "allow_msg_counter").kind == JSON_TRUE ? "is a counter" : NULL;
}

bool continuous_topics_limits_subjects(const struct broker_topic *topic)
{
    struct json_token token = stream_option(topic, "max_msgs_per_subject");
    int64_t count;
    return token.kind == JSON_NUMBER && text_parse_i64(token.raw, &count) && count > 0;
}

int64_t continuous_topics_message_size_max(const struct broker_topic *topic)
{
    struct json_token token = stream_option(topic, "max_msg_size");
    int64_t size;
    return token.kind == JSON_NUMBER && text_parse_i64(token.raw, &size) ? size : -1;
}

enum err continuous_topics_check(struct continuous_task *task)
{
    const struct continuous_definition *definition = task->query->definition;
    const enum continuous_halt halt = CONTINUOUS_HALT_ERROR;
    if (!task->state.topic || (task->role != OPERATOR_WHOLE && !task->by_key.topic))
        return continuous_task_fail(
            task, halt, "The state topic is missing. Drop the query and create it again.");
    enum err err = task->sink->admit ? task->sink->admit(task) : ERR_OK;
    if (err)
        return err;
    if (!task->dead.topic && definition->statement.options.on_error == SYNTAX_DEAD_LETTER)
        return continuous_task_fail(task, halt,
                                    "The dead-letter topic was deleted. RESUME creates it again.");
    for (size_t i = 0; i < task->input_count; i++)
        if (!task->inputs[i].source.topic)
            return continuous_task_fail(task, halt, "The source %s was deleted.",
                                        task->inputs[i].stored->name);
    return ERR_OK;
}
