// Checks and encodes the rows for a topic or a stream, and chooses their subjects and partitions.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/rows.h"

#include <ctype.h>

#include "broker/binding.h"
#include "broker/subject.h"
#include "jetstream/stream/record.h"
#include "lib/base/hash.h"
#include "lib/base/subject.h"
#include "sql/continuous/retention.h"

struct building {
    struct continuous_task *task;
    struct continuous_rows_rules rules;
    int64_t wall_ms;
    struct arena arena; /* for the headers of one record */
    struct text scratch;
    struct schemas_parsed *schema; /* parsed for the first row that needs it */
    struct arena schema_arena;
    struct text encoded;
    struct broker_subject_place place; /* the subjects of the target */
    struct slice subject;              /* the target's only subject, if that has no wildcard */
};

/* Returns the subject under which NATS clients will get the record, as broker_subject_of() and the
 * streams determine it. */
static struct slice subject_of(struct building *building, const struct build_record *record,
                               uint8_t *memory)
{
    const struct broker_subject_place *place = &building->place;
    size_t i = 0;
    while (i < record->header_count &&
           !slice_equal_text(record->headers[i].key, RECORD_SUBJECT_HEADER))
        i++;
    if (i < record->header_count && broker_subject_is_bound(place, record->headers[i].value))
        return record->headers[i].value;
    if (broker_subject_is_bound(place, record->key))
        return record->key;
    if (!building->rules.bucket.data)
        return broker_subject_view(place->prefix, place->topic, -1, memory);
    text_clear(&building->scratch);
    text_add(&building->scratch, building->rules.bucket);
    text_add(&building->scratch, record->key);
    return text_slice(&building->scratch);
}

static enum err subject_authorize(struct building *building, const struct build_record *record)
{
    const struct security_principal *principal = building->task->caller.principal;
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    if (!principal->permissions)
        return ERR_OK;
    struct slice subject = subject_of(building, record, memory);
    if (building->scratch.failed)
        return ERR_NO_MEMORY;
    if (security_permissions_publish(principal->permissions, subject))
        return ERR_OK;
    return continuous_task_fail(building->task, CONTINUOUS_HALT_ERROR,
                                "%.*s may not publish to the subject %.*s.",
                                (int)principal->name.size, (const char *)principal->name.data,
                                (int)subject.size, (const char *)subject.data);
}

/* Validates a key as NATS clients do. */
static bool is_bucket_key(struct slice key)
{
    for (size_t i = 0; i < key.size; i++)
        if (!isalnum(key.data[i]) && (key.data[i] == 0 || !strchr("-/_=.", key.data[i])))
            return false;
    return key.size > 0 && key.size <= BROKER_SUBJECT_SIZE_MAX - BROKER_SUBJECT_BUCKET_SIZE_MAX &&
           subject_is_literal(key);
}

/* Returns the reason why the target cannot take the row, or NULL. */
static const char *output_problem(const struct building *building,
                                  const struct operator_output *output)
{
    const struct broker_topic *topic = building->task->target.topic;
    int64_t age_ms = building->wall_ms - output->record.timestamp_ms;
    if (building->rules.limits_timestamps &&
        (age_ms > topic->config->message_timestamp_before_max_ms ||
         -age_ms > topic->config->message_timestamp_after_max_ms))
        return "The timestamp of the row is outside the range that message.timestamp.before.max.ms "
               "and message.timestamp.after.max.ms of the target allow.";
    if (building->rules.bucket.data && !is_bucket_key(output->record.key))
        return "The key of a bucket must consist of letters, digits and -/_=. and must not start "
               "or end with a dot.";
    if (building->rules.needs_keys && !output->record.key.data)
        return "The target is compacted, so each row needs a _key.";
    if (output->subject.data && building->place.bound_count > 0 &&
        !broker_subject_is_bound(&building->place, output->subject))
        return "The _subject of the row is not a subject of the target.";
    return NULL;
}

/* Measures the record as the stream will. Errors: ERR_TOO_LARGE, ERR_NO_MEMORY. */
static enum err message_size_check(struct building *building, const struct build_record *record)
{
    const struct jetstream_record_context place = {.topic = building->task->target.topic,
                                                   .view_prefix = building->place.prefix,
                                                   .key_prefix = building->rules.bucket};
    struct build build;
    struct record stored;
    struct jetstream_parts parts;
    build_init(&build, INT32_MAX);
    enum err err = build_add(&build, record);
    if (!err)
        err = record_next(&(struct slice){build.records.data, build.records.size}, &stored);
    if (!err)
        err = jetstream_record_read(&place, false, &stored, &building->scratch, &parts);
    if (!err && parts.header.size + parts.payload.size > (uint64_t)building->rules.message_size_max)
        err = ERR_TOO_LARGE;
    build_deinit(&build);
    return err;
}

/* Applies on_error to a row that the target cannot take. */
static enum err output_reject(struct building *building, struct build_record record,
                              const char *problem)
{
    return continuous_output_reject(building->task, record, "bad_output", problem);
}

/* A key chooses the partition as in Java's default partitioner. */
static uint32_t partition_of(const struct continuous_task *task,
                             const struct operator_output *output)
{
    uint32_t count = task->target.topic->partition_count;
    const struct continuous_definition *definition = task->query->definition;
    /* A row must replace the previous row of its key, also after partitions were added. */
    if (definition->statement.object == SYNTAX_VIEW &&
        operator_plan_summary(task->query->plan)->is_changing)
        count = MIN(count, (uint32_t)definition->partition_count);
    if (output->partition >= 0)
        return (uint32_t)output->partition % count;
    if (output->record.key.data)
        return (hash_murmur2(output->record.key) & INT32_MAX) % count;
    return task->index % count;
}

