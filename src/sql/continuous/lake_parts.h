// The open Parquet files of a sink, one for each partition of its table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/iceberg.h"
#include "sql/operator/operator.h"

/* A step has rows for at most this many partitions, and no step is added to as many files. */
#define CONTINUOUS_LAKE_PARTS_MAX 400

struct continuous_lake_parts {
    struct continuous_lake_part {
        int64_t partition;
        struct parquet_writer *parquet;
    } * list; /* ordered by partition */
    size_t count;
};

void continuous_lake_parts_clear(struct continuous_lake_parts *parts);
/* Returns false if the result has rows for too many partitions. */
bool continuous_lake_parts_fit(const struct iceberg_writer *writer,
                               const struct operator_result *result);
/* Adds the rows of a result. row has room for one. Errors: ERR_NO_MEMORY. */
enum err continuous_lake_parts_add(struct continuous_lake_parts *parts,
                                   const struct iceberg_writer *writer,
                                   const struct operator_result *result, struct parquet_value *row);
/* Returns the size of the files so far, with the memory of all writers but one. */
size_t continuous_lake_parts_size(const struct continuous_lake_parts *parts);
