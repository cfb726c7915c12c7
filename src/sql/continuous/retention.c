// Compares the rows of sinks and of keyed sources with the retention of their topics.
// SPDX-License-Identifier: Apache-2.0
//
// Retention counts from a record's timestamp, and a row has the time of its input or its window. A
// stream, like a topic with LogAppendTime, replaces that time, so its retention counts from the
// write.
#include "sql/continuous/retention.h"

#include <inttypes.h>

#include "broker/tenant.h"
#include "sql/continuous/task.h"

static bool deletes(const struct broker_topic *topic)
{
    return strstr(topic->config->cleanup_policy, "delete") != NULL;
}

bool continuous_retention_expires(const struct broker_topic *topic, const char *name,
                                  int64_t age_ms, struct diag *diag)
{
    int64_t retention_ms = topic->config->retention_ms;
    if (retention_ms < 0 || age_ms <= retention_ms || topic->stream_config || !deletes(topic) ||
        strcmp(topic->config->message_timestamp_type, "LogAppendTime") == 0)
        return false;
    if (diag)
        diag_set(diag,
                 "The target would delete a row at once, because its timestamp is older than "
                 "retention.ms=%" PRId64 ". Run leat topic config %s retention.ms=-1, or set "
                 "message.timestamp.type=LogAppendTime to count from the write.",
                 retention_ms, name);
    return true;
}

/* The TTL of a bucket is the lifetime that its owner has chosen for a key. */
enum err continuous_retention_check_source(struct continuous_change *change,
                                           const struct broker_topic *topic, const char *name)
{
    bool has_age = topic->config->retention_ms >= 0, has_size = topic->config->retention_bytes >= 0;
    if (!change->statement.options.envelope || continuous_input_keeps_latest(topic, name) ||
        !(has_age || (has_size && !topic->stream_config)))
        return ERR_OK;
    change->result.offset = change->statement.name_offset;
    if (topic->stream_config)
        return continuous_change_fail(change, ERR_INVALID,
                                      "The stream's max_age would delete the rows of this table "
                                      "that do not change. Run nats stream edit %s --max-age 0.",
                                      name);
    return continuous_change_fail(
        change, ERR_INVALID,
        "The topic's retention would delete the rows of this table that do not change. Run leat "
        "topic config %s%s%s, or set cleanup.policy=compact to keep the newest record of each key.",
        name, has_age ? " retention.ms=-1" : "", has_size ? " retention.bytes=-1" : "");
}

/* The state topic does not set retention.ms, so it shows the server's default. */
int64_t continuous_retention_of_history(const struct continuous_change *change)
{
    struct core *core = change->continuous->core;
    const struct continuous_definition *definition = change->query->definition;
    const struct broker_topic *state =
        broker_topic_find(core, BROKER_SCOPE_CLUSTER, definition->state.stored);
    int64_t retention_ms = state ? state->config->retention_ms : -1;
    for (size_t i = 0; i < definition->input_count && retention_ms >= 0; i++) {
        const struct broker_topic *input =
            broker_topic_find(core, BROKER_SCOPE_CLUSTER, definition->inputs[i].stored);
        if (input && deletes(input))
            retention_ms = MAX(retention_ms, input->config->retention_ms);
    }
    return retention_ms;
}

bool continuous_retention_needs_trial(struct continuous_change *change)
{
    const struct syntax_statement *statement = &change->statement;
    if (statement->object != SYNTAX_SINK || statement->options.connector || statement->is_explain ||
        change->query)
        return false;
    struct slice stored =
        broker_tenant_topic(change->caller.principal, statement->target, &change->arena);
    const struct broker_topic *topic =
        stored.data ? broker_topic_find(change->continuous->core, BROKER_SCOPE_BOTH, stored) : NULL;
    return topic && continuous_retention_expires(topic, "", INT64_MAX, NULL);
}
