// Expires snapshots, and deletes the files that only they have needed.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/table.h"

#define ICEBERG_TRASH_HELD_MS 60000 /* between two checks of a hold */

/* Commits the version without its expired snapshots, as iceberg_table_commit() does. */
enum err iceberg_trash_commit(struct iceberg_table *table, struct iceberg_metadata *next,
                              const struct iceberg_writer *writer);
/* Returns when a commit would next move files to the trash because of their age, or
 * ICEBERG_NEVER. */
int64_t iceberg_trash_expiry_ms(const struct iceberg_metadata *metadata);
/* Deletes some of the files whose time in the trash has ended, and sets table->trash_ms. */
enum err iceberg_trash_empty(struct iceberg_table *table);
