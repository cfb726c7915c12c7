// Checks a sink into PostgreSQL, and turns the rows of a step into batches in the outbox.
// SPDX-License-Identifier: Apache-2.0
//
// The ids of batches are random, because a restored server would repeat consecutive numbers for
// other rows. The last id is part of the task's progress.
#include "sql/continuous/database.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/database/database.h"
#include "lib/json/json.h"
#include "sql/continuous/change.h"
#include "sql/continuous/history.h"

/* A batch that has this size or this many rows takes no further one. The second bounds the list of
 * refusals, which the database stores and which become dead letters in one turn. */
#define FULL_SIZE      SHRINKABLE("continuous: transaction of a database", (size_t)1 << 20, 256)
#define BATCH_ROWS_MAX 16384

/* --- CREATE ----------------------------------------------------------------------------------- */

static const char *database_kind(const struct continuous_topic *target)
{
    return "postgres";
}

static struct database_type type_of(struct syntax_data_type type)
{
    switch (type.kind) {
    case SYNTAX_INTEGER:
    case SYNTAX_REAL:
    case SYNTAX_DECIMAL:
        return (struct database_type){DATABASE_NUMBER,
                                      type.kind == SYNTAX_DECIMAL ? type.scale : 0};
    case SYNTAX_TIMESTAMP:
    case SYNTAX_DATE:
        return (struct database_type){DATABASE_TIME, type.kind == SYNTAX_DATE ? 0 : type.precision};
    default:
        return (struct database_type){type.kind == SYNTAX_BOOLEAN ? DATABASE_BOOLEAN : DATABASE_ANY,
                                      0};
    }
}

static bool is_key(const struct operator_plan *plan, size_t field)
{
    return operator_plan_summary(plan)->is_changing &&
           operator_plan_fields(plan)->list[field].is_view_key;
}

bool continuous_database_target(const struct continuous *continuous,
                                const struct continuous_definition *definition,
                                const struct operator_plan *plan, struct arena *arena,
                                struct database_target *out)
{
    const struct syntax_statement *statement = &definition->statement;
    const struct query_fields *fields = operator_plan_fields(plan);
    char id[UUID_TEXT_SIZE + 1];
    size_t size = statement->name.size + 1 + sizeof(id);
    char *sink = arena_alloc(arena, size);
    struct slice *keys = arena_alloc_array(arena, fields->count, sizeof(*keys));
    if (!sink || !keys)
        return false;
    uuid_to_text(&definition->state.id, id);
    (void)snprintf(sink, size, "%s/%s", (const char *)statement->name.data, id);
    *out = (struct database_target){
        .endpoint = continuous_external_endpoint(continuous, definition),
        .table = (const char *)statement->target.data,
        .sink = sink,
        .on_delete = !statement->options.has_on_delete ? DATABASE_ON_DELETE_SAFE
                     : statement->options.deletes_rows ? DATABASE_ON_DELETE_DELETE
                                                       : DATABASE_ON_DELETE_CLEAR,
        .keys = keys};
    CHECK(out->endpoint);
    for (size_t i = 0; i < fields->count; i++)
        if (is_key(plan, i))
            keys[out->key_count++] = slice_text(fields->list[i].name);
    return true;
}

static enum err database_check(struct continuous_change *change)
{
    const char *special = operator_plan_record_column(change->plan, NULL);
    if (special)
        return continuous_change_fail(change, ERR_INVALID,
                                      "The column %s sets a part of a record, which a table does "
                                      "not have. Give it another name with AS.",
                                      special);
    if (operator_plan_fields(change->plan)->count == 0)
        return continuous_change_fail(change, ERR_INVALID,
                                      "The query selects no known column. Name its columns.");
    if (operator_plan_summary(change->plan)->is_changing &&
        !operator_plan_has_key_fields(change->plan))
        return continuous_change_fail(
            change, ERR_INVALID,
            "The rows of this query change, so it must select the columns that identify them: the "
            "terms of GROUP BY, the keys and the place of a rank, or the keys of its tables. For a "
            "table whose key is not among its fields, select _key AS id.");
    return ERR_OK;
}

