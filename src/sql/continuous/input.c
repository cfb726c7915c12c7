// Chooses, reads and decodes the records of one step.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "broker/loss.h"
#include "broker/subject.h"
#include "sql/continuous/decode.h"
#include "sql/query/skim.h"

#define STALE_END_RETRIES 8 /* they take about 20 seconds */
#define UNPACKED_SHARE    4 /* one decompressed batch may take 1/n of the memory budget */

bool continuous_input_may_skip(const struct continuous_task *task)
{
    return task->progress.skip_count != task->query->definition->skip_count;
}

/* --- positions -------------------------------------------------------------------------------- */

bool continuous_input_keeps_latest(const struct broker_topic *topic, const char *name)
{
    uint8_t memory[BROKER_SUBJECT_BUCKET_SIZE_MAX];
    return topic->stream_config ? broker_subject_bucket(slice_text(name), memory).data != NULL
                                : strcmp(topic->config->cleanup_policy, "compact") == 0;
}

/* A cluster gives a topic a new id when it restores it from the bucket. */
static bool continues(const struct continuous_input *input, const struct uuid *earlier)
{
    for (size_t at = 0; at < input->earlier_ids.size; at += sizeof(*earlier))
        if (memcmp(input->earlier_ids.data + at, earlier, sizeof(*earlier)) == 0)
            return true;
    return false;
}

/* In these topics old records are removed because newer ones replace them, so that is no loss. */
static bool keeps_latest(const struct continuous_input *input)
{
    return (input->planned->is_table && (!input->planned->is_stored ||
                                         continuous_topics_limits_subjects(input->source.topic))) ||
           continuous_input_keeps_latest(input->source.topic, input->stored->name);
}

static enum err position_check(struct continuous_task *task, struct continuous_partition *partition)
{
    struct continuous_input *input = partition->input;
    const struct uuid *known = &task->progress.topic_ids[input->index];
    bool is_new = !uuid_equal(known, &input->source.topic->id);
    if (is_new && input->earlier_ids.failed)
        return ERR_NO_MEMORY;
    if (is_new && continues(input, known)) {
        is_new = false;
        /* New records have taken the offsets of those without a copy. */
        partition->position = MIN(partition->position, partition->restored_end);
    }
    if (is_new && !continuous_input_may_skip(task))
        return continuous_task_fail(
            task, CONTINUOUS_HALT_LOSS,
            "The source %s was deleted and created again. RESUME reads the "
            "new topic from its beginning%s.",
            input->stored->name,
            input->planned->is_changing
                ? ", and deletes from the query's target all rows that the new topic lacks"
                : "");
    if (is_new && input->planned->is_changing)
        continuous_reread_begin(input);
    if (partition->position >= 0 && partition->position < partition->log_start &&
        input->planned->is_changing && keeps_latest(input)) {
        enum err err = continuous_reread_check(input);
        if (err)
            return err;
    }
    if (is_new || partition->position < 0 ||
        (partition->position < partition->log_start &&
         (continuous_input_may_skip(task) || keeps_latest(input))))
        partition->position = partition->log_start;
    else if (partition->position > partition->end && continuous_input_may_skip(task))
        partition->position = partition->end;
    if (partition->position >= partition->log_start && partition->position <= partition->end)
        return ERR_OK;
    bool is_deleted = partition->position < partition->log_start;
    /* This node's metadata may be late, and name a deposed leader whose log ends earlier. */
    bool may_pass = task->query->continuous->shared && task->failure_count < STALE_END_RETRIES;
    /* Only the task itself trims the by-key topic, so a successor has run meanwhile. */
    if (may_pass && is_deleted && input->index == task->query->definition->input_count)
        return continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                    "Another node has continued the query.");
    may_pass &= !is_deleted;
    return continuous_task_fail(task, may_pass ? CONTINUOUS_HALT_RETRY : CONTINUOUS_HALT_LOSS,
                                "Offsets %" PRId64 " to %" PRId64
                                " of partition %u of %s were %s. RESUME continues without "
                                "them.",
                                is_deleted ? partition->position : partition->end,
                                (is_deleted ? partition->log_start : partition->position) - 1,
                                partition->index, input->stored->name,
                                is_deleted ? "deleted before the query read them"
                                           : "read and then lost");
}

