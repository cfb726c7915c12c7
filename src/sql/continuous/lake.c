// Collects the rows of a sink in Parquet files, and adds each file to its table exactly once.
// SPDX-License-Identifier: Apache-2.0
//
// A table takes no part in Kafka's transactions, so a file is committed in two phases. It is first
// uploaded under a name that nothing refers to. The transaction with the positions and the dead
// letters then records that name, which decides that the file belongs to the table. Afterwards, and
// again at each start, iceberg_settle() appends the recorded file unless the table has it. A
// deposed task cannot commit the transaction, and so can append only what its successor would.
//
// One step is too small for a file. While more input is waiting, steps are therefore held: their
// rows and dead letters stay in memory, and the state file gets a mark that a restore rejects. The
// query keeps no state, so only the positions of the last of them have to be stored.
//
// Between its steps, the task tidies the table. That changes no row and so needs no transaction.
// One task of the server tidies at a time, which bounds the memory of merges.
//
// A partitioned table gets one file for each partition in a commit, and the record names them all.
//
// The record CONTINUOUS_TASK_KEY_FILES is a list of values (query/values.c): the version, the
// number and the id of the files, and then the rows, the size and the metrics of each. Version 1
// has one file without a partition. In version 2, each file begins with its specification and
// partition.
#include "sql/continuous/lake.h"

#include <stdlib.h>

#include "lib/base/backoff.h"
#include "lib/base/point.h"
#include "lib/base/units.h"
#include "sql/continuous/lake_parts.h"
#include "sql/continuous/task.h"
#include "sql/query/values.h"

#define VERSION_PLAIN       1
#define VERSION_PARTITIONED 2
#define FILE_SIZE_MAX       ((size_t)128 << 20)
#define GROUP_SIZE_MAX      ((size_t)16 << 20)
#define FILE_SHARE          16 /* a task's held steps take at most 1/n of the memory budget */
#define HELD_SHARE          8  /* the same for all tasks together */
#define COMPRESSOR_SIZE     ((size_t)3 << 20) /* zstd's tables, and a page before and after it */
#define TIDY_PAUSE_NS       (100 * NS_PER_MS) /* doubles with each failure */
#define TIDY_PAUSE_NS_MAX   (600 * NS_PER_S)
#define TIDY_WAIT_MS_MAX    3600000 /* the wall clock may be set meanwhile */

struct continuous_lake {
    struct arena arena;
    struct s3_client *client; /* core 0 may cancel it while a job changes the rest */
    struct iceberg_table table;
    struct iceberg_writer writer;
    struct parquet_value *row;
    struct iceberg_file *last; /* writer.last_count files; NULL before the first commit */
    struct text record;        /* the same, encoded */
    int64_t number;            /* of the table's last files when it was settled */
    int64_t spec_id;           /* at that time */
    bool is_settled;
    bool has_rounded;  /* the log has the warning */
    enum err tidy_err; /* of the last attempt; ERR_LOADING if another task was tidying */
    uint32_t tidy_failure_count;
    uint64_t tidy_from_ns;
    /* The held steps */
    struct continuous_lake_parts parts; /* none if there are no steps */
    uint64_t begun_ns;
    size_t charged_size;
    struct continuous_progress progress; /* after the last of them */
    struct text positions;               /* the operator's only record, after the last of them */
    struct operator_change change;
};

/* Sets the memory that is charged for the held steps. */
static void charge_set(struct continuous_task *task, size_t size)
{
    struct continuous_lake *lake = task->lake;
    budget_charge_always(lake->table.budget, size);
    budget_release(lake->table.budget, lake->charged_size);
    atomic_fetch_add(&task->query->continuous->lake_size, size - lake->charged_size); /* may wrap */
    lake->charged_size = size;
}

static void last_clear(struct continuous_lake *lake)
{
    for (size_t i = 0; i < lake->writer.last_count; i++)
        text_deinit(&lake->last[i].metrics);
    free(lake->last);
    lake->writer.last = lake->last = NULL;
    lake->writer.last_count = 0;
}

/* Adds a file to the last ones. Returns NULL if out of memory. */
static struct iceberg_file *last_add(struct continuous_lake *lake, struct iceberg_file file)
{
    file.index = lake->writer.last_count;
    struct iceberg_file *list = realloc(lake->last, (file.index + 1) * sizeof(*list));
    if (!list)
        return NULL;
    lake->writer.last = lake->last = list;
    list[lake->writer.last_count++] = file;
    return &list[file.index];
}

/* --- on core 0 -------------------------------------------------------------------------------- */

