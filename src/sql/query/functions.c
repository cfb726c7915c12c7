// Checks the names of SQL functions, and replaces SQLite's functions with quadratic cost.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/functions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "sql/function/flags.h"
#include "sql/function/function.h"

/* The cost of a call is its number of byte comparisons in the worst case. */
#define COST_MAX (UINT64_C(1) << 31) /* a few seconds */
/* a call of at least this cost first checks for cancellation */
#define COST_CHECKED (UINT64_C(1) << 20)
#define REPEATS_MAX  (UINT64_C(1) << 28) /* repeated characters in a printf call; a few seconds */
#define JSON_SUBTYPE 'J'                 /* SQLite's subtype of JSON values */

/* --- allowed functions ------------------------------------------------------------------------ */

/* Stored queries may call the SQLite function that has the name of an alias, such as current_date.
 */
bool query_functions_allows(const char *name)
{
    return function_find_name(slice_text(name)) != NULL;
}

/* --- searches in linear time ------------------------------------------------------------------ */

/* Returns a null slice for an SQL NULL. */
static struct slice bytes_of(sqlite3_value *value, bool is_blob)
{
    if (sqlite3_value_type(value) == SQLITE_NULL)
        return SLICE_NULL;
    const void *data = is_blob ? sqlite3_value_blob(value) : sqlite3_value_text(value);
    return data ? slice_make(data, (size_t)sqlite3_value_bytes(value)) : SLICE_LITERAL("");
}

static void instr(sqlite3_context *context, int count, sqlite3_value **values)
{
    bool is_blob = sqlite3_value_type(values[0]) == SQLITE_BLOB &&
                   sqlite3_value_type(values[1]) == SQLITE_BLOB;
    struct slice text = bytes_of(values[0], is_blob), part = bytes_of(values[1], is_blob);
    if (!text.data || !part.data)
        return;
    const uint8_t *found = memmem(text.data, text.size, part.data, part.size);
    sqlite3_int64 position = found != NULL;
    for (const uint8_t *at = text.data; found && at < found; at++)
        position += is_blob || (*at & 0xc0) != 0x80;
    sqlite3_result_int64(context, position);
}

static void replace(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct slice text = bytes_of(values[0], false), part = bytes_of(values[1], false);
    struct slice with = bytes_of(values[2], false);
    if (text.data && part.data && (part.size == 0 || part.data[0] == 0)) {
        sqlite3_result_value(context, values[0]);
        return;
    }
    if (!text.data || !part.data || !with.data)
        return;
    sqlite3_str *out = sqlite3_str_new(sqlite3_context_db_handle(context));
    const uint8_t *found;
    while (!sqlite3_str_errcode(out) &&
           (found = memmem(text.data, text.size, part.data, part.size))) {
        size_t before = (size_t)(found - text.data);
        sqlite3_str_append(out, (const char *)text.data, (int)before);
        sqlite3_str_append(out, (const char *)with.data, (int)with.size);
        text = slice_make(found + part.size, text.size - before - part.size);
    }
    sqlite3_str_append(out, (const char *)text.data, (int)text.size);
    int result = sqlite3_str_errcode(out), size = sqlite3_str_length(out);
    char *replaced = sqlite3_str_finish(out);
    if (result)
        sqlite3_result_error_code(context, result);
    else
        sqlite3_result_text(context, replaced ? replaced : "", size, SQLITE_TRANSIENT);
    sqlite3_free(replaced);
}

/* --- built-in functions with a bound on their cost -------------------------------------------- */

struct costly {
    const char *name;
    int argument_count; /* -1: variadic, and the first argument is a printf format */
    unsigned unit_size; /* the cost is the product of the first two sizes in these units */
    int version_min;    /* first SQLite version that has the function */
    int subtype;        /* subtype of the result */
    int flags;          /* for sqlite3_create_function */
    /* Optional fast path for two strings; returns 0 for a match. */
    int (*match)(const char *pattern, const char *text);
};

static int like_match(const char *pattern, const char *text)
{
    return sqlite3_strlike(pattern, text, 0);
}

