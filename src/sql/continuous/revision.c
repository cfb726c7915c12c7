// Converts the state and the output of a task after its definition has been replaced.
// SPDX-License-Identifier: Apache-2.0
//
// The task does this in ordinary steps, and stores its phase with its progress. It is therefore
// done exactly once across crashes and changes of the leader, and the statement only has to store
// the definition. Meanwhile the target keeps the rows of the previous query.
//
// Each rebuild begins a generation. From generation 1 on, the operator's keys in the state topic
// follow 'G' and the generation as 4 big-endian bytes, so that a new plan never sees old state.
//
// The member "revision" of the progress is a list of values (query/values.c): the numbers of
// struct continuous_revision, and the boundary. The boundary has the id of the time column, the
// watermark, a blob with the ids of the streams, and for each stream a count and its positions.
#include "sql/continuous/revision.h"

#include "lib/base/base64.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "sql/continuous/task.h"
#include "sql/query/skim.h"
#include "sql/query/values.h"

#define PREFIX_SIZE 5
#define RECHECK_MS  100 /* while a phase waits for another query or for a marker */

void continuous_revision_clear(struct continuous_revision *revision)
{
    text_deinit(&revision->boundary);
    text_deinit(&revision->last[0]);
    text_deinit(&revision->last[1]);
    text_deinit(&revision->encoded);
    *revision = (struct continuous_revision){0};
}

static int64_t generation_of(const struct continuous_task *task)
{
    return (int64_t)task->query->definition->generation;
}

/* --- restoring -------------------------------------------------------------------------------- */

static enum err revision_decode(struct slice text, struct arena *arena,
                                struct continuous_revision *out)
{
    uint8_t *memory = arena_alloc(arena, text.size / 4 * 3 + 2);
    struct slice bytes = {.data = memory};
    if (!memory)
        return ERR_NO_MEMORY;
    if (text.data && !base64_read(text, BASE64_PADDED, memory, &bytes.size))
        return ERR_CORRUPT;
    out->generation = query_values_take_integer(&bytes);
    out->number = query_values_take_integer(&bytes);
    int64_t phase = query_values_take_integer(&bytes);
    out->partition = query_values_take_integer(&bytes);
    out->offset = query_values_take_integer(&bytes);
    if ((text.data && !bytes.data) || phase < 0 || phase > CONTINUOUS_REVISION_RELEASE ||
        out->generation < 0 || out->partition < 0)
        return ERR_CORRUPT;
    out->phase = (enum continuous_revision_phase)phase;
    text_clear(&out->boundary);
    text_add(&out->boundary, bytes);
    return out->boundary.failed ? ERR_NO_MEMORY : ERR_OK;
}

enum err continuous_revision_restore(struct continuous_task *task, struct slice value,
                                     int64_t offset)
{
    struct continuous_revision *revision = &task->revision;
    struct json_node *root = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    enum err err = json_parse(value, JSON_TREE_VERBATIM, &arena, &root);
    if (!err)
        err = revision_decode(json_get_string(root, "revision"), &arena, revision);
    const struct json_node *topics = err ? NULL : json_get(root, "topics");
    bool is_current = revision->generation == generation_of(task);
    revision->topic_count = is_current || !topics
                                ? task->input_count
                                : MIN((size_t)topics->count, (size_t)OPERATOR_INPUTS_MAX);
    arena_deinit(&arena);
    if (err)
        return err == ERR_INVALID ? ERR_CORRUPT : err;
    if (revision->generation > generation_of(task))
        return continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                    "The query's state belongs to a newer definition.");
    /* Until the new generation has begun, each start must see the last records of the old one. */
    if (is_current)
        task->mark.offset = offset;
    return continuous_definition_decode_progress(value, revision->topic_count, &task->progress);
}

/* Removes the prefix from the key. */
static int64_t generation_take(struct slice *key)
{
    if (key->size < PREFIX_SIZE || key->data[0] != 'G')
        return 0;
    int64_t generation = be32_get(key->data + 1);
    *key = slice_make(key->data + PREFIX_SIZE, key->size - PREFIX_SIZE);
    return generation;
}

