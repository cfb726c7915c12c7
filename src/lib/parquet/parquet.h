// Writes a Parquet file with flat, optional columns in memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define PARQUET_VALUE_SIZE_MAX ((size_t)1 << 30)

enum parquet_type {
    PARQUET_BOOLEAN,
    PARQUET_LONG,
    PARQUET_DOUBLE,
    PARQUET_STRING, /* UTF-8 */
    PARQUET_BINARY,
    PARQUET_TIMESTAMP, /* microseconds since 1970, in UTC */
    PARQUET_DATE,      /* days since 1970, within 32 bits */
    PARQUET_DECIMAL,
};

struct parquet_column {
    struct slice name;
    int32_t id;
    enum parquet_type type;
    uint8_t precision; /* DECIMAL: 1 to 38 */
    uint8_t scale;
};

/* It must fit the type of its column. */
struct parquet_value {
    bool is_null;
    union {
        int64_t integer;
        double real;
        __int128 unscaled;
        struct slice bytes;
    };
};

struct parquet_statistics {
    int64_t size; /* of the column's pages in the file */
    int64_t null_count;
    bool has_bounds;
    int64_t low;
    int64_t high; /* inclusive */
};

struct parquet_file {
    struct slice bytes;
    int64_t row_count;
    const struct parquet_column *columns;
    const struct parquet_statistics *statistics; /* for each column */
    size_t column_count;
};

struct parquet_writer;

/* The columns must outlive the writer. A row group ends when its values have group_size bytes
 * before compression. Returns NULL if out of memory. */
struct parquet_writer *parquet_new(const struct parquet_column *columns, size_t count,
                                   size_t group_size);
void parquet_free(struct parquet_writer *writer); /* accepts NULL */
/* Copies one value for each column. */
void parquet_add(struct parquet_writer *writer, const struct parquet_value *row);
/* Returns the size of the file so far, with the open row group as it was before compression. */
size_t parquet_size(const struct parquet_writer *writer);
/* Returns the memory that the writer uses besides. */
size_t parquet_overhead_size(const struct parquet_writer *writer);
/* The result is valid until the writer is freed. No row may follow. Errors: ERR_NO_MEMORY. */
enum err parquet_finish(struct parquet_writer *writer, struct parquet_file *out);
