// Encodes rows as the pages, row groups and footer of a Parquet file.
// SPDX-License-Identifier: Apache-2.0
//
// A file is "PAR1", the row groups, the footer (FileMetaData), the footer's size as 4 little-endian
// bytes, and "PAR1". A row group has the pages of each column in turn. A page is a PageHeader and
// then, compressed: the size of the levels in 4 bytes, one bit-packed run with a bit for each row
// that is not NULL, and the values. The field numbers below are those of parquet.thrift.
#include "lib/parquet/parquet.h"

#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

#include "lib/base/varint.h"
#include "lib/base/wide.h"
#include "lib/parquet/format.h"
#include "lib/parquet/thrift.h"

#define PAGE_VALUES_SIZE    ((size_t)1 << 20)
#define CHUNK_BUFFERS_SIZE  256 /* the minimum size of a column's buffers */
#define ZSTD_LEVEL          1
#define INT32_DIGITS_MAX    9
#define INT64_DIGITS_MAX    18
#define ENCODING_RLE        3
#define REPETITION_OPTIONAL 1

enum converted { CONVERTED_UTF8, CONVERTED_DECIMAL = 5, CONVERTED_DATE, CONVERTED_MICROS = 10 };
enum logical { LOGICAL_STRING = 1, LOGICAL_DECIMAL = 5, LOGICAL_DATE, LOGICAL_TIMESTAMP = 8 };

/* A column of the open row group. */
struct chunk {
    enum physical physical;
    size_t width; /* of a number */
    struct text levels;
    struct text values;
    int32_t row_count; /* of the open page, like levels, values and value_count */
    int32_t value_count;
    struct text pages;
    size_t plain_size; /* of the pages before compression, with their headers */
    struct parquet_statistics statistics;
};

struct parquet_writer {
    const struct parquet_column *columns;
    struct chunk *chunks;
    struct parquet_statistics *statistics; /* of the finished row groups */
    size_t column_count;
    size_t group_size_max;
    size_t group_size;
    int64_t group_row_count;
    int64_t row_count;  /* of the finished row groups */
    struct text groups; /* their entries in the footer */
    size_t group_count;
    struct text file; /* file.failed marks a failure of the whole writer */
    ZSTD_CCtx *zstd;
};

/* --- pages ------------------------------------------------------------------------------------ */

static void page_header_add(struct chunk *chunk, size_t plain_size, struct slice packed)
{
    struct parquet_thrift thrift = {.out = &chunk->pages};
    size_t before = chunk->pages.size;
    parquet_thrift_struct(&thrift, 0);
    parquet_thrift_i32(&thrift, 1, PAGE_TYPE_DATA);
    parquet_thrift_i32(&thrift, 2, (int32_t)plain_size);
    parquet_thrift_i32(&thrift, 3, (int32_t)packed.size);
    parquet_thrift_i32(&thrift, 4, (int32_t)crc32_z(0, packed.data, packed.size));
    parquet_thrift_struct(&thrift, 5);
    parquet_thrift_i32(&thrift, 1, chunk->row_count);
    parquet_thrift_i32(&thrift, 2, ENCODING_PLAIN);
    parquet_thrift_i32(&thrift, 3, ENCODING_RLE);
    parquet_thrift_i32(&thrift, 4, ENCODING_RLE);
    parquet_thrift_end(&thrift);
    parquet_thrift_end(&thrift);
    chunk->plain_size += chunk->pages.size - before + plain_size;
}

