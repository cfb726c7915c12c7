// Describes a query's columns, and encodes its rows, for clients of PostgreSQL.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/postgres.h"

#include <inttypes.h>
#include <math.h>

#include "lib/base/digits.h"
#include "lib/json/json.h"
#include "lib/wire/postgres_value.h"
#include "sql/function/decimal.h"
#include "sql/query/call.h"
#include "sql/query/postgres_types.h"
#include "sql/query/value.h"

#define EPOCH_US (WIRE_POSTGRES_EPOCH_DAYS * WIRE_POSTGRES_DAY_US)

struct query_postgres_column {
    struct wire_postgres_column wire;
    struct syntax_data_type type; /* gives the meaning of the values inside SQLite */
    bool is_encoded;              /* a JSON string still has its quotes */
};

/* One value on its way to the output. */
struct cell {
    const struct query_postgres_column *column;
    struct query_value value;
    struct function_time_zone zone;
    bool is_binary;
    struct text *out;
    struct text *scratch;
};

static enum err fail(struct query_call *call, enum err err, const char *message)
{
    diag_set(&call->meter.diag, "%s", message);
    return call->meter.err = err;
}

/* --- values ----------------------------------------------------------------------------------- */

static void add_integer(struct text *out, int64_t number)
{
    text_add_text(out, number < 0 ? "-" : "");
    digits_add(out, number < 0 ? -(uint64_t)number : (uint64_t)number);
}

static bool integer_of(const struct query_value *value, int64_t *out)
{
    if (value->type == SQLITE_INTEGER)
        *out = value->integer;
    else if (value->type == SQLITE_FLOAT && fabs(value->real) < 0x1p63 &&
             value->real == floor(value->real))
        *out = (int64_t)value->real;
    else
        return false;
    return true;
}

/* Returns the text of a number, or null for another value. A string may spell a number, because
 * integers above 2^63 are strings. */
static struct slice number_of(const struct cell *cell)
{
    char text[FUNCTION_DECIMAL_TEXT_SIZE];
    const struct query_value *value = &cell->value;
    struct function_decimal decimal = {.scale = cell->column->type.scale};
    text_clear(cell->scratch);
    if (value->type == SQLITE_TEXT)
        return value->bytes;
    if (value->type == SQLITE_INTEGER)
        add_integer(cell->scratch, value->integer);
    else if (value->type == SQLITE_FLOAT)
        wire_postgres_value_add_float(cell->scratch, value->real);
    else if (cell->column->type.kind == SYNTAX_DECIMAL &&
             function_decimal_unpack(value->bytes, &decimal.unscaled))
        text_add(cell->scratch, slice_make(text, function_decimal_print(decimal, text)));
    else
        return SLICE_NULL;
    cell->out->failed |= cell->scratch->failed;
    return text_slice(cell->scratch);
}

static bool is_text(const struct query_value *value)
{
    return value->type == SQLITE_TEXT && !memchr(value->bytes.data, 0, value->bytes.size) &&
           text_is_utf8(value->bytes);
}

/* Text cannot hold arbitrary bytes, so these are written as PostgreSQL casts a bytea to text. */
static bool add_text(const struct cell *cell)
{
    const struct query_value *value = &cell->value;
    if (value->type == SQLITE_INTEGER && value->mark == QUERY_VALUE_BOOL)
        text_add_text(cell->out, value->integer ? "true" : "false");
    else if (value->type == SQLITE_INTEGER || value->type == SQLITE_FLOAT)
        text_add(cell->out, number_of(cell));
    else if (is_text(value))
        text_add(cell->out, value->bytes);
    else
        wire_postgres_value_add_bytea(cell->out, value->bytes);
    return true;
}

/* The JSON string of a field has lost its quotes inside SQLite. */
static bool add_json(const struct cell *cell)
{
    const struct query_value *value = &cell->value;
    bool is_encoded = cell->column->is_encoded || value->mark == QUERY_VALUE_JSON;
    if (is_text(value) && query_postgres_types_is_json(value->bytes, is_encoded))
        text_add(cell->out, value->bytes);
    else if (value->type == SQLITE_INTEGER && value->mark == QUERY_VALUE_BOOL)
        return add_text(cell);
    else
        query_value_add_json(cell->out, value);
    return true;
}

static bool add_bytes(const struct cell *cell)
{
    const struct query_value *value = &cell->value;
    bool is_bytes = value->type == SQLITE_TEXT || value->type == SQLITE_BLOB;
    struct slice bytes = is_bytes ? value->bytes : number_of(cell);
    if (cell->is_binary)
        text_add(cell->out, bytes);
    else
        wire_postgres_value_add_bytea(cell->out, bytes);
    return true;
}

