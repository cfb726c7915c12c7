// The state and the value conversions that the encoders of all schema types share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/json.h"
#include "schema/schemas/names.h"
#include "schema/schemas/parsed.h"

/* The functions that return bool describe a mismatch in `diag` and return false. */
struct schemas_encoder {
    struct arena arena;
    struct text *out;
    struct diag *diag;
    struct text path;       /* the current field, such as "lines[2].price" */
    size_t unchecked_count; /* JSON schemas that matched, but have a keyword that is not checked */
    size_t steps_left;      /* bounds the search among the branches of unions */
    unsigned depth;
    bool has_cells; /* see struct schemas_encode_input */
    char decimal_mark;
    struct diag doubt; /* set if a cell is an ambiguous number, which fails the whole value */
    bool is_default;   /* the value is a default from an Avro schema */
};

/* A number as unscaled / 10^scale. `unscaled` is big-endian, in two's complement. */
struct schemas_encode_decimal {
    struct slice unscaled;
    int32_t scale;
    size_t precision; /* number of digits */
};

/* Both return false. The message is prefixed with the current field. */
bool schemas_encode_fail(struct schemas_encoder *encoder, const char *format, ...)
    PRINTF_LIKE(2, 3);
bool schemas_encode_expected(struct schemas_encoder *encoder, const char *what,
                             const struct json_node *found);
/* Reports the object's member as unknown, and suggests the nearest of the names. */
bool schemas_encode_unknown(struct schemas_encoder *encoder, const struct json_node *member,
                            const struct schemas_names *names);

/* Descends into the member with this name or, if the name is null, into the element with this
 * index. If both are absent (SIZE_MAX), only the depth grows. Pass *out_mark to _leave(). */
NODISCARD bool schemas_encode_enter(struct schemas_encoder *encoder, struct slice name,
                                    size_t index, size_t *out_mark);
void schemas_encode_leave(struct schemas_encoder *encoder, size_t mark);

/* Indexes the members of an object by name. */
NODISCARD bool schemas_encode_members(struct schemas_encoder *encoder,
                                      const struct json_node *value, struct schemas_names *out);
/* Returns the number, boolean, array or object that a cell spells; otherwise the value itself. */
const struct json_node *schemas_encode_cell(struct schemas_encoder *encoder,
                                            const struct json_node *value);
NODISCARD bool schemas_encode_integer(struct schemas_encoder *encoder,
                                      const struct json_node *value, bool is_long, int64_t *out);
/* Appends a little-endian float or double. Also accepts "NaN", "Infinity" and "-Infinity". */
NODISCARD bool schemas_encode_real(struct schemas_encoder *encoder, const struct json_node *value,
                                   bool is_double);
/* Accepts a string or {"base64": "..."}. */
NODISCARD bool schemas_encode_bytes(struct schemas_encoder *encoder, const struct json_node *value,
                                    struct slice *out);
/* Accepts a number, also in a string. Uses *scale, or the number's own if that is NULL. Never
 * rounds. */
NODISCARD bool schemas_encode_decimal(struct schemas_encoder *encoder,
                                      const struct json_node *value, const int32_t *scale,
                                      struct schemas_encode_decimal *out);
/* Parses an ISO 8601 date, time of day, or both. The default time zone is UTC. Without has_zone, no
 * other is accepted. */
NODISCARD bool schemas_encode_time(struct slice text, bool has_zone, int64_t *out_seconds,
                                   int32_t *out_nanos);

struct schemas_avro;
struct schemas_jsonschema;
struct schemas_protobuf;
bool schemas_avro_serialize(const struct schemas_avro *avro, struct schemas_encoder *encoder,
                            const struct json_node *value);
bool schemas_jsonschema_serialize(const struct schemas_jsonschema *schema,
                                  struct schemas_encoder *encoder, const struct json_node *value);
bool schemas_protobuf_serialize(const struct schemas_protobuf *file, struct slice message,
                                struct schemas_encoder *encoder, const struct json_node *value);
