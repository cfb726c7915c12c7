// One call of a function: its arguments, its result, and the state of its connection.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/function/decimal.h"
#include "sql/function/function.h"
#include "sql/function/time.h"

#define FUNCTION_JSON_SUBTYPE    'J' /* SQLite's subtype of JSON values */
#define FUNCTION_BOOLEAN_SUBTYPE 'B' /* queries write such an integer as true or false */
#define FUNCTION_NESTED_SUBTYPE  'N' /* a field of a record that is an object or an array */

struct function_connection {
    struct function_host host;
    struct map zones;
    size_t pattern_bytes; /* of the compiled patterns that statements hold */
    uint64_t work;        /* since the host was last asked whether to continue */
    /* The user data of function n is the address of slots[n], which holds n. */
    uint16_t slots[];
};

struct function_call {
    sqlite3_context *context;
    sqlite3_value **values;
    int count; /* without the time zone, which is values[count] */
    const struct function *function;
    struct function_connection *connection;
    bool has_failed; /* the error is set, and no result may replace it */
};

/* The state starts as zero bytes. */
struct function_aggregate_ops {
    size_t state_size;
    /* Adds a row, or with the weight -1 removes the oldest one. */
    void (*step)(struct function_call *call, void *state, int weight);
    void (*value)(struct function_call *call, void *state);
    void (*deinit)(void *state); /* may be NULL */
};

#define SQLITE(...)
#define ALIAS(...)
#define SCALAR(name, arguments, result, flags, id) void function_##id(struct function_call *call);
#define AGGREGATE(name, arguments, result, flags, id)                                              \
    extern const struct function_aggregate_ops function_aggregate_##id;
#include "sql/function/function.def"
#undef SQLITE
#undef ALIAS
#undef SCALAR
#undef AGGREGATE

/* The functions that return false have set an error. Only the first error of a call counts. */

/* Sets the error "name: message". */
void function_call_fail(struct function_call *call, const char *format, ...) PRINTF_LIKE(2, 3);
void function_call_fail_memory(struct function_call *call);
/* Sets the error that an argument is not what was wanted, such as "a DATE". */
void function_call_reject(struct function_call *call, int index, const char *wanted);
/* Accounts for work in bytes compared, and returns false if the query must stop. */
NODISCARD bool function_call_spend(struct function_call *call, uint64_t work);

static inline int function_call_type(const struct function_call *call, int index)
{
    return index < call->count ? sqlite3_value_type(call->values[index]) : SQLITE_NULL;
}

/* Returns an argument as text, or the bytes of a blob. NULL and a missing argument are null. */
struct slice function_call_text(struct function_call *call, int index);
/* Accepts any number, or text of one, that has no fraction. */
NODISCARD bool function_call_integer(struct function_call *call, int index, int64_t *out);
NODISCARD bool function_call_time(struct function_call *call, int index, int64_t *out_us);
/* The zone that an argument names. An index beyond the arguments means the query's zone. */
NODISCARD bool function_call_zone(struct function_call *call, int index,
                                  struct function_time_zone *out);

void function_call_give_text(struct function_call *call, struct slice text);
/* Fails if the time is not valid. */
void function_call_give_time(struct function_call *call, int64_t time_us);
void function_call_give_decimal(struct function_call *call, __int128 unscaled);

/* A text result that is limited and charged like SQLite's own. */
sqlite3_str *function_call_begin(struct function_call *call);
void function_call_add(sqlite3_str *out, struct slice bytes);
/* Appends a JSON string, or null for a null slice. */
void function_call_add_json(struct function_call *call, sqlite3_str *out, struct slice text);
/* Makes the text the result, as JSON if the function is declared so. */
void function_call_end(struct function_call *call, sqlite3_str *take_out);

/* Reads a precision and a scale. */
NODISCARD bool function_number_type(struct function_call *call, int index,
                                    struct syntax_data_type *out);
/* Reads a DECIMAL or an INTEGER. */
NODISCARD bool function_number_unscaled(struct function_call *call, int index, __int128 *out);
/* Compares as ORDER BY does with the collation BINARY. */
int function_value_compare(sqlite3_value *a, sqlite3_value *b);
/* The table function generate_series. */
extern const sqlite3_module function_series_module;

/* Returns the position after the character at a position below text.size. Like SQLite, it takes
 * every continuation byte after a leading byte. */
static inline size_t function_call_next(struct slice text, size_t at)
{
    if (text.data[at++] >= 0xc0)
        while (at < text.size && (text.data[at] & 0xc0) == 0x80)
            at++;
    return at;
}
