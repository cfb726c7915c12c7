// Encodes the fields of Thrift's compact protocol.
// SPDX-License-Identifier: Apache-2.0
#include "lib/parquet/thrift.h"

#include "lib/base/varint.h"

#define NIBBLE_MAX 15

static void byte_add(struct parquet_thrift *thrift, size_t byte)
{
    text_add(thrift->out, slice_make(&(uint8_t){(uint8_t)byte}, 1));
}

static void size_add(struct parquet_thrift *thrift, size_t size)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(thrift->out, slice_make(bytes, varint_u64_put(bytes, size)));
}

static void field_begin(struct parquet_thrift *thrift, uint8_t id, enum parquet_thrift_type type)
{
    uint8_t *last = &thrift->ids[thrift->depth];
    if (id == 0)
        return;
    CHECK(id > *last && id - *last <= NIBBLE_MAX);
    byte_add(thrift, (size_t)(id - *last) << 4 | type);
    *last = id;
}

static void integer_add(struct parquet_thrift *thrift, int64_t value)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(thrift->out, slice_make(bytes, varint_i64_put(bytes, value)));
}

void parquet_thrift_struct(struct parquet_thrift *thrift, uint8_t id)
{
    field_begin(thrift, id, PARQUET_THRIFT_STRUCT);
    CHECK(thrift->depth + 1 < PARQUET_THRIFT_DEPTH_MAX);
    thrift->ids[++thrift->depth] = 0;
}

void parquet_thrift_end(struct parquet_thrift *thrift)
{
    CHECK(thrift->depth > 0);
    thrift->depth--;
    byte_add(thrift, 0);
}

void parquet_thrift_list(struct parquet_thrift *thrift, uint8_t id, enum parquet_thrift_type type,
                         size_t count)
{
    field_begin(thrift, id, PARQUET_THRIFT_LIST);
    byte_add(thrift, MIN(count, (size_t)NIBBLE_MAX) << 4 | type);
    if (count >= NIBBLE_MAX)
        size_add(thrift, count);
}

void parquet_thrift_true(struct parquet_thrift *thrift, uint8_t id)
{
    field_begin(thrift, id, PARQUET_THRIFT_TRUE);
}

void parquet_thrift_i32(struct parquet_thrift *thrift, uint8_t id, int32_t value)
{
    field_begin(thrift, id, PARQUET_THRIFT_I32);
    integer_add(thrift, value);
}

void parquet_thrift_i64(struct parquet_thrift *thrift, uint8_t id, int64_t value)
{
    field_begin(thrift, id, PARQUET_THRIFT_I64);
    integer_add(thrift, value);
}

void parquet_thrift_binary(struct parquet_thrift *thrift, uint8_t id, struct slice bytes)
{
    field_begin(thrift, id, PARQUET_THRIFT_BINARY);
    size_add(thrift, bytes.size);
    text_add(thrift->out, bytes);
}
