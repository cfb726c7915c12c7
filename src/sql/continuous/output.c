// Turns the result of a step into batches for the target, the dead letters and the state topic.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>
#include <stdlib.h>

#include "broker/binding.h"
#include "broker/subject.h"
#include "jetstream/stream/record.h"
#include "lib/base/hash.h"
#include "lib/base/subject.h"
#include "sql/continuous/lake.h"
#include "sql/continuous/task.h"

/* A batch of this size, or of 1/n of the memory budget, takes no further record. Its compaction
 * needs four times as much. */
#define BATCH_SIZE      ((size_t)512 << 10)
#define BATCH_SHARE     256
#define OUTBOX_KEY_SIZE 5

/* --- batches ---------------------------------------------------------------------------------- */

static struct continuous_batch *batch_new(struct continuous_task *task,
                                          const struct broker_topic *topic, struct list *list)
{
    struct continuous_batch *batch = calloc(1, sizeof(*batch));
    if (!batch)
        return NULL;
    batch->task = task;
    batch->topic = topic;
    batch->progress_index = -1;
    build_init(&batch->build, (size_t)(topic ? topic->config->max_message_bytes : INT32_MAX));
    list_push_back(list, &batch->node);
    return batch;
}

void continuous_output_free(struct continuous_batch *take_batch)
{
    list_remove(&take_batch->node);
    build_deinit(&take_batch->build);
    free(take_batch);
}

void continuous_output_clear(struct continuous_task *task)
{
    list_splice_back(&task->batches, &task->outbox);
    list_for_each_safe (node, following, &task->batches)
        continuous_output_free(LIST_ENTRY(node, struct continuous_batch, node));
    budget_release(reactor_budget(core_reactor(task->core)), task->output_size);
    task->output_size = 0;
}

/* Adds the record to a new batch, which becomes the slot's batch on success. */
static enum err batch_begin(struct continuous_task *task,
                            const struct continuous_destination *destination, uint32_t partition,
                            const struct build_record *record)
{
    struct continuous_slot *slot = &destination->slots[partition];
    bool is_stream = destination->topic->stream_config != NULL;
    struct continuous_batch *batch =
        batch_new(task, destination->topic, is_stream ? &task->outbox : &task->batches);
    if (!batch)
        return ERR_NO_MEMORY;
    enum err err = build_add(&batch->build, record);
    if (err) {
        continuous_output_free(batch);
        return err;
    }
    batch->partition = (int32_t)partition;
    batch->is_first = !slot->batch;
    batch->build.header.attributes = is_stream ? 0 : BATCH_TRANSACTIONAL;
    batch->build.header.producer_id = task->port.transaction.request.producer_id;
    batch->build.header.producer_epoch = task->port.transaction.request.epoch;
    batch->build.header.base_sequence = slot->sequence;
    slot->batch = batch;
    return ERR_OK;
}

/* Errors: ERR_TOO_LARGE if the record alone exceeds max.message.bytes, ERR_NO_MEMORY. */
static enum err record_add(struct continuous_task *task,
                           const struct continuous_destination *destination, uint32_t partition,
                           const struct build_record *record)
{
    struct continuous_slot *slot = &destination->slots[partition];
    size_t full_size = MIN(BATCH_SIZE, task->job.meter.memory->budget->size_max / BATCH_SHARE);
    bool is_added = slot->batch && build_size(&slot->batch->build) < full_size &&
                    build_add(&slot->batch->build, record) == ERR_OK;
    enum err err = is_added ? ERR_OK : batch_begin(task, destination, partition, record);
    if (!err)
        slot->sequence = slot->sequence == INT32_MAX ? 0 : slot->sequence + 1;
    return err;
}

/* --- the target ------------------------------------------------------------------------------- */