static const struct costly costly[] = {
    {"like", 2, 1, .match = like_match},
    {"like", 3, 1, .match = NULL},
    {"glob", 2, 1, .match = sqlite3_strglob},
    {"trim", 2, 1, .match = NULL},
    {"ltrim", 2, 1, .match = NULL},
    {"rtrim", 2, 1, .match = NULL},
    {"unhex", 2, 1, .version_min = 3041000},
    {"json_patch", 2, 8, .subtype = JSON_SUBTYPE, .flags = SQLITE_RESULT_SUBTYPE},
    {"jsonb_patch", 2, 8, .version_min = 3045000},
    {"printf", -1, .match = NULL},
    {"format", -1, .match = NULL},
};

/* The state of a replaced function. SQLite's original can be called only through a second
 * connection, which is opened on demand. */
struct bounded {
    const struct costly *function;
    struct query_meter *meter;
    sqlite3 *db;
    sqlite3_stmt *call;
};

static void bounded_free(void *arg)
{
    struct bounded *bounded = arg;
    sqlite3_finalize(bounded->call);
    (void)sqlite3_close(bounded->db);
    free(bounded);
}

static int original_prepare(struct bounded *bounded, int count, int pattern_size_max)
{
    sqlite3_finalize(bounded->call);
    bounded->call = NULL;
    (void)sqlite3_close(bounded->db);
    int result = sqlite3_open_v2(":memory:", &bounded->db,
                                 SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, "leat");
    if (result)
        return result;
    sqlite3_limit(bounded->db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, pattern_size_max);
    sqlite3_str *text = sqlite3_str_new(NULL);
    sqlite3_str_appendf(text, "SELECT %s(", bounded->function->name);
    for (int i = 1; i <= count; i++)
        sqlite3_str_appendall(text, i < count ? "?," : "?)");
    char *sql = sqlite3_str_finish(text);
    result = sql ? sqlite3_prepare_v2(bounded->db, sql, -1, &bounded->call, NULL) : SQLITE_NOMEM;
    sqlite3_free(sql);
    return result;
}

/* Calls SQLite's original function. printf treats NULL like a missing argument, so the statement
 * with the most arguments also serves shorter calls. */
static void original_call(struct bounded *bounded, sqlite3_context *context, int count,
                          sqlite3_value **values, int pattern_size_max)
{
    int result = bounded->call && count <= sqlite3_bind_parameter_count(bounded->call)
                     ? SQLITE_OK
                     : original_prepare(bounded, count, pattern_size_max);
    for (int i = 0; i < count && !result; i++)
        result = sqlite3_bind_value(bounded->call, i + 1, values[i]);
    if (!result)
        result = sqlite3_step(bounded->call);
    if (result == SQLITE_ROW) {
        sqlite3_result_value(context, sqlite3_column_value(bounded->call, 0));
        if (bounded->function->subtype)
            sqlite3_result_subtype(context, (unsigned)bounded->function->subtype);
    } else if (result == SQLITE_NOMEM) {
        sqlite3_result_error_nomem(context);
    } else {
        sqlite3_result_error(context, sqlite3_errmsg(bounded->db), -1);
    }
    (void)sqlite3_reset(bounded->call);
    if (bounded->call)
        (void)sqlite3_clear_bindings(bounded->call);
}

/* Returns false if the query must stop; the meter has the reason. */
static bool is_affordable(const struct bounded *bounded, int first_size, int second_size)
{
    const struct costly *function = bounded->function;
    uint64_t cost =
        (uint64_t)first_size * (uint64_t)second_size / function->unit_size / function->unit_size;
    if (cost <= COST_MAX)
        return cost < COST_CHECKED || query_meter_check(bounded->meter);
    bounded->meter->err = ERR_LIMIT;
    diag_set(&bounded->meter->diag,
             "The arguments of %s, of %d and %d bytes, are too large for one call. Shorten one of "
             "them, for example with substr.",
             function->name, first_size, second_size);
    return false;
}

