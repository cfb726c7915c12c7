// The sinks into topics and streams, and the choice among all sinks.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/sink.h"

#include <stdio.h>

#include "broker/subject.h"
#include "sql/continuous/change.h"
#include "sql/continuous/database.h"
#include "sql/continuous/format.h"
#include "sql/continuous/lake.h"
#include "sql/continuous/mqtt.h"
#include "sql/continuous/retention.h"
#include "sql/continuous/rows.h"
#include "sql/continuous/webhook.h"

#define STREAM_REFUSES "The stream %s %s, so a query cannot write to it."

/* --- topics ----------------------------------------------------------------------------------- */

static const char *topic_kind(const struct continuous_topic *target)
{
    return "topic";
}

/* A bucket may be named without the prefix of its stream. */
static enum err topic_resolve(struct continuous_change *change)
{
    struct core *core = change->continuous->core;
    struct continuous_topic *target = &change->draft.target;
    char bucket[sizeof("KV_") + BROKER_TOPIC_NAME_SIZE_MAX];
    enum err err = continuous_change_name(change, change->statement.target, target);
    if (err || broker_topic_find(core, BROKER_SCOPE_BOTH, target->stored))
        return err;
    struct continuous_topic stream;
    (void)snprintf(bucket, sizeof(bucket), "KV_%s", target->name);
    err = continuous_change_name(change, slice_text(bucket), &stream);
    if (!err && broker_topic_find(core, BROKER_SCOPE_BOTH, stream.stored))
        *target = stream;
    return err;
}

static const struct broker_topic *target_find(const struct continuous_change *change)
{
    return broker_topic_find(change->continuous->core, BROKER_SCOPE_BOTH,
                             change->draft.target.stored);
}

static bool is_compacted(const struct broker_topic *topic)
{
    return !topic->stream_config && strstr(topic->config->cleanup_policy, "compact");
}

/* The four earlier operators have always been allowed to write their changes to any target. */
static enum err changes_check(struct continuous_change *change, const struct broker_topic *topic)
{
    const struct continuous_topic *target = &change->draft.target;
    const struct operator_summary *summary = operator_plan_summary(change->plan);
    if (!summary->is_changing || strcmp(summary->kind, "chain") != 0 ||
        change->statement.options.envelope == SYNTAX_ENVELOPE_DEBEZIUM ||
        continuous_input_keeps_latest(topic, target->name) || is_compacted(topic))
        return ERR_OK;
    change->result.offset = change->statement.target_offset;
    return continuous_change_fail(change, ERR_INVALID,
                                  "The rows of this query change, but %s is neither a compacted "
                                  "topic nor a bucket. Set its cleanup.policy to compact, or add "
                                  "WITH (envelope = 'debezium') to write change events.",
                                  target->name);
}

static enum err topic_check(struct continuous_change *change)
{
    const struct continuous_topic *target = &change->draft.target;
    const struct broker_topic *topic = target_find(change);
    if (change->statement.object == SYNTAX_VIEW) /* it creates a suitable topic */
        return ERR_OK;
    if (!topic || topic->internal || continuous_view_of(change->continuous, topic)) {
        change->result.offset = change->statement.target_offset;
        change->result.fault = topic ? SYNTAX_FAULT_OTHER : SYNTAX_FAULT_NO_TABLE;
        return continuous_change_fail(
            change, ERR_INVALID,
            topic ? "The topic %s belongs to a view, and only that writes it."
                  : "There is no topic, stream or bucket %s.",
            target->name);
    }
    if (continuous_retention_expires(topic, target->name, change->trial_age_ms, &change->diag)) {
        change->result.offset = change->statement.target_offset;
        return continuous_change_fail(change, ERR_INVALID, "%s", change->diag.text);
    }
    enum err err = changes_check(change, topic);
    return err ? err : continuous_change_check_shared(change, target);
}

static enum err topic_admit(struct continuous_task *task)
{
    const struct continuous_definition *definition = task->query->definition;
    if (task->target.topic)
        return ERR_OK;
    if (definition->statement.object == SYNTAX_VIEW)
        return continuous_task_fail(
            task, CONTINUOUS_HALT_ERROR,
            "The topic of the view was deleted. Drop the view and create it again.");
    return continuous_task_fail(
        task, CONTINUOUS_HALT_ERROR,
        "The target %s was deleted. The query continues when it is created again.",
        definition->target.name);
}

