// Declares, describes and binds the parameters $1, $2 and so on of a PostgreSQL client's query.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "lib/wire/postgres_value.h"
#include "sql/function/decimal.h"
#include "sql/query/call.h"
#include "sql/query/postgres.h"
#include "sql/query/postgres_types.h"

#define PARAMETERS_MAX UINT16_MAX /* the limit of a Bind message */

static enum err no_memory(struct query_call *call)
{
    diag_set(&call->meter.diag, "%s", err_text(ERR_NO_MEMORY));
    return call->meter.err = ERR_NO_MEMORY;
}

/* --- declaring -------------------------------------------------------------------------------- */

/* A numeric has the type that holds its value, so that it is not rounded to the scale of the
 * column with which it is compared. */
static struct syntax_data_type numeric_type(struct slice value)
{
    size_t digits = 0, scale = 0;
    bool has_point = false;
    if (!value.data)
        return (struct syntax_data_type){.kind = SYNTAX_DECIMAL, .precision = 1};
    for (size_t i = 0; i < value.size; i++) {
        if (isalpha(value.data[i]))
            return (struct syntax_data_type){.kind = SYNTAX_REAL};
        has_point |= value.data[i] == '.';
        digits += isdigit(value.data[i]) != 0;
        scale += has_point && isdigit(value.data[i]);
    }
    if (digits == 0 || digits > FUNCTION_DECIMAL_DIGITS_MAX)
        return (struct syntax_data_type){.kind = SYNTAX_REAL};
    return (struct syntax_data_type){
        .kind = SYNTAX_DECIMAL, .precision = (uint8_t)digits, .scale = (uint8_t)scale};
}

/* Drivers declare every string as text, also one that stands for a time, so the type of a string
 * is left to its context, like that of a literal. */
static struct syntax_data_type declared_type(const struct query_postgres_parameter *parameter)
{
    switch (parameter->type) {
    case WIRE_POSTGRES_BOOL:
        return (struct syntax_data_type){.kind = SYNTAX_BOOLEAN};
    case WIRE_POSTGRES_INT2:
    case WIRE_POSTGRES_INT4:
    case WIRE_POSTGRES_INT8:
    case WIRE_POSTGRES_OID:
        return (struct syntax_data_type){.kind = SYNTAX_INTEGER};
    case WIRE_POSTGRES_FLOAT4:
    case WIRE_POSTGRES_FLOAT8:
        return (struct syntax_data_type){.kind = SYNTAX_REAL};
    case WIRE_POSTGRES_NUMERIC:
        return numeric_type(parameter->value);
    case WIRE_POSTGRES_BYTEA:
        return (struct syntax_data_type){.kind = SYNTAX_BLOB};
    case WIRE_POSTGRES_DATE:
        return (struct syntax_data_type){.kind = SYNTAX_DATE};
    case WIRE_POSTGRES_TIMESTAMP:
    case WIRE_POSTGRES_TIMESTAMPTZ:
        return (struct syntax_data_type){.kind = SYNTAX_TIMESTAMP, .precision = 6};
    case WIRE_POSTGRES_INTERVAL:
        return (struct syntax_data_type){.kind = SYNTAX_SPAN};
    default:
        return (struct syntax_data_type){.kind = SYNTAX_ANY};
    }
}

enum err query_postgres_configure(struct query_call *call)
{
    const struct query_postgres *request = call->request.postgres;
    call->parameters = calloc(request->parameter_count + 1, sizeof(*call->parameters));
    if (!call->parameters)
        return no_memory(call);
    for (size_t i = 0; i < request->parameter_count; i++)
        call->parameters[i] = declared_type(&request->parameters[i]);
    call->engine.parameters = call->parameters;
    call->engine.parameter_count = request->parameter_count;
    return ERR_OK;
}

/* --- binding ---------------------------------------------------------------------------------- */

static bool parse_bool(struct slice text, int64_t *out)
{
    const struct syntax_token word = {.kind = SYNTAX_WORD, .text = text};
    *out = syntax_token_is(&word, "t true y yes on 1");
    return *out || syntax_token_is(&word, "f false n no off 0");
}

/* For the types that are integers inside SQLite. */
static bool parse_counted(struct slice text, struct syntax_data_type type,
                          struct function_time_zone zone, int64_t *out)
{
    switch (type.kind) {
    case SYNTAX_BOOLEAN:
        return parse_bool(text, out);
    case SYNTAX_DATE:
        return function_time_parse_date(text, out);
    case SYNTAX_SPAN:
        return query_postgres_types_parse_interval(text, out);
    case SYNTAX_TIMESTAMP:
        if (!function_time_parse(text, zone, out))
            return false;
        *out = function_time_floor(*out, type.precision == 6 ? 1 : 1000);
        return true;
    default:
        return text_parse_i64(text, out);
    }
}