struct slice continuous_revision_own_key(struct continuous_task *task, const struct record *record)
{
    struct continuous_revision *revision = &task->revision;
    struct slice key = slice_or_empty(record->key);
    if (generation_take(&key) == generation_of(task))
        return key;
    size_t index = slice_equal_text(key, "b");
    if (index || slice_equal_text(key, "p")) {
        text_clear(&revision->last[index]);
        text_add(&revision->last[index], record->value);
        revision->has_last[index] = record->value.data != NULL;
    }
    return SLICE_NULL;
}

/* --- phases ----------------------------------------------------------------------------------- */

static void phase_set(struct continuous_task *task, enum continuous_revision_phase phase)
{
    struct continuous_revision *revision = &task->revision;
    revision->phase = phase;
    revision->partition = revision->offset = 0;
    if (phase != CONTINUOUS_REVISION_PURGE && phase != CONTINUOUS_REVISION_REPLAY)
        text_deinit(&revision->boundary);
}

/* A sink may share its target with other writers, as the tasks of a parallel view do. */
static bool owns_target(const struct continuous_task *task)
{
    const struct syntax_statement *statement = &task->query->definition->statement;
    return statement->object == SYNTAX_VIEW && statement->options.parallelism == 1;
}

/* Whether the target has a history of changes, to which a rebuild adds all rows. */
static bool writes_events(const struct continuous_task *task)
{
    return operator_plan_summary(task->query->plan)->is_changing &&
           task->query->definition->statement.options.envelope == SYNTAX_ENVELOPE_DEBEZIUM;
}

/* Whether the target has one row for each key, and not a history. */
static bool has_keys(const struct continuous_task *task)
{
    return operator_plan_summary(task->query->plan)->is_changing && !writes_events(task);
}

static struct slice last_of(const struct continuous_revision *revision, size_t index)
{
    return revision->has_last[index] ? slice_or_empty(text_slice(&revision->last[index]))
                                     : SLICE_NULL;
}

static void boundary_set(struct continuous_task *task)
{
    struct continuous_revision *revision = &task->revision;
    int64_t layout = task->query->definition->generations[revision->generation];
    struct uuid ids[OPERATOR_INPUTS_MAX];
    struct text positions = {0};
    size_t count = 0;
    for (size_t i = 0; i < revision->topic_count; i++)
        if (!(layout >> i & 1))
            ids[count++] = task->progress.topic_ids[i];
    const struct query_value head[] = {
        query_value_integer(layout >> OPERATOR_INPUTS_MAX),
        query_value_integer(operator_revise_boundary(last_of(revision, 0), last_of(revision, 1),
                                                     count, &positions)),
        query_value_blob(slice_make(ids, count * sizeof(*ids)))};
    text_clear(&revision->boundary);
    query_values_put(&revision->boundary, head, COUNT_OF(head));
    text_add(&revision->boundary, text_slice(&positions));
    revision->boundary.failed |=
        positions.failed || revision->last[0].failed || revision->last[1].failed;
    text_deinit(&positions);
}

enum continuous_revision_phase continuous_revision_begin(struct continuous_task *task)
{
    const struct continuous_definition *definition = task->query->definition;
    struct continuous_revision *revision = &task->revision;
    bool is_rebuilding = revision->phase == CONTINUOUS_REVISION_PURGE ||
                         revision->phase == CONTINUOUS_REVISION_REPLAY;
    if (revision->generation != generation_of(task)) {
        if (!is_rebuilding) /* otherwise the last output is still that of the one before */
            boundary_set(task);
        revision->generation = generation_of(task);
        revision->number = definition->revision;
        for (size_t i = 0; i < task->input_count; i++) {
            task->progress.topic_ids[i] = task->inputs[i].stored->id;
            task->progress.synced_ms[i] = 0;
        }
        phase_set(task, CONTINUOUS_REVISION_PURGE);
    } else if (revision->number != definition->revision && !is_rebuilding) {
        revision->number = definition->revision;
        phase_set(task, definition->revision > 0 && has_keys(task) ? CONTINUOUS_REVISION_CLEAR
                                                                   : CONTINUOUS_REVISION_LIVE);
    }
    return revision->phase;
}

