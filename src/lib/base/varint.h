// Variable-length integers of the Kafka protocol: unsigned LEB128 and zigzag.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>

#include "lib/base/check.h"

#define VARINT_U32_SIZE_MAX 5
#define VARINT_U64_SIZE_MAX 10

/* Returns the bytes read, or 0 if the input is too short or the number too large. */
size_t varint_u32_get(const uint8_t *data, size_t size, uint32_t *out);
size_t varint_u64_get(const uint8_t *data, size_t size, uint64_t *out);
static inline size_t varint_i32_get(const uint8_t *data, size_t size, int32_t *out);
static inline size_t varint_i64_get(const uint8_t *data, size_t size, int64_t *out);
/* Returns the bytes written; data needs VARINT_*_SIZE_MAX bytes. */
size_t varint_u32_put(uint8_t *data, uint32_t value);
size_t varint_u64_put(uint8_t *data, uint64_t value);
static inline size_t varint_i32_put(uint8_t *data, int32_t value);
static inline size_t varint_i64_put(uint8_t *data, int64_t value);
/* The size of _put's output. */
static inline size_t varint_u64_size(uint64_t value)
{
    if (value < 1 << 14)
        return value < 1 << 7 ? 1 : 2;
    unsigned bits = 64 - (unsigned)__builtin_clzll(value);
    return (bits + 6) / 7;
}
static inline size_t varint_u32_size(uint32_t value)
{
    return varint_u64_size(value);
}
static inline size_t varint_i32_size(int32_t value)
{
    return varint_u64_size((uint32_t)value << 1 ^ (value < 0 ? UINT32_MAX : 0));
}
static inline size_t varint_i64_size(int64_t value)
{
    return varint_u64_size((uint64_t)value << 1 ^ (value < 0 ? UINT64_MAX : 0));
}

/* --- Nearly all numbers in records have one or two bytes. --- */

size_t varint_i32_get_long(const uint8_t *data, size_t size, int32_t *out);
size_t varint_i64_get_long(const uint8_t *data, size_t size, int64_t *out);

/* 0: the number may be longer, or the input is. */
static inline size_t varint_get_short(const uint8_t *data, size_t size, int32_t *out)
{
    if (size < 2) {
        int32_t last = size == 1 ? data[0] : 0x80; /* the number of headers ends most records */
        *out = last >> 1 ^ -(last & 1);
        return last < 0x80;
    }
    if (data[0] >= 0x80 && data[1] >= 0x80)
        return 0;
    bool is_one = data[0] < 0x80;
    int32_t value = is_one ? data[0] : (data[0] & 0x7f) | data[1] << 7;
    *out = value >> 1 ^ -(value & 1);
    return is_one ? 1 : 2;
}

static inline size_t varint_i64_put(uint8_t *data, int64_t value)
{
    uint64_t zigzag = (uint64_t)value << 1 ^ (value < 0 ? UINT64_MAX : 0);
    if (zigzag < 1 << 7) {
        data[0] = (uint8_t)zigzag;
        return 1;
    }
    if (zigzag >= 1 << 14)
        return varint_u64_put(data, zigzag);
    data[0] = (uint8_t)(zigzag | 0x80);
    data[1] = (uint8_t)(zigzag >> 7);
    return 2;
}

static inline size_t varint_i32_put(uint8_t *data, int32_t value)
{
    return varint_i64_put(data, value);
}

static inline size_t varint_i32_get(const uint8_t *data, size_t size, int32_t *out)
{
    size_t used = varint_get_short(data, size, out);
    return used > 0 ? used : varint_i32_get_long(data, size, out);
}

static inline size_t varint_i64_get(const uint8_t *data, size_t size, int64_t *out)
{
    int32_t value;
    size_t used = varint_get_short(data, size, &value);
    if (used == 0)
        return varint_i64_get_long(data, size, out);
    *out = value;
    return used;
}