enum err continuous_input_seek(struct continuous_task *task)
{
    for (size_t i = 0; i < task->partition_count; i++) {
        struct continuous_partition *partition = &task->partitions[i];
        enum err err = partition->is_read ? position_check(task, partition) : ERR_OK;
        if (err)
            return err;
    }
    for (size_t i = 0; i < task->partition_count; i++) {
        const struct continuous_partition *partition = &task->partitions[i];
        size_t input = partition->input->index;
        if (partition->is_read &&
            partition->position !=
                operator_position(task->evaluator, input, partition->index).offset_next)
            operator_seek(task->evaluator, input, partition->index, partition->position);
    }
    for (size_t i = 0; i < task->input_count; i++) {
        task->progress.topic_ids[i] = task->inputs[i].source.topic->id;
        if (task->inputs[i].begins_again)
            operator_reread(task->evaluator, i);
    }
    return ERR_OK;
}

/* --- records ---------------------------------------------------------------------------------- */

void *continuous_input_reserve(struct continuous_task *task, struct continuous_reads *reads,
                               size_t size)
{
    if (!budget_charge_passing(task->job.meter.memory->budget, size))
        return NULL;
    reads->size += size;
    return arena_alloc(&reads->arena, size);
}

static enum err record_decode(const struct continuous_partition *partition,
                              struct continuous_reads *reads, const struct batch_header *header,
                              const struct record *record, struct operator_record *out)
{
    struct continuous_input *input = partition->input;
    const struct continuous_decode_origin origin = {input->planned, &input->decode,
                                                    partition->index, header};
    enum err err = continuous_decode_record(&origin, reads, record, out);
    if (err == ERR_AGAIN)
        return continuous_task_fail(input->task, CONTINUOUS_HALT_RETRY,
                                    "The schema registry is not available.");
    return !err && input->stored->is_followed ? continuous_follow_check(partition, out) : err;
}

/* The records of one partition while they are collected. */
struct collection {
    struct continuous_partition *partition;
    struct operator_read *read;
    struct operator_record *records;
};

static enum err batch_take(const struct collection *collection, struct continuous_reads *reads,
                           const struct query_batch *batch)
{
    const struct continuous_partition *partition = collection->partition;
    const struct batch_header *header = &batch->header;
    struct operator_read *read = collection->read;
    struct slice rest;
    enum err err = codec_batch_records(batch->bytes, &reads->unpacked, &rest);
    void *copy = err ? NULL : continuous_input_reserve(partition->input->task, reads, rest.size);
    if (!copy)
        return err ? err : ERR_NO_MEMORY;
    rest.data = memcpy(copy, rest.data, rest.size);
    for (int32_t i = 0; i < header->record_count && !err; i++) {
        struct record record;
        if (query_skim_record(&rest, &record))
            return ERR_CORRUPT;
        int64_t offset = header->base_offset + record.offset_delta;
        /* The position and the stable end may both be inside a batch. */
        if (offset < partition->position || offset >= partition->stable)
            continue;
        struct operator_record *out = &collection->records[read->count++];
        *out = (struct operator_record){.offset = offset,
                                        .timestamp_ms =
                                            header->attributes & BATCH_LOG_APPEND_TIME
                                                ? header->max_timestamp_ms
                                                : (int64_t)((uint64_t)header->base_timestamp_ms +
                                                            (uint64_t)record.timestamp_delta_ms)};
        err = record_decode(partition, reads, header, &record, out);
    }
    return err;
}

static size_t size_max_of(const struct continuous_task *task)
{
    return MAX(task->step_size, task->loan_size / 2);
}

static size_t room_of(const struct continuous_task *task, const struct continuous_reads *reads)
{
    return size_max_of(task) - MIN(reads->size + reads->decoded_size, size_max_of(task));
}

/* Handles a batch or a range that cannot be read. The records before it are processed first. */
static enum err damage_pass(const struct collection *collection, enum err err, int64_t offset_next)
{
    const struct continuous_partition *partition = collection->partition;
    struct continuous_task *task = partition->input->task;
    struct operator_read *read = collection->read;
    if (err != ERR_CORRUPT && err != ERR_TOO_LARGE && err != ERR_UNSUPPORTED)
        return err;
    if (read->offset_next > partition->position)
        return ERR_OK;
    if (continuous_input_may_skip(task) && offset_next > read->offset_next) {
        read->offset_next = offset_next;
        return ERR_OK;
    }
    return continuous_task_fail(task, CONTINUOUS_HALT_LOSS,
                                "Partition %u of %s cannot be read at offset %" PRId64
                                ": %s. RESUME continues without these records.",
                                partition->index, partition->input->stored->name, read->offset_next,
                                err_text(err));
}

