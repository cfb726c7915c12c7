// An Iceberg table in a bucket.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/budget.h"
#include "lib/base/log.h"
#include "lib/base/uuid.h"
#include "lib/os/os.h"
#include "lib/parquet/parquet.h"
#include "lib/s3/s3.h"

#define ICEBERG_NAMESPACE      "default"
#define ICEBERG_DIRECTORY      "tables/" ICEBERG_NAMESPACE "/"
#define ICEBERG_NAME_SIZE_MAX  255
#define ICEBERG_NEVER          INT64_MAX
#define ICEBERG_SPECS_MAX      32
#define ICEBERG_PARTITION_NULL INT64_MIN /* also that of a file without a partition */

enum iceberg_unit { ICEBERG_UNPARTITIONED, ICEBERG_HOUR, ICEBERG_DAY, ICEBERG_MONTH };

/* A partition specification. A partition is a number of units since 1970, in UTC. */
struct iceberg_spec {
    enum iceberg_unit unit;
    int32_t column_id;
};

struct iceberg_snapshot {
    struct slice json;
    int64_t id;
    int64_t sequence;
    int64_t time_ms;
    bool is_append; /* any other snapshot removes files */
};

/* One version of a table. Its slices point into its JSON or into an arena. */
struct iceberg_metadata {
    struct slice uuid;
    struct slice location;
    int64_t sequence; /* of the current snapshot */
    int64_t updated_ms;
    int64_t column_id_last;
    int64_t schema_id;
    struct slice schemas; /* JSON, without the brackets of the array */
    struct slice schema;  /* the last of them, which is the current one */
    const struct json_node *fields;
    struct iceberg_spec specs[ICEBERG_SPECS_MAX]; /* by id; the first is unpartitioned */
    int64_t spec_count;
    int64_t spec_id;
    struct uuid writer;
    struct slice cluster_id; /* of the writer; empty if version 0.4 has written this version */
    int64_t serial;
    struct iceberg_snapshot
        *snapshots; /* the current one is the last; there is room for one more */
    size_t snapshot_count;
    size_t omitted_count; /* of the oldest snapshots, which are written only to the log */
    /* The writer's progress: the last files that were appended. */
    struct uuid file_writer;
    int64_t file_number;
    int64_t file_id;
    int64_t merged_count; /* of the oldest manifests, whose files are merged no further */
    /* from the summary of the current snapshot */
    int64_t file_count;
    int64_t row_count;
    int64_t size;
    bool is_plain; /* each snapshot has added one file without a partition, as in version 0.4 */
    int64_t manifest_row_count; /* in the newest manifest of a plain table */
};

/* The caller sets the first six members and zeroes the others. */
struct iceberg_table {
    struct s3_client *client;
    struct os *os;
    struct budget *budget;
    struct logger *logger; /* may be NULL */
    const char *url;       /* as in struct s3_options */
    const char *name;      /* a part of a key; it has no slash */
    struct diag diag;      /* describes the last error */
    /* The wall times at which iceberg_tidy() has work. Like diag, they outlast iceberg_deinit(). */
    int64_t change_ms;
    int64_t trash_ms;
    int64_t version; /* 0: the table does not exist */
    struct text json;
    struct iceberg_metadata metadata;
    struct arena arena;
    size_t charged_size;
};
void iceberg_deinit(struct iceberg_table *table);

/* The functions below return the errors of s3.h, which may be transient, and these:
 *   ERR_CORRUPT: an object is missing or damaged, or another program has written it.
 *   ERR_FENCED: another writer owns the table, or it has files that the writer does not know.
 *   ERR_UNSUPPORTED: a column has another type in the table, or its partitioning is impossible. */

/* Reads the highest version. If the table has no objects, it succeeds with version 0. */
enum err iceberg_load(struct iceberg_table *table);
/* Appends the URL of the loaded version. */
void iceberg_add_location(const struct iceberg_table *table, struct text *out);
/* Appends the JSON of the loaded version without its earlier snapshots. */
void iceberg_add_current(const struct iceberg_table *table, struct text *out);
/* Gives the columns the ids that they have in the loaded version, or new ones. */
enum err iceberg_assign(struct iceberg_table *table, struct parquet_column *columns, size_t count);

/* A data file in the bucket. The files of one commit differ only from the index on. */
struct iceberg_file {
    int64_t number; /* counts the commits that append files, from 1 */
    int64_t id;
    int64_t spec_id;
    int64_t merge_sequence; /* of the snapshot that adds a merged file; otherwise 0 */
    size_t index;
    int64_t partition;
    int64_t row_count;
    int64_t size;
    struct text metrics; /* of its columns, encoded as in a manifest */
};
/* Returns a random id for the files of a commit. */
int64_t iceberg_new_id(const struct iceberg_table *table);
/* Uploads the file, which only iceberg_settle() makes part of the table, and sets its members from
 * row_count on. The table need not be loaded. */
enum err iceberg_upload(struct iceberg_table *table, const struct parquet_file *content,
                        struct iceberg_file *file);

struct iceberg_writer {
    struct uuid id;
    int64_t serial; /* greater for each later writer, and whenever the columns change */
    struct slice cluster_id;
    bool adopts; /* it may take over a table of another cluster */
    struct parquet_column *columns;
    size_t column_count;
    enum iceberg_unit unit;
    size_t time_index; /* the column of the partitions, a timestamp or, unless by hours, a date */
    int64_t retention_ms;      /* after the end of a partition; 0: forever */
    size_t snapshot_count_max; /* of the snapshots that append files */
    size_t file_size_max;      /* of a merged file */
    size_t group_size_max;     /* see parquet_new() */
    /* The last files that the writer has durably chosen for their number, or NULL. */
    const struct iceberg_file *last;
    size_t last_count;
};
/* Returns true if the loaded version belongs to another writer in another cluster. */
bool iceberg_is_foreign(const struct iceberg_table *table, const struct iceberg_writer *writer);
/* Returns the partition for a value of the column time_index. */
int64_t iceberg_partition(const struct iceberg_writer *writer, const struct parquet_value *value);
/* Returns the id of the writer's partition specification in the loaded version, or the next one.
 * The writer's columns have their ids. */
enum err iceberg_assign_spec(struct iceberg_table *table, const struct iceberg_writer *writer,
                             int64_t *out_id);
/* Sets whether the loaded version has rows that the writer's retention would never remove. */
enum err iceberg_partition_find_permanent(struct iceberg_table *table,
                                          const struct iceberg_writer *writer, bool *out);
/* Creates the table if necessary, appends the last files if the table lacks them, applies the
 * writer's columns and partitioning, sets the columns' ids, and deletes expired metadata. It is
 * idempotent. */
enum err iceberg_settle(struct iceberg_table *table, const struct iceberg_writer *writer);
/* Does a bounded part of the work that is due in a table that the writer has settled: it merges
 * files, expires partitions and snapshots, and empties the trash. No row depends on it, so any
 * error may be ignored. */
enum err iceberg_tidy(struct iceberg_table *table, const struct iceberg_writer *writer);
