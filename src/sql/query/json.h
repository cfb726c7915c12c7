// Iterates over the members of JSON objects without building a tree.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* The type of a value, determined by its first byte. */
enum query_json_kind {
    QUERY_JSON_NULL,
    QUERY_JSON_BOOL,
    QUERY_JSON_NUMBER,
    QUERY_JSON_TEXT,
    QUERY_JSON_NESTED, /* an object or array */
    QUERY_JSON_INVALID,
};

struct query_json_member {
    struct slice name;  /* raw bytes between the quotes */
    struct slice value; /* raw JSON */
};

/* Consumes the opening brace of an object. Returns false if text is not an object. */
NODISCARD bool query_json_begin(struct slice *text);
/* Consumes the next member. Returns false at the end of the object, or at invalid JSON. */
NODISCARD bool query_json_next(struct slice *text, struct query_json_member *out);
/* Returns the value of the first member with this name, or null if it is absent or the input is not
 * an object. */
struct slice query_json_member(struct slice object, const char *name);
/* Like query_json_begin() and query_json_next(), for the elements of an array. */
NODISCARD bool query_json_begin_array(struct slice *text);
NODISCARD bool query_json_next_element(struct slice *text, struct slice *out);
/* Returns true if only the closing brace and whitespace remain. */
bool query_json_is_end(struct slice rest);

enum query_json_kind query_json_kind(struct slice value);
/* Returns a string unquoted and unescaped. The result points into value, or into scratch, whose
 * contents are replaced. Returns null for an invalid escape or if out of memory. */
struct slice query_json_text(struct slice value, struct text *scratch);
/* Returns false if the number has a fraction or an exponent, or is out of range. */
NODISCARD bool query_json_integer(struct slice value, int64_t *out);
/* Returns false if value is not a JSON number. */
NODISCARD bool query_json_real(struct slice value, double *out);