/* Ends the read before its last record, which pauses the query, unless nothing precedes that. The
 * next step then fails alone. */
static enum err pause_defer(const struct collection *collection, enum err err)
{
    struct operator_read *read = collection->read;
    int64_t offset = collection->records[read->count - 1].offset;
    if (offset == collection->partition->position)
        return err;
    collection->partition->input->task->failure = CONTINUOUS_HALT_NONE;
    read->count--;
    read->offset_next = offset;
    return ERR_OK;
}

/* Returns how many of the fetched batches fit into the step; at least one. */
static size_t batches_count(size_t room, const struct query_batches *batches, size_t *out_records)
{
    size_t count = 0, size = 0;
    *out_records = 0;
    while (count < batches->count && (count == 0 || size < room)) {
        const struct batch_header *header = &batches->list[count++].header;
        *out_records += (size_t)header->record_count;
        size += header->size + (size_t)header->record_count * sizeof(struct operator_record);
    }
    return count;
}

/* Handles a fetch that has failed. Damage is tried again, until a replica has repaired it or its
 * loss is accepted. */
static enum err fetch_fail(const struct collection *collection, enum err err)
{
    const struct continuous_input *input = collection->partition->input;
    const struct broker_routed_call *fetch = &input->task->port.fetch;
    int64_t offset_next = fetch->read.store.offset_next;
    if (fetch->err == ERR_CORRUPT && broker_loss_refused_end(&fetch->read) > 0)
        return continuous_task_fail(input->task, CONTINUOUS_HALT_RETRY,
                                    "The query waits, because %s", fetch->read.call.diag.text);
    if (fetch->err != ERR_CORRUPT || offset_next <= fetch->read.offset ||
        broker_loss_is_exempt(input->source.topic->name))
        return damage_pass(collection, err, offset_next);
    collection->read->offset_next = MIN(offset_next, collection->partition->stable);
    return ERR_OK;
}

static bool has_gap(const struct query_batches *batches, const struct store_read *store,
                    int64_t offset)
{
    return store->offset_next <= offset ||
           batches->record_count < store->offset_next - MIN(batches->first_base, offset);
}

static enum err records_read(struct continuous_partition *partition, struct continuous_reads *reads,
                             struct operator_read *read)
{
    struct continuous_task *task = partition->input->task;
    const struct store_read *store = &task->port.fetch.read.store;
    const struct continuous_port_fetch fetch = {.topic = partition->input->source.topic,
                                                .partition = (int32_t)partition->index,
                                                .offset = partition->position,
                                                .offset_limit = partition->stable,
                                                .mask = partition->input->mask,
                                                .size_max = room_of(task, reads) / 2 + 1};
    struct collection collection = {.partition = partition, .read = read};
    size_t record_count, taken = 0;
    enum err err = continuous_port_fetch(task, &fetch, &reads->batches);
    if (err == ERR_OUT_OF_RANGE) /* the next look finds the new start of the log */
        return ERR_OK;
    if (err == ERR_RECORD_INVALID)
        return continuous_task_fail(
            task, CONTINUOUS_HALT_ERROR,
            "The creator's mask stops at a record that cannot be parsed, at offset %" PRId64
            " of partition %u of %s.",
            fetch.offset, partition->index, partition->input->stored->name);
    if (err)
        return fetch_fail(&collection, err);
    if (partition->input->planned->is_changing && !partition->input->begins_again &&
        has_gap(&reads->batches, store, fetch.offset)) {
        err = continuous_reread_check(partition->input);
        reads->is_outdated |= partition->input->begins_again;
        if (err || reads->is_outdated)
            return err;
    }
    size_t count = batches_count(room_of(task, reads), &reads->batches, &record_count);
    read->records = collection.records =
        continuous_input_reserve(task, reads, record_count * sizeof(*collection.records));
    if (!collection.records)
        return ERR_NO_MEMORY;
    for (; taken < count && (taken == 0 || room_of(task, reads) > 0); taken++) {
        const struct query_batch *batch = &reads->batches.list[taken];
        size_t count_before = read->count;
        err = batch_take(&collection, reads, batch);
        if (err && task->failure == CONTINUOUS_HALT_ERROR)
            return pause_defer(&collection, err);
        if (err) {
            read->count = count_before;
            return damage_pass(&collection, err, batch_last_offset(&batch->header) + 1);
        }
        read->offset_next = MIN(batch_last_offset(&batch->header) + 1, partition->stable);
    }
    /* Markers, aborted batches and gaps are passed too. An empty answer means only gaps. */
    if (taken == reads->batches.count)
        read->offset_next = MIN(store->offset_next > fetch.offset ? store->offset_next
                                                                  : task->port.fetch.read.limit,
                                partition->stable);
    return ERR_OK;
}