static void page_end(struct parquet_writer *writer, struct chunk *chunk)
{
    uint8_t head[4 + VARINT_U64_SIZE_MAX];
    struct text plain = {0};
    size_t run_size = varint_u64_put(head + 4, chunk->levels.size << 1 | 1);
    le32_put(head, (uint32_t)(run_size + chunk->levels.size));
    text_add(&plain, slice_make(head, 4 + run_size));
    text_add(&plain, text_slice(&chunk->levels));
    text_add(&plain, text_slice(&chunk->values));
    size_t room = ZSTD_compressBound(plain.size);
    void *packed = malloc(room);
    bool is_whole = packed && !plain.failed && !chunk->levels.failed && !chunk->values.failed;
    size_t size =
        is_whole ? ZSTD_compressCCtx(writer->zstd, packed, room, plain.data, plain.size, ZSTD_LEVEL)
                 : 0;
    if (is_whole && !ZSTD_isError(size)) {
        page_header_add(chunk, plain.size, slice_make(packed, size));
        text_add(&chunk->pages, slice_make(packed, size));
    } else {
        writer->file.failed = true;
    }
    free(packed);
    text_deinit(&plain);
    text_clear(&chunk->levels);
    text_clear(&chunk->values);
    chunk->row_count = chunk->value_count = 0;
}

static void bit_add(struct text *bits, int32_t index, bool is_set)
{
    if (index % 8 == 0)
        text_add(bits, slice_make("", 1));
    if (is_set && !bits->failed)
        ((uint8_t *)bits->data)[index / 8] |= (uint8_t)(1 << index % 8);
}

static void bounds_extend(struct parquet_statistics *statistics, int64_t low, int64_t high)
{
    statistics->low = statistics->has_bounds ? MIN(statistics->low, low) : low;
    statistics->high = statistics->has_bounds ? MAX(statistics->high, high) : high;
    statistics->has_bounds = true;
}

static void value_add(struct chunk *chunk, enum parquet_type type,
                      const struct parquet_value *value)
{
    uint8_t bytes[16];
    if (chunk->physical == BOOLEAN) {
        bit_add(&chunk->values, chunk->value_count, value->integer != 0);
    } else if (chunk->physical == BYTE_ARRAY) {
        CHECK(value->bytes.size <= PARQUET_VALUE_SIZE_MAX);
        le32_put(bytes, (uint32_t)value->bytes.size);
        text_add(&chunk->values, slice_make(bytes, 4));
        text_add(&chunk->values, value->bytes);
    } else if (chunk->physical == FIXED_LEN_BYTE_ARRAY) {
        be64_put(bytes, (uint64_t)((unsigned __int128)value->unscaled >> 64));
        be64_put(bytes + 8, (uint64_t)value->unscaled);
        text_add(&chunk->values, slice_make(bytes + sizeof(bytes) - chunk->width, chunk->width));
    } else {
        le64_put(bytes,
                 type == PARQUET_DECIMAL ? (uint64_t)value->unscaled : (uint64_t)value->integer);
        text_add(&chunk->values, slice_make(bytes, chunk->width));
        if (type != PARQUET_DECIMAL && type != PARQUET_DOUBLE)
            bounds_extend(&chunk->statistics, value->integer, value->integer);
    }
    chunk->value_count++;
}

/* --- row groups ------------------------------------------------------------------------------- */

static void statistics_describe(struct parquet_thrift *thrift, const struct chunk *chunk)
{
    uint8_t bytes[8];
    parquet_thrift_struct(thrift, 12);
    parquet_thrift_i64(thrift, 3, chunk->statistics.null_count);
    if (chunk->statistics.has_bounds) {
        le64_put(bytes, (uint64_t)chunk->statistics.high);
        parquet_thrift_binary(thrift, 5, slice_make(bytes, chunk->width));
        le64_put(bytes, (uint64_t)chunk->statistics.low);
        parquet_thrift_binary(thrift, 6, slice_make(bytes, chunk->width));
    }
    parquet_thrift_end(thrift);
}

