// Compares the schema of each record with the plan of its sink, and has missing columns added.
// SPDX-License-Identifier: Apache-2.0
//
// A step that meets a field without a column fails, so no position moves past the record. The task
// then requests a replacement of its own query, as its creator and with the same statement, whose
// plan has the field. That is stored like any CREATE OR REPLACE, and restarts the task. Nothing
// else is stored: after a crash or a takeover, a task either has the new plan or meets the record
// again.
//
// The records decide, not the subject, so a version that no producer uses cannot pause a sink.
#include "sql/continuous/follow.h"

#include <inttypes.h>
#include <stdlib.h>

#include "sql/continuous/change.h"
#include "sql/continuous/task.h"
#include "sql/query/topic.h"
#include "sql/query/typed.h"

#define PLACE "The record at offset %" PRId64 " of partition %u of %s"

static void addition_free(struct continuous_follow_addition *addition)
{
    if (!addition)
        return;
    query_fields_deinit(&addition->fields);
    text_deinit(&addition->key);
    free(addition);
}

void continuous_follow_clear(struct continuous_task *task)
{
    addition_free(task->addition);
    task->addition = NULL;
}

/* --- on a thread ------------------------------------------------------------------------------ */

struct comparison {
    const struct continuous_partition *partition;
    int64_t offset;
    struct query_fields listed;  /* the fields of the record's schema */
    struct query_fields missing; /* the listed fields that need a column */
};

static enum err type_fail(const struct comparison *comparison, const struct query_field *column,
                          const struct query_field *field)
{
    const struct continuous_input *input = comparison->partition->input;
    struct text types = {0}, own = {0};
    continuous_follow_types_name(field, &types);
    text_add_text(&types, ", which does not fit its column of the type ");
    continuous_follow_types_name(column, &types);
    query_typed_add_name(&own, column->type);
    enum err err = types.failed || own.failed ? ERR_NO_MEMORY : ERR_OK;
    if (!err)
        err = continuous_task_fail(
            input->task, CONTINUOUS_HALT_ERROR,
            PLACE " has the field %s with the type %s. Declare the fields with CREATE SOURCE, and "
                  "replace the sink. Keep the column and add another, as in "
                  "CAST(NULL AS %s) AS %s, %s AS %s_2.",
            comparison->offset, comparison->partition->index, input->stored->name, field->name,
            types.data, own.data, column->name, column->name, column->name);
    text_deinit(&types);
    text_deinit(&own);
    return err;
}

static enum err field_compare(struct comparison *comparison, const struct query_field *field)
{
    const struct continuous_input *input = comparison->partition->input;
    const struct operator_plan *plan = input->task->query->plan;
    const struct query_fields *columns = operator_plan_input_fields(plan, input->index);
    struct slice name = slice_text(field->name);
    const struct query_field *column = query_fields_find(columns, name);
    if (column ? !operator_plan_uses_field(plan, input->index, (size_t)(column - columns->list))
               : !operator_plan_summary(plan)->has_wildcard)
        return ERR_OK;
    if (query_topic_is_column(name) ||
        strcmp(query_fields_find(&comparison->listed, name)->name, field->name) != 0)
        return continuous_task_fail(
            input->task, CONTINUOUS_HALT_ERROR,
            PLACE " has the field %s, whose name conflicts with another column. "
                  "Replace the sink and name its columns. Read such fields with "
                  "CAST(_value ->> 'name' AS type).",
            comparison->offset, comparison->partition->index, input->stored->name, field->name);
    if (!column)
        return continuous_follow_types_add(&comparison->missing, field);
    return continuous_follow_types_fit(column, field) ? ERR_OK
                                                      : type_fail(comparison, column, field);
}

static enum err addition_fail(struct comparison *comparison)
{
    const struct continuous_input *input = comparison->partition->input;
    struct continuous_task *task = input->task;
    const struct query_fields *columns =
        operator_plan_input_fields(task->query->plan, input->index);
    const char *name = comparison->missing.list[0].name;
    if (columns->count + comparison->missing.count > QUERY_FIELDS_NAMED_MAX)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR,
                                    PLACE " has the field %s, but a topic can have only %d fields. "
                                          "Replace the sink and name its columns.",
                                    comparison->offset, comparison->partition->index,
                                    input->stored->name, name, QUERY_FIELDS_NAMED_MAX);
    continuous_follow_clear(task);
    task->addition = calloc(1, sizeof(*task->addition));
    if (!task->addition)
        return ERR_NO_MEMORY;
    task->addition->input = input->index;
    task->addition->fields = comparison->missing;
    comparison->missing = (struct query_fields){0};
    return continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                "The field %s of %s needs a new column.", name,
                                input->stored->name);
}

