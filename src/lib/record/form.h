// Encoding of integers, strings, arrays and tags in the records of Kafka's internal topics.
// SPDX-License-Identifier: Apache-2.0
//
// Integers are big-endian. In a flexible structure, a string or array begins with its size + 1 as
// an unsigned varint (0 means null), and the structure ends with its tagged fields: their count,
// then the tag, size and bytes of each. The first error is kept, and later calls do nothing.
#pragma once

#include "lib/record/codec.h"

struct form_out {
    struct codec_output *out;
    enum err err;
};

void form_put(struct form_out *w, const void *bytes, size_t size);
void form_put_i8(struct form_out *w, int8_t value);
void form_put_i16(struct form_out *w, int16_t value);
void form_put_i32(struct form_out *w, int32_t value);
void form_put_i64(struct form_out *w, int64_t value);
/* Writes an unsigned varint. A count above INT32_MAX sets ERR_TOO_LARGE. */
void form_put_count(struct form_out *w, size_t count);
void form_put_text(struct form_out *w, struct slice text);
/* Writes a null string as an empty one. */
void form_put_text_not_null(struct form_out *w, struct slice text);
/* Writes one tagged field. The section's count must have been written before. */
void form_put_tag(struct form_out *w, uint32_t tag, const void *bytes, size_t size);
/* Writes a string as an i16 size and its bytes, for keys and non-flexible structures. */
void form_put_key_text(struct form_out *w, struct slice text);

struct form_in {
    struct slice rest;
    enum err err;
};

/* Consumes size bytes. Returns NULL on error. */
const uint8_t *form_take(struct form_in *r, size_t size);
int8_t form_take_i8(struct form_in *r);
int16_t form_take_i16(struct form_in *r);
int32_t form_take_i32(struct form_in *r);
int64_t form_take_i64(struct form_in *r);
uint32_t form_take_varint(struct form_in *r);
struct slice form_take_text(struct form_in *r, bool nullable);
/* Reads the count of an array whose items take at least item_size_min bytes each. It is an error if
 * that many items cannot fit in the remaining bytes. */
size_t form_take_count(struct form_in *r, size_t item_size_min);
/* Reads a section of tags. Returns the given tag's bytes if present with that size, else NULL. */
const uint8_t *form_take_tags(struct form_in *r, uint32_t tag, size_t size);
struct slice form_take_key_text(struct form_in *r);