/* The chunk is about to be appended to the file. */
static void chunk_describe(const struct parquet_writer *writer, size_t index,
                           struct parquet_thrift *thrift)
{
    const struct chunk *chunk = &writer->chunks[index];
    parquet_thrift_struct(thrift, 0);
    parquet_thrift_i64(thrift, 2, 0); /* file_offset is deprecated */
    parquet_thrift_struct(thrift, 3);
    parquet_thrift_i32(thrift, 1, (int32_t)chunk->physical);
    parquet_thrift_list(thrift, 2, PARQUET_THRIFT_I32, 2);
    parquet_thrift_i32(thrift, 0, ENCODING_PLAIN);
    parquet_thrift_i32(thrift, 0, ENCODING_RLE);
    parquet_thrift_list(thrift, 3, PARQUET_THRIFT_BINARY, 1);
    parquet_thrift_binary(thrift, 0, writer->columns[index].name);
    parquet_thrift_i32(thrift, 4, CODEC_ZSTD);
    parquet_thrift_i64(thrift, 5, writer->group_row_count);
    parquet_thrift_i64(thrift, 6, (int64_t)chunk->plain_size);
    parquet_thrift_i64(thrift, 7, (int64_t)chunk->pages.size);
    parquet_thrift_i64(thrift, 9, (int64_t)writer->file.size);
    statistics_describe(thrift, chunk);
    parquet_thrift_end(thrift);
    parquet_thrift_end(thrift);
}

static void chunk_release(struct chunk *chunk)
{
    text_deinit(&chunk->levels);
    text_deinit(&chunk->values);
    text_deinit(&chunk->pages);
    *chunk = (struct chunk){.physical = chunk->physical, .width = chunk->width};
}

static void group_end(struct parquet_writer *writer)
{
    struct parquet_thrift thrift = {.out = &writer->groups};
    size_t start = writer->file.size, plain_size = 0;
    parquet_thrift_struct(&thrift, 0);
    parquet_thrift_list(&thrift, 1, PARQUET_THRIFT_STRUCT, writer->column_count);
    for (size_t i = 0; i < writer->column_count; i++) {
        struct chunk *chunk = &writer->chunks[i];
        if (chunk->row_count > 0)
            page_end(writer, chunk);
        chunk_describe(writer, i, &thrift);
        text_add(&writer->file, text_slice(&chunk->pages));
        writer->file.failed |= chunk->pages.failed;
        plain_size += chunk->plain_size;
        writer->statistics[i].size += (int64_t)chunk->pages.size;
        writer->statistics[i].null_count += chunk->statistics.null_count;
        if (chunk->statistics.has_bounds)
            bounds_extend(&writer->statistics[i], chunk->statistics.low, chunk->statistics.high);
        chunk_release(chunk);
    }
    parquet_thrift_i64(&thrift, 2, (int64_t)plain_size);
    parquet_thrift_i64(&thrift, 3, writer->group_row_count);
    parquet_thrift_i64(&thrift, 5, (int64_t)start);
    parquet_thrift_i64(&thrift, 6, (int64_t)(writer->file.size - start));
    parquet_thrift_end(&thrift);
    writer->row_count += writer->group_row_count;
    writer->group_count++;
    writer->group_row_count = 0;
    writer->group_size = 0;
}

void parquet_add(struct parquet_writer *writer, const struct parquet_value *row)
{
    for (size_t i = 0; i < writer->column_count; i++) {
        struct chunk *chunk = &writer->chunks[i];
        size_t before = chunk->levels.size + chunk->values.size;
        bit_add(&chunk->levels, chunk->row_count++, !row[i].is_null);
        if (row[i].is_null)
            chunk->statistics.null_count++;
        else
            value_add(chunk, writer->columns[i].type, &row[i]);
        writer->group_size += chunk->levels.size + chunk->values.size - before;
        if (chunk->values.size >= PAGE_VALUES_SIZE || chunk->row_count == PAGE_ROWS_MAX)
            page_end(writer, chunk);
    }
    writer->group_row_count++;
    if (writer->group_size >= writer->group_size_max)
        group_end(writer);
}

/* --- the footer ------------------------------------------------------------------------------- */

