// Encodes and compares SQL values.
// SPDX-License-Identifier: Apache-2.0
//
// A value begins with a byte: SQLite's type in bits 0 to 2, and the index of its mark above them.
// An integer continues as a zigzag varint, a real as 8 little-endian bytes, and a text or blob as a
// varint of its size followed by its bytes.
#include "sql/query/values.h"

#include <math.h>
#include <stdlib.h>

#include "lib/base/hash.h"
#include "lib/base/varint.h"

static const uint8_t marks[] = {0, QUERY_VALUE_BOOL, QUERY_VALUE_NESTED, QUERY_VALUE_JSON,
                                QUERY_VALUE_INEXACT};

/* Writes a value, but only the size of a text or blob. Returns the end. */
static inline uint8_t *head_put(uint8_t *at, const struct query_value *value)
{
    *at = value->type;
    for (size_t i = 1; value->mark && i < COUNT_OF(marks); i++)
        *at |= value->mark == marks[i] ? (uint8_t)(i << 3) : 0;
    if (value->type == SQLITE_NULL)
        return at + 1;
    if (value->type != SQLITE_FLOAT)
        return at + 1 +
               varint_i64_put(at + 1, query_values_has_bytes(value) ? (int64_t)value->bytes.size
                                                                    : value->integer);
    le64_put(at + 1, (uint64_t)value->integer);
    return at + 9;
}

void query_values_put(struct text *out, const struct query_value *values, size_t count)
{
    for (const struct query_value *value = values; value < values + count; value++) {
        struct slice bytes = query_values_has_bytes(value) ? value->bytes : SLICE_NULL;
        uint8_t head[1 + VARINT_U64_SIZE_MAX];
        /* The buffer usually has room, and two calls would cost more than the value. */
        if (!out->failed && out->capacity - out->size > sizeof(head) + bytes.size) {
            uint8_t *end = slice_put(head_put((uint8_t *)out->data + out->size, value), bytes);
            *end = 0;
            out->size = (size_t)(end - (uint8_t *)out->data);
        } else {
            text_add(out, slice_make(head, (size_t)(head_put(head, value) - head)));
            text_add(out, bytes);
        }
    }
}

void query_values_put_integer(struct text *out, int64_t integer)
{
    struct query_value value = query_value_integer(integer);
    query_values_put(out, &value, 1);
}

static INLINE bool take(struct slice *bytes, struct query_value *out)
{
    if (bytes->size == 0 || bytes->data[0] >> 3 >= (int)COUNT_OF(marks))
        return false;
    const uint8_t *at = bytes->data + 1, *end = bytes->data + bytes->size;
    *out = (struct query_value){.type = bytes->data[0] & 7, .mark = marks[bytes->data[0] >> 3]};
    if (out->type == SQLITE_FLOAT && end - at >= 8) {
        out->integer = (int64_t)le64_get(at);
        at += 8;
    } else if (out->type == SQLITE_INTEGER || query_values_has_bytes(out)) {
        int64_t number = 0;
        size_t size = varint_i64_get(at, (size_t)(end - at), &number);
        at += size;
        if (size == 0 || (query_values_has_bytes(out) && (number < 0 || number > end - at)))
            return false;
        out->integer = number;
        if (query_values_has_bytes(out)) {
            out->bytes = slice_make(at, (size_t)number);
            at += number;
        }
    } else if (out->type != SQLITE_NULL) {
        return false;
    }
    *bytes = slice_make(at, (size_t)(end - at));
    return true;
}

bool query_values_take(struct slice *bytes, struct query_value *out, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!take(bytes, &out[i]))
            return false;
    return true;
}

int64_t query_values_take_integer(struct slice *bytes)
{
    struct query_value value;
    if (take(bytes, &value) && value.type == SQLITE_INTEGER)
        return value.integer;
    *bytes = SLICE_NULL;
    return 0;
}

struct slice query_values_take_bytes(struct slice *bytes)
{
    struct query_value value;
    if (!take(bytes, &value) || (!query_values_has_bytes(&value) && value.type != SQLITE_NULL))
        *bytes = SLICE_NULL;
    else if (query_values_has_bytes(&value))
        return value.bytes;
    return SLICE_NULL;
}

