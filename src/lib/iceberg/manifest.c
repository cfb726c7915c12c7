// Writes manifests and manifest lists, and copies their earlier entries.
// SPDX-License-Identifier: Apache-2.0
//
// Both are uncompressed Avro container files: "Obj\1", a map of metadata with the schema, and a
// marker of 16 bytes; then blocks of a count, a size, the records, and the marker. Numbers are
// zigzag varints. Each block has exactly one record, so entries can be copied without being
// decoded. An entry of a manifest begins with its status, and names its snapshot and sequence
// number instead of inheriting them, so only that byte changes when it is copied.
#include "lib/iceberg/manifest.h"

#include <stdio.h>

#include "lib/base/varint.h"

#define MAGIC               "Obj\1"
#define MARKER              "leat.iceberg.v2\n"
#define METRICS_COLUMNS_MAX 100 /* later columns have none, as in Iceberg's own library */

enum status { STATUS_EXISTING, STATUS_ADDED };

#define FIELD(id, name, type) "{\"name\":\"" name "\",\"type\":" type ",\"field-id\":" #id "}"
#define OPTIONAL(id, name, type)                                                                   \
    "{\"name\":\"" name "\",\"type\":[\"null\"," type "],\"default\":null,\"field-id\":" #id "}"
#define RECORD(name, fields) "{\"type\":\"record\",\"name\":\"" name "\",\"fields\":[" fields "]}"
#define MAP(key, value, type)                                                                      \
    "{\"type\":\"array\",\"logicalType\":\"map\",\"items\":" RECORD(                               \
        "k" #key "_v" #value, FIELD(key, "key", INT) "," FIELD(value, "value", type)) "}"
#define INT    "\"int\""
#define LONG   "\"long\""
#define STRING "\"string\""
#define BYTES  "\"bytes\""

/* clang-format off */
static const char entry_schema[] = RECORD("manifest_entry",
    FIELD(0, "status", INT) ","
    OPTIONAL(1, "snapshot_id", LONG) ","
    OPTIONAL(3, "sequence_number", LONG) ","
    OPTIONAL(4, "file_sequence_number", LONG) ","
    FIELD(2, "data_file", RECORD("r2",
        FIELD(134, "content", INT) ","
        FIELD(100, "file_path", STRING) ","
        FIELD(101, "file_format", STRING) ","
        FIELD(102, "partition", RECORD("r102", "")) ","
        FIELD(103, "record_count", LONG) ","
        FIELD(104, "file_size_in_bytes", LONG) ","
        OPTIONAL(108, "column_sizes", MAP(117, 118, LONG)) ","
        OPTIONAL(109, "value_counts", MAP(119, 120, LONG)) ","
        OPTIONAL(110, "null_value_counts", MAP(121, 122, LONG)) ","
        OPTIONAL(125, "lower_bounds", MAP(126, 127, BYTES)) ","
        OPTIONAL(128, "upper_bounds", MAP(129, 130, BYTES)))));

static const char list_schema[] = RECORD("manifest_file",
    FIELD(500, "manifest_path", STRING) ","
    FIELD(501, "manifest_length", LONG) ","
    FIELD(502, "partition_spec_id", INT) ","
    FIELD(517, "content", INT) ","
    FIELD(515, "sequence_number", LONG) ","
    FIELD(516, "min_sequence_number", LONG) ","
    FIELD(503, "added_snapshot_id", LONG) ","
    FIELD(504, "added_files_count", INT) ","
    FIELD(505, "existing_files_count", INT) ","
    FIELD(506, "deleted_files_count", INT) ","
    FIELD(512, "added_rows_count", LONG) ","
    FIELD(513, "existing_rows_count", LONG) ","
    FIELD(514, "deleted_rows_count", LONG) ","
    OPTIONAL(507, "partitions", "{\"type\":\"array\",\"element-id\":508,\"items\":" RECORD("r508",
        FIELD(509, "contains_null", "\"boolean\"") ","
        OPTIONAL(518, "contains_nan", "\"boolean\"") ","
        OPTIONAL(510, "lower_bound", BYTES) ","
        OPTIONAL(511, "upper_bound", BYTES)) "}"));
/* clang-format on */

/* --- Avro ------------------------------------------------------------------------------------- */

#define PRESENT 1 /* the branch of an optional field */

static void numbers_add(struct text *out, const int64_t *numbers, size_t count)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    for (size_t i = 0; i < count; i++)
        text_add(out, slice_make(bytes, varint_i64_put(bytes, numbers[i])));
}

static void number_add(struct text *out, int64_t number)
{
    numbers_add(out, &number, 1);
}

