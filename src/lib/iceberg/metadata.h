// The JSON of a table's metadata, and the names of its objects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <inttypes.h>

#include "lib/iceberg/iceberg.h"

#define ICEBERG_METADATA_NUMBER_MAX (INT64_C(1) << 60) /* so that sums cannot overflow */

/* Formats for a sequence number and an id, relative to the table. */
#define ICEBERG_METADATA_SEQUENCE "%010" PRId64 "-"
#define ICEBERG_METADATA_PAIR     ICEBERG_METADATA_SEQUENCE "%" PRId64
#define ICEBERG_METADATA_LIST     "metadata/snap-" ICEBERG_METADATA_PAIR ".avro"
#define ICEBERG_METADATA_TRASH    "trash/"
#define ICEBERG_METADATA_MARKER   ICEBERG_METADATA_TRASH ICEBERG_METADATA_PAIR ".txt"
/* A manifest's name ends with a suffix below, or with "-INDEX" if the manifest is sealed. In a
 * plain table, it has no suffix. */
#define ICEBERG_METADATA_MANIFEST "metadata/manifest-" ICEBERG_METADATA_PAIR "%s.avro"
#define ICEBERG_METADATA_OPEN     "-open"
#define ICEBERG_METADATA_REMOVED  "-removed"

/* The field of a partition specification, for its unit's name and its column's id. */
#define ICEBERG_METADATA_FIELD         "leat_%s_%d"
#define ICEBERG_METADATA_FIELD_ID_BASE 999 /* plus the id of the specification */

#define ICEBERG_METADATA_TYPE_SIZE 24

enum iceberg_operation { ICEBERG_APPEND, ICEBERG_REPLACE, ICEBERG_DELETE };

/* The change that a snapshot makes. */
struct iceberg_summary {
    enum iceberg_operation operation;
    struct {
        int64_t file_count, row_count, size;
    } added, removed;
};

/* Errors: ERR_NO_MEMORY, and ERR_CORRUPT for anything that iceberg_metadata_add() cannot have
 * written. */
enum err iceberg_metadata_parse(struct slice json, struct arena *arena,
                                struct iceberg_metadata *out);
void iceberg_metadata_add(const struct iceberg_metadata *metadata, struct text *out);
/* Appends a schema with the columns. */
void iceberg_metadata_add_schema(const struct iceberg_writer *writer, int64_t id, struct text *out);
/* Appends the JSON of the current snapshot. */
void iceberg_metadata_add_snapshot(const struct iceberg_metadata *metadata,
                                   const struct iceberg_summary *summary, struct text *out);
/* Appends the array of the fields of a partition specification. */
void iceberg_metadata_add_spec(struct iceberg_spec spec, int64_t id, struct text *out);
const char *iceberg_metadata_unit(enum iceberg_unit unit);
/* Writes a name such as "decimal(9, 2)". */
void iceberg_metadata_type(const struct parquet_column *column,
                           char out[ICEBERG_METADATA_TYPE_SIZE]);
