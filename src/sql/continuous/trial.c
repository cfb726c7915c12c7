// Runs a new plan over the beginning of its inputs, with a state that is only in memory.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/trial.h"

#include "sql/continuous/decode.h"
#include "sql/query/skim.h"
#include "sql/query/topic.h"

#define TRIAL_SIZE     ((size_t)512 << 10) /* of all input, and of the output of a step */
#define PARTITIONS_MAX 256
#define STEPS_MAX      8

struct trial {
    struct continuous_change *change;
    struct operator_task *evaluator;
    struct continuous_reads reads;
    size_t share_size; /* of each partition */
};

static enum err record_take(struct trial *trial, struct query_topic *topic,
                            const struct query_reader *reader, const struct operator_read *read,
                            struct operator_record *out)
{
    struct slice rest = arena_copy(&trial->reads.arena, reader->record.whole);
    struct record record;
    if (!rest.data || query_skim_record(&rest, &record))
        return ERR_NO_MEMORY;
    *out = (struct operator_record){.offset = reader->offset, .timestamp_ms = reader->timestamp_ms};
    const struct continuous_decode_origin origin = {
        .planned = &operator_plan_summary(trial->change->plan)->inputs[read->input],
        .decode = &topic->decode,
        .partition = read->partition,
        .header = &reader->header};
    return continuous_decode_record(&origin, &trial->reads, &record, out);
}

static enum err partition_read(struct trial *trial, struct query_topic *topic,
                               struct operator_read *read)
{
    const struct continuous_topic *stored = &trial->change->draft.inputs[read->input];
    const struct query_span *span = &topic->source.spans[read->partition];
    int64_t start = read->partition < stored->start_count ? stored->starts[read->partition] : 0;
    const struct query_reader_options options = {
        .source = &topic->source,
        .meter = &trial->change->job.meter,
        .partition = (int32_t)read->partition,
        .range = {MAX(start, span->low), span->high, INT64_MIN}};
    struct operator_record *records = arena_alloc(&trial->reads.arena, trial->share_size);
    struct query_reader reader;
    if (!records)
        return ERR_NO_MEMORY;
    operator_seek(trial->evaluator, read->input, read->partition, options.range.low);
    read->records = records;
    read->offset_next = options.range.low;
    trial->reads.decoded_size = 0;
    enum err err = query_reader_open(&reader, &options);
    for (size_t size = sizeof(*records);
         !err && size + trial->reads.decoded_size <= trial->share_size &&
         !(err = query_reader_next(&reader));
         size += sizeof(*records) + reader.record.whole.size) {
        err = record_take(trial, topic, &reader, read, &records[read->count++]);
        read->offset_next = reader.offset + 1;
    }
    query_reader_close(&reader);
    read->is_at_end = err == ERR_NOT_FOUND;
    read->is_backfill = !read->is_at_end;
    if (read->is_at_end)
        read->offset_next = span->high;
    return read->is_at_end ? ERR_OK : err;
}

static enum err inputs_read(struct trial *trial, struct query_topic **topics)
{
    struct continuous_reads *reads = &trial->reads;
    size_t input_count = trial->change->draft.input_count, count = 0;
    for (size_t i = 0; i < input_count; i++)
        count += topics[i]->source.topic->partition_count;
    if (count == 0 || count > PARTITIONS_MAX)
        return ERR_LIMIT;
    trial->share_size = TRIAL_SIZE / count;
    reads->list = arena_alloc_array(&reads->arena, count, sizeof(*reads->list));
    enum err err = reads->list ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < input_count && !err; i++)
        err =
            operator_set_partitions(trial->evaluator, i, topics[i]->source.topic->partition_count);
    for (size_t i = 0; i < input_count; i++)
        for (uint32_t j = 0; j < topics[i]->source.topic->partition_count && !err; j++) {
            if (!operator_position(trial->evaluator, i, j).is_read)
                continue;
            struct operator_read *read = &reads->list[reads->count++];
            *read = (struct operator_read){
                .input = i, .partition = j, .watermark_ms = OPERATOR_NO_TIME};
            err = partition_read(trial, topics[i], read);
        }
    return err;
}

/* Removes the records that the last step has taken. */
static void reads_advance(struct trial *trial)
{
    for (size_t i = 0; i < trial->reads.count; i++) {
        struct operator_read *read = &trial->reads.list[i];
        int64_t next =
            operator_position(trial->evaluator, read->input, read->partition).offset_next;
        for (; read->count > 0 && read->records->offset < next; read->count--)
            read->records++;
    }
}

/* Between two steps, the partitions that have ended become idle. */
static int64_t steps_run(struct trial *trial)
{
    struct os *os = trial->change->job.meter.os;
    int64_t idle_ms = MIN(trial->change->statement.options.idle_ms, (int64_t)INT32_MAX), age_ms = 0;
    struct operator_step step = {.reads = trial->reads.list,
                                 .read_count = trial->reads.count,
                                 .wall_ms = os->ops->wall_ms(os),
                                 .monotonic_ms = 1};
    struct operator_result result;
    for (int i = 0; i < STEPS_MAX && !operator_step(trial->evaluator, &step, &result); i++) {
        for (size_t j = 0; j < result.output_count; j++)
            age_ms = MAX(age_ms, step.wall_ms - result.outputs[j].record.timestamp_ms);
        if (operator_commit(trial->evaluator, (struct operator_mark){0}))
            break;
        reads_advance(trial);
        step.monotonic_ms += idle_ms + 1;
    }
    return age_ms;
}

int64_t continuous_trial_age_ms(struct continuous_change *change, struct query_topic **topics)
{
    struct query_meter *meter = &change->job.meter;
    struct operator_options options = {.plan = change->plan,
                                       .path = ":memory:",
                                       .meter = meter,
                                       .cache_size = TRIAL_SIZE,
                                       .step_size = TRIAL_SIZE,
                                       .record_size_max = TRIAL_SIZE};
    struct trial trial = {.change = change};
    struct diag diag;
    meter->os->ops->random(meter->os, &options.seed, sizeof(options.seed));
    if (operator_plan_summary(change->plan)->is_split ||
        operator_open(&options, &trial.evaluator, &diag))
        return 0;
    int64_t age_ms = inputs_read(&trial, topics) ? 0 : steps_run(&trial);
    operator_close(trial.evaluator);
    arena_deinit(&trial.reads.arena);
    text_deinit(&trial.reads.scratch);
    text_deinit(&trial.reads.marks);
    meter->err = ERR_OK;
    return age_ms;
}
