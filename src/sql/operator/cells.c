// Converts the results of a query to the typed cells of a table's row.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "sql/operator/state.h"
#include "sql/syntax/token.h"

#define US_PER_MS 1000

static bool integer_fit(struct query_value *value)
{
    if (value->type == SQLITE_FLOAT && value->real >= -0x1p63 && value->real < 0x1p63 &&
        value->real == (double)(int64_t)value->real)
        *value = query_value_integer((int64_t)value->real);
    return value->type == SQLITE_INTEGER;
}

static bool boolean_fit(struct query_value *value)
{
    bool is_true;
    if (value->type == SQLITE_TEXT && text_parse_bool(value->bytes, &is_true))
        *value = query_value_integer(is_true);
    return integer_fit(value) && (uint64_t)value->integer <= 1;
}

static bool real_fit(struct query_value *value)
{
    if (value->type == SQLITE_INTEGER && (__int128)(double)value->integer == value->integer)
        *value = (struct query_value){.type = SQLITE_FLOAT, .real = (double)value->integer};
    return value->type == SQLITE_FLOAT;
}

static bool text_fit(struct operator_task *task, struct query_value *value)
{
    if (value->type == SQLITE_TEXT || value->type == SQLITE_BLOB)
        return text_is_utf8(value->bytes);
    text_clear(&task->json);
    if (value->mark == QUERY_VALUE_BOOL && value->type == SQLITE_INTEGER)
        text_add_text(&task->json, value->integer ? "true" : "false");
    else
        query_value_add_json(&task->json, value);
    *value =
        (struct query_value){.type = SQLITE_TEXT, .bytes = operator_file_bytes(task, &task->json)};
    return true;
}

static bool decimal_fits(const struct query_value *value, struct syntax_data_type type)
{
    struct function_decimal decimal = {.scale = type.scale};
    return value->type == SQLITE_BLOB && function_decimal_unpack(value->bytes, &decimal.unscaled) &&
           function_decimal_rescale(decimal, type, &decimal.unscaled);
}

/* SQLite has no static types, so a value may differ from its column. It is converted only if that
 * loses nothing. */
static bool fit(struct operator_task *task, struct syntax_data_type type, struct query_value *value)
{
    switch (type.kind) {
    case SYNTAX_REAL:
        return real_fit(value);
    case SYNTAX_TEXT:
    case SYNTAX_JSON:
        return text_fit(task, value);
    case SYNTAX_BLOB:
        return value->type == SQLITE_BLOB || value->type == SQLITE_TEXT;
    case SYNTAX_DECIMAL:
        return decimal_fits(value, type);
    case SYNTAX_BOOLEAN:
        return boolean_fit(value);
    case SYNTAX_DATE:
        return integer_fit(value) && value->integer >= INT32_MIN && value->integer <= INT32_MAX;
    case SYNTAX_TIMESTAMP:
        return integer_fit(value) &&
               (type.precision == 6 ||
                !__builtin_mul_overflow(value->integer, US_PER_MS, &value->integer));
    default:
        return integer_fit(value);
    }
}

bool operator_cells_is_nan(const struct query_value *value)
{
    return value->type == SQLITE_NULL && value->mark == QUERY_VALUE_INEXACT;
}

void operator_cells_reject_nan(struct operator_task *task, const struct operator_row *row)
{
    operator_output_reject(task, row, "bad_value",
                           "An expression or a condition uses a NaN, which a query can only copy.");
}

/* Returns false if a cast to another type has kept the mark. */
static bool nan_restore(struct syntax_data_type type, struct query_value *value)
{
    if (type.kind == SYNTAX_REAL)
        *value = (struct query_value){.type = SQLITE_FLOAT, .real = NAN};
    else if (type.kind == SYNTAX_TEXT)
        *value = query_value_bytes(SLICE_LITERAL("NaN"));
    return value->type != SQLITE_NULL;
}

static bool never_expires(const struct operator_plan *plan, const struct operator_column *column,
                          const struct query_value *value)
{
    const struct syntax_options *options = &plan->statement.options;
    return value->type == SQLITE_NULL && options->retention_ms > 0 &&
           syntax_token_alike(slice_text(column->name), options->partition_column);
}

bool operator_cells_add(struct operator_task *task, const struct query_value *results,
                        const struct operator_row *row)
{
    const struct operator_plan *plan = task->plan;
    struct query_value *cell =
        operator_file_allocate(task, &task->arena, plan->fields.count * sizeof(*cell));
    const struct operator_output output = {.cells = cell};
    uint64_t rounded_count = 0;
    for (size_t i = 0; cell && i < plan->column_count; i++) {
        const struct operator_column *column = &plan->columns[i];
        if (column->role != OPERATOR_MEMBER)
            continue;
        *cell = results[i];
        if (operator_cells_is_nan(cell) && !nan_restore(column->type, cell)) {
            operator_cells_reject_nan(task, row);
            return false;
        }
        if (never_expires(plan, column, cell)) {
            diag_set(&task->diag, "The column %s is NULL, so retention would never remove the row.",
                     column->name);
            operator_output_reject(task, row, "bad_value", task->diag.text);
            return false;
        }
        rounded_count += cell->type == SQLITE_INTEGER && cell->mark == QUERY_VALUE_INEXACT;
        if (cell->type != SQLITE_NULL && !fit(task, column->type, cell)) {
            diag_set(&task->diag, "The value of the column %s does not fit its type in the table.",
                     column->name);
            operator_output_reject(task, row, "bad_value", task->diag.text);
            return false;
        }
        if (cell->type == SQLITE_TEXT || cell->type == SQLITE_BLOB)
            cell->bytes = operator_file_copy(task, &task->arena, cell->bytes);
        cell++;
    }
    task->out->rounded_count += rounded_count;
    operator_output_append(task, &output);
    return true;
}