static enum err lake_open(struct continuous_task *task)
{
    const struct continuous *continuous = task->query->continuous;
    const struct continuous_definition *definition = task->query->definition;
    const char *refusal = continuous_lake_refusal(continuous, &definition->statement);
    if (refusal)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", refusal);
    const char *warning = continuous_lake_warning(continuous, &definition->statement);
    if (warning)
        log_warn(core_logger(task->core), "continuous", "query %s: %s",
                 (const char *)definition->statement.name.data, warning);
    struct continuous_lake *lake = task->lake = calloc(1, sizeof(*lake));
    if (!lake)
        return ERR_NO_MEMORY;
    size_t count = operator_plan_fields(task->query->plan)->count;
    lake->client = s3_client_open(continuous->options.bucket);
    lake->table = (struct iceberg_table){.client = lake->client,
                                         .os = core_os(task->core),
                                         .budget = reactor_budget(continuous->options.reactor),
                                         .logger = core_logger(task->core),
                                         .url = continuous->options.bucket->url,
                                         .name = definition->target.name};
    lake->writer =
        (struct iceberg_writer){.id = definition->state.id,
                                .serial = definition->serial,
                                .cluster_id = continuous_lake_cluster_id(continuous),
                                .adopts = definition->statement.options.adopts,
                                .columns = continuous_lake_columns(task->query->plan, &lake->arena),
                                .column_count = count,
                                .snapshot_count_max = definition->statement.options.snapshot_count};
    lake->writer.file_size_max = MIN(lake->table.budget->size_max / FILE_SHARE, FILE_SIZE_MAX);
    lake->writer.group_size_max = MIN(lake->writer.file_size_max / 2, GROUP_SIZE_MAX);
    lake->row = arena_alloc_array(&lake->arena, count, sizeof(*lake->row));
    if (!lake->client || !lake->writer.columns || !lake->row)
        return ERR_NO_MEMORY;
    refusal = continuous_lake_partition(&definition->statement.options, &lake->writer);
    return refusal ? continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", refusal) : ERR_OK;
}

static void lake_cancel(struct continuous_task *task)
{
    if (task->lake && task->lake->client)
        s3_client_cancel(task->lake->client);
}

static void held_discard(struct continuous_task *task)
{
    continuous_lake_parts_clear(&task->lake->parts);
    charge_set(task, 0);
    task->is_holding = false;
}

static void lake_discard(struct continuous_task *task)
{
    if (!task->lake)
        return;
    held_discard(task);
    last_clear(task->lake);
}

static void lake_close(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    if (!lake)
        return;
    lake_discard(task);
    s3_client_close(lake->client);
    text_deinit(&lake->record);
    text_deinit(&lake->positions);
    arena_deinit(&lake->arena);
    free(lake);
    task->lake = NULL;
}

static bool lake_is_unsettled(const struct continuous_task *task)
{
    return !task->lake->is_settled;
}

static uint64_t lake_due_ns(const struct continuous_task *task)
{
    const struct continuous_lake *lake = task->lake;
    int64_t due_ms = MIN(lake->table.change_ms, lake->table.trash_ms);
    if (due_ms == ICEBERG_NEVER)
        return UINT64_MAX;
    int64_t left_ms = MIN(MAX(due_ms - core_wall_ms(task->core), 0), TIDY_WAIT_MS_MAX);
    return MAX(core_now_ns(task->core) + (uint64_t)left_ms * NS_PER_MS, lake->tidy_from_ns);
}

static void lake_tidied(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    uint64_t pause_ns = lake->tidy_err ? TIDY_PAUSE_NS : 0;
    if (!lake->tidy_err) {
        lake->tidy_failure_count = 0;
    } else if (lake->tidy_err != ERR_LOADING) {
        pause_ns = backoff_delay(TIDY_PAUSE_NS, TIDY_PAUSE_NS_MAX, lake->tidy_failure_count++);
        log_warn(core_logger(task->core), "continuous",
                 "query %s: the files of the table %s cannot be merged or deleted for now: %s",
                 (const char *)task->query->definition->statement.name.data, lake->table.name,
                 lake->table.diag.text);
    }
    lake->tidy_from_ns = core_now_ns(task->core) + pause_ns;
}

/* --- the last files --------------------------------------------------------------------------- */