/* --- partitions ------------------------------------------------------------------------------- */

static enum err partition_read(struct continuous_partition *partition,
                               struct continuous_reads *reads, bool may_fetch)
{
    const struct continuous_input *input = partition->input;
    struct operator_read *read = &reads->list[reads->count++];
    *read = (struct operator_read){.input = input->index,
                                   .partition = partition->index,
                                   .offset_next = partition->position,
                                   .watermark_ms = OPERATOR_NO_TIME};
    enum err err = may_fetch && partition->position < partition->stable
                       ? records_read(partition, reads, read)
                       : ERR_OK;
    if (reads->is_outdated)
        return err;
    continuous_frontier_describe(partition, read);
    reads->is_whole &=
        input->planned->is_table ? read->is_at_end : read->offset_next >= partition->stable;
    return err;
}

struct candidate {
    struct continuous_partition *partition;
    int64_t watermark_ms;
    size_t turn;
};

/* Tables come first, and then the partitions that are furthest behind in time. */
static int candidate_compare(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    bool is_table = a->partition->input->planned->is_table;
    if (is_table != b->partition->input->planned->is_table)
        return is_table ? -1 : 1;
    if (a->watermark_ms != b->watermark_ms)
        return a->watermark_ms < b->watermark_ms ? -1 : 1;
    return a->turn < b->turn ? -1 : a->turn > b->turn;
}

static enum err partitions_read(struct continuous_task *task, struct continuous_reads *reads)
{
    size_t count = 0;
    struct candidate *candidates =
        arena_alloc_array(&reads->arena, task->partition_count, sizeof(*candidates));
    reads->list = arena_alloc_array(&reads->arena, task->partition_count, sizeof(*reads->list));
    if (!candidates || !reads->list)
        return ERR_NO_MEMORY;
    task->rotation++;
    for (size_t i = 0; i < task->partition_count; i++) {
        struct continuous_partition *partition = &task->partitions[i];
        struct operator_position position =
            operator_position(task->evaluator, partition->input->index, partition->index);
        if (partition->is_read)
            candidates[count++] = (struct candidate){partition, position.watermark_ms,
                                                     (i + task->rotation) % task->partition_count};
    }
    qsort(candidates, count, sizeof(*candidates), candidate_compare);
    /* Whatever is read ahead of an unfinished partition would only wait in the state. */
    bool waits = operator_plan_summary(task->query->plan)->waits;
    bool may_read_streams = true;
    enum err err = ERR_OK;
    for (size_t i = 0; i < count && !err && !reads->is_outdated; i++) {
        bool is_table = candidates[i].partition->input->planned->is_table;
        err = partition_read(candidates[i].partition, reads,
                             !task->result.has_more && room_of(task, reads) > 0 &&
                                 (is_table || may_read_streams));
        may_read_streams = is_table || waits ? reads->is_whole : may_read_streams;
    }
    return err;
}

void continuous_input_begin(struct continuous_task *task, struct continuous_reads *reads)
{
    *reads = (struct continuous_reads){0};
    arena_init(&reads->arena, 0);
    /* malloc() keeps one large chunk for the next step, but gives many small ones to the kernel. */
    reads->arena.size_first = size_max_of(task);
    codec_output_init(&reads->unpacked, task->job.meter.memory->budget->size_max / UNPACKED_SHARE);
    text_init(&reads->scratch);
}

enum err continuous_input_read(struct continuous_task *task, struct continuous_reads *reads)
{
    enum err err;
    for (size_t i = 0; i < task->input_count; i++) {
        task->inputs[i].decode.principal = task->caller.principal;
        query_decode_refresh(&task->inputs[i].decode);
    }
    do {
        reads->count = 0;
        reads->is_whole = true;
        reads->is_outdated = false;
        err = continuous_input_seek(task);
        err = err ? err : partitions_read(task, reads);
    } while (!err && reads->is_outdated);
    return err;
}

void continuous_input_release(struct continuous_task *task, struct continuous_reads *reads)
{
    budget_release(task->job.meter.memory->budget, reads->size);
    arena_deinit(&reads->arena);
    query_batches_deinit(&reads->batches);
    codec_output_deinit(&reads->unpacked);
    text_deinit(&reads->scratch);
    text_deinit(&reads->marks);
}