static void phase_end(struct continuous_task *task)
{
    enum continuous_revision_phase phase = task->revision.phase;
    if (phase == CONTINUOUS_REVISION_REPLAY)
        phase_set(task, !has_keys(task)     ? CONTINUOUS_REVISION_LIVE
                        : owns_target(task) ? CONTINUOUS_REVISION_COMPARE
                                            : CONTINUOUS_REVISION_RELEASE);
    else if (phase == CONTINUOUS_REVISION_RELEASE ||
             (phase == CONTINUOUS_REVISION_PURGE && writes_events(task)) ||
             (phase == CONTINUOUS_REVISION_RESTATE && !owns_target(task)))
        phase_set(task, CONTINUOUS_REVISION_LIVE);
    else
        phase_set(task, phase + 1);
    task->has_moved = true;
}

/* --- reading the state topic and the view ----------------------------------------------------- */

static enum err batch_take(struct continuous_task *task, struct continuous_reads *reads,
                           const struct query_batch *batch, struct operator_read *out)
{
    struct slice rest;
    enum err err = codec_batch_records(batch->bytes, &reads->unpacked, &rest);
    void *copy = err ? NULL : continuous_input_reserve(task, reads, rest.size);
    if (!copy)
        return err ? err : ERR_NO_MEMORY;
    rest.data = memcpy(copy, rest.data, rest.size);
    for (int32_t i = 0; i < batch->header.record_count; i++) {
        struct record record;
        if (query_skim_record(&rest, &record))
            return ERR_CORRUPT;
        const struct operator_record taken = {
            .whole = record.whole, .raw_key = record.key, .raw_value = record.value};
        text_add(&reads->scratch, slice_make(&taken, sizeof(taken)));
    }
    out->records = (const struct operator_record *)reads->scratch.data;
    out->count = reads->scratch.size / sizeof(*out->records);
    return reads->scratch.failed ? ERR_NO_MEMORY : ERR_OK;
}

/* Reads the next records of a partition, and moves the revision's offset past them. */
static enum err fetch(struct continuous_task *task, struct continuous_reads *reads,
                      const struct broker_topic *topic, struct operator_read *out)
{
    const struct broker_read *read = &task->port.fetch.read;
    const struct continuous_port_fetch request = {.topic = topic,
                                                  .partition = (int32_t)out->partition,
                                                  .offset = task->revision.offset,
                                                  .size_max = task->step_size / 4};
    size_t count = 0;
    enum err err = continuous_port_fetch(task, &request, &reads->batches);
    if (err == ERR_OUT_OF_RANGE && request.offset < read->log_start) {
        task->revision.offset = read->log_start;
        return ERR_OK;
    }
    while (!err && count < reads->batches.count &&
           reads->size + reads->scratch.size < task->step_size / 2) {
        const struct query_batch *batch = &reads->batches.list[count++];
        err = batch_take(task, reads, batch, out);
        task->revision.offset = batch_last_offset(&batch->header) + 1;
    }
    if (err || count < reads->batches.count)
        return err;
    task->revision.offset =
        read->store.offset_next > request.offset ? read->store.offset_next : read->limit;
    task->revision.offset = MAX(task->revision.offset, request.offset);
    /* Rows of the last transaction are hidden until its marker has arrived. */
    out->is_at_end = task->revision.offset >= read->high_watermark;
    return ERR_OK;
}

/* Old state precedes the first record of the new generation. */
static enum err purge(struct continuous_task *task, struct continuous_reads *reads)
{
    struct operator_read read = {.partition = task->index};
    enum err err = fetch(task, reads, task->state.topic, &read);
    struct operator_change *changes =
        err ? NULL : arena_alloc_array(&reads->arena, read.count, sizeof(*changes));
    if (!changes)
        return err ? err : ERR_NO_MEMORY;
    task->result = (struct operator_result){
        .changes = changes, .input_watermark_ms = OPERATOR_NO_TIME, .behind_partition = -1};
    for (const struct operator_record *record = read.records; record < read.records + read.count;
         record++) {
        struct slice key = record->raw_key;
        if (key.size > 0 && record->raw_value.data && key.data[0] != CONTINUOUS_TASK_KEY_PROGRESS &&
            key.data[0] != CONTINUOUS_TASK_KEY_OUTBOX &&
            generation_take(&key) != generation_of(task))
            changes[task->result.change_count++] = (struct operator_change){.key = record->raw_key};
    }
    /* Each step of this phase appends to the topic, and the marker of the last one may be late. */
    task->result.is_revised =
        read.is_at_end || task->revision.offset >= task->port.fetch.read.limit;
    return ERR_OK;
}