static void bytes_add(struct text *out, struct slice bytes)
{
    number_add(out, (int64_t)bytes.size);
    text_add(out, bytes);
}

static void text_move(struct text *out, struct text *take_text)
{
    bytes_add(out, text_slice(take_text));
    out->failed |= take_text->failed;
    text_deinit(take_text);
}

/* Adds a block with one entry to the map of the header. */
static void pair_add(struct text *out, const char *key, struct slice value)
{
    number_add(out, 1);
    bytes_add(out, slice_text(key));
    bytes_add(out, value);
}

static void number_pair_add(struct text *out, const char *key, int64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRId64, number);
    pair_add(out, key, slice_text(text));
}

static void header_begin(struct text *out, const char *schema)
{
    text_add_text(out, MAGIC);
    pair_add(out, "avro.schema", slice_text(schema));
    pair_add(out, "avro.codec", SLICE_LITERAL("null"));
    pair_add(out, "format-version", SLICE_LITERAL("2"));
}

static void header_end(struct text *out)
{
    number_add(out, 0);
    text_add_text(out, MARKER);
}

static enum err block_add(struct text *out, struct text *take_record)
{
    number_add(out, 1);
    text_move(out, take_record);
    text_add_text(out, MARKER);
    return out->failed ? ERR_NO_MEMORY : ERR_OK;
}

static bool literal_take(struct slice *rest, struct slice literal)
{
    if (rest->size < literal.size || memcmp(rest->data, literal.data, literal.size) != 0)
        return false;
    *rest = slice_make(rest->data + literal.size, rest->size - literal.size);
    return true;
}

static bool one_take(struct slice *rest)
{
    return literal_take(rest, SLICE_LITERAL("\2"));
}

static bool bytes_take(struct slice *rest, struct slice *out)
{
    int64_t size = 0;
    size_t head_size = varint_i64_get(rest->data, rest->size, &size);
    if (head_size == 0 || size < 0 || (uint64_t)size > rest->size - head_size)
        return false;
    *out = slice_make(rest->data + head_size, (size_t)size);
    *rest = slice_make(out->data + out->size, rest->size - head_size - out->size);
    return true;
}

/* Records of another schema cannot be copied. */
static bool header_take(struct slice *rest, const char *schema)
{
    struct slice key, value;
    if (!literal_take(rest, SLICE_LITERAL(MAGIC)))
        return false;
    while (one_take(rest))
        if (!bytes_take(rest, &key) || !bytes_take(rest, &value) ||
            (slice_equal_text(key, "avro.schema") && !slice_equal_text(value, schema)))
            return false;
    return literal_take(rest, SLICE_LITERAL("\0" MARKER));
}

static bool block_take(struct slice *rest, struct slice *out_record)
{
    return one_take(rest) && bytes_take(rest, out_record) && out_record->size > 0 &&
           literal_take(rest, SLICE_LITERAL(MARKER));
}

/* --- manifests -------------------------------------------------------------------------------- */

enum metric { METRIC_SIZES, METRIC_VALUES, METRIC_NULLS, METRIC_LOW, METRIC_HIGH, METRIC_COUNT };

static void metric_add(const struct parquet_file *content, enum metric metric, struct text *out)
{
    size_t column_count = MIN(content->column_count, (size_t)METRICS_COLUMNS_MAX);
    int64_t count = 0;
    for (size_t i = 0; i < column_count; i++)
        count += metric < METRIC_LOW || content->statistics[i].has_bounds;
    number_add(out, PRESENT);
    if (count > 0)
        number_add(out, count);
    for (size_t i = 0; i < column_count; i++) {
        const struct parquet_statistics *statistics = &content->statistics[i];
        uint8_t bound[8];
        if (metric >= METRIC_LOW && !statistics->has_bounds)
            continue;
        number_add(out, content->columns[i].id);
        le64_put(bound, (uint64_t)(metric == METRIC_LOW ? statistics->low : statistics->high));
        if (metric >= METRIC_LOW)
            bytes_add(out, slice_make(bound, content->columns[i].type == PARQUET_DATE ? 4 : 8));
        else if (metric == METRIC_SIZES)
            number_add(out, statistics->size);
        else
            number_add(out, metric == METRIC_NULLS ? statistics->null_count : content->row_count);
    }
    number_add(out, 0);
}

void iceberg_manifest_add_metrics(const struct parquet_file *content, struct text *out)
{
    for (enum metric metric = METRIC_SIZES; metric < METRIC_COUNT; metric++)
        metric_add(content, metric, out);
}

