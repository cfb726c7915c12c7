// LEB128 and zigzag, reading and writing.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/varint.h"

#include "lib/base/endian.h"

static size_t get(const uint8_t *data, size_t size, unsigned bits, uint64_t *out)
{
    uint64_t value = 0;
    unsigned shift = 0;
    for (size_t i = 0; i < size && shift < bits; i++, shift += 7) {
        uint64_t part = data[i] & 0x7f;
        if (bits - shift < 7 && part >> (bits - shift) != 0)
            return 0;
        value |= part << shift;
        if (data[i] < 0x80) {
            *out = value;
            return i + 1;
        }
    }
    return 0;
}

size_t varint_u32_get(const uint8_t *data, size_t size, uint32_t *out)
{
    uint64_t value;
    size_t used = get(data, size, 32, &value);
    if (used != 0)
        *out = (uint32_t)value;
    return used;
}

/* Reads a number of up to eight bytes without a branch on its length. */
static inline size_t get_64(const uint8_t *data, size_t size, uint64_t *out)
{
    uint64_t word = size >= 8 ? le64_get(data) : UINT64_MAX, ends = ~word & 0x8080808080808080u;
    if (ends == 0)
        return get(data, size, 64, out);
    word &= (ends ^ (ends - 1)) & 0x7f7f7f7f7f7f7f7fu;
    word = (word & 0x007f007f007f007fu) | (word & 0x7f007f007f007f00u) >> 1;
    word = (word & 0x00003fff00003fffu) | (word & 0x3fff00003fff0000u) >> 2;
    *out = (word & 0x000000000fffffffu) | (word & 0x0fffffff00000000u) >> 4;
    return (size_t)__builtin_ctzll(ends) / 8 + 1;
}

size_t varint_u64_get(const uint8_t *data, size_t size, uint64_t *out)
{
    return get_64(data, size, out);
}

size_t varint_i32_get_long(const uint8_t *data, size_t size, int32_t *out)
{
    uint64_t value;
    size_t used = get(data, size, 32, &value);
    if (used != 0)
        *out = (int32_t)((uint32_t)(value >> 1) ^ (value & 1 ? UINT32_MAX : 0));
    return used;
}

size_t varint_i64_get_long(const uint8_t *data, size_t size, int64_t *out)
{
    uint64_t value;
    size_t used = get_64(data, size, &value);
    if (used != 0)
        *out = (int64_t)((value >> 1) ^ (value & 1 ? UINT64_MAX : 0));
    return used;
}

size_t varint_u32_put(uint8_t *data, uint32_t value)
{
    return varint_u64_put(data, value);
}

size_t varint_u64_put(uint8_t *data, uint64_t value)
{
    size_t size = 0;
    while (value >= 0x80) {
        data[size++] = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    data[size++] = (uint8_t)value;
    return size;
}
