// A fast record parser for queries, which skips record headers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/varint.h"
#include "lib/record/batch.h"

/* Reads a varint, with a fast path for the common sizes of one and two bytes. */
static inline bool query_skim_number(const uint8_t **at, const uint8_t *end, int64_t *out)
{
    const uint8_t *data = *at;
    uint32_t raw;
    if (end - data >= 2 && data[0] < 0x80) {
        raw = data[0];
        *at = data + 1;
    } else if (end - data >= 2 && data[1] < 0x80) {
        raw = (data[0] & 0x7fu) | (uint32_t)data[1] << 7;
        *at = data + 2;
    } else {
        size_t size = varint_i64_get(data, (size_t)(end - data), out);
        *at = data + size;
        return size > 0;
    }
    *out = (int64_t)(raw >> 1) ^ -(int64_t)(raw & 1);
    return true;
}

static inline bool query_skim_bytes(const uint8_t **at, const uint8_t *end, struct slice *out)
{
    int64_t size;
    if (!query_skim_number(at, end, &size) || size > end - *at)
        return false;
    *out = size < 0 ? SLICE_NULL : slice_make(*at, (size_t)size);
    *at += size < 0 ? 0 : size;
    return true;
}

/* Like record_next(), but does not parse the headers, which few queries use. */
static inline enum err query_skim_record(struct slice *rest, struct record *out)
{
    const uint8_t *at = rest->data, *end = rest->data + rest->size;
    int64_t size;
    if (rest->size == 0)
        return ERR_NOT_FOUND;
    if (!query_skim_number(&at, end, &size) || size < 1 || size > end - at)
        return ERR_CORRUPT;
    end = at + size;
    at++; /* attributes */
    if (!query_skim_number(&at, end, &out->timestamp_delta_ms) ||
        !query_skim_number(&at, end, &out->offset_delta) ||
        !query_skim_bytes(&at, end, &out->key) || !query_skim_bytes(&at, end, &out->value))
        return ERR_CORRUPT;
    out->whole = slice_make(rest->data, (size_t)(end - rest->data));
    *rest = slice_make(end, rest->size - out->whole.size);
    return ERR_OK;
}
