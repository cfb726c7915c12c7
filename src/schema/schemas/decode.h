// Converts the keys and values that Confluent's serializers write to JSON.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "schema/schemas/parsed.h"

#define SCHEMAS_DECODE_UUID_SIZE 16
/* Limit on the JSON of one record, since empty elements and defaults take no space in the input. */
#define SCHEMAS_DECODE_SIZE_MAX ((size_t)32 << 20)

/* How a record identifies its schema. */
struct schemas_decode_id {
    int32_t number; /* -1: identified by `guid` */
    uint8_t guid[SCHEMAS_DECODE_UUID_SIZE];
};

/* Consumes a 0 byte and an id, or a 1 byte and a GUID. Returns false if there is neither. */
NODISCARD bool schemas_decode_id_take(struct slice *bytes, struct schemas_decode_id *out);
static inline bool schemas_decode_id_equal(const struct schemas_decode_id *a,
                                           const struct schemas_decode_id *b)
{
    return a->number == b->number &&
           (a->number >= 0 || memcmp(a->guid, b->guid, sizeof(a->guid)) == 0);
}

/* --- helpers for the per-type decoders --- */
/* Marks the value that will be written to out next. marks may be NULL. */
void schemas_decode_mark(struct text *marks, struct text *out, struct schemas_mark mark);
/* Writes valid UTF-8 as a JSON string, and other bytes as {"base64": "..."}. */
void schemas_decode_bytes_write(struct text *out, struct slice bytes);
/* Writes the IEEE 754 number with these bits in the shortest digits that round-trip. Infinities are
 * 9e999 and -9e999; NaN is null, with a mark. */
void schemas_decode_double_write(struct text *marks, struct text *out, uint64_t bits);
void schemas_decode_float_write(struct text *marks, struct text *out, uint32_t bits);
/* Writes unscaled / 10^scale as a number with all its digits. unscaled is big-endian, in two's
 * complement. A value over SCHEMAS_DECODE_DECIMAL_SIZE_MAX bytes is written as bytes, because
 * the cost of the conversion is quadratic. */
#define SCHEMAS_DECODE_DECIMAL_SIZE_MAX 1024
void schemas_decode_decimal_write(struct text *out, struct slice unscaled, int32_t scale);

struct schemas_avro;
struct schemas_protobuf;
bool schemas_avro_decode(const struct schemas_avro *avro, const struct schemas_decode_input *input,
                         struct text *out);
bool schemas_protobuf_decode(const struct schemas_protobuf *file,
                             const struct schemas_decode_input *input, struct text *out);
struct schemas_protobuf_block;
/* Consumes the message indexes and finds their message. Returns ERR_INVALID if there is none, or if
 * serializers number the messages differently and the payload does not tell which is meant. Also
 * returns ERR_NO_MEMORY. */
enum err schemas_protobuf_message_take(const struct schemas_protobuf *file, struct slice *payload,
                                       const struct schemas_protobuf_block **out);