static bool has_outbox(const struct continuous_task *task)
{
    return !list_empty(&task->outbox);
}

static enum err topic_write(struct continuous_task *task, enum err err,
                            const struct continuous_reads *reads)
{
    const struct broker_topic *topic = task->target.topic;
    const struct continuous_rows_rules rules = {
        .limits_timestamps = strcmp(topic->config->message_timestamp_type, "LogAppendTime") != 0,
        .needs_keys = is_compacted(topic),
        .message_size_max = -1};
    if (!err)
        err = continuous_rows_write(task, rules);
    return err ? err : continuous_step_end(task);
}

/* A topic saves no outbox. It still delivers one, because it may have replaced a stream. */
static const struct continuous_sink_ops topic_ops = {
    .is_readable = true,
    .kind = topic_kind,
    .resolve = topic_resolve,
    .check = topic_check,
    .create = continuous_format_begin,
    .open = continuous_topics_open_target,
    .admit = topic_admit,
    .must_deliver = has_outbox,
    .deliver = continuous_port_deliver,
    .write = topic_write,
    .saved_key = CONTINUOUS_TASK_KEY_OUTBOX,
    .restore = continuous_output_restore,
};

/* --- streams ---------------------------------------------------------------------------------- */

static const char *stream_kind(const struct continuous_topic *target)
{
    uint8_t memory[BROKER_SUBJECT_BUCKET_SIZE_MAX];
    return broker_subject_bucket(slice_text(target->name), memory).data ? "bucket" : "stream";
}

static enum err stream_check(struct continuous_change *change)
{
    const char *refusal = continuous_topics_refusal(target_find(change));
    if (!refusal || change->statement.object == SYNTAX_VIEW)
        return topic_check(change);
    change->result.offset = change->statement.target_offset;
    return continuous_change_fail(change, ERR_INVALID, STREAM_REFUSES, change->draft.target.name,
                                  refusal);
}

static enum err stream_open(struct continuous_task *task)
{
    task->target.uses_outbox = true;
    return continuous_topics_open_target(task);
}

static enum err stream_admit(struct continuous_task *task)
{
    const char *refusal = continuous_topics_refusal(task->target.topic);
    if (!refusal)
        return ERR_OK;
    return continuous_task_fail(task, CONTINUOUS_HALT_ERROR, STREAM_REFUSES,
                                task->query->definition->target.name, refusal);
}

static enum err stream_write(struct continuous_task *task, enum err err,
                             const struct continuous_reads *reads)
{
    uint8_t memory[BROKER_SUBJECT_BUCKET_SIZE_MAX];
    const struct continuous_rows_rules rules = {
        .bucket = broker_subject_bucket(slice_text(task->query->definition->target.name), memory),
        .message_size_max = continuous_topics_message_size_max(task->target.topic)};
    if (!err)
        err = continuous_rows_write(task, rules);
    return err ? err : continuous_step_end(task);
}

static const struct continuous_sink_ops stream_ops = {
    .is_readable = true,
    .kind = stream_kind,
    .resolve = topic_resolve,
    .check = stream_check,
    .create = continuous_format_begin,
    .open = stream_open,
    .admit = stream_admit,
    .must_deliver = has_outbox,
    .deliver = continuous_port_deliver,
    .write = stream_write,
    .save = continuous_output_save,
    .saved_key = CONTINUOUS_TASK_KEY_OUTBOX,
    .restore = continuous_output_restore,
};

/* --- the choice ------------------------------------------------------------------------------- */

const struct continuous_sink_ops *continuous_sink_of(const struct continuous_definition *definition,
                                                     const struct broker_topic *topic)
{
    if (definition->statement.options.connector == SYNTAX_CONNECTOR_ICEBERG)
        return &continuous_lake_ops;
    if (definition->statement.options.connector == SYNTAX_CONNECTOR_HTTP)
        return &continuous_webhook_ops;
    if (definition->statement.options.connector == SYNTAX_CONNECTOR_POSTGRES)
        return &continuous_database_ops;
    if (definition->statement.options.connector == SYNTAX_CONNECTOR_MQTT)
        return &continuous_mqtt_ops;
    return topic && topic->stream_config ? &stream_ops : &topic_ops;
}

const struct continuous_sink_ops *
continuous_sink_find(struct core *core, const struct continuous_definition *definition)
{
    return continuous_sink_of(
        definition, broker_topic_find(core, BROKER_SCOPE_BOTH, definition->target.stored));
}
