// Builds the batches of a step for the target, the dead letters and the state topic.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "sql/continuous/retention.h"
#include "sql/continuous/task.h"

/* A batch of this size, or of 1/n of the memory budget, takes no further record. Its compaction
 * needs four times as much. */
#define BATCH_SIZE      SHRINKABLE("continuous: output batch", (size_t)512 << 10, 1)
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
    struct continuous_batch *batch = batch_new(
        task, destination->topic, destination->uses_outbox ? &task->outbox : &task->batches);
    if (!batch)
        return ERR_NO_MEMORY;
    enum err err = build_add(&batch->build, record);
    if (err) {
        continuous_output_free(batch);
        return err;
    }
    batch->partition = (int32_t)partition;
    batch->is_first = !slot->batch;
    batch->build.header.attributes = destination->uses_outbox ? 0 : BATCH_TRANSACTIONAL;
    batch->build.header.producer_id = task->port.transaction.request.producer_id;
    batch->build.header.producer_epoch = task->port.transaction.request.epoch;
    batch->build.header.base_sequence = slot->sequence;
    slot->batch = batch;
    return ERR_OK;
}

enum err continuous_output_add(struct continuous_task *task,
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

enum err continuous_output_dead_letter(struct continuous_task *task,
                                       const struct build_record *record)
{
    if (task->query->definition->statement.options.on_error == SYNTAX_SKIP) {
        task->progress.counts.skipped++;
        return ERR_OK;
    }
    /* A stream's batches would go through the outbox, which leads to the target. */
    if (task->dead.topic->stream_config)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR,
                                    "The dead-letter topic must not be a stream.");
    /* With the time of its input, the letter could expire before it is read. */
    struct os *os = core_os(task->core);
    struct build_record letter = *record;
    int64_t wall_ms = os->ops->wall_ms(os);
    if (continuous_retention_expires(task->dead.topic, "", wall_ms - letter.timestamp_ms, NULL))
        letter.timestamp_ms = wall_ms;
    task->progress.counts.dead_letters++;
    return continuous_output_add(task, &task->dead, 0, &letter);
}

bool continuous_output_prepend(struct build_record *record, const struct record_header *first,
                               size_t count, struct arena *arena)
{
    struct record_header *headers =
        arena_alloc_array(arena, count + record->header_count, sizeof(*headers));
    if (!headers)
        return false;
    memcpy(headers, first, count * sizeof(*headers));
    if (record->header_count > 0)
        memcpy(headers + count, record->headers, record->header_count * sizeof(*headers));
    record->headers = headers;
    record->header_count += count;
    return true;
}

enum err continuous_output_reject(struct continuous_task *task, struct build_record record,
                                  const char *reason, const char *message)
{
    const struct record_header headers[] = {
        {SLICE_LITERAL(OPERATOR_HEADER_REASON), slice_text(reason)},
        {SLICE_LITERAL(OPERATOR_HEADER_MESSAGE), slice_text(message)}};
    struct arena arena = {0};
    if (task->query->definition->statement.options.on_error == SYNTAX_PAUSE_ON_ERROR)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", message);
    enum err err = continuous_output_prepend(&record, headers, COUNT_OF(headers), &arena)
                       ? continuous_output_dead_letter(task, &record)
                       : ERR_NO_MEMORY;
    arena_deinit(&arena);
    return err;
}

enum err continuous_output_enqueue(struct continuous_task *task, const struct build_record *record,
                                   bool begins_batch)
{
    CHECK(begins_batch || !list_empty(&task->outbox));
    struct continuous_batch *batch =
        begins_batch ? batch_new(task, NULL, &task->outbox)
                     : LIST_ENTRY(task->outbox.prev, struct continuous_batch, node);
    return batch ? build_add(&batch->build, record) : ERR_NO_MEMORY;
}

/* --- the state topic -------------------------------------------------------------------------- */

enum err continuous_output_state(struct continuous_task *task, int64_t wall_ms, struct slice key,
                                 struct slice value)
{
    const struct build_record record = {.timestamp_ms = wall_ms, .key = key, .value = value};
    return continuous_output_add(task, &task->state, task->index, &record);
}

