// Converts timestamps, dates, decimals and bytes between their forms in JSON and inside SQLite.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/parsed.h"
#include "sql/function/decimal.h"
#include "sql/function/time.h"
#include "sql/query/value.h"

/* --- Input --- */

/* Returns the mark of a part of a decoded value, or NULL. */
const struct schemas_mark *query_typed_mark(struct slice marks, struct slice value,
                                            struct slice part);
/* Returns the type that a mark stands for, or ANY; mark may be NULL. is_numeric is set if the JSON
 * of the value is milliseconds since 1970. */
struct syntax_data_type query_typed_of_mark(const struct schemas_mark *mark);

struct query_typed_input {
    struct slice json;
    const struct schemas_mark *mark; /* may be NULL */
    struct syntax_data_type type;    /* TIMESTAMP, DATE, DECIMAL or BLOB */
    enum syntax_format format;
    bool may_be_hex; /* a BLOB whose schema declares a string, which has no fixed encoding */
    struct function_time_zone zone;
};
/* Returns false if the value does not fit the type, or if scratch->failed. The bytes of the result
 * are in the JSON or in scratch. Absent and null JSON give NULL. */
NODISCARD bool query_typed_read(const struct query_typed_input *input, struct text *scratch,
                                struct query_value *out);
/* Appends a name such as DECIMAL(10,2); nothing for ANY. */
void query_typed_add_name(struct text *out, struct syntax_data_type type);

/* --- Output --- */

/* Returns the type that decides the form of the output. */
static inline struct syntax_data_type query_typed_shown(struct syntax_data_type type,
                                                        bool typed_output)
{
    const struct syntax_data_type integer = {.kind = SYNTAX_INTEGER};
    return type.kind != SYNTAX_ANY && type.is_numeric && !typed_output ? integer : type;
}

struct query_typed_text {
    char data[FUNCTION_DECIMAL_TEXT_SIZE];
    size_t size;
    bool is_string; /* JSON needs quotes around it */
};
/* Prints a TIMESTAMP, DATE, DECIMAL or BOOLEAN. Returns false for other types, for NULL, and for a
 * value that does not have the type's form; these are written as if they had no type. */
bool query_typed_print(const struct query_value *value, struct syntax_data_type type,
                       struct query_typed_text *out);
/* Appends the same as JSON, or returns false. */
bool query_typed_add_json(struct text *out, const struct query_value *value,
                          struct syntax_data_type type);