static int64_t snapshot_id(const struct iceberg_manifest_change *change)
{
    return change->metadata->snapshots[change->metadata->snapshot_count - 1].id;
}

/* Returns the number of files before the new one in its manifest. */
static int64_t existing_count(const struct iceberg_manifest_change *change)
{
    return (change->file->sequence - 1) % ICEBERG_MANIFEST_FILES;
}

static enum err entry_add(const struct iceberg_manifest_change *change, struct text *out)
{
    const struct iceberg_file *file = change->file;
    const int64_t content_data = 0;
    const int64_t head[] = {STATUS_ADDED,   PRESENT, snapshot_id(change), PRESENT,
                            file->sequence, PRESENT, file->sequence,      content_data};
    struct text entry = {0}, path = {0};
    text_add(&path, change->metadata->location);
    text_add_format(&path, "/" ICEBERG_METADATA_DATA, file->sequence, file->id);
    numbers_add(&entry, head, COUNT_OF(head));
    text_move(&entry, &path);
    bytes_add(&entry, SLICE_LITERAL("PARQUET"));
    number_add(&entry, file->row_count);
    number_add(&entry, file->size);
    text_add(&entry, text_slice(&file->metrics));
    return block_add(out, &entry);
}

enum err iceberg_manifest_add(const struct iceberg_manifest_change *change, struct slice previous,
                              struct text *out)
{
    int64_t count = existing_count(change);
    header_begin(out, entry_schema);
    pair_add(out, "schema", change->metadata->schema);
    number_pair_add(out, "schema-id", change->metadata->schema_id);
    pair_add(out, "partition-spec", SLICE_LITERAL("[]"));
    number_pair_add(out, "partition-spec-id", 0);
    pair_add(out, "content", SLICE_LITERAL("data"));
    header_end(out);
    if (count > 0 && !header_take(&previous, entry_schema))
        return ERR_CORRUPT;
    for (int64_t i = 0; i < count; i++) {
        struct slice record;
        struct text entry = {0};
        if (!block_take(&previous, &record))
            return ERR_CORRUPT;
        number_add(&entry, STATUS_EXISTING);
        text_add(&entry, slice_make(record.data + 1, record.size - 1));
        if (block_add(out, &entry))
            return ERR_NO_MEMORY;
    }
    return count > 0 && previous.size > 0 ? ERR_CORRUPT : entry_add(change, out);
}

/* --- manifest lists --------------------------------------------------------------------------- */

static enum err list_entry_add(const struct iceberg_manifest_change *change, struct text *out)
{
    const struct iceberg_file *file = change->file;
    const int64_t files[] = {1, existing_count(change), 0}; /* added, existing and deleted */
    const int64_t rows[] = {file->row_count, change->metadata->manifest_row_count - file->row_count,
                            0};
    const int64_t no_partitions[] = {PRESENT, 0};
    struct text entry = {0}, path = {0};
    text_add(&path, change->metadata->location);
    text_add_format(&path, "/" ICEBERG_METADATA_MANIFEST, file->sequence, snapshot_id(change));
    text_move(&entry, &path);
    number_add(&entry, (int64_t)change->manifest_size);
    number_add(&entry, 0); /* the partition spec */
    number_add(&entry, 0); /* data, not deletions */
    number_add(&entry, file->sequence);
    number_add(&entry, file->sequence - existing_count(change));
    number_add(&entry, snapshot_id(change));
    numbers_add(&entry, files, COUNT_OF(files));
    numbers_add(&entry, rows, COUNT_OF(rows));
    numbers_add(&entry, no_partitions, COUNT_OF(no_partitions));
    return block_add(out, &entry);
}

enum err iceberg_manifest_add_list(const struct iceberg_manifest_change *change,
                                   struct slice previous, struct text *out)
{
    int64_t sequence = change->file->sequence;
    struct slice record;
    header_begin(out, list_schema);
    number_pair_add(out, "snapshot-id", snapshot_id(change));
    number_pair_add(out, "sequence-number", sequence);
    header_end(out);
    if (sequence == 1)
        return list_entry_add(change, out);
    if (!header_take(&previous, list_schema))
        return ERR_CORRUPT;
    const uint8_t *full = previous.data;
    for (int64_t i = 0; i < (sequence - 1) / ICEBERG_MANIFEST_FILES; i++)
        if (!block_take(&previous, &record))
            return ERR_CORRUPT;
    text_add(out, slice_make(full, (size_t)(previous.data - full)));
    if ((existing_count(change) > 0 && !block_take(&previous, &record)) || previous.size > 0)
        return ERR_CORRUPT;
    return list_entry_add(change, out);
}
