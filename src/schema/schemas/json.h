// The registry's canonical JSON. Its writers use the style JSON_JAVA.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"

/* How numbers are written. */
enum schemas_json_numbers {
    SCHEMAS_JSON_AS_DECIMAL, /* digits are kept; exponents as 1E+2 */
    SCHEMAS_JSON_AS_DOUBLE,  /* non-integers as the shortest double, in Java's format */
    SCHEMAS_JSON_ALL_DOUBLE, /* the same for integers too */
};
/* Writes a tree under `key`, which may be NULL. The key of the root node is ignored. */
void schemas_json_write(struct json_writer *w, const char *key, const struct json_node *value,
                        enum schemas_json_numbers numbers);
/* Writes a member of a parsed object under its own key. */
void schemas_json_write_member(struct json_writer *w, const struct json_node *member,
                               enum schemas_json_numbers numbers);
/* Writes the shortest digits that round-trip, or null for NaN and infinities. */
void schemas_json_write_double(struct text *out, double number);
/* Replaces the text with the body of an error response. */
void schemas_json_write_error(struct text *out, int code, struct slice message);
/* Writes the standard key of a version's record. */
void schemas_json_write_version_key(struct text *out, struct slice subject, int32_t version);
