// The manifests and the manifest lists of a table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/metadata.h"

#define ICEBERG_MANIFEST_FILES 500 /* a manifest with this many files is never rewritten */

/* A snapshot that is being written. */
struct iceberg_manifest_change {
    const struct iceberg_metadata *metadata; /* with the snapshot as its current one */
    const struct iceberg_file *file;
    size_t manifest_size; /* for the list */
};

/* Encodes the metrics of a file's columns. */
void iceberg_manifest_add_metrics(const struct parquet_file *content, struct text *out);
/* These append the new snapshot's manifest or manifest list, based on that of the previous
 * snapshot. previous is not read if the file is the first of the manifest or of the table,
 * respectively. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
NODISCARD enum err iceberg_manifest_add(const struct iceberg_manifest_change *change,
                                        struct slice previous, struct text *out);
NODISCARD enum err iceberg_manifest_add_list(const struct iceberg_manifest_change *change,
                                             struct slice previous, struct text *out);