/* The inspection of the table, which belongs to the change's arena. */
struct inspection {
    struct continuous_courier_call call;
    struct continuous_change *change;
    struct database_target target;
    enum err err;
};

/* The transaction that is rolled back also proves the rights on the progress. Its statements have
 * no rows, but PostgreSQL checks them as usual. Many queries never delete, so that right is needed
 * only if an option asks for it. */
static void inspection_run(struct continuous_courier_call *call, struct os *os)
{
    struct inspection *inspection = CONTAINER_OF(call, struct inspection, call);
    const struct database_target *target = &inspection->target;
    struct database_session *session = inspection->change->database;
    struct diag *diag = &inspection->change->diag;
    struct database_progress progress;
    enum err err = session->ops->begin(session, target, &progress, diag);
    if (!err)
        err = session->ops->describe(session, diag);
    if (!err)
        err = session->ops->write(session, DATABASE_WRITE, NULL, 0, diag);
    if (!err && target->key_count > 0 && target->on_delete != DATABASE_ON_DELETE_SAFE)
        err = session->ops->write(session, DATABASE_DELETE, NULL, 0, diag);
    session->ops->rollback(session);
    inspection->err = database_is_refusal(err) || err == ERR_UNSUPPORTED ? ERR_INVALID : err;
}

static void inspection_end(struct continuous_change *change, enum err err)
{
    if (change->database)
        change->database->ops->close(change->database);
    change->database = NULL;
    if (!err) {
        continuous_settle_store(change);
        return;
    }
    change->result.offset = change->statement.target_offset;
    (void)continuous_change_fail(change, err == ERR_INVALID ? err : ERR_BUSY, "%s",
                                 change->diag.text);
    continuous_change_end(change);
}

static void inspection_done(struct continuous_courier_call *call)
{
    struct inspection *inspection = CONTAINER_OF(call, struct inspection, call);
    inspection_end(inspection->change, inspection->err);
}

static struct inspection *inspection_new(struct continuous_change *change)
{
    const struct query_fields *fields = operator_plan_fields(change->plan);
    struct inspection *inspection = arena_alloc(&change->arena, sizeof(*inspection));
    struct slice *columns = arena_alloc_array(&change->arena, fields->count, sizeof(*columns));
    struct database_type *types = arena_alloc_array(&change->arena, fields->count, sizeof(*types));
    struct database_target target;
    if (!inspection || !columns || !types ||
        !continuous_database_target(change->continuous, &change->draft, change->plan,
                                    &change->arena, &target))
        return NULL;
    for (size_t i = 0; i < fields->count; i++) {
        columns[i] = slice_text(fields->list[i].name);
        types[i] = type_of(fields->list[i].type);
    }
    target.columns = columns;
    target.types = types;
    target.column_count = fields->count;
    *inspection = (struct inspection){.call = {.run = inspection_run, .done = inspection_done},
                                      .change = change,
                                      .target = target};
    return inspection;
}

static void database_create(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    struct inspection *inspection = inspection_new(change);
    change->database = continuous->options.database->open(continuous->options.database);
    diag_set(&change->diag, "The server is low on memory or descriptors. Try again later.");
    if (change->database && continuous->is_stopping)
        change->database->ops->cancel(change->database);
    if (!inspection || !change->database ||
        continuous_courier_send(&continuous->courier, &inspection->call))
        inspection_end(change, ERR_NO_MEMORY);
}

/* --- steps ------------------------------------------------------------------------------------ */

struct packing {
    struct continuous_task *task;
    struct text keys;  /* the value of a batch's first record */
    struct map latest; /* the last output of each key, if rows change */
    size_t row_count;  /* of the open batch; 0 if there is none */
    size_t size;
};

