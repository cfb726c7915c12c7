// The SQL values of a record's parts and fields, for ad-hoc and continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/query/fields.h"

/* Subtypes that record what a value was in JSON. Only SQLite's own one affects functions. */
enum query_value_mark {
    QUERY_VALUE_BOOL = 'B',
    QUERY_VALUE_NESTED = 'N',
    QUERY_VALUE_JSON = 'J',
    QUERY_VALUE_INEXACT = 'X', /* see query_row_is_inexact(); only for the rows of Iceberg tables */
};

struct query_value {
    uint8_t type; /* SQLITE_NULL and so on */
    uint8_t mark; /* enum query_value_mark, or 0 */
    union {
        int64_t integer;
        double real;
        struct slice bytes;
    };
};

#define QUERY_VALUE_NULL ((struct query_value){.type = SQLITE_NULL})

static inline struct query_value query_value_integer(int64_t integer)
{
    return (struct query_value){.type = SQLITE_INTEGER, .integer = integer};
}

/* These functions may build the value in scratch, and set scratch->failed if out of memory. */
struct query_value query_value_bytes(struct slice bytes); /* text if it is UTF-8, else a blob */
struct query_value query_value_blob(struct slice bytes);
struct query_value query_value_key(struct slice key);
/* whole is the record as stored. */
struct query_value query_value_headers(struct slice whole, struct text *scratch);
struct query_value query_value_raw_headers(struct slice whole, struct text *scratch);
/* Converts a member's JSON to the declared type, if that loses nothing. */
struct query_value query_value_field(struct slice json, enum syntax_type type,
                                     struct text *scratch);
/* Returns the value of a field with is_encoded as the field would have it without that. */
struct query_value query_value_decode(struct query_value value, struct text *scratch);
/* Converts a string that looks like a number, as numeric affinity does. */
struct query_value query_value_numeric(struct query_value value, struct text *scratch);

/* The bytes are valid until the statement moves on. Returns false if out of memory. */
NODISCARD bool query_value_read(sqlite3_value *value, struct query_value *out);
/* Makes a copy of the value the result of a column. */
void query_value_result(sqlite3_context *context, const struct query_value *value);
void query_value_add_real(struct text *out, double number);
/* Appends the value as JSON, ignoring its mark. */
void query_value_add_json(struct text *out, const struct query_value *value);