struct building {
    struct continuous_task *task;
    int64_t wall_ms;
    struct arena arena; /* for the headers of one record */
    struct text scratch;
    struct schemas_parsed *schema; /* parsed for the first row that needs it */
    struct arena schema_arena;
    struct text encoded;
    struct broker_subject_place place; /* the subjects of the target */
    struct slice bucket;               /* "$KV.NAME." if the target is a bucket */
    struct slice subject;              /* the target's only subject, if that has no wildcard */
    bool needs_keys;
    int64_t message_size_max; /* of a stream; -1: none */
    uint8_t bucket_memory[BROKER_SUBJECT_BUCKET_SIZE_MAX];
};

/* Puts headers before those of the record. Returns false if out of memory. */
static bool headers_prepend(struct building *building, struct build_record *record,
                            const struct record_header *first, size_t count)
{
    struct record_header *headers =
        arena_alloc_array(&building->arena, count + record->header_count, sizeof(*headers));
    if (!headers)
        return false;
    memcpy(headers, first, count * sizeof(*headers));
    if (record->header_count > 0)
        memcpy(headers + count, record->headers, record->header_count * sizeof(*headers));
    record->headers = headers;
    record->header_count += count;
    return true;
}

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
    if (!building->bucket.data)
        return broker_subject_view(place->prefix, place->topic, -1, memory);
    text_clear(&building->scratch);
    text_add(&building->scratch, building->bucket);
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
    if ((age_ms > topic->config->message_timestamp_before_max_ms ||
         -age_ms > topic->config->message_timestamp_after_max_ms) &&
        !topic->stream_config &&
        strcmp(topic->config->message_timestamp_type, "LogAppendTime") != 0)
        return "The timestamp of the row is outside the range that message.timestamp.before.max.ms "
               "and message.timestamp.after.max.ms of the target allow.";
    if (building->bucket.data && !is_bucket_key(output->record.key))
        return "The key of a bucket must consist of letters, digits and -/_=. and must not start "
               "or end with a dot.";
    if (building->needs_keys && !output->record.key.data)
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
                                                   .key_prefix = building->bucket};
    struct build build;
    struct record stored;
    struct jetstream_parts parts;
    build_init(&build, INT32_MAX);
    enum err err = build_add(&build, record);
    if (!err)
        err = record_next(&(struct slice){build.records.data, build.records.size}, &stored);
    if (!err)
        err = jetstream_record_read(&place, false, &stored, &building->scratch, &parts);
    if (!err && parts.header.size + parts.payload.size > (uint64_t)building->message_size_max)
        err = ERR_TOO_LARGE;
    build_deinit(&build);
    return err;
}

static enum err dead_letter_add(struct building *building, const struct build_record *record)
{
    struct continuous_task *task = building->task;
    if (task->query->definition->statement.options.on_error == SYNTAX_SKIP) {
        task->progress.counts.skipped++;
        return ERR_OK;
    }
    /* A stream's batches would go through the outbox, which leads to the target. */
    if (task->dead.topic->stream_config)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR,
                                    "The dead-letter topic must not be a stream.");
    task->progress.counts.dead_letters++;
    return record_add(task, &task->dead, 0, record);
}

/* Applies on_error to a row that the target cannot take. */
static enum err output_reject(struct building *building, struct build_record record,
                              const char *problem)
{
    struct continuous_task *task = building->task;
    const struct record_header headers[] = {
        {SLICE_LITERAL(OPERATOR_HEADER_REASON), SLICE_LITERAL("bad_output")},
        {SLICE_LITERAL(OPERATOR_HEADER_MESSAGE), slice_text(problem)}};
    if (task->query->definition->statement.options.on_error == SYNTAX_PAUSE_ON_ERROR)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", problem);
    return headers_prepend(building, &record, headers, COUNT_OF(headers))
               ? dead_letter_add(building, &record)
               : ERR_NO_MEMORY;
}