static bool add_float(const struct cell *cell)
{
    const struct query_value *value = &cell->value;
    uint64_t bits;
    if (value->type != SQLITE_FLOAT && value->type != SQLITE_INTEGER)
        return false;
    double real = value->type == SQLITE_FLOAT ? value->real : (double)value->integer;
    memcpy(&bits, &real, sizeof(bits));
    if (cell->is_binary)
        wire_postgres_add_int64(cell->out, bits);
    else
        wire_postgres_value_add_float(cell->out, real);
    return true;
}

static bool add_timestamp(const struct cell *cell, int64_t time)
{
    int64_t time_us = time;
    if (cell->column->type.precision != 6 && __builtin_mul_overflow(time, 1000, &time_us))
        return false;
    if (!function_time_is_valid(time_us))
        return false;
    if (cell->is_binary) {
        wire_postgres_add_int64(cell->out, (uint64_t)(time_us - EPOCH_US));
        return true;
    }
    int64_t offset_us = function_time_to_local(cell->zone, time_us) - time_us;
    wire_postgres_value_add_timestamp(cell->out, time_us, (int32_t)(offset_us / 1000000));
    return true;
}

static bool add_date(const struct cell *cell, int64_t days)
{
    if (days < FUNCTION_TIME_MIN_US / FUNCTION_TIME_DAY_US ||
        days > FUNCTION_TIME_MAX_US / FUNCTION_TIME_DAY_US)
        return false;
    if (cell->is_binary)
        wire_postgres_add_int32(cell->out, (uint32_t)(days - WIRE_POSTGRES_EPOCH_DAYS));
    else
        wire_postgres_value_add_date(cell->out, (int32_t)days);
    return true;
}

static bool add_interval(const struct cell *cell)
{
    const struct query_value *span_ms = &cell->value;
    int64_t span_us;
    if (span_ms->type == SQLITE_FLOAT && fabs(span_ms->real * 1000) < 0x1p63)
        span_us = llround(span_ms->real * 1000);
    else if (span_ms->type != SQLITE_INTEGER ||
             __builtin_mul_overflow(span_ms->integer, 1000, &span_us))
        return false;
    if (!cell->is_binary) {
        wire_postgres_value_add_interval(cell->out, span_us);
        return true;
    }
    wire_postgres_add_int64(cell->out, (uint64_t)(span_us % WIRE_POSTGRES_DAY_US));
    wire_postgres_add_int32(cell->out, (uint32_t)(span_us / WIRE_POSTGRES_DAY_US));
    wire_postgres_add_int32(cell->out, 0); /* months */
    return true;
}

/* For the types that are integers inside SQLite. */
static bool add_counted(const struct cell *cell, int64_t number)
{
    switch (cell->column->wire.type) {
    case WIRE_POSTGRES_BOOL:
        text_add(cell->out, slice_make(&(cell->is_binary ? "\0\1" : "ft")[number != 0], 1));
        return number == 0 || number == 1;
    case WIRE_POSTGRES_TIMESTAMPTZ:
        return add_timestamp(cell, number);
    case WIRE_POSTGRES_DATE:
        return add_date(cell, number);
    default:
        if (cell->is_binary)
            wire_postgres_add_int64(cell->out, (uint64_t)number);
        else
            add_integer(cell->out, number);
        return true;
    }
}

/* Returns false if the value, which is not NULL, does not fit the column's type. */
static bool add_cell(const struct cell *cell)
{
    int64_t number;
    switch (cell->column->wire.type) {
    case WIRE_POSTGRES_TEXT:
        return add_text(cell);
    case WIRE_POSTGRES_JSON:
        return add_json(cell);
    case WIRE_POSTGRES_BYTEA:
        return add_bytes(cell);
    case WIRE_POSTGRES_FLOAT8:
        return add_float(cell);
    case WIRE_POSTGRES_INTERVAL:
        return add_interval(cell);
    case WIRE_POSTGRES_NUMERIC:
        return wire_postgres_value_add_numeric(cell->out, number_of(cell), cell->is_binary);
    default:
        return integer_of(&cell->value, &number) && add_counted(cell, number);
    }
}

/* --- rows ------------------------------------------------------------------------------------- */

