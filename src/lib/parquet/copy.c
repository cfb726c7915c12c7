// Decodes the footer and the pages that parquet.c describes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/parquet/copy.h"

#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

#include "lib/base/varint.h"
#include "lib/base/wide.h"
#include "lib/parquet/format.h"
#include "lib/parquet/thrift.h"

/* One of the writer's columns. */
struct cursor {
    struct parquet_format format;
    int64_t index;      /* among the file's columns, or -1 */
    struct slice pages; /* the rest of the column in the row group */
    uint8_t *page;
    size_t page_size_max; /* as allocated and charged */
    const uint8_t *levels;
    struct slice values;
    int64_t row_count; /* of the page */
    int64_t row_index;
    int64_t value_index;
};

struct reader {
    const struct parquet_copy *copy;
    struct cursor *cursors;
    struct parquet_value *row;
    ZSTD_DCtx *zstd;
};

static bool bytes_take(struct slice *rest, uint64_t size, struct slice *out)
{
    if (size > rest->size)
        return false;
    *out = slice_make(rest->data, size);
    *rest = slice_make(rest->data + size, rest->size - size);
    return true;
}

/* --- pages ------------------------------------------------------------------------------------ */

static enum err page_reserve(struct budget *budget, struct cursor *cursor, size_t size)
{
    if (size <= cursor->page_size_max)
        return ERR_OK;
    if (!budget_try(budget, size - cursor->page_size_max, BUDGET_PASSES))
        return ERR_NO_MEMORY;
    free(cursor->page);
    cursor->page = malloc(size);
    cursor->page_size_max = size;
    return cursor->page ? ERR_OK : ERR_NO_MEMORY;
}

static bool levels_take(struct cursor *cursor, struct slice page)
{
    struct slice size, levels;
    uint64_t run = 0, level_size = ((uint64_t)cursor->row_count + 7) / 8;
    if (!bytes_take(&page, 4, &size) || !bytes_take(&page, le32_get(size.data), &levels))
        return false;
    size_t run_size = varint_u64_get(levels.data, levels.size, &run);
    cursor->levels = levels.data + run_size;
    cursor->values = page;
    cursor->row_index = cursor->value_index = 0;
    return run == (level_size << 1 | 1) && levels.size - run_size == level_size;
}

static enum err page_next(struct reader *reader, struct cursor *cursor)
{
    struct slice header, packed;
    if (!parquet_thrift_take(&cursor->pages, PARQUET_THRIFT_STRUCT, &header))
        return ERR_CORRUPT;
    const struct slice data = parquet_thrift_field(header, 5, PARQUET_THRIFT_STRUCT);
    int64_t size = parquet_thrift_number(header, 2);
    cursor->row_count = parquet_thrift_number(data, 1);
    if (parquet_thrift_number(header, 1) != PAGE_TYPE_DATA ||
        parquet_thrift_number(data, 2) != ENCODING_PLAIN || cursor->row_count <= 0 ||
        cursor->row_count > PAGE_ROWS_MAX || size <= 0 || size > INT32_MAX ||
        !bytes_take(&cursor->pages, (uint64_t)parquet_thrift_number(header, 3), &packed) ||
        parquet_thrift_number(header, 4) != (int32_t)crc32_z(0, packed.data, packed.size))
        return ERR_CORRUPT;
    enum err err = page_reserve(reader->copy->budget, cursor, (size_t)size);
    if (err)
        return err;
    return ZSTD_decompressDCtx(reader->zstd, cursor->page, (size_t)size, packed.data,
                               packed.size) == (size_t)size &&
                   levels_take(cursor, slice_make(cursor->page, (size_t)size))
               ? ERR_OK
               : ERR_CORRUPT;
}

static bool bit_get(const uint8_t *bits, int64_t index)
{
    return bits[index / 8] >> index % 8 & 1;
}

static bool value_take(struct cursor *cursor, enum parquet_type type, struct parquet_value *out)
{
    const enum physical physical = cursor->format.physical;
    struct slice bytes;
    if (physical == BOOLEAN) {
        if ((size_t)cursor->value_index / 8 >= cursor->values.size)
            return false;
        out->integer = bit_get(cursor->values.data, cursor->value_index++);
        return true;
    }
    if (physical == BYTE_ARRAY)
        return bytes_take(&cursor->values, 4, &bytes) &&
               le32_get(bytes.data) <= PARQUET_VALUE_SIZE_MAX &&
               bytes_take(&cursor->values, le32_get(bytes.data), &out->bytes);
    if (!bytes_take(&cursor->values, cursor->format.width, &bytes))
        return false;
    if (physical == FIXED_LEN_BYTE_ARRAY) {
        out->unscaled = wide_read_int128(bytes);
        return true;
    }
    /* The bits of a double are copied as an integer. */
    int64_t number =
        physical == INT32 ? (int32_t)le32_get(bytes.data) : (int64_t)le64_get(bytes.data);
    if (type == PARQUET_DECIMAL)
        out->unscaled = number;
    else
        out->integer = number;
    return true;
}

static enum err row_read(struct reader *reader)
{
    for (size_t i = 0; i < reader->copy->column_count; i++) {
        struct cursor *cursor = &reader->cursors[i];
        struct parquet_value *value = &reader->row[i];
        bool is_due = cursor->index >= 0 && cursor->row_index == cursor->row_count;
        enum err err = is_due ? page_next(reader, cursor) : ERR_OK;
        if (err)
            return err;
        value->is_null = cursor->index < 0 || !bit_get(cursor->levels, cursor->row_index++);
        if (!value->is_null && !value_take(cursor, reader->copy->columns[i].type, value))
            return ERR_CORRUPT;
    }
    return ERR_OK;
}

