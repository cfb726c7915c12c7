// A new snapshot, which adds and removes data files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/table.h"

struct iceberg_change {
    struct iceberg_table *table;
    struct iceberg_metadata next;
    struct iceberg_summary summary;
    int64_t sequence; /* of the new snapshot */
    int64_t id;
    struct iceberg_manifest *manifests; /* oldest first; there is room for two more */
    size_t count;
    struct text removed; /* the objects that only earlier snapshots need, each on a line */
    struct arena arena;
};

/* All of these describe their errors in table->diag. */

/* Reads the manifest list of the loaded version. The change must be closed, also after an error. */
enum err iceberg_change_open(struct iceberg_change *change, struct iceberg_table *table);
void iceberg_change_close(struct iceberg_change *change);
/* Reads the manifest's entries, unless that has been done. The caller may then set is_removed, but
 * only in one manifest of a change. */
enum err iceberg_change_read(struct iceberg_change *change, struct iceberg_manifest *manifest);
/* Returns false for the manifest that each snapshot writes again, which is the last one. */
bool iceberg_change_is_sealed(const struct iceberg_manifest *manifest);
/* Returns the manifest for appended files, which has been read. */
enum err iceberg_change_last(struct iceberg_change *change, int64_t spec_id,
                             struct iceberg_manifest **out);
/* Moves the entries of a manifest to the next one. Both have been read. */
enum err iceberg_change_join(struct iceberg_change *change, struct iceberg_manifest *manifest);
/* Adds uploaded files to a manifest that has been read. */
enum err iceberg_change_add(struct iceberg_change *change, struct iceberg_manifest *manifest,
                            const struct iceberg_file *files, size_t count);
/* Writes the manifests and the list, and sets the current snapshot of change->next to the new
 * snapshot. The manifests then describe that snapshot. */
enum err iceberg_change_write(struct iceberg_change *change, enum iceberg_operation operation);