static enum err compare(struct continuous_task *task, struct continuous_reads *reads)
{
    struct continuous_revision *revision = &task->revision;
    struct operator_read read = {.partition = (uint32_t)revision->partition};
    int64_t count = MIN((int64_t)task->target.topic->partition_count,
                        (int64_t)task->query->definition->partition_count);
    int64_t offset = revision->offset;
    enum err err = revision->partition < count ? fetch(task, reads, task->target.topic, &read) : 0;
    const struct operator_revision request = {OPERATOR_COMPARE, .records = read.records,
                                              .record_count = read.count};
    if (!err)
        err = continuous_step_evaluate(task, reads, &request);
    task->has_moved = read.is_at_end || revision->offset != offset;
    if (read.is_at_end) {
        revision->partition++;
        revision->offset = 0;
    }
    task->result.is_revised = revision->partition >= count;
    return err;
}

/* --- replaying -------------------------------------------------------------------------------- */

/* Sets for each partition the offset up to which the output is in the target, and returns the
 * watermark up to which it is. */
static int64_t limits_find(const struct continuous_task *task, int64_t *limits)
{
    struct slice boundary = text_slice(&task->revision.boundary);
    int64_t time_id = query_values_take_integer(&boundary);
    int64_t watermark_ms = query_values_take_integer(&boundary);
    struct slice ids = query_values_take_bytes(&boundary);
    for (size_t i = 0; i < task->partition_count; i++)
        limits[i] = -1;
    for (size_t at = 0; at + sizeof(struct uuid) <= ids.size; at += sizeof(struct uuid)) {
        struct slice positions = boundary;
        int64_t count = query_values_take_integer(&positions);
        for (size_t i = 0; i < task->partition_count; i++) {
            const struct continuous_partition *partition = &task->partitions[i];
            if (partition->index == 0) { /* the partitions of an input are consecutive */
                positions = boundary;
                (void)query_values_take_integer(&positions);
            }
            int64_t offset = partition->index < count ? query_values_take_integer(&positions) : 0;
            /* A topic that was also looked up in has been read further as that input. */
            if (memcmp(&partition->input->source.topic->id, ids.data + at, sizeof(struct uuid)) ==
                0)
                limits[i] = MAX(limits[i] < 0 ? offset : MIN(limits[i], offset), (int64_t)0);
        }
        for (int64_t i = 0; i <= count && boundary.data; i++)
            (void)query_values_take_integer(&boundary);
    }
    return time_id != 0 && time_id == operator_revise_time_id(task->query->plan) ? watermark_ms
                                                                                 : OPERATOR_NEVER;
}

static bool is_limited(const struct continuous_partition *partition)
{
    return partition->is_read && !partition->input->planned->is_table;
}

/* Output is dropped until the positions and the watermark are those of the previous query. */
static enum err replay_history(struct continuous_task *task, struct continuous_reads *reads)
{
    int64_t *limits = arena_alloc_array(&reads->arena, task->partition_count, sizeof(*limits));
    enum err err = limits ? continuous_input_seek(task) : ERR_NO_MEMORY;
    if (err)
        return err;
    int64_t watermark_ms = limits_find(task, limits);
    bool is_last = true;
    for (size_t i = 0; i < task->partition_count; i++) {
        struct continuous_partition *partition = &task->partitions[i];
        int64_t stable = partition->stable;
        if (is_limited(partition)) {
            is_last &= partition->position >= MIN(limits[i], partition->end);
            partition->stable = MIN(stable, limits[i]);
        }
        limits[i] = stable;
    }
    err = continuous_input_read(task, reads);
    for (size_t i = 0; i < task->partition_count; i++)
        task->partitions[i].stable = limits[i];
    const struct operator_revision request = {
        OPERATOR_REPLAY, OPERATOR_DISCARD, .watermark_ms_max = watermark_ms,
        .watermark_ms_min =
            is_last && watermark_ms != OPERATOR_NEVER ? watermark_ms : OPERATOR_NO_TIME};
    if (!err)
        err = continuous_step_evaluate(task, reads, &request);
    task->result.is_revised = is_last && !task->result.has_more &&
                              task->result.input_watermark_ms >= request.watermark_ms_min;
    return err;
}