/* --- the footer ------------------------------------------------------------------------------- */

/* Returns the cursor for one of the file's columns, or NULL. */
static struct cursor *cursor_at(const struct reader *reader, int64_t index)
{
    for (size_t i = 0; i < reader->copy->column_count; i++)
        if (reader->cursors[i].index == index)
            return &reader->cursors[i];
    return NULL;
}

static bool schema_read(struct reader *reader, struct slice footer)
{
    const struct parquet_copy *copy = reader->copy;
    struct slice elements = parquet_thrift_structs(footer, 2), element;
    if (!parquet_thrift_take(&elements, PARQUET_THRIFT_STRUCT, &element)) /* the root */
        return false;
    for (size_t i = 0; i < copy->column_count; i++)
        reader->cursors[i] = (struct cursor){parquet_format_of(&copy->columns[i]), .index = -1};
    for (int64_t at = 0; parquet_thrift_take(&elements, PARQUET_THRIFT_STRUCT, &element); at++) {
        int64_t id = parquet_thrift_number(element, 9);
        size_t i = 0;
        while (i < copy->column_count && copy->columns[i].id != id)
            i++;
        if (id <= 0)
            return false;
        if (i == copy->column_count)
            continue;
        struct cursor *cursor = &reader->cursors[i];
        if (cursor->index >= 0 || parquet_thrift_number(element, 1) != cursor->format.physical ||
            (cursor->format.physical == FIXED_LEN_BYTE_ARRAY &&
             parquet_thrift_number(element, 2) != (int64_t)cursor->format.width))
            return false;
        cursor->index = at;
    }
    return true;
}

static bool group_open(struct reader *reader, struct slice group)
{
    struct slice chunks = parquet_thrift_structs(group, 1), chunk, skipped;
    for (int64_t at = 0; parquet_thrift_take(&chunks, PARQUET_THRIFT_STRUCT, &chunk); at++) {
        const struct slice meta = parquet_thrift_field(chunk, 3, PARQUET_THRIFT_STRUCT);
        struct cursor *cursor = cursor_at(reader, at);
        struct slice rest = reader->copy->file;
        if (cursor &&
            (parquet_thrift_number(meta, 4) != CODEC_ZSTD ||
             !bytes_take(&rest, (uint64_t)parquet_thrift_number(meta, 9), &skipped) ||
             !bytes_take(&rest, (uint64_t)parquet_thrift_number(meta, 7), &cursor->pages)))
            return false;
    }
    return true;
}

static enum err group_copy(struct reader *reader, struct slice group, int64_t row_count,
                           struct parquet_writer *writer)
{
    if (!group_open(reader, group))
        return ERR_CORRUPT;
    for (int64_t i = 0; i < row_count; i++) {
        enum err err = row_read(reader);
        if (err)
            return err;
        parquet_add(writer, reader->row);
    }
    for (size_t i = 0; i < reader->copy->column_count; i++)
        if (reader->cursors[i].pages.size > 0 ||
            reader->cursors[i].row_index != reader->cursors[i].row_count)
            return ERR_CORRUPT;
    return ERR_OK;
}

static enum err file_copy(struct reader *reader, struct parquet_writer *writer)
{
    const struct slice file = reader->copy->file;
    const size_t tail_size = 4 + strlen(MAGIC);
    if (file.size < tail_size)
        return ERR_CORRUPT;
    const uint8_t *tail = file.data + file.size - tail_size;
    if (memcmp(tail + 4, MAGIC, strlen(MAGIC)) != 0 || le32_get(tail) > file.size - tail_size)
        return ERR_CORRUPT;
    const struct slice footer = slice_make(tail - le32_get(tail), le32_get(tail));
    struct slice groups = parquet_thrift_structs(footer, 4), group;
    int64_t left_count = reader->copy->row_count;
    enum err err = schema_read(reader, footer) ? ERR_OK : ERR_CORRUPT;
    while (!err && parquet_thrift_take(&groups, PARQUET_THRIFT_STRUCT, &group)) {
        int64_t row_count = parquet_thrift_number(group, 3);
        if (row_count < 0 || row_count > left_count)
            return ERR_CORRUPT;
        left_count -= row_count;
        err = group_copy(reader, group, row_count, writer);
    }
    return !err && left_count > 0 ? ERR_CORRUPT : err;
}

enum err parquet_copy(const struct parquet_copy *copy, struct parquet_writer *writer)
{
    struct reader reader = {.copy = copy,
                            .cursors = calloc(copy->column_count, sizeof(*reader.cursors)),
                            .row = calloc(copy->column_count, sizeof(*reader.row)),
                            .zstd = ZSTD_createDCtx()};
    enum err err =
        reader.cursors && reader.row && reader.zstd ? file_copy(&reader, writer) : ERR_NO_MEMORY;
    for (size_t i = 0; reader.cursors && i < copy->column_count; i++) {
        budget_release(copy->budget, reader.cursors[i].page_size_max);
        free(reader.cursors[i].page);
    }
    ZSTD_freeDCtx(reader.zstd);
    free(reader.row);
    free(reader.cursors);
    return err;
}