static enum err record_encode(struct continuous_lake *lake)
{
    bool is_plain = lake->last->spec_id == 0;
    const struct query_value head[] = {
        query_value_integer(is_plain ? VERSION_PLAIN : VERSION_PARTITIONED),
        query_value_integer(lake->last->number), query_value_integer(lake->last->id)};
    text_clear(&lake->record);
    query_values_put(&lake->record, head, COUNT_OF(head));
    for (size_t i = 0; i < lake->writer.last_count; i++) {
        const struct iceberg_file *file = &lake->last[i];
        const struct query_value values[] = {
            query_value_integer(file->spec_id), query_value_integer(file->partition),
            query_value_integer(file->row_count), query_value_integer(file->size),
            query_value_blob(text_slice(&file->metrics))};
        size_t first = is_plain ? 2 : 0;
        query_values_put(&lake->record, values + first, COUNT_OF(values) - first);
        lake->record.failed |= file->metrics.failed;
    }
    return lake->record.failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err lake_restore(struct continuous_task *task, struct slice key, struct slice value)
{
    struct continuous_lake *lake = task->lake;
    struct iceberg_file head = {.partition = ICEBERG_PARTITION_NULL};
    last_clear(lake);
    if (!value.data)
        return ERR_OK;
    int64_t version = query_values_take_integer(&value);
    head.number = query_values_take_integer(&value);
    head.id = query_values_take_integer(&value);
    do {
        struct iceberg_file *file = last_add(lake, head);
        if (!file)
            return ERR_NO_MEMORY;
        if (version == VERSION_PARTITIONED) {
            file->spec_id = query_values_take_integer(&value);
            file->partition = query_values_take_integer(&value);
        }
        file->row_count = query_values_take_integer(&value);
        file->size = query_values_take_integer(&value);
        text_add(&file->metrics, query_values_take_bytes(&value));
    } while (version == VERSION_PARTITIONED && value.size > 0);
    bool is_known =
        version == VERSION_PLAIN || (version == VERSION_PARTITIONED && lake->last->spec_id > 0);
    return is_known && value.data && value.size == 0 && head.number > 0 ? record_encode(lake)
                                                                        : ERR_CORRUPT;
}

static enum err lake_save(struct continuous_task *task, int64_t wall_ms)
{
    const uint8_t key = CONTINUOUS_TASK_KEY_FILES;
    if (!task->lake->last)
        return ERR_OK;
    return continuous_output_state(task, wall_ms, slice_make(&key, 1),
                                   text_slice(&task->lake->record));
}

/* ERR_FENCED is retried, because it also reaches a deposed task or one with an old definition. */
static enum err table_fail(struct continuous_task *task, enum err err)
{
    bool lasts = err == ERR_CORRUPT || err == ERR_UNSUPPORTED;
    return continuous_task_fail(task, lasts ? CONTINUOUS_HALT_ERROR : CONTINUOUS_HALT_RETRY,
                                "The table %s cannot be written: %s.", task->lake->table.name,
                                task->lake->table.diag.text);
}

/* Makes the last files part of the table. */
static enum err settle(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    enum err err = iceberg_settle(&lake->table, &lake->writer);
    lake->number = lake->table.metadata.file_number;
    lake->spec_id = lake->table.metadata.spec_id;
    lake->is_settled = !err;
    iceberg_deinit(&lake->table);
    return err ? table_fail(task, err) : ERR_OK;
}

static void lake_deliver(struct continuous_task *task)
{
    continuous_task_submit(task, settle);
}

/* Merges some files of the settled table, or deletes some. A failure does not fail the task. */
static enum err lake_tidy(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    _Atomic bool *is_tidying = &task->query->continuous->is_tidying;
    lake->tidy_err = ERR_LOADING;
    if (atomic_exchange(is_tidying, true))
        return ERR_OK;
    lake->tidy_err = iceberg_tidy(&lake->table, &lake->writer);
    iceberg_deinit(&lake->table);
    atomic_store(is_tidying, false);
    return ERR_OK;
}

/* --- steps ------------------------------------------------------------------------------------ */

static bool lake_fits(const struct continuous_task *task)
{
    return continuous_lake_parts_fit(&task->lake->writer, &task->result);
}

/* Moves the rows and the positions out of the step's result. */
static enum err result_take(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    struct operator_result *result = &task->result;
    if (lake->parts.count == 0)
        lake->begun_ns = task->job.meter.os->ops->mono_ns(task->job.meter.os);
    if (continuous_lake_parts_add(&lake->parts, &lake->writer, result, lake->row))
        return ERR_NO_MEMORY;
    task->progress.counts.records_out += (int64_t)result->output_count;
    task->progress.counts.rounded += (int64_t)result->rounded_count;
    if (result->rounded_count > 0 && !lake->has_rounded)
        log_warn(lake->table.logger, "continuous",
                 "query %s: the table %s stores timestamps without their nanoseconds; the metric "
                 "leat_query_rounded_timestamps_total counts them",
                 (const char *)task->query->definition->statement.name.data, lake->table.name);
    lake->has_rounded |= result->rounded_count > 0;
    result->output_count = 0;
    CHECK(result->change_count <= 1);
    if (result->change_count == 1) {
        CHECK(slice_equal_text(result->changes[0].key, "p"));
        text_clear(&lake->positions);
        text_add(&lake->positions, result->changes[0].value);
    }
    return lake->positions.failed ? ERR_NO_MEMORY : ERR_OK;
}

/* Charges the held steps, and returns true if another one may be added. The last of them was
 * admitted by the budget when it was read. */
static bool has_room(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    const struct budget *budget = lake->table.budget;
    struct os *os = task->job.meter.os;
    uint64_t commit_ns = (uint64_t)task->query->definition->statement.options.commit_ms * NS_PER_MS;
    size_t size = continuous_lake_parts_size(&lake->parts) + continuous_output_size(task);
    charge_set(task, size + COMPRESSOR_SIZE);
    return size < lake->writer.file_size_max && lake->parts.count < CONTINUOUS_LAKE_PARTS_MAX &&
           os->ops->mono_ns(os) - lake->begun_ns < commit_ns &&
           atomic_load(&task->query->continuous->lake_size) < budget->size_max / HELD_SHARE &&
           !budget_is_full(budget);
}

static enum err hold(struct continuous_task *task)
{
    const struct operator_mark mark = {CONTINUOUS_TASK_UNCOMMITTED, task->mark.time_ms};
    enum err err = continuous_output_build(task);
    if (!err)
        err = continuous_step_fail(task, operator_commit(task->evaluator, mark));
    if (err)
        return err;
    continuous_step_note(task);
    task->lake->progress = task->progress;
    return ERR_OK;
}

static enum err parts_upload(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    struct iceberg_file next = {
        .number = lake->number + 1, .id = iceberg_new_id(&lake->table), .spec_id = lake->spec_id};
    CHECK(lake->parts.count > 0);
    charge_set(task, continuous_lake_parts_size(&lake->parts) + continuous_output_size(task) +
                         COMPRESSOR_SIZE);
    lake->is_settled = false;
    last_clear(lake);
    for (size_t i = 0; i < lake->parts.count; i++) {
        struct continuous_lake_part *part = &lake->parts.list[i];
        struct parquet_file content;
        next.partition = part->partition;
        struct iceberg_file *file = last_add(lake, next);
        if (!file || parquet_finish(part->parquet, &content))
            return ERR_NO_MEMORY;
        enum err err = iceberg_upload(&lake->table, &content, file);
        if (err)
            return table_fail(task, err);
        parquet_free(part->parquet);
        part->parquet = NULL;
    }
    return ERR_OK;
}

/* Uploads the files, and builds the transaction that commits them. */
static enum err flush(struct continuous_task *task)
{
    struct continuous_lake *lake = task->lake;
    enum err err = parts_upload(task);
    held_discard(task);
    if (err)
        return err;
    lake->change = (struct operator_change){SLICE_LITERAL("p"), text_slice(&lake->positions)};
    task->result.changes = &lake->change;
    task->result.change_count = 1;
    task->has_moved = true;
    err = record_encode(lake);
    return err ? err : continuous_output_build(task);
}

/* If a record halts the query, the earlier ones are committed. The next step then fails alone. */
static enum err flush_before_halt(struct continuous_task *task)
{
    enum err err = continuous_step_fail(task, operator_rollback(task->evaluator));
    if (err)
        return err;
    task->failure = CONTINUOUS_HALT_NONE;
    task->progress = task->lake->progress;
    task->result = (struct operator_result){.input_watermark_ms = OPERATOR_NO_TIME,
                                            .watermark_ms = OPERATOR_NO_TIME,
                                            .behind_partition = -1};
    return flush(task);
}

static enum err lake_write(struct continuous_task *task, enum err err,
                           const struct continuous_reads *reads)
{
    if (err)
        return task->is_holding && task->failure >= CONTINUOUS_HALT_ERROR ? flush_before_halt(task)
                                                                          : err;
    if (!task->is_holding && task->result.output_count == 0) /* no file is needed */
        return continuous_step_end(task);
    bool is_whole = continuous_step_is_whole(task, reads);
    err = result_take(task);
    if (err)
        return err;
    task->is_holding = !is_whole && task->has_moved && has_room(task);
    SOMETIMES("continuous: a step is held for a larger file", task->is_holding);
    return task->is_holding ? hold(task) : flush(task);
}

static const char *lake_kind(const struct continuous_topic *target)
{
    return "iceberg";
}

const struct continuous_sink_ops continuous_lake_ops = {
    .kind = lake_kind,
    .needs_schemas = continuous_lake_needs_schemas,
    .planned = continuous_follow_plan_end,
    .resolve = continuous_lake_resolve,
    .authorize = continuous_lake_authorize,
    .check = continuous_lake_check,
    .create = continuous_lake_create,
    .open = lake_open,
    .must_deliver = lake_is_unsettled,
    .deliver = lake_deliver,
    .cancel = lake_cancel,
    .discard = lake_discard,
    .close = lake_close,
    .fits = lake_fits,
    .write = lake_write,
    .save = lake_save,
    .saved_key = CONTINUOUS_TASK_KEY_FILES,
    .restore = lake_restore,
    .tidy_due_ns = lake_due_ns,
    .tidy = lake_tidy,
    .tidied = lake_tidied,
};