/* Replaces the value by its encoding. Errors: ERR_NO_MEMORY, and ERR_INVALID with the reason. */
static enum err value_encode(struct building *building, struct slice *value, struct diag *problem)
{
    const struct continuous_definition *definition = building->task->query->definition;
    const struct schemas_encode_input input = {.id = definition->schema_id, .json = *value};
    struct diag reason = {{0}};
    if (!definition->schema.text.data || !value->data)
        return ERR_OK;
    enum err err = building->schema
                       ? ERR_OK
                       : schemas_parsed_create(&definition->schema, true, &building->schema_arena,
                                               &building->schema, &reason);
    text_clear(&building->encoded);
    if (!err && schemas_parsed_encode(building->schema, &input, &building->encoded, &reason)) {
        *value = text_slice(&building->encoded);
        return ERR_OK;
    }
    diag_set(problem, "The row does not match the schema: %s.", reason.text);
    return err == ERR_NO_MEMORY || building->encoded.failed ? ERR_NO_MEMORY : ERR_INVALID;
}

/* A view's topic has a retention only if a user has chosen one for these rows. A change of the
 * target's settings restarts the task. */
static enum err retention_check(const struct building *building, const struct build_record *record)
{
    struct continuous_task *task = building->task;
    const struct continuous_definition *definition = task->query->definition;
    struct diag reason;
    if (definition->statement.object == SYNTAX_SINK &&
        continuous_retention_expires(task->target.topic, definition->target.name,
                                     building->wall_ms - record->timestamp_ms, &reason))
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", reason.text);
    return ERR_OK;
}

static enum err output_add(struct building *building, const struct operator_output *output)
{
    struct continuous_task *task = building->task;
    struct build_record record = output->record;
    const struct record_header subject = {SLICE_LITERAL(RECORD_SUBJECT_HEADER),
                                          output->subject.data ? output->subject
                                                               : building->subject};
    const char *problem = output_problem(building, output);
    if (problem)
        return output_reject(building, output->record, problem);
    struct diag mismatch;
    enum err err = retention_check(building, &record);
    if (!err)
        err = value_encode(building, &record.value, &mismatch);
    if (err)
        return err == ERR_INVALID ? output_reject(building, output->record, mismatch.text) : err;
    if (subject.value.data) {
        arena_reset(&building->arena);
        if (!continuous_output_prepend(&record, &subject, 1, &building->arena))
            return ERR_NO_MEMORY;
    }
    err = subject_authorize(building, &record);
    if (!err && building->rules.message_size_max >= 0)
        err = message_size_check(building, &record);
    if (err == ERR_TOO_LARGE)
        return output_reject(building, output->record,
                             "The row exceeds max_msg_size of the target.");
    if (!err)
        err = continuous_output_add(task, &task->target, partition_of(task, output), &record);
    if (err == ERR_TOO_LARGE)
        return output_reject(building, output->record,
                             "The row exceeds max.message.bytes of the target.");
    task->progress.counts.records_out += !err;
    return err;
}

/* A row of a chain that the target refuses must not leave the previous row of its key there. */
static enum err row_add(struct building *building, const struct operator_output *output)
{
    const struct continuous_task *task = building->task;
    const struct operator_summary *summary = operator_plan_summary(task->query->plan);
    int64_t count = task->progress.counts.records_out;
    enum err err = output_add(building, output);
    if (err || task->progress.counts.records_out > count || !output->record.value.data ||
        !summary->is_changing || strcmp(summary->kind, "chain") != 0 ||
        summary->statement->options.envelope == SYNTAX_ENVELOPE_DEBEZIUM)
        return err;
    const struct operator_output tombstone = {
        .record = {.timestamp_ms = building->wall_ms, .key = output->record.key},
        .partition = output->partition,
        .subject = output->subject};
    return output_problem(building, &tombstone) ? ERR_OK : output_add(building, &tombstone);
}

static enum err target_write(struct continuous_task *task, struct continuous_rows_rules rules)
{
    const struct broker_binding *binding = task->target.topic->binding;
    struct building building = {.task = task,
                                .rules = rules,
                                .wall_ms = task->job.meter.os->ops->wall_ms(task->job.meter.os),
                                .place = {.prefix = task->query->continuous->options.view_prefix,
                                          .topic = task->target.topic->name,
                                          .bound = binding ? binding->filters : NULL,
                                          .bound_count = binding ? binding->count : 0}};
    enum err err = ERR_OK;
    arena_init(&building.arena, 0);
    text_init(&building.scratch);
    if (binding && binding->count == 1 && subject_is_literal(binding->filters[0]))
        building.subject = binding->filters[0];
    for (size_t i = 0; i < task->result.output_count && !err; i++)
        err = row_add(&building, &task->result.outputs[i]);
    arena_deinit(&building.arena);
    text_deinit(&building.scratch);
    arena_deinit(&building.schema_arena);
    text_deinit(&building.encoded);
    return err;
}

static enum err by_key_write(struct continuous_task *task)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < task->result.output_count && !err; i++) {
        const struct operator_output *output = &task->result.outputs[i];
        err = continuous_output_add(task, &task->by_key, (uint32_t)output->partition,
                                    &output->record);
    }
    return err;
}

enum err continuous_rows_write(struct continuous_task *task, struct continuous_rows_rules rules)
{
    return task->role == OPERATOR_SPLIT ? by_key_write(task) : target_write(task, rules);
}
