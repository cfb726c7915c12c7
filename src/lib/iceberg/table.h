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
/* Returns the part of a key that is relative to the table. */
const char *iceberg_table_key_name(const struct iceberg_table *table,
                                   const struct iceberg_table_key *key);
struct iceberg_table_key iceberg_table_file_key(const struct iceberg_table *table,
                                                const struct iceberg_file *file);
/* Returns true if the URL or key is that of a manifest which several snapshots may share. */
bool iceberg_table_is_sealed(struct slice url);
/* Returns true if a name that is relative to the table is that of a data file or a manifest. */
bool iceberg_table_is_removable(struct slice name);
/* Reads the sequence number and the id in the key of a marker. */
bool iceberg_table_is_marker(struct slice key, struct iceberg_snapshot *out);
/* Returns the time for the next version. */
int64_t iceberg_table_next_ms(const struct iceberg_table *table);
/* Appends the URL of the table's directory, without a slash at its end. */
void iceberg_table_add_location(const struct iceberg_table *table, struct text *out);

/* All of these describe their errors in table->diag. */
enum err iceberg_table_no_memory(struct iceberg_table *table);
/* ERR_CORRUPT: the URL is not that of a data file or a manifest of the loaded table. */
enum err iceberg_table_key_of(struct iceberg_table *table, struct slice url,
                              struct iceberg_table_key *out);
/* Describes the result of a request. */
enum err iceberg_table_result(struct iceberg_table *table, enum err err);
/* The object stays charged to the budget until the table is deinitialized. */
enum err iceberg_table_get(struct iceberg_table *table, const char *key, struct text *out);
enum err iceberg_table_put(struct iceberg_table *table, const char *key, struct slice bytes);
/* Writes the next version and makes it the loaded one. ERR_EXISTS: that version exists. After
 * any error the table must be loaded again. */
enum err iceberg_table_commit(struct iceberg_table *table, const struct iceberg_metadata *next);
/* Writes the hint and deletes the metadata that the loaded version does not need, unless there is a
 * higher version. So it does with the data files of failed attempts that have this number. */
enum err iceberg_table_sweep(struct iceberg_table *table, int64_t number);