/* A key chooses the partition as in Java's default partitioner. */
static uint32_t partition_of(const struct continuous_task *task,
                             const struct operator_output *output)
{
    uint32_t count = task->target.topic->partition_count;
    const struct continuous_definition *definition = task->query->definition;
    /* A row must replace the previous one of its key, also after partitions were added. */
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
    enum err err = value_encode(building, &record.value, &mismatch);
    if (err)
        return err == ERR_INVALID ? output_reject(building, output->record, mismatch.text) : err;
    if (subject.value.data) {
        arena_reset(&building->arena);
        if (!headers_prepend(building, &record, &subject, 1))
            return ERR_NO_MEMORY;
    }
    err = subject_authorize(building, &record);
    if (!err && building->message_size_max >= 0)
        err = message_size_check(building, &record);
    if (err == ERR_TOO_LARGE)
        return output_reject(building, output->record,
                             "The row exceeds max_msg_size of the target.");
    if (!err)
        err = record_add(task, &task->target, partition_of(task, output), &record);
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

static void building_init(struct building *building, struct continuous_task *task)
{
    const struct broker_topic *topic = task->target.topic;
    *building = (struct building){.task = task,
                                  .wall_ms = task->job.meter.os->ops->wall_ms(task->job.meter.os)};
    arena_init(&building->arena, 0);
    text_init(&building->scratch);
    if (task->lake)
        return;
    const struct broker_binding *binding = topic->binding;
    building->place =
        (struct broker_subject_place){.prefix = task->query->continuous->options.view_prefix,
                                      .topic = topic->name,
                                      .bound = binding ? binding->filters : NULL,
                                      .bound_count = binding ? binding->count : 0};
    building->needs_keys =
        !topic->stream_config && strstr(topic->config->cleanup_policy, "compact");
    building->message_size_max = continuous_topics_message_size_max(topic);
    if (topic->stream_config)
        building->bucket = broker_subject_bucket(slice_text(task->query->definition->target.name),
                                                 building->bucket_memory);
    if (binding && binding->count == 1 && subject_is_literal(binding->filters[0]))
        building->subject = binding->filters[0];
}

/* --- the state topic -------------------------------------------------------------------------- */

static enum err state_add(const struct building *building, struct slice key, struct slice value)
{
    struct continuous_task *task = building->task;
    const struct build_record record = {
        .timestamp_ms = building->wall_ms, .key = key, .value = value};
    return record_add(task, &task->state, task->index, &record);
}

static enum err progress_add(struct building *building)
{
    const uint8_t key = CONTINUOUS_TASK_KEY_PROGRESS;
    struct continuous_task *task = building->task;
    text_clear(&building->scratch);
    continuous_definition_encode_progress(&task->progress, task->input_count, &building->scratch);
    enum err err = building->scratch.failed
                       ? ERR_NO_MEMORY
                       : state_add(building, slice_make(&key, 1), text_slice(&building->scratch));
    struct continuous_batch *batch = task->state.slots[task->index].batch;
    if (!err)
        batch->progress_index = batch->build.header.record_count - 1;
    return err;
}

static struct slice outbox_key(uint32_t number, uint8_t memory[OUTBOX_KEY_SIZE])
{
    memory[0] = CONTINUOUS_TASK_KEY_OUTBOX;
    be32_put(memory + 1, number);
    return slice_make(memory, OUTBOX_KEY_SIZE);
}

static enum err outbox_add(const struct building *building)
{
    uint8_t key[OUTBOX_KEY_SIZE];
    struct codec_output bytes;
    uint32_t number = 0;
    enum err err = ERR_OK;
    codec_output_init(&bytes, INT32_MAX);
    list_for_each (node, &building->task->outbox) {
        struct continuous_batch *batch = LIST_ENTRY(node, struct continuous_batch, node);
        batch->number = number++;
        bytes.size = 0;
        if (!err)
            err = build_finish(&batch->build, &bytes);
        if (!err)
            err = state_add(building, outbox_key(batch->number, key),
                            slice_make(bytes.data, bytes.size));
    }
    codec_output_deinit(&bytes);
    return err;
}

struct continuous_batch *continuous_output_tombstone(struct continuous_task *task, uint32_t number)
{
    uint8_t key[OUTBOX_KEY_SIZE];
    const struct build_record record = {.timestamp_ms = core_wall_ms(task->core),
                                        .key = outbox_key(number, key)};
    struct continuous_batch *batch = batch_new(task, task->state.topic, &task->batches);
    if (!batch || build_add(&batch->build, &record))
        return NULL; /* continuous_output_clear() frees the batch */
    batch->partition = (int32_t)task->index;
    return batch;
}

enum err continuous_output_restore(struct continuous_task *task, struct slice key,
                                   struct slice value)
{
    struct batch_header header;
    if (key.size != OUTBOX_KEY_SIZE || (value.data && batch_check(value, &header)))
        return ERR_CORRUPT;
    uint32_t number = be32_get(key.data + 1);
    list_for_each_safe (node, following, &task->outbox) {
        struct continuous_batch *batch = LIST_ENTRY(node, struct continuous_batch, node);
        if (batch->number == number)
            continuous_output_free(batch);
    }
    if (!value.data)
        return ERR_OK;
    struct continuous_batch *batch = batch_new(task, NULL, &task->outbox);
    if (!batch)
        return ERR_NO_MEMORY;
    batch->number = number;
    batch->build.header = header;
    return codec_output_add(&batch->build.records, slice_make(value.data + BATCH_HEADER_SIZE,
                                                              header.size - BATCH_HEADER_SIZE));
}

/* --- the step --------------------------------------------------------------------------------- */

static void destination_end(const struct continuous_destination *destination)
{
    size_t count = destination->topic ? destination->topic->partition_count : 0;
    for (size_t i = 0; i < count; i++)
        destination->slots[i].batch = NULL;
}

static size_t size_of(struct list *batches)
{
    size_t size = 0;
    list_for_each (node, batches)
        size += sizeof(struct continuous_batch) +
                LIST_ENTRY(node, struct continuous_batch, node)->build.records.capacity;
    return size;
}

size_t continuous_output_size(struct continuous_task *task)
{
    return size_of(&task->batches) + size_of(&task->outbox);
}

static enum err state_build(struct building *building)
{
    const uint8_t key = CONTINUOUS_LAKE_KEY;
    const struct operator_result *result = &building->task->result;
    struct slice file = continuous_lake_record(building->task);
    enum err err = ERR_OK;
    for (size_t i = 0; i < result->change_count && !err; i++)
        err = state_add(building, result->changes[i].key, result->changes[i].value);
    if (!err)
        err = progress_add(building);
    if (!err && file.data)
        err = state_add(building, slice_make(&key, 1), file);
    return err ? err : outbox_add(building);
}

enum err continuous_output_build(struct continuous_task *task)
{
    const struct operator_result *result = &task->result;
    bool is_held = continuous_lake_is_holding(task);
    struct building building;
    enum err err = ERR_OK;
    building_init(&building, task);
    task->progress.counts.records_in += (int64_t)result->record_count;
    for (size_t i = 0; i < result->output_count && !err; i++)
        err = task->role == OPERATOR_SPLIT
                  ? record_add(task, &task->by_key, (uint32_t)result->outputs[i].partition,
                               &result->outputs[i].record)
                  : row_add(&building, &result->outputs[i]);
    for (size_t i = 0; i < result->dead_letter_count && !err; i++)
        err = dead_letter_add(&building, &result->dead_letters[i].record);
    if (!err && !is_held)
        err = state_build(&building);
    arena_deinit(&building.arena);
    text_deinit(&building.scratch);
    arena_deinit(&building.schema_arena);
    text_deinit(&building.encoded);
    if (is_held)
        return err;
    destination_end(&task->target);
    destination_end(&task->dead);
    destination_end(&task->state);
    destination_end(&task->by_key);
    size_t size = continuous_output_size(task);
    if (err || !budget_charge_passing(task->job.meter.memory->budget, size))
        return err ? err : ERR_NO_MEMORY;
    task->output_size = size;
    return ERR_OK;
}
