// Reads the most common kind of record, inline, for loops over many records.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/batch.h"

/* Maximum bytes before the key of a plain record: the attributes and four varints. */
#define RECORD_PLAIN_HEAD_SIZE_MAX 9

/* Reads a varint of one or two bytes without zigzag decoding. A result of 1 << 14 or more means
 * that the varint is longer. */
static INLINE size_t record_plain_number(const uint8_t **at)
{
    size_t first = *(*at)++;
    return first < 0x80 ? first : (first & 0x7f) | (size_t) * (*at)++ << 7;
}

/* Fast path for the usual record, which has short non-negative varints, a value and no headers.
 * Returns false, with cursor unchanged, if record_next() must parse the record instead. */
static INLINE bool record_plain_next(struct slice *cursor, struct record *out)
{
    const size_t odd_or_long = 1 | ~(size_t)0 << 14;
    const uint8_t *at = cursor->data;
    if (cursor->size < RECORD_PLAIN_HEAD_SIZE_MAX)
        return false;
    size_t length = record_plain_number(&at);
    size_t size = (size_t)(at - cursor->data) + length / 2;
    at++;
    size_t timestamp = record_plain_number(&at);
    size_t offset = record_plain_number(&at);
    size_t key = record_plain_number(&at);
    bool has_key = key != 1;
    size_t value_at = (size_t)(at - cursor->data) + key / 2;
    if ((length | timestamp | offset | (has_key ? key : 0)) & odd_or_long || size > cursor->size ||
        value_at + 2 > size)
        return false;
    const uint8_t *behind_key = cursor->data + value_at;
    size_t value = record_plain_number(&behind_key);
    if (value & odd_or_long || (size_t)(behind_key - cursor->data) + value / 2 + 1 != size ||
        cursor->data[size - 1] != 0)
        return false;
    out->offset_delta = (int64_t)(offset / 2);
    out->timestamp_delta_ms = (int64_t)(timestamp / 2);
    out->key = slice_make(has_key ? at : NULL, key / 2);
    out->value = slice_make(behind_key, value / 2);
    out->headers = slice_make(cursor->data + size, 0);
    out->header_count = 0;
    out->whole = slice_make(cursor->data, size);
    *cursor = slice_make(cursor->data + size, cursor->size - size);
    return true;
}