static bool add_value(struct cell *cell, bool is_binary)
{
    if (cell->value.type == SQLITE_NULL) {
        wire_postgres_add_value(cell->out, SLICE_NULL);
        return true;
    }
    size_t at = wire_postgres_begin_value(cell->out);
    cell->is_binary = is_binary;
    bool fits = add_cell(cell);
    wire_postgres_end_value(cell->out, at);
    return fits;
}

static void add_copy_text(struct text *out, struct slice text)
{
    static const char special[] = "\\\b\f\n\r\t\v", letters[] = "\\bfnrtv";
    for (size_t i = 0; i < text.size; i++) {
        const char *found = memchr(special, text.data[i], sizeof(special) - 1);
        text_add_text(out, found ? "\\" : "");
        text_add(out,
                 found ? slice_make(&letters[found - special], 1) : slice_make(&text.data[i], 1));
    }
}

/* An empty field without quotes is NULL, and a line with only \. ends the data. */
static void add_copy_csv(struct text *out, struct slice text)
{
    bool is_quoted = text.size == 0 || slice_equal_text(text, "\\.");
    for (size_t i = 0; i < text.size && !is_quoted; i++)
        is_quoted = strchr("\",\r\n", text.data[i]) != NULL;
    text_add_text(out, is_quoted ? "\"" : "");
    for (size_t i = 0; i < text.size; i++)
        text_add(out, text.data[i] == '"' ? SLICE_LITERAL("\"\"") : slice_make(&text.data[i], 1));
    text_add_text(out, is_quoted ? "\"" : "");
}

/* A null text is NULL. */
static void add_copy_field(struct query_call *call, int column, struct slice text)
{
    struct text *out = &call->output.text;
    bool is_csv = call->request.postgres->mode == QUERY_POSTGRES_CSV;
    if (!text.data)
        text_add_text(out, is_csv ? "" : "\\N");
    else if (is_csv)
        add_copy_csv(out, text);
    else
        add_copy_text(out, text);
    text_add_text(out, column + 1 == call->output.count ? "\n" : is_csv ? "," : "\t");
}

static bool add_copied(struct query_call *call, int column, struct cell *cell, struct text *field)
{
    bool is_null = cell->value.type == SQLITE_NULL;
    text_clear(field);
    cell->out = field;
    if (!is_null && !add_cell(cell))
        return false;
    add_copy_field(call, column, is_null ? SLICE_NULL : slice_or_empty(text_slice(field)));
    call->output.text.failed |= field->failed;
    return true;
}

/* Returns the index of a column whose value does not fit, or -1. */
static int add_values(struct query_call *call, struct text *scratch, struct text *field)
{
    const struct query_postgres *request = call->request.postgres;
    for (int i = 0; i < call->output.count; i++) {
        struct cell cell = {.column = &call->columns[i],
                            .zone = request->zone,
                            .out = &call->output.text,
                            .scratch = scratch};
        bool fits = true;
        if (!query_value_read(sqlite3_column_value(call->statement, i), &cell.value))
            call->output.text.failed = true;
        else if (request->mode == QUERY_POSTGRES_ROWS)
            fits = add_value(&cell, cell.column->wire.is_binary);
        else if (request->mode == QUERY_POSTGRES_BOTH)
            fits = add_value(&cell, false) && add_value(&cell, true);
        else
            fits = add_copied(call, i, &cell, field);
        if (!fits)
            return i;
    }
    return -1;
}

enum err query_postgres_add_row(struct query_call *call)
{
    struct text *out = &call->output.text, scratch = {0}, field = {0};
    bool is_copy = call->request.postgres->mode >= QUERY_POSTGRES_COPY;
    size_t size = out->size, at = wire_postgres_begin(out, is_copy ? 'd' : 'D');
    if (!is_copy)
        wire_postgres_add_int16(out, (uint16_t)call->output.count);
    int misfit = add_values(call, &scratch, &field);
    wire_postgres_end(out, at);
    text_deinit(&scratch);
    text_deinit(&field);
    if (misfit < 0 && !out->failed)
        return ERR_OK;
    out->size = size; /* the rows before this one are still sent */
    if (out->failed)
        return fail(call, ERR_NO_MEMORY, err_text(ERR_NO_MEMORY));
    const struct wire_postgres_column *column = &call->columns[misfit].wire;
    diag_set(&call->meter.diag,
             "In row %" PRIu64 ", the value of the column %.200s does not fit its type %s. Use "
             "CAST(... AS TEXT) to read values of mixed types.",
             call->rows + 1, (const char *)column->name.data,
             wire_postgres_value_type(column->type)->sql_name);
    return call->meter.err = ERR_RECORD_INVALID;
}

/* --- descriptions ----------------------------------------------------------------------------- */