static void bounded_call(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct bounded *bounded = sqlite3_user_data(context);
    int pattern_size_max =
        sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LIKE_PATTERN_LENGTH, -1);
    bool has_texts = sqlite3_value_type(values[0]) == SQLITE_TEXT &&
                     sqlite3_value_type(values[1]) == SQLITE_TEXT;
    int first_size = sqlite3_value_bytes(values[0]);
    if (!is_affordable(bounded, first_size, sqlite3_value_bytes(values[1]))) {
        sqlite3_result_error_code(context, SQLITE_ERROR);
        return;
    }
    if (!bounded->function->match || !has_texts || first_size > pattern_size_max) {
        original_call(bounded, context, count, values, pattern_size_max);
        return;
    }
    const char *pattern = (const char *)sqlite3_value_text(values[0]);
    const char *text = (const char *)sqlite3_value_text(values[1]);
    if (pattern && text)
        sqlite3_result_int(context, bounded->function->match(pattern, text) == 0);
    else
        sqlite3_result_error_nomem(context);
}

/* Parser state for a printf format: the position and the next argument. */
struct format {
    const char *at;
    sqlite3_value **values;
    int count;
    int next;
};

/* Parses a width or a precision. Like SQLite, it uses the low 32 bits of an argument. */
static uint64_t format_take_number(struct format *format)
{
    uint64_t number = 0;
    if (*format->at == '*') {
        int index = format->next++;
        format->at++;
        return index < format->count ? (uint64_t)llabs(sqlite3_value_int(format->values[index]))
                                     : 0;
    }
    for (; *format->at >= '0' && *format->at <= '9'; format->at++)
        number = MIN(number * 10 + (uint64_t)(*format->at - '0'), (uint64_t)UINT32_MAX);
    return number;
}

/* Returns the sum of the %c precisions. SQLite loops that many times even if the result is full.
 * The other conversions allocate their memory first, which the meter can refuse. */
static uint64_t format_count_repeats(struct format *format)
{
    uint64_t repeats = 0;
    while (format->at && (format->at = strchr(format->at, '%'))) {
        uint64_t precision = 0;
        format->at += 1 + strspn(format->at + 1, "-+ #!0,");
        (void)format_take_number(format);
        if (*format->at == '.') {
            format->at++;
            precision = format_take_number(format);
        }
        format->at += strspn(format->at, "l");
        char conversion = *format->at;
        repeats += conversion == 'c' ? precision : 0;
        format->next += conversion != '%' && conversion != 'n';
        format->at += conversion != 0;
    }
    return repeats;
}

static void format_call(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct bounded *bounded = sqlite3_user_data(context);
    if (count == 0)
        return;
    struct format format = {(const char *)sqlite3_value_text(values[0]), values, count, 1};
    uint64_t repeats = format_count_repeats(&format);
    if (repeats > REPEATS_MAX) {
        bounded->meter->err = ERR_LIMIT;
        diag_set(&bounded->meter->diag,
                 "The precision of %%c is too large for one call of %s. The limit is %" PRIu64
                 " characters.",
                 bounded->function->name, REPEATS_MAX);
    }
    if (repeats >= COST_CHECKED && !query_meter_check(bounded->meter))
        sqlite3_result_error_code(context, SQLITE_ERROR);
    else
        original_call(bounded, context, count, values, -1);
}

int query_functions_bound(sqlite3 *db, struct query_meter *meter)
{
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    int result = sqlite3_create_function(db, "instr", 2, flags, NULL, instr, NULL, NULL);
    if (!result)
        result = sqlite3_create_function(db, "replace", 3, flags, NULL, replace, NULL, NULL);
    for (size_t i = 0; i < COUNT_OF(costly) && !result; i++) {
        const struct costly *function = &costly[i];
        if (sqlite3_libversion_number() < function->version_min)
            continue;
        struct bounded *bounded = malloc(sizeof(*bounded));
        if (!bounded)
            return SQLITE_NOMEM;
        *bounded = (struct bounded){.function = function, .meter = meter};
        result = sqlite3_create_function_v2(
            db, function->name, function->argument_count, flags | function->flags, bounded,
            function->argument_count < 0 ? format_call : bounded_call, NULL, NULL, bounded_free);
    }
    return result;
}
