// Writes the primitive types of the Kafka protocol: counts first, then fills memory, with gaps.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/endian.h"
#include "lib/base/err.h"
#include "lib/base/uuid.h"

/* Bytes left out by the writer: the sender of the output inserts the size bytes of gap (a buffer
 * range or file range) before output byte `position`. */
struct wire_gap {
    size_t position;
    size_t size;
    void *gap;
};

/* The records of a response. gap NULL: writes bytes (data NULL: null); else writes only the length
 * `size` and notes the gap. Decoding fills bytes and size. */
struct wire_records {
    size_t size;
    struct slice bytes;
    void *gap;
};

/* Keeps the first error and writes nothing after it. size counts bytes written, gap_size bytes left
 * out: the sum is the size on the wire. */
struct wire_writer {
    uint8_t *data; /* NULL: counts only */
    size_t size;
    size_t capacity;
    struct wire_gap *gaps;
    size_t gap_count;
    size_t gap_capacity;
    size_t gap_size;
    enum err error;
    bool flexible; /* compact lengths and tagged fields; set by each message's _encode */
    bool counting;
    bool growing;
    int16_t error_code_for_all; /* written instead of every error code; 0: each has its own */
    /* Called with every non-zero code in a field for Kafka's error codes; NULL: unused. */
    void (*on_error_code)(void *arg, int16_t code);
    void *on_error_code_arg;
};

/* Only counts size, gap_size and gap_count. */
void wire_writer_init_counting(struct wire_writer *w);
/* Writes to the caller's memory; ERR_TOO_LARGE if it is too small. */
void wire_writer_init_fixed(struct wire_writer *w, void *data, size_t capacity);
/* Writes to growing heap memory; wire_writer_deinit frees it. ERR_NO_MEMORY. */
void wire_writer_init_growing(struct wire_writer *w);
/* The caller's array for gaps; without it a gap is ERR_INVALID; ERR_TOO_LARGE if it is full. */
void wire_writer_set_gaps(struct wire_writer *w, struct wire_gap *gaps, size_t capacity);
void wire_writer_deinit(struct wire_writer *w);

static inline struct slice wire_writer_output(const struct wire_writer *w)
{
    return slice_make(w->data, w->size);
}

void wire_writer_fail(struct wire_writer *w, enum err error);
/* Reserves size bytes, which count as written; NULL when counting or after an error. */
uint8_t *wire_writer_reserve(struct wire_writer *w, size_t size);
void wire_writer_append(struct wire_writer *w, struct slice bytes);

void wire_writer_int8(struct wire_writer *w, int8_t value);
void wire_writer_int16(struct wire_writer *w, int16_t value);
/* A field that holds an error code. */
void wire_writer_error_code(struct wire_writer *w, int16_t code);
void wire_writer_uint16(struct wire_writer *w, uint16_t value);
void wire_writer_int32(struct wire_writer *w, int32_t value);
void wire_writer_uint32(struct wire_writer *w, uint32_t value);
void wire_writer_int64(struct wire_writer *w, int64_t value);
void wire_writer_float64(struct wire_writer *w, double value);
void wire_writer_bool(struct wire_writer *w, bool value);
void wire_writer_uuid(struct wire_writer *w, struct uuid value);
void wire_writer_uvarint(struct wire_writer *w, uint32_t value);

/* Writes a null slice as empty. ERR_TOO_LARGE: longer than the length field allows. */
void wire_writer_string(struct wire_writer *w, struct slice value);
/* A null slice is written as null if allowed, else as empty. */
void wire_writer_string_nullable(struct wire_writer *w, struct slice value, bool allowed);
/* With a 16-bit length even in flexible versions; may be null. */
void wire_writer_string_plain(struct wire_writer *w, struct slice value);
void wire_writer_bytes(struct wire_writer *w, struct slice value);
void wire_writer_bytes_nullable(struct wire_writer *w, struct slice value, bool allowed);
void wire_writer_records(struct wire_writer *w, const struct wire_records *records);

/* The count of an array; is_null only if the protocol allows null. */
void wire_writer_count(struct wire_writer *w, size_t count, bool is_null);
/* The number of tagged fields that follow; nothing if not flexible. */
void wire_writer_tag_count(struct wire_writer *w, uint32_t count);
/* The header of a tagged field with size bytes. */
void wire_writer_tag(struct wire_writer *w, uint32_t tag, size_t size);