/* The name of an expression changes if an array parameter is written into it. */
static bool is_same_name(struct slice known, struct slice name)
{
    return slice_equal(known, name) || memchr(known.data, '$', known.size) ||
           memmem(known.data, known.size, "NULL", strlen("NULL"));
}

/* A column without a declared type keeps the type that its earlier sample gave it. The type of a
 * number may depend on the value of a numeric parameter. */
static bool keeps_description(struct query_call *call)
{
    struct slice rest = call->request.postgres->description;
    struct wire_postgres_column known;
    if (be16_get(rest.data) != call->output.count)
        return false;
    rest = slice_make(rest.data + 2, rest.size - 2);
    for (int i = 0; wire_postgres_next_column(&rest, &known); i++) {
        struct query_postgres_column *column = &call->columns[i];
        enum syntax_type kind = column->type.kind;
        bool may_differ = kind == SYNTAX_ANY ? query_postgres_types_is_sampled(known.type)
                                             : known.type == WIRE_POSTGRES_NUMERIC &&
                                                   (kind == SYNTAX_INTEGER || kind == SYNTAX_REAL);
        if (!is_same_name(known.name, column->wire.name) ||
            (known.type != column->wire.type && !may_differ))
            return false;
        column->wire.type = known.type;
    }
    return true;
}

static enum err find_columns(struct query_call *call)
{
    struct query_engine *engine = &call->engine;
    call->columns =
        arena_alloc_array(&engine->arena, (size_t)call->output.count, sizeof(*call->columns));
    for (int i = 0; call->columns && i < call->output.count; i++) {
        struct query_postgres_column *column = &call->columns[i];
        column->wire = query_postgres_types_column(engine, call->statement, i);
        column->wire.name = arena_copy(&engine->arena, column->wire.name);
        column->type = engine->types ? engine->types[i] : (struct syntax_data_type){0};
        column->is_encoded = query_postgres_types_is_encoded(engine, i);
        if (!column->wire.name.data)
            call->columns = NULL;
    }
    if (!call->columns)
        return fail(call, ERR_NO_MEMORY, err_text(ERR_NO_MEMORY));
    if (call->request.postgres->description.data && !keeps_description(call))
        return fail(call, ERR_FENCED, "cached plan must not change result type");
    return ERR_OK;
}

enum err query_postgres_begin(struct query_call *call)
{
    const struct query_postgres *request = call->request.postgres;
    struct text *out = &call->output.text;
    call->output.format = QUERY_FORMAT_POSTGRES;
    call->output.count = sqlite3_column_count(call->statement);
    if (query_postgres_parameters(call) || find_columns(call))
        return call->meter.err;
    struct slice quoted =
        request->refuses_quoted ? query_postgres_types_quoted(&call->engine) : SLICE_NULL;
    if (quoted.data) {
        diag_set(&call->meter.diag,
                 "The string %.*s is compared with a number or a boolean. Remove its quotes. In "
                 "DuckDB, SET pg_experimental_filter_pushdown = false.",
                 (int)MIN(quoted.size, (size_t)80), (const char *)quoted.data);
        return call->meter.err = ERR_INVALID;
    }
    size_t at = wire_postgres_begin(out, 'T');
    wire_postgres_add_int16(out, (uint16_t)call->output.count);
    for (int i = 0; i < call->output.count; i++) {
        wire_postgres_add_column(out, &call->columns[i].wire);
        call->columns[i].wire.is_binary = wire_postgres_is_binary(request->formats, (size_t)i);
    }
    wire_postgres_end(out, at);
    if (request->has_header) {
        at = wire_postgres_begin(out, 'd');
        for (int i = 0; i < call->output.count; i++)
            add_copy_field(call, i, call->columns[i].wire.name);
        wire_postgres_end(out, at);
    }
    if (request->mode != QUERY_POSTGRES_DESCRIBE)
        query_postgres_add_note(call);
    return out->failed ? fail(call, ERR_NO_MEMORY, err_text(ERR_NO_MEMORY)) : ERR_OK;
}

void query_postgres_add_note(struct query_call *call)
{
    const struct diag note = query_engine_take_note(&call->engine);
    size_t size = call->output.text.size;
    if (note.text[0])
        wire_postgres_add_report(&call->output.text,
                                 &(struct wire_postgres_report){
                                     .severity = "WARNING", .code = "01000", .message = note.text});
    if (!call->output.text.failed)
        return;
    call->output.text.size = size;
    (void)fail(call, ERR_NO_MEMORY, err_text(ERR_NO_MEMORY));
}