static enum err batch_begin(struct packing *packing, int64_t timestamp_ms)
{
    struct continuous_task *task = packing->task;
    struct os *os = task->job.meter.os;
    uint8_t ids[CONTINUOUS_DATABASE_IDS_SIZE];
    uint64_t random;
    os->ops->random(os, &random, sizeof(random));
    be64_put(ids, (uint64_t)task->progress.batch_id);
    task->progress.batch_id = (int64_t)(random >> 1 | 1);
    be64_put(ids + sizeof(ids) / 2, (uint64_t)task->progress.batch_id);
    packing->row_count = packing->size = 0;
    const struct build_record head = {.timestamp_ms = timestamp_ms,
                                      .key = slice_make(ids, sizeof(ids)),
                                      .value = text_slice(&packing->keys)};
    return continuous_output_enqueue(task, &head, true);
}

static enum err row_pack(struct packing *packing, const struct operator_output *output)
{
    const struct record_header deletion = {SLICE_LITERAL(CONTINUOUS_DATABASE_HEADER_OPERATION),
                                           SLICE_LITERAL("delete")};
    struct build_record record = output->record;
    CHECK(record.value.data);
    record.headers = &deletion;
    record.header_count = output->is_deletion;
    bool is_full = packing->row_count == BATCH_ROWS_MAX || packing->size >= FULL_SIZE;
    enum err err =
        packing->row_count == 0 || is_full ? batch_begin(packing, record.timestamp_ms) : ERR_OK;
    packing->row_count++;
    packing->size += record.key.size + record.value.size;
    packing->task->progress.counts.records_out++;
    return err ? err : continuous_output_enqueue(packing->task, &record, false);
}

/* Only the last change of a key counts, so that the order of the others no longer matters. */
static enum err rows_pack(struct packing *packing, bool are_deletions)
{
    const struct operator_result *result = &packing->task->result;
    enum err err = ERR_OK;
    for (size_t i = 0; i < result->output_count && !err; i++) {
        const struct operator_output *output = &result->outputs[i];
        if (output->is_deletion == are_deletions &&
            (packing->latest.count == 0 || map_get(&packing->latest, output->record.key) == output))
            err = row_pack(packing, output);
    }
    return err;
}

static enum err keys_note(struct packing *packing)
{
    const struct continuous_task *task = packing->task;
    const struct query_fields *fields = operator_plan_fields(task->query->plan);
    bool is_changing = operator_plan_summary(task->query->plan)->is_changing;
    struct json_writer *w = JSON_WRITER(&packing->keys, JSON_PLAIN);
    json_array(w, NULL);
    for (size_t i = 0; i < fields->count; i++)
        if (is_key(task->query->plan, i))
            json_text(w, NULL, fields->list[i].name);
    json_end(w);
    for (size_t i = 0; is_changing && i < task->result.output_count; i++) {
        const struct operator_output *output = &task->result.outputs[i];
        if (!map_put(&packing->latest, output->record.key, (void *)output, NULL))
            return ERR_NO_MEMORY;
    }
    return packing->keys.failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err database_write(struct continuous_task *task, enum err err,
                               const struct continuous_reads *reads)
{
    struct os *os = task->job.meter.os;
    struct packing packing = {.task = task};
    uint64_t seed;
    CHECK(list_empty(&task->outbox)); /* the numbers of its batches begin again with each step */
    os->ops->random(os, &seed, sizeof(seed));
    map_init(&packing.latest, seed);
    err = err ? err : keys_note(&packing);
    err = err ? err : rows_pack(&packing, true);
    err = err ? err : rows_pack(&packing, false);
    if (!err && list_empty(&task->outbox) && continuous_database_needs_batch(task)) {
        task->has_moved = true;
        err = batch_begin(&packing, os->ops->wall_ms(os));
    }
    map_deinit(&packing.latest);
    text_deinit(&packing.keys);
    return err ? err : continuous_step_end(task);
}

static enum err database_save(struct continuous_task *task, int64_t wall_ms)
{
    enum err err = continuous_output_save(task, wall_ms);
    return err ? err : continuous_history_save(task, wall_ms);
}

const struct continuous_sink_ops continuous_database_ops = {
    CONTINUOUS_DELIVERY_SINK_OPS,
    .kind = database_kind,
    .authorize = continuous_external_authorize,
    .check = database_check,
    .create = database_create,
    .open = continuous_database_open,
    .write = database_write,
    .save = database_save,
};