static enum err progress_add(struct continuous_task *task, int64_t wall_ms)
{
    const uint8_t key = CONTINUOUS_TASK_KEY_PROGRESS;
    struct text value;
    text_init(&value);
    continuous_definition_encode_progress(&task->progress, task->input_count, &value);
    enum err err = value.failed ? ERR_NO_MEMORY
                                : continuous_output_state(task, wall_ms, slice_make(&key, 1),
                                                          text_slice(&value));
    text_deinit(&value);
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

static enum err outbox_store(struct continuous_batch *batch, int64_t wall_ms)
{
    uint8_t key[OUTBOX_KEY_SIZE];
    struct codec_output bytes;
    codec_output_init(&bytes, INT32_MAX);
    enum err err = build_finish(&batch->build, &bytes);
    if (!err)
        err = continuous_output_state(batch->task, wall_ms, outbox_key(batch->number, key),
                                      slice_make(bytes.data, bytes.size));
    codec_output_deinit(&bytes);
    return err;
}

enum err continuous_output_save(struct continuous_task *task, int64_t wall_ms)
{
    uint32_t number = 0;
    enum err err = ERR_OK;
    list_for_each (node, &task->outbox) {
        struct continuous_batch *batch = LIST_ENTRY(node, struct continuous_batch, node);
        batch->number = number++;
        err = err ? err : outbox_store(batch, wall_ms);
    }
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
    struct list *later = &task->outbox; /* a batch that was stored again keeps its place */
    list_for_each_safe (node, following, &task->outbox) {
        struct continuous_batch *batch = LIST_ENTRY(node, struct continuous_batch, node);
        if (batch->number == number)
            continuous_output_free(batch);
        else if (batch->number > number && later == &task->outbox)
            later = node;
    }
    if (!value.data)
        return ERR_OK;
    struct continuous_batch *batch = batch_new(task, NULL, later);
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

static enum err outbox_delete(struct continuous_task *task, uint32_t number)
{
    uint8_t key[OUTBOX_KEY_SIZE];
    enum err err = continuous_output_state(task, core_wall_ms(task->core), outbox_key(number, key),
                                           SLICE_NULL);
    destination_end(&task->dead);
    destination_end(&task->state);
    return err;
}

enum err continuous_output_touch(struct continuous_task *task)
{
    return outbox_delete(task, UINT32_MAX); /* no batch has this number */
}

enum err continuous_output_dequeue(struct continuous_task *task)
{
    struct continuous_batch *batch = LIST_ENTRY(task->outbox.next, struct continuous_batch, node);
    enum err err = outbox_delete(task, batch->number);
    continuous_output_free(batch);
    return err;
}

enum err continuous_output_requeue(struct continuous_task *task, size_t size)
{
    struct continuous_batch *batch = LIST_ENTRY(task->outbox.next, struct continuous_batch, node);
    struct codec_output *records = &batch->build.records;
    struct record record;
    CHECK(size < records->size);
    for (struct slice rest = slice_make(records->data, size); rest.size > 0;) {
        if (record_next(&rest, &record))
            return ERR_CORRUPT;
        batch->build.header.record_count--;
    }
    records->size -= size;
    memmove(records->data, records->data + size, records->size);
    enum err err = outbox_store(batch, core_wall_ms(task->core));
    destination_end(&task->dead);
    destination_end(&task->state);
    return err;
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

static enum err state_build(struct continuous_task *task)
{
    const struct operator_result *result = &task->result;
    int64_t wall_ms = task->job.meter.os->ops->wall_ms(task->job.meter.os);
    enum err err = ERR_OK;
    for (size_t i = 0; i < result->change_count && !err; i++)
        err = continuous_output_state(task, wall_ms, result->changes[i].key,
                                      result->changes[i].value);
    if (!err)
        err = progress_add(task, wall_ms);
    if (!err && task->sink->save)
        err = task->sink->save(task, wall_ms);
    return err;
}

enum err continuous_output_build(struct continuous_task *task)
{
    const struct operator_result *result = &task->result;
    enum err err = ERR_OK;
    task->progress.counts.records_in += (int64_t)result->record_count;
    for (size_t i = 0; i < result->dead_letter_count && !err; i++)
        err = continuous_output_dead_letter(task, &result->dead_letters[i].record);
    if (task->is_holding)
        return err;
    if (!err)
        err = state_build(task);
    destination_end(&task->target);
    destination_end(&task->dead);
    destination_end(&task->state);
    destination_end(&task->by_key);
    destination_end(&task->history);
    size_t size = continuous_output_size(task);
    if (err || !budget_charge_passing(task->job.meter.memory->budget, size))
        return err ? err : ERR_NO_MEMORY;
    task->output_size = size;
    return ERR_OK;
}