/* Rows are collected until the query has read what its inputs had when it was replaced. */
static enum err replay_rows(struct continuous_task *task, struct continuous_reads *reads)
{
    const struct operator_revision request = {OPERATOR_REPLAY, OPERATOR_COLLECT,
                                              .watermark_ms_min = OPERATOR_NO_TIME,
                                              .watermark_ms_max = OPERATOR_NEVER};
    enum err err = continuous_input_read(task, reads);
    if (!err)
        err = continuous_step_evaluate(task, reads, &request);
    bool is_done = !err && !task->result.has_more && !task->result.is_withheld &&
                   continuous_step_is_whole(task, reads);
    for (size_t i = 0; is_done && i < reads->count; i++)
        is_done = !reads->list[i].is_backfill;
    task->result.is_revised = is_done;
    return err;
}

/* --- steps ------------------------------------------------------------------------------------ */

static enum err keys_prefix(struct continuous_task *task, struct continuous_reads *reads)
{
    struct operator_result *result = &task->result;
    struct operator_change *changes =
        arena_alloc_array(&reads->arena, result->change_count, sizeof(*changes));
    for (size_t i = 0; changes && i < result->change_count; i++) {
        struct slice key = result->changes[i].key;
        uint8_t *bytes = arena_alloc(&reads->arena, PREFIX_SIZE + key.size);
        if (!bytes)
            return ERR_NO_MEMORY;
        bytes[0] = 'G';
        be32_put(bytes + 1, (uint32_t)task->revision.generation);
        (void)slice_put(bytes + PREFIX_SIZE, key);
        changes[i] = (struct operator_change){slice_make(bytes, PREFIX_SIZE + key.size),
                                              result->changes[i].value};
    }
    result->changes = changes;
    return changes ? ERR_OK : ERR_NO_MEMORY;
}

static enum err phase_run(struct continuous_task *task, struct continuous_reads *reads)
{
    enum continuous_revision_phase phase = task->revision.phase;
    const struct operator_revision request = {
        .action = phase == CONTINUOUS_REVISION_CLEAR     ? OPERATOR_CLEAR
                  : phase == CONTINUOUS_REVISION_RESTATE ? OPERATOR_RESTATE
                                                         : OPERATOR_RELEASE,
        .output = owns_target(task) ? OPERATOR_COLLECT : OPERATOR_WRITE};
    task->has_moved = phase != CONTINUOUS_REVISION_REPLAY;
    if (phase == CONTINUOUS_REVISION_PURGE)
        return purge(task, reads);
    if (phase == CONTINUOUS_REVISION_COMPARE)
        return compare(task, reads);
    if (phase == CONTINUOUS_REVISION_REPLAY)
        return has_keys(task) ? replay_rows(task, reads) : replay_history(task, reads);
    return continuous_step_evaluate(task, reads, &request);
}

enum err continuous_revision_step(struct continuous_task *task, struct continuous_reads *reads)
{
    struct operator_result *result = &task->result;
    enum err err = phase_run(task, reads);
    if (err)
        return err;
    if (result->is_revised)
        phase_end(task);
    /* Readers of the view must not take the silence for idleness or for completeness. */
    result->has_more |= task->has_moved;
    result->has_pending = task->is_behind = true;
    result->watermark_ms = OPERATOR_NO_TIME;
    result->due_ms = (int64_t)(task->look_ns / NS_PER_MS) + RECHECK_MS;
    return ERR_OK;
}

enum err continuous_revision_end(struct continuous_task *task, struct continuous_reads *reads,
                                 enum continuous_revision_phase phase)
{
    struct continuous_revision *revision = &task->revision;
    const int64_t numbers[] = {revision->generation, revision->number, revision->phase,
                               revision->partition, revision->offset};
    bool is_plain = revision->generation == 0 && revision->number == 0;
    bool needs_prefix = revision->generation > 0 && phase != CONTINUOUS_REVISION_PURGE;
    text_clear(&revision->encoded);
    for (size_t i = 0; i < COUNT_OF(numbers) && !is_plain; i++)
        query_values_put_integer(&revision->encoded, numbers[i]);
    text_add(&revision->encoded, text_slice(&revision->boundary));
    task->progress.revision = text_slice(&revision->encoded);
    if (revision->encoded.failed || revision->boundary.failed)
        return ERR_NO_MEMORY;
    return needs_prefix ? keys_prefix(task, reads) : ERR_OK;
}
