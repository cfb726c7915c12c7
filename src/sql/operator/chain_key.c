// Encodes values as bytes that have the order of the values.
// SPDX-License-Identifier: Apache-2.0
//
// A value begins with a tag. For a number in the range of integers, the tag gives the sign and the
// size of its floor, which follows in big-endian bytes; then comes 0, or 1 and the bits of a real
// that has a fraction. Other reals have only their bits. In a text or blob, each 0 is followed by
// 255, and 0, 0 ends it. A descending value has all bits inverted.
#include <math.h>

#include "sql/operator/chain.h"

#define SIGN_BIT (UINT64_C(1) << 63)

enum tag {
    TAG_NULL_FIRST = 0x01,
    TAG_LOW_REAL = 0x10,
    TAG_MINUS_ONE = 0x1f, /* minus the size of the floor */
    TAG_ZERO = 0x20,      /* plus the size of the floor */
    TAG_HIGH_REAL = 0x30,
    TAG_TEXT = 0x40,
    TAG_BLOB = 0x50,
    TAG_NULL_LAST = 0xfe,
};

static void put_byte(struct text *out, uint8_t byte)
{
    text_add(out, slice_make(&byte, 1));
}

static void put_integer(struct text *out, int64_t integer, bool has_fraction)
{
    uint8_t bytes[10];
    uint64_t magnitude = integer < 0 ? ~(uint64_t)integer : (uint64_t)integer;
    size_t size = magnitude ? 8 - (size_t)__builtin_clzll(magnitude) / 8 : 0;
    be64_put(bytes + 1, (uint64_t)integer);
    bytes[8 - size] = (uint8_t)(integer < 0 ? TAG_MINUS_ONE - size : TAG_ZERO + size);
    bytes[9] = has_fraction;
    text_add(out, slice_make(bytes + 8 - size, size + 2));
}

static void put_real(struct text *out, const struct query_value *value)
{
    double whole = floor(value->real);
    bool is_in_range = whole >= -0x1p63 && whole < 0x1p63;
    if (is_in_range)
        put_integer(out, (int64_t)whole, whole != value->real);
    else
        put_byte(out, whole < 0 ? TAG_LOW_REAL : TAG_HIGH_REAL);
    if (!is_in_range || whole != value->real)
        operator_chain_put_number(out,
                                  value->integer < 0 ? value->integer ^ INT64_MAX : value->integer);
}

static void put_bytes(struct text *out, uint8_t tag, struct slice bytes)
{
    put_byte(out, tag);
    for (const uint8_t *zero; bytes.size > 0 && (zero = memchr(bytes.data, 0, bytes.size));) {
        size_t size = (size_t)(zero - bytes.data) + 1;
        text_add(out, slice_make(bytes.data, size));
        put_byte(out, 0xff);
        bytes = slice_make(zero + 1, bytes.size - size);
    }
    text_add(out, bytes);
    text_add(out, slice_make("\0", 2));
}

void operator_chain_put_ordered(struct text *out, const struct query_value *value,
                                const struct plan_order *order)
{
    size_t start = out->size;
    if (value->type == SQLITE_NULL) {
        put_byte(out, !order || order->has_nulls_first ? TAG_NULL_FIRST : TAG_NULL_LAST);
        return;
    }
    if (value->type == SQLITE_INTEGER)
        put_integer(out, value->integer, false);
    else if (value->type == SQLITE_FLOAT)
        put_real(out, value);
    else
        put_bytes(out, value->type == SQLITE_TEXT ? TAG_TEXT : TAG_BLOB, value->bytes);
    for (size_t i = start; order && order->is_descending && i < out->size; i++)
        out->data[i] = (char)~out->data[i];
}

void operator_chain_put_key(struct text *out, const struct query_value *values, size_t count)
{
    for (size_t i = 0; i < count; i++)
        operator_chain_put_ordered(out, &values[i], NULL);
}

void operator_chain_put_number(struct text *out, int64_t number)
{
    uint8_t bytes[8];
    be64_put(bytes, (uint64_t)number ^ SIGN_BIT);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

int64_t operator_chain_number_at(struct operator_node *node, struct slice key, size_t index)
{
    if (key.size >= 8 && index <= key.size - 8)
        return (int64_t)(be64_get(key.data + index) ^ SIGN_BIT);
    operator_file_fail(node->task, ERR_CORRUPT, NULL);
    return 0;
}