/* 1, 1.0 and true are one key. */
static struct query_value normalize(struct query_value value)
{
    value.mark = 0;
    if (value.type == SQLITE_FLOAT && value.real >= -0x1p63 && value.real < 0x1p63 &&
        value.real == floor(value.real))
        return query_value_integer((int64_t)value.real);
    return value;
}

void query_values_put_key(struct text *out, const struct query_value *values, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct query_value value = normalize(values[i]);
        query_values_put(out, &value, 1);
    }
}

void query_values_add_record_key(struct text *out, const struct query_value *values, size_t count,
                                 const struct syntax_data_type *types, bool typed_output)
{
    /* A compacted topic needs a key, so NULL is written as [null]. */
    bool is_array = count != 1 || values[0].type == SQLITE_NULL;
    text_add_text(out, is_array ? "[" : "");
    for (size_t i = 0; i < count; i++) {
        struct query_value value = normalize(values[i]);
        text_add_text(out, i ? "," : "");
        struct syntax_data_type type =
            query_typed_shown(types ? types[i] : (struct syntax_data_type){0}, typed_output);
        struct query_typed_text text;
        /* A BOOLEAN of a source has always been 1 or 0 in a key. */
        type.kind = type.kind == SYNTAX_BOOLEAN && !typed_output ? SYNTAX_ANY : type.kind;
        if (!is_array && query_typed_print(&value, type, &text))
            text_add(out, slice_make(text.data, text.size));
        else if (!is_array && query_values_has_bytes(&value))
            text_add(out, value.bytes);
        else if (!query_typed_add_json(out, &value, type))
            query_value_add_json(out, &value);
    }
    text_add_text(out, is_array ? "]" : "");
}

int query_values_compare(const struct query_value *a, const struct query_value *b)
{
    static const int classes[] = {[SQLITE_NULL] = 0,
                                  [SQLITE_INTEGER] = 1,
                                  [SQLITE_FLOAT] = 1,
                                  [SQLITE_TEXT] = 2,
                                  [SQLITE_BLOB] = 3};
    if (classes[a->type] != classes[b->type] || a->type == SQLITE_NULL)
        return classes[a->type] - classes[b->type];
    if (query_values_has_bytes(a))
        return slice_compare(a->bytes, b->bytes);
    if (a->type == SQLITE_INTEGER && b->type == SQLITE_INTEGER)
        return (a->integer > b->integer) - (a->integer < b->integer);
    long double left = a->type == SQLITE_FLOAT ? a->real : (long double)a->integer;
    long double right = b->type == SQLITE_FLOAT ? b->real : (long double)b->integer;
    return (left > right) - (left < right);
}

/* Accepts every text that numeric affinity converts, up to a size that no number needs. */
static bool spells_number(struct slice text, double *out)
{
    char copy[TEXT_DOUBLE_SIZE_MAX], *end;
    if (text.size == 0 || text.size >= sizeof(copy) || text.data[0] > '9')
        return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = 0;
    *out = strtod(copy, &end);
    return end > copy && end[strspn(end, " \t\n\v\f\r")] == 0;
}

uint64_t query_values_hash(uint64_t hash, const struct query_value *value)
{
    const uint64_t key[2] = {hash, 0};
    uint8_t bytes[8];
    struct query_value number = {.type = SQLITE_FLOAT};
    if (value->type == SQLITE_INTEGER)
        number.real = (double)value->integer;
    else if (value->type == SQLITE_FLOAT)
        number.real = value->real;
    else if (query_values_has_bytes(value) && !spells_number(value->bytes, &number.real))
        return hash_siphash(key, value->bytes);
    /* Text affinity keeps only 15 digits of a fraction. */
    if (number.real != floor(number.real))
        number.real = (float)number.real;
    le64_put(bytes, (uint64_t)normalize(number).integer);
    return hash_siphash(key, slice_make(bytes, sizeof(bytes)));
}