static void logical_describe(struct parquet_thrift *thrift, const struct parquet_column *column,
                             enum logical logical)
{
    parquet_thrift_struct(thrift, 10);
    parquet_thrift_struct(thrift, (uint8_t)logical);
    if (logical == LOGICAL_DECIMAL) {
        parquet_thrift_i32(thrift, 1, column->scale);
        parquet_thrift_i32(thrift, 2, column->precision);
    } else if (logical == LOGICAL_TIMESTAMP) {
        parquet_thrift_true(thrift, 1); /* in UTC */
        parquet_thrift_struct(thrift, 2);
        parquet_thrift_struct(thrift, 2); /* microseconds */
        parquet_thrift_end(thrift);
        parquet_thrift_end(thrift);
    }
    parquet_thrift_end(thrift);
    parquet_thrift_end(thrift);
}

static void column_describe(struct parquet_thrift *thrift, const struct parquet_column *column,
                            const struct chunk *chunk)
{
    static const struct {
        enum converted converted;
        enum logical logical; /* 0: the type has no annotation */
    } annotations[] = {[PARQUET_STRING] = {CONVERTED_UTF8, LOGICAL_STRING},
                       [PARQUET_TIMESTAMP] = {CONVERTED_MICROS, LOGICAL_TIMESTAMP},
                       [PARQUET_DATE] = {CONVERTED_DATE, LOGICAL_DATE},
                       [PARQUET_DECIMAL] = {CONVERTED_DECIMAL, LOGICAL_DECIMAL}};
    enum logical logical = annotations[column->type].logical;
    parquet_thrift_struct(thrift, 0);
    parquet_thrift_i32(thrift, 1, (int32_t)chunk->physical);
    if (chunk->physical == FIXED_LEN_BYTE_ARRAY)
        parquet_thrift_i32(thrift, 2, (int32_t)chunk->width);
    parquet_thrift_i32(thrift, 3, REPETITION_OPTIONAL);
    parquet_thrift_binary(thrift, 4, column->name);
    if (logical)
        parquet_thrift_i32(thrift, 6, (int32_t)annotations[column->type].converted);
    if (logical == LOGICAL_DECIMAL) {
        parquet_thrift_i32(thrift, 7, column->scale);
        parquet_thrift_i32(thrift, 8, column->precision);
    }
    parquet_thrift_i32(thrift, 9, column->id);
    if (logical)
        logical_describe(thrift, column, logical);
    parquet_thrift_end(thrift);
}

static void footer_add(struct parquet_writer *writer)
{
    struct parquet_thrift thrift = {.out = &writer->file};
    parquet_thrift_struct(&thrift, 0);
    parquet_thrift_i32(&thrift, 1, 1);
    parquet_thrift_list(&thrift, 2, PARQUET_THRIFT_STRUCT, 1 + writer->column_count);
    parquet_thrift_struct(&thrift, 0);
    parquet_thrift_binary(&thrift, 4, SLICE_LITERAL("table"));
    parquet_thrift_i32(&thrift, 5, (int32_t)writer->column_count);
    parquet_thrift_end(&thrift);
    for (size_t i = 0; i < writer->column_count; i++)
        column_describe(&thrift, &writer->columns[i], &writer->chunks[i]);
    parquet_thrift_i64(&thrift, 3, writer->row_count);
    parquet_thrift_list(&thrift, 4, PARQUET_THRIFT_STRUCT, writer->group_count);
    text_add(&writer->file, text_slice(&writer->groups));
    /* Java's reader logs a warning for any other form of this text. */
    parquet_thrift_binary(&thrift, 6, SLICE_LITERAL("leat version 1.0.0 (build 0)"));
    /* Readers ignore the bounds unless each column declares the order of its type. */
    parquet_thrift_list(&thrift, 7, PARQUET_THRIFT_STRUCT, writer->column_count);
    for (size_t i = 0; i < writer->column_count; i++) {
        parquet_thrift_struct(&thrift, 0);
        parquet_thrift_struct(&thrift, 1);
        parquet_thrift_end(&thrift);
        parquet_thrift_end(&thrift);
    }
    parquet_thrift_end(&thrift);
}