static bool parse_real(struct slice text, double *out)
{
    const struct syntax_token word = {.kind = SYNTAX_WORD, .text = text};
    if (!syntax_token_is(&word, "infinity inf -infinity -inf"))
        return text_parse_double(text, out);
    *out = text.data[0] == '-' ? -HUGE_VAL : HUGE_VAL;
    return true;
}

/* Returns SQLITE_MISMATCH if the text is not valid for the type. */
static int bind_value(struct query_call *call, int index, struct slice text,
                      struct syntax_data_type type)
{
    uint8_t blob[FUNCTION_DECIMAL_SIZE];
    __int128 unscaled;
    int64_t integer;
    double real;
    switch (type.kind) {
    case SYNTAX_ANY:
    case SYNTAX_TEXT:
    case SYNTAX_JSON:
        return sqlite3_bind_text64(call->statement, index, (const char *)text.data, text.size,
                                   SQLITE_TRANSIENT, SQLITE_UTF8);
    case SYNTAX_BLOB:
        return sqlite3_bind_blob64(call->statement, index, text.data, text.size, SQLITE_TRANSIENT);
    case SYNTAX_REAL:
        return parse_real(text, &real) ? sqlite3_bind_double(call->statement, index, real)
                                       : SQLITE_MISMATCH;
    case SYNTAX_DECIMAL:
        if (!function_decimal_parse(text, type, &unscaled))
            return SQLITE_MISMATCH;
        function_decimal_pack(unscaled, blob);
        return sqlite3_bind_blob(call->statement, index, blob, sizeof(blob), SQLITE_TRANSIENT);
    default:
        return parse_counted(text, type, call->request.postgres->zone, &integer)
                   ? sqlite3_bind_int64(call->statement, index, integer)
                   : SQLITE_MISMATCH;
    }
}

/* Returns the type that the statement expects of a parameter, which counts from 0. */
static struct syntax_data_type type_of(const struct query_call *call, size_t parameter)
{
    const struct query_engine *engine = &call->engine;
    if (parameter < engine->plan.parameter_count)
        return engine->plan.parameters[parameter];
    return parameter < engine->parameter_count ? engine->parameters[parameter]
                                               : (struct syntax_data_type){.kind = SYNTAX_ANY};
}

static enum err bind_one(struct query_call *call, int index, size_t parameter)
{
    struct slice value = call->request.postgres->parameters[parameter].value;
    struct syntax_data_type type = type_of(call, parameter);
    int result = value.data ? bind_value(call, index, value, type) : SQLITE_OK;
    if (result != SQLITE_MISMATCH)
        return result ? query_engine_fail(&call->engine, result) : ERR_OK;
    diag_set(&call->meter.diag, "The parameter $%zu is not a valid value of the type %s.",
             parameter + 1, wire_postgres_value_type(query_postgres_types_of(type))->sql_name);
    return call->meter.err = ERR_RECORD_INVALID;
}

/* Binds the values, unless the query is only described. Sets the number of parameters. */
static enum err bind_all(struct query_call *call, size_t *out_count)
{
    const struct query_postgres *request = call->request.postgres;
    bool has_values = request->mode != QUERY_POSTGRES_DESCRIBE;
    *out_count = MAX(request->parameter_count, call->engine.plan.parameter_count);
    for (int i = 1; i <= sqlite3_bind_parameter_count(call->statement); i++) {
        const char *name = sqlite3_bind_parameter_name(call->statement, i);
        uint64_t number = 0;
        if (!name || name[0] != '$' || !text_parse_u64(slice_text(name + 1), &number) ||
            number == 0 || number > (has_values ? request->parameter_count : PARAMETERS_MAX)) {
            diag_set(&call->meter.diag,
                     "There is no parameter %.200s. Parameters are $1, $2 and so on.",
                     name ? name : "?");
            call->engine.fault = SYNTAX_FAULT_NO_PARAMETER;
            return call->meter.err = ERR_INVALID;
        }
        *out_count = MAX(*out_count, (size_t)number);
        if (has_values && bind_one(call, i, number - 1))
            return call->meter.err;
    }
    return ERR_OK;
}

enum err query_postgres_parameters(struct query_call *call)
{
    const struct query_postgres *request = call->request.postgres;
    struct text *out = &call->output.text;
    size_t count;
    if (bind_all(call, &count))
        return call->meter.err;
    uint32_t *sampled = arena_alloc_array(&call->engine.arena, count, sizeof(*sampled));
    if (!sampled)
        return no_memory(call);
    query_postgres_types_parameters(&call->engine, sampled, count);
    size_t at = wire_postgres_begin(out, 't');
    wire_postgres_add_int16(out, (uint16_t)count);
    for (size_t i = 0; i < count; i++) {
        uint32_t type = i < request->parameter_count ? request->parameters[i].type : 0;
        if (type == WIRE_POSTGRES_UNSPECIFIED || type == WIRE_POSTGRES_UNKNOWN)
            type = sampled[i] ? sampled[i] : query_postgres_types_of(type_of(call, i));
        wire_postgres_add_int32(out, type);
    }
    wire_postgres_end(out, at);
    return ERR_OK;
}
