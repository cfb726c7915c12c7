// A JSON tree that preserves the order of members and the digits of numbers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

enum schemas_json_kind {
    SCHEMAS_JSON_OBJECT,
    SCHEMAS_JSON_ARRAY,
    SCHEMAS_JSON_STRING,
    SCHEMAS_JSON_NUMBER,
    SCHEMAS_JSON_TRUE,
    SCHEMAS_JSON_FALSE,
    SCHEMAS_JSON_NULL,
};

struct schemas_json {
    enum schemas_json_kind kind;
    struct slice key;  /* the name of a member */
    struct slice text; /* an unescaped string, or a number as written */
    struct schemas_json *first;
    struct schemas_json *next; /* next sibling */
    size_t count;              /* number of members or elements */
    void *made;                /* for the caller: the object built from this node */
};

/* Parses JSON into a tree that points into `input`. Nesting is limited to WIRE_NATS_JSON_DEPTH_MAX.
 * Of duplicate members, the last one wins. Can fail with ERR_INVALID or ERR_NO_MEMORY. */
NODISCARD enum err schemas_json_parse(struct slice input, struct arena *arena,
                                      struct schemas_json **out);

/* Returns NULL if the value is not an object or has no such member. */
const struct schemas_json *schemas_json_get(const struct schemas_json *object, const char *name);
/* Returns the value of a string member, or a null slice. */
struct slice schemas_json_get_text(const struct schemas_json *object, const char *name);
/* Returns false unless the value is an integer that fits. */
NODISCARD bool schemas_json_read_i64(const struct schemas_json *value, int64_t *out);
/* Returns NAN if the value is not a number. */
double schemas_json_read_double(const struct schemas_json *value);
static inline bool schemas_json_is(const struct schemas_json *value, enum schemas_json_kind kind)
{
    return value && value->kind == kind;
}
/* Compares two sorted trees. Numbers are compared by value. */
bool schemas_json_equal(const struct schemas_json *a, const struct schemas_json *b);
/* Recursively sorts the members of all objects by name. Returns false if out of memory. */
NODISCARD bool schemas_json_sort(struct schemas_json *value, struct arena *arena);

/* How numbers are written. */
enum schemas_json_numbers {
    SCHEMAS_JSON_AS_DECIMAL, /* digits are kept; exponents as 1E+2 */
    SCHEMAS_JSON_AS_DOUBLE,  /* non-integers as the shortest double, in Java's format */
    SCHEMAS_JSON_ALL_DOUBLE, /* the same for integers too */
};
/* Writes the value without white space. */
void schemas_json_write(struct text *out, const struct schemas_json *value,
                        enum schemas_json_numbers numbers);
/* Writes the shortest digits that round-trip, or null for NaN and infinities. */
void schemas_json_write_double(struct text *out, double number);
/* Writes a quoted string. Only control characters, '"' and '\' are escaped. */
void schemas_json_write_text(struct text *out, struct slice text);
/* Write "name":"text" and "name":number, preceded by a comma where needed. */
void schemas_json_write_member(struct text *out, const char *name, struct slice text);
void schemas_json_write_number(struct text *out, const char *name, int64_t number);
void schemas_json_write_key(struct text *out, const char *name);
