// Distributes the rows of a sink to the files of their partitions.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/lake_parts.h"

#include <stdlib.h>

#include "sql/query/values.h"

void continuous_lake_parts_clear(struct continuous_lake_parts *parts)
{
    for (size_t i = 0; i < parts->count; i++)
        parquet_free(parts->list[i].parquet);
    free(parts->list);
    *parts = (struct continuous_lake_parts){0};
}

static void value_set(const struct query_value *cell, enum parquet_type type,
                      struct parquet_value *out)
{
    out->is_null = cell->type == SQLITE_NULL;
    if (out->is_null)
        return;
    if (type == PARQUET_DECIMAL)
        CHECK(function_decimal_unpack(cell->bytes, &out->unscaled));
    else if (type == PARQUET_STRING || type == PARQUET_BINARY)
        out->bytes = cell->bytes;
    else if (type == PARQUET_DOUBLE)
        out->real = cell->real;
    else
        out->integer = cell->integer;
}

static int64_t partition_of(const struct iceberg_writer *writer,
                            const struct operator_output *output)
{
    struct parquet_value value;
    value_set(&output->cells[writer->time_index], writer->columns[writer->time_index].type, &value);
    return iceberg_partition(writer, &value);
}

/* Returns true if the partition has a part. *index is where that is, or belongs. */
static bool part_find(const struct continuous_lake_parts *parts, int64_t partition, size_t *index)
{
    size_t end = parts->count;
    for (*index = 0; *index < end;) {
        size_t middle = (*index + end) / 2;
        if (parts->list[middle].partition < partition)
            *index = middle + 1;
        else
            end = middle;
    }
    return *index < parts->count && parts->list[*index].partition == partition;
}

static void part_insert(struct continuous_lake_parts *parts, int64_t partition, size_t index)
{
    struct continuous_lake_part *part = &parts->list[index];
    memmove(part + 1, part, (parts->count++ - index) * sizeof(*part));
    *part = (struct continuous_lake_part){.partition = partition};
}

bool continuous_lake_parts_fit(const struct iceberg_writer *writer,
                               const struct operator_result *result)
{
    struct continuous_lake_part list[CONTINUOUS_LAKE_PARTS_MAX];
    struct continuous_lake_parts parts = {.list = list};
    for (size_t i = 0, index; writer->unit && i < result->output_count; i++) {
        int64_t partition = partition_of(writer, &result->outputs[i]);
        if (part_find(&parts, partition, &index))
            continue;
        if (parts.count == COUNT_OF(list))
            return false;
        part_insert(&parts, partition, index);
    }
    return true;
}

/* Returns NULL if out of memory. */
static struct parquet_writer *part_open(struct continuous_lake_parts *parts,
                                        const struct iceberg_writer *writer, int64_t partition)
{
    size_t index;
    if (part_find(parts, partition, &index))
        return parts->list[index].parquet;
    struct continuous_lake_part *list = realloc(parts->list, (parts->count + 1) * sizeof(*list));
    if (!list)
        return NULL;
    parts->list = list;
    struct parquet_writer *parquet =
        parquet_new(writer->columns, writer->column_count, writer->group_size_max);
    if (!parquet)
        return NULL;
    part_insert(parts, partition, index);
    return list[index].parquet = parquet;
}

enum err continuous_lake_parts_add(struct continuous_lake_parts *parts,
                                   const struct iceberg_writer *writer,
                                   const struct operator_result *result, struct parquet_value *row)
{
    for (size_t i = 0; i < result->output_count; i++) {
        for (size_t j = 0; j < writer->column_count; j++)
            value_set(&result->outputs[i].cells[j], writer->columns[j].type, &row[j]);
        struct parquet_writer *parquet =
            part_open(parts, writer, iceberg_partition(writer, &row[writer->time_index]));
        if (!parquet)
            return ERR_NO_MEMORY;
        parquet_add(parquet, row);
    }
    return ERR_OK;
}

size_t continuous_lake_parts_size(const struct continuous_lake_parts *parts)
{
    size_t size = 0;
    for (size_t i = 0; i < parts->count; i++)
        size += parquet_size(parts->list[i].parquet) +
                (i > 0 ? parquet_overhead_size(parts->list[i].parquet) : 0);
    return size;
}
