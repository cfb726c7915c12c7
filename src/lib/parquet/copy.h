// Reads the rows of a file that parquet.h has written, and adds them to another file.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/parquet/parquet.h"

struct parquet_copy {
    struct slice file;
    int64_t row_count; /* that the file must have */
    /* The writer's columns. They are found by their ids, and are NULL if the file lacks them. */
    const struct parquet_column *columns;
    size_t column_count;
    struct budget *budget; /* is charged for one page of each column during the call */
};

/* Errors: ERR_CORRUPT, also for the files of other programs, and ERR_NO_MEMORY. The writer may then
 * have some of the rows. */
enum err parquet_copy(const struct parquet_copy *copy, struct parquet_writer *writer);