static enum err schema_compare(const struct continuous_partition *partition, int64_t offset)
{
    struct comparison comparison = {.partition = partition, .offset = offset};
    enum err err = continuous_follow_types_list(partition->input->decode.last, &comparison.listed);
    for (size_t i = 0; i < comparison.listed.count && !err; i++)
        err = field_compare(&comparison, &comparison.listed.list[i]);
    if (!err && comparison.missing.count > 0)
        err = addition_fail(&comparison);
    query_fields_deinit(&comparison.listed);
    query_fields_deinit(&comparison.missing);
    return err;
}

enum err continuous_follow_check(const struct continuous_partition *partition,
                                 struct operator_record *record)
{
    const struct query_decode *decode = &partition->input->decode;
    struct continuous_follow_checked *checked = &partition->input->checked;
    if (!record->raw_value.data)
        return ERR_OK;
    if (checked->eviction_count != decode->values.next || checked->count == COUNT_OF(checked->list))
        checked->count = 0;
    checked->eviction_count = decode->values.next;
    for (size_t i = 0; i < checked->count; i++)
        if (checked->list[i].reader == decode->last.reader &&
            checked->list[i].message == decode->last.message)
            return ERR_OK;
    enum err err = schema_compare(partition, record->offset);
    if (!err)
        checked->list[checked->count++] = decode->last;
    if (err != ERR_UNSUPPORTED)
        return err;
    /* Such an object may have any members. The operator rejects all other values by itself. */
    record->has_unknown_schema |= query_fields_is_object(record->value);
    return ERR_OK;
}

/* --- on core 0 -------------------------------------------------------------------------------- */

static bool is_current(const struct continuous_follow_addition *addition,
                       const struct continuous_query *query)
{
    return query && query->definition && query->definition->serial == addition->serial &&
           uuid_equal(&query->definition->state.id, &addition->state_id);
}

enum err continuous_follow_admit(struct continuous_change *change)
{
    change->statement.or_replace = true;
    return is_current(change->request.addition, change->query) && change->query->plan
               ? ERR_OK
               : continuous_change_fail(change, ERR_AGAIN, "The sink has changed meanwhile.");
}

static void request_done(void *arg, const struct continuous_result *result)
{
    struct continuous_follow_addition *addition = arg;
    struct continuous *continuous = addition->continuous;
    struct continuous_query *query = map_get(&continuous->by_key, text_slice(&addition->key));
    if (query && query->tasks)
        query->tasks[0].attempt = (struct continuous_follow_attempt){
            .err = is_current(addition, query) ? result->err : ERR_OK, .message = result->message};
    for (size_t i = 0; !result->err && i < addition->fields.count; i++)
        log_info(core_logger(continuous->core), "continuous", "query %s has added the field %s",
                 (const char *)result->name.data, addition->fields.list[i].name);
    addition_free(addition);
}

void continuous_follow_request(struct continuous_task *task)
{
    struct continuous_follow_addition *addition = task->addition;
    const struct continuous_definition *definition = task->query->definition;
    const struct diag reason = task->diag;
    if (!addition)
        return;
    task->addition = NULL;
    bool is_refused = task->attempt.err == ERR_INVALID;
    if (task->attempt.err)
        (void)continuous_task_fail(task, is_refused ? CONTINUOUS_HALT_ERROR : CONTINUOUS_HALT_RETRY,
                                   "%s %s%s", reason.text, task->attempt.message.text,
                                   is_refused ? " Replace the sink and name its columns." : "");
    text_add(&addition->key, task->query->key);
    if (is_refused || task->attempt.is_pending || addition->key.failed) {
        addition_free(addition);
        return;
    }
    addition->continuous = task->query->continuous;
    addition->state_id = definition->state.id;
    addition->serial = definition->serial;
    task->attempt.is_pending = true;
    continuous_execute(addition->continuous,
                       &(struct continuous_request){.sql = definition->statement.text,
                                                    .caller = &task->caller,
                                                    .addition = addition,
                                                    .done = request_done,
                                                    .arg = addition});
}
