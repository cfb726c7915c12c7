// The manifests and the manifest lists of a table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/iceberg/metadata.h"

#define ICEBERG_MANIFEST_FILES 500 /* no file is appended to a manifest with this many */

/* A data file in a manifest. */
struct iceberg_entry {
    struct slice url;
    struct slice metrics;
    int64_t snapshot_id; /* of the snapshot that has added it, or that removes it */
    int64_t sequence;
    int64_t partition;
    int64_t row_count;
    int64_t size;
    bool is_removed;
};

/* A manifest in a list. */
struct iceberg_manifest {
    struct slice record; /* its entry in the list; null if the manifest must be written */
    struct slice url;
    int64_t spec_id;
    size_t count;                  /* of its entries */
    int64_t low, high;             /* its partitions other than NULL; low > high if it has none */
    struct iceberg_entry *entries; /* NULL until they are read */
};

/* Encodes the metrics of a file's columns. */
void iceberg_manifest_add_metrics(const struct parquet_file *content, struct text *out);

/* The results of these point into the bytes and into the arena. Errors: ERR_CORRUPT, ERR_NO_MEMORY.
 * The first omits the manifests that have only removed files. */
enum err iceberg_manifest_parse_list(struct slice bytes, struct arena *arena,
                                     struct iceberg_manifest **out, size_t *out_count);
/* Sets manifest->entries. */
enum err iceberg_manifest_parse(struct slice bytes, struct iceberg_spec spec, struct arena *arena,
                                struct iceberg_manifest *manifest);
/* Returns the note that iceberg_manifest_add() was given, or null. */
struct slice iceberg_manifest_note(struct slice bytes);

/* These append objects of the metadata's current snapshot. The note may be empty. */
void iceberg_manifest_add(const struct iceberg_metadata *metadata,
                          const struct iceberg_manifest *manifest, struct slice note,
                          struct text *out);
void iceberg_manifest_add_list(const struct iceberg_metadata *metadata,
                               const struct iceberg_manifest *manifests, size_t count,
                               struct text *out);
/* Sets the bounds of a manifest that has been written with this size, and appends its record. */
void iceberg_manifest_describe(const struct iceberg_metadata *metadata,
                               struct iceberg_manifest *manifest, size_t size, struct text *out);