enum err parquet_finish(struct parquet_writer *writer, struct parquet_file *out)
{
    uint8_t size[4];
    if (writer->group_row_count > 0)
        group_end(writer);
    size_t start = writer->file.size;
    footer_add(writer);
    le32_put(size, (uint32_t)(writer->file.size - start));
    text_add(&writer->file, slice_make(size, sizeof(size)));
    text_add_text(&writer->file, MAGIC);
    if (writer->file.failed || writer->groups.failed)
        return ERR_NO_MEMORY;
    *out = (struct parquet_file){text_slice(&writer->file), writer->row_count, writer->columns,
                                 writer->statistics, writer->column_count};
    return ERR_OK;
}

/* --- the writer ------------------------------------------------------------------------------- */

/* Iceberg prescribes the smallest form that holds the precision. */
static struct parquet_format decimal_format(unsigned precision)
{
    CHECK(precision >= 1 && precision <= 38);
    if (precision <= INT32_DIGITS_MAX)
        return (struct parquet_format){.physical = INT32, .width = 4};
    if (precision <= INT64_DIGITS_MAX)
        return (struct parquet_format){.physical = INT64, .width = 8};
    __int128 limit = wide_power_of_ten((int)precision);
    size_t width = 1;
    while (limit >> (8 * width - 1) > 0)
        width++;
    return (struct parquet_format){.physical = FIXED_LEN_BYTE_ARRAY, .width = width};
}

struct parquet_format parquet_format_of(const struct parquet_column *column)
{
    static const enum physical physicals[] = {
        [PARQUET_BOOLEAN] = BOOLEAN,   [PARQUET_LONG] = INT64,        [PARQUET_DOUBLE] = DOUBLE,
        [PARQUET_STRING] = BYTE_ARRAY, [PARQUET_BINARY] = BYTE_ARRAY, [PARQUET_TIMESTAMP] = INT64,
        [PARQUET_DATE] = INT32};
    if (column->type == PARQUET_DECIMAL)
        return decimal_format(column->precision);
    return (struct parquet_format){.physical = physicals[column->type],
                                   .width = column->type == PARQUET_DATE ? 4 : 8};
}

struct parquet_writer *parquet_new(const struct parquet_column *columns, size_t count,
                                   size_t group_size)
{
    CHECK(count > 0);
    struct parquet_writer *writer = calloc(1, sizeof(*writer));
    if (!writer)
        return NULL;
    *writer = (struct parquet_writer){.columns = columns,
                                      .chunks = calloc(count, sizeof(*writer->chunks)),
                                      .statistics = calloc(count, sizeof(*writer->statistics)),
                                      .group_size_max = group_size,
                                      .zstd = ZSTD_createCCtx()};
    if (!writer->chunks || !writer->statistics || !writer->zstd) {
        parquet_free(writer);
        return NULL;
    }
    writer->column_count = count;
    for (size_t i = 0; i < count; i++) {
        const struct parquet_format format = parquet_format_of(&columns[i]);
        writer->chunks[i] = (struct chunk){.physical = format.physical, .width = format.width};
    }
    text_add_text(&writer->file, MAGIC);
    return writer;
}

void parquet_free(struct parquet_writer *writer)
{
    if (!writer)
        return;
    for (size_t i = 0; i < writer->column_count; i++)
        chunk_release(&writer->chunks[i]);
    text_deinit(&writer->groups);
    text_deinit(&writer->file);
    ZSTD_freeCCtx(writer->zstd);
    free(writer->statistics);
    free(writer->chunks);
    free(writer);
}

size_t parquet_size(const struct parquet_writer *writer)
{
    return writer->file.size + writer->groups.size + writer->group_size;
}

size_t parquet_overhead_size(const struct parquet_writer *writer)
{
    return sizeof(*writer) + ZSTD_sizeof_CCtx(writer->zstd) +
           writer->column_count *
               (sizeof(*writer->chunks) + sizeof(*writer->statistics) + CHUNK_BUFFERS_SIZE);
}
