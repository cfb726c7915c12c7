// The JSON of a table's metadata, and the names of its objects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <inttypes.h>

#include "lib/iceberg/iceberg.h"

#define ICEBERG_METADATA_NUMBER_MAX (INT64_C(1) << 60) /* so that sums cannot overflow */

/* Formats for a sequence number and an id, relative to the table. */
#define ICEBERG_METADATA_SEQUENCE "%010" PRId64 "-"
#define ICEBERG_METADATA_PAIR     ICEBERG_METADATA_SEQUENCE "%" PRId64
#define ICEBERG_METADATA_DATA     "data/" ICEBERG_METADATA_PAIR ".parquet"
#define ICEBERG_METADATA_MANIFEST "metadata/manifest-" ICEBERG_METADATA_PAIR ".avro"
#define ICEBERG_METADATA_LIST     "metadata/snap-" ICEBERG_METADATA_PAIR ".avro"

#define ICEBERG_METADATA_TYPE_SIZE 24

/* Errors: ERR_NO_MEMORY, and ERR_CORRUPT for anything that iceberg_metadata_add() cannot have
 * written. */
NODISCARD enum err iceberg_metadata_parse(struct slice json, struct arena *arena,
                                          struct iceberg_metadata *out);
void iceberg_metadata_add(const struct iceberg_metadata *metadata, struct text *out);
/* Appends a schema with the columns. */
void iceberg_metadata_add_schema(const struct iceberg_writer *writer, int64_t id, struct text *out);
/* Appends the JSON of the current snapshot, which has added the file. */
void iceberg_metadata_add_snapshot(const struct iceberg_metadata *metadata,
                                   const struct iceberg_file *file, struct text *out);
/* Writes a name such as "decimal(9, 2)". */
void iceberg_metadata_type(const struct parquet_column *column,
                           char out[ICEBERG_METADATA_TYPE_SIZE]);
