// The functions that queries may call: their signatures, and their registration with SQLite.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct os;
struct sqlite3;

/* The conversion of an argument by the binder. "Typed" values are those of the types DECIMAL, DATE,
 * TIMESTAMP and BOOLEAN that are not marked is_numeric; the other values are passed unchanged
 * unless stated otherwise. The values are the letters of function.def. */
enum function_argument {
    FUNCTION_TAKES_ANY = 'a',    /* a typed value is also unchanged */
    FUNCTION_TAKES_TEXT = 't',   /* a typed value is cast to TEXT */
    FUNCTION_TAKES_NUMBER = 'n', /* a DECIMAL is cast to REAL */
    FUNCTION_TAKES_EXACT = 'x',  /* a DECIMAL is cast to TEXT, and a TIMESTAMP or DATE too */
    FUNCTION_TAKES_JSON = 'j',   /* a typed value becomes what it is in JSON output */
    FUNCTION_TAKES_COMMON = 'c', /* all such arguments are cast to their common type */
    FUNCTION_TAKES_MICROS = 'm', /* every value is cast to TIMESTAMP(6) */
    FUNCTION_TAKES_UNIT = 'u',   /* text; a bare word such as DAY becomes a string */
};

enum function_result {
    FUNCTION_GIVES_ANY,
    FUNCTION_GIVES_INTEGER,
    FUNCTION_GIVES_REAL,
    FUNCTION_GIVES_TEXT,
    FUNCTION_GIVES_BLOB,
    FUNCTION_GIVES_JSON,
    FUNCTION_GIVES_BOOLEAN,
    FUNCTION_GIVES_CONDITION, /* a BOOLEAN that is marked is_numeric */
    FUNCTION_GIVES_DATE,
    /* These three return microseconds. A result of precision 3 is a multiple of 1000. */
    FUNCTION_GIVES_TIMESTAMP_3,
    FUNCTION_GIVES_TIMESTAMP_6,
    FUNCTION_GIVES_TIMESTAMP, /* the greatest precision of the arguments 'm' before their cast */
    FUNCTION_GIVES_COMMON,    /* the common type of the arguments 'c' */
    /* INTEGER if all arguments 'n' are, REAL if the first is, and otherwise ANY */
    FUNCTION_GIVES_NUMBER,
};

enum function_flag {
    FUNCTION_AGGREGATE = 1 << 0, /* also works with OVER */
    FUNCTION_WINDOW = 1 << 1,    /* needs OVER */
    FUNCTION_VOLATILE = 1 << 2,  /* is not deterministic */
    FUNCTION_CLOCK = 1 << 3,   /* is not deterministic with the argument 'now', or without a time */
    FUNCTION_ZONE = 1 << 4,    /* the binder appends the name of the query's time zone, or NULL */
    FUNCTION_DECIMAL = 1 << 5, /* for a DECIMAL, the binder calls a leat_decimal function instead */
    FUNCTION_INTERNAL = 1 << 6, /* only the binder writes calls of it */
    FUNCTION_ORDERED = 1 << 7,  /* an aggregate whose result depends on the order of its rows */
    FUNCTION_NULLS = 1 << 8,    /* is also called with NULL arguments */
    FUNCTION_SQLITE = 1 << 9,   /* SQLite has it under this name */
    FUNCTION_GROUPED = 1 << 10, /* an aggregate for which OVER needs the one named leat_over_... */
};

/* The values that leat_nested() turns into JSON, besides those marked as an object or array. */
enum function_forms {
    FUNCTION_ANY_NESTED = 1 << 0,   /* all text that is an object or an array */
    FUNCTION_MARKED_TRUTH = 1 << 1, /* a 0 or 1 that has the mark of a boolean */
    FUNCTION_ANY_TRUTH = 1 << 2,    /* every 0 and 1 */
};

struct function {
    const char *name;
    const char *target; /* the name that SQLite must get, which differs for an alias */
    /* A letter for each argument. Those after '|' are optional. A final '*' repeats the last
     * letter, and a final '+' the last two. */
    const char *arguments;
    enum function_result result;
    unsigned flags;
};

/* Finds a function by its name in any case and its number of arguments, without the time zone.
 * Returns NULL if there is none. */
const struct function *function_find(struct slice name, size_t argument_count);
/* Returns the first function of that name with any number of arguments, or NULL. */
const struct function *function_find_name(struct slice name);
/* Returns the functions in the order of their names, and NULL after the last. */
const struct function *function_at(size_t index);
bool function_accepts(const struct function *function, size_t argument_count);
/* The index must be below a number of arguments that the function accepts. */
enum function_argument function_argument(const struct function *function, size_t index);

/* Rewrites the names of members without needless escapes, because SQLite before 3.45 compares a
 * path with the name as it is written. The result is json, or is in scratch. */
struct slice function_plain_names(struct slice json, struct text *scratch);

/* The result code of a call that failed because of the server, and not because of its arguments. */
#define FUNCTION_UNAVAILABLE SQLITE_NOTFOUND

struct function_host {
    struct os *os; /* for the clock and the files of time zones */
    /* Long calls ask this periodically, and fail if it returns false. */
    bool (*may_continue)(void *arg);
    void *arg;
};
/* Adds the functions that SQLite lacks, and the table function generate_series, to a connection.
 * Their state is freed with the connection. Returns SQLite's result code. */
NODISCARD int function_register(struct sqlite3 *db, const struct function_host *host);
