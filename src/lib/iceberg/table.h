// The requests for the objects of one table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/manifest.h"

#define ICEBERG_TABLE_VERSION "metadata/v%" PRId64 ".metadata.json"

struct iceberg_table_key {
    char text[sizeof(ICEBERG_DIRECTORY) + ICEBERG_NAME_SIZE_MAX + 128];
};
/* Returns the key of an object, whose name is relative to the table. */
struct iceberg_table_key iceberg_table_key(const struct iceberg_table *table, const char *format,
                                           ...) PRINTF_LIKE(2, 3);
/* Appends the URL of the table's directory, without a slash at its end. */
void iceberg_table_add_location(const struct iceberg_table *table, struct text *out);

/* All of these describe their errors in table->diag. */
enum err iceberg_table_no_memory(struct iceberg_table *table);
/* Describes the result of a request. */
NODISCARD enum err iceberg_table_result(struct iceberg_table *table, enum err err);
/* The object stays charged to the budget until the table is deinitialized. */
NODISCARD enum err iceberg_table_get(struct iceberg_table *table, const char *key,
                                     struct text *out);
NODISCARD enum err iceberg_table_put(struct iceberg_table *table, const char *key,
                                     struct slice bytes);
/* Writes the next version and makes it the loaded one. ERR_EXISTS: that version exists. After
 * any error the table must be loaded again. */
NODISCARD enum err iceberg_table_commit(struct iceberg_table *table,
                                        const struct iceberg_metadata *next);
/* Writes the hint and deletes what the loaded version does not need, unless there is a higher
 * version. */
NODISCARD enum err iceberg_table_sweep(struct iceberg_table *table);
