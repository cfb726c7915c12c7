// A bounded reader of untrusted bytes, for the primitive types of the Kafka protocol.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/endian.h"
#include "lib/base/err.h"
#include "lib/base/uuid.h"

/* Keeps the first error: later reads return zero or null and do not advance, so that one check at
 * the end is enough. Slices point into the input, arrays are in the arena. */
struct wire_reader {
    const uint8_t *at;
    const uint8_t *end;
    struct arena *arena;
    enum err error;
    bool flexible; /* compact lengths and tagged fields; set by each message's _read */
};

static inline void wire_reader_init(struct wire_reader *r, struct slice input, struct arena *arena)
{
    *r = (struct wire_reader){.at = input.data, .arena = arena};
    r->end = input.data ? input.data + input.size : NULL;
}

static inline size_t wire_reader_left(const struct wire_reader *r)
{
    return (size_t)(r->end - r->at);
}

/* Sets the first error and ends the input. */
void wire_reader_fail(struct wire_reader *r, enum err error);
/* The next size bytes, or NULL (ERR_TRUNCATED) when fewer are left. */
const uint8_t *wire_reader_take(struct wire_reader *r, size_t size);

int8_t wire_reader_int8(struct wire_reader *r);
int16_t wire_reader_int16(struct wire_reader *r);
uint16_t wire_reader_uint16(struct wire_reader *r);
int32_t wire_reader_int32(struct wire_reader *r);
uint32_t wire_reader_uint32(struct wire_reader *r);
int64_t wire_reader_int64(struct wire_reader *r);
double wire_reader_float64(struct wire_reader *r);
bool wire_reader_bool(struct wire_reader *r);
struct uuid wire_reader_uuid(struct wire_reader *r);
/* Unsigned varint of at most 32 bits; ERR_INVALID if longer. */
uint32_t wire_reader_uvarint(struct wire_reader *r);

/* With a compact or a 16-bit length, depending on r->flexible; null is ERR_INVALID. */
struct slice wire_reader_string(struct wire_reader *r);
/* Null gives SLICE_NULL if allowed, else ERR_INVALID. */
struct slice wire_reader_string_nullable(struct wire_reader *r, bool allowed);
/* With a 16-bit length even in flexible versions; may be null. */
struct slice wire_reader_string_plain(struct wire_reader *r);
/* With a compact or a 32-bit length; for bytes and records. */
struct slice wire_reader_bytes(struct wire_reader *r);
struct slice wire_reader_bytes_nullable(struct wire_reader *r, bool allowed);

/* Reads a count and allocates that many zeroed elements of size bytes. A count that exceeds the
 * remaining input at size_min bytes per element is ERR_TRUNCATED, before any allocation. NULL: null
 * (if allowed) or an error; an empty array is never NULL. */
void *wire_reader_array(struct wire_reader *r, size_t *out_count, size_t size, size_t size_min,
                        bool null_allowed);
/* Reads the presence byte of a nullable struct: returns zeroed memory for it, or NULL for null and
 * errors. */
void *wire_reader_struct(struct wire_reader *r, size_t size);

/* The number of tagged fields that follow; 0 if not flexible. */
uint32_t wire_reader_tag_count(struct wire_reader *r);
/* Skips one tagged field and returns a reader of its bytes. */
struct wire_reader wire_reader_tag(struct wire_reader *r, uint32_t *out_tag);
/* Takes over the first error of a tagged field's reader; unread bytes are ERR_INVALID. */
void wire_reader_tag_end(struct wire_reader *r, const struct wire_reader *field);
/* Skips all tagged fields; no effect if not flexible. */
void wire_reader_tags_skip(struct wire_reader *r);
