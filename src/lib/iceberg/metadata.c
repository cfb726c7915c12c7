// Reads and writes vN.metadata.json.
// SPDX-License-Identifier: Apache-2.0
//
// The format is that of Iceberg's specification. The properties leat.cluster, leat.writer and
// leat.serial name the writer that may change the table. Its progress is in leat.file-writer,
// leat.file-number and leat.file, and that of merging in leat.merged-manifests. A snapshot's
// summary has leat.writer.
//
// Version 0.4 drops the cluster and the progress from the properties. It reads the progress from
// the summary: leat.file, and the rows of the newest manifest in leat.manifest-records. Only a
// plain table has these two, so that version takes any other for the work of another program, and
// leaves it unchanged.
#include "lib/iceberg/metadata.h"

#include <stdio.h>

#include "lib/json/json.h"

#define FORMAT_VERSION 2
#define COLUMN_ID_MAX  (1 << 30)

const char *iceberg_metadata_unit(enum iceberg_unit unit)
{
    static const char *const names[] = {"", "hour", "day", "month"};
    return names[unit];
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool is_in_range(int64_t number)
{
    return number >= 0 && number <= ICEBERG_METADATA_NUMBER_MAX;
}

static bool number_get(const struct json_node *object, const char *key, int64_t *out)
{
    return json_to_int(json_get(object, key), out) && is_in_range(*out);
}

/* Properties and summaries have only strings. */
static bool quoted_get(const struct json_node *object, const char *key, int64_t *out)
{
    return text_parse_i64(json_get_string(object, key), out) && is_in_range(*out);
}

/* Takes the text of the next element. The reader has passed the opening bracket. */
static struct slice element_next(struct json_reader *reader)
{
    struct json_token token;
    return json_next(reader, &token) && token.kind == JSON_OBJECT && !json_skip(reader, &token)
               ? token.source
               : SLICE_NULL;
}

static bool array_open(struct slice json, const char *key, struct json_reader *out)
{
    struct json_token token;
    if (!json_find(json, key, &token) || token.kind != JSON_ARRAY)
        return false;
    json_reader_init(out, token.source);
    return json_next(out, &token);
}

static bool schemas_read(struct slice json, const struct json_node *schemas,
                         struct iceberg_metadata *out)
{
    struct json_reader reader;
    const struct json_node *last = NULL;
    if (!json_is(schemas, JSON_ARRAY) || !array_open(json, "schemas", &reader))
        return false;
    out->schemas = slice_make(reader.input.data + 1, reader.input.size - 2);
    for (const struct json_node *schema = schemas->first; schema; schema = schema->next) {
        last = schema;
        out->schema = element_next(&reader);
    }
    int64_t id;
    out->fields = json_get(last, "fields");
    if (!out->schema.data || !number_get(last, "schema-id", &id) || id != out->schema_id ||
        !json_is(out->fields, JSON_ARRAY))
        return false;
    for (const struct json_node *field = out->fields->first; field; field = field->next)
        if (!number_get(field, "id", &id) || id > out->column_id_last ||
            !json_get_string(field, "name").data || !json_get_string(field, "type").data)
            return false;
    return true;
}

static bool specs_read(const struct json_node *specs, struct iceberg_metadata *out)
{
    if (!json_is(specs, JSON_ARRAY) || specs->count > ICEBERG_SPECS_MAX)
        return false;
    for (const struct json_node *node = specs->first; node; node = node->next, out->spec_count++) {
        const struct json_node *fields = json_get(node, "fields");
        struct iceberg_spec *spec = &out->specs[out->spec_count];
        int64_t id;
        if (!number_get(node, "spec-id", &id) || id != out->spec_count ||
            !json_is(fields, JSON_ARRAY) || fields->count != (out->spec_count > 0))
            return false;
        if (out->spec_count == 0)
            continue;
        for (enum iceberg_unit unit = ICEBERG_HOUR; unit <= ICEBERG_MONTH; unit++)
            if (slice_equal_text(json_get_string(fields->first, "transform"),
                                 iceberg_metadata_unit(unit)))
                spec->unit = unit;
        if (!spec->unit || !number_get(fields->first, "source-id", &id) || id > out->column_id_last)
            return false;
        spec->column_id = (int32_t)id;
    }
    return out->spec_id < out->spec_count;
}

static bool progress_read(const struct json_node *properties, const struct json_node *summary,
                          struct iceberg_metadata *out)
{
    out->is_plain = quoted_get(summary, "leat.manifest-records", &out->manifest_row_count);
    if (json_get(properties, "leat.file-number"))
        return uuid_from_text(json_get_string(properties, "leat.file-writer"), &out->file_writer) &&
               quoted_get(properties, "leat.file-number", &out->file_number) &&
               quoted_get(properties, "leat.file", &out->file_id) &&
               quoted_get(properties, "leat.merged-manifests", &out->merged_count);
    out->file_number = out->sequence;
    return out->is_plain && quoted_get(summary, "leat.file", &out->file_id);
}

static bool snapshots_read(struct slice json, const struct json_node *root,
                           struct iceberg_metadata *out)
{
    const struct json_node *snapshots = json_get(root, "snapshots");
    struct json_reader reader;
    const struct json_node *summary = NULL;
    if (!array_open(json, "snapshots", &reader) || snapshots->count > out->sequence)
        return false;
    for (const struct json_node *node = snapshots->first; node; node = node->next) {
        struct iceberg_snapshot *snapshot = &out->snapshots[out->snapshot_count++];
        snapshot->json = element_next(&reader);
        summary = json_get(node, "summary");
        snapshot->is_append = slice_equal_text(json_get_string(summary, "operation"), "append");
        if (!snapshot->json.data || !number_get(node, "snapshot-id", &snapshot->id) ||
            !number_get(node, "timestamp-ms", &snapshot->time_ms) ||
            !number_get(node, "sequence-number", &snapshot->sequence) ||
            snapshot->sequence != out->sequence - (int64_t)(snapshots->count - out->snapshot_count))
            return false;
    }
    return out->sequence == 0 ||
           (uuid_from_text(json_get_string(summary, "leat.writer"), &out->file_writer) &&
            quoted_get(summary, "total-data-files", &out->file_count) &&
            quoted_get(summary, "total-records", &out->row_count) &&
            quoted_get(summary, "total-files-size", &out->size) &&
            progress_read(json_get(root, "properties"), summary, out));
}

enum err iceberg_metadata_parse(struct slice json, struct arena *arena,
                                struct iceberg_metadata *out)
{
    struct json_node *root;
    enum err err = json_parse(json, JSON_TREE_VERBATIM, arena, &root);
    if (err)
        return err == ERR_INVALID ? ERR_CORRUPT : err;
    const struct json_node *properties = json_get(root, "properties");
    const struct json_node *snapshots = json_get(root, "snapshots");
    if (json_get_int(root, "format-version") != FORMAT_VERSION || !json_is(snapshots, JSON_ARRAY))
        return ERR_CORRUPT;
    struct iceberg_metadata metadata = {
        .uuid = json_get_string(root, "table-uuid"),
        .cluster_id = json_get_string(properties, "leat.cluster"),
        .is_plain = true,
        .location = json_get_string(root, "location"),
        .snapshots = arena_alloc_array(arena, snapshots->count + 1ul, sizeof(*metadata.snapshots))};
    if (!metadata.snapshots)
        return ERR_NO_MEMORY;
    if (!metadata.uuid.data || !metadata.location.data ||
        !number_get(root, "last-sequence-number", &metadata.sequence) ||
        !number_get(root, "last-updated-ms", &metadata.updated_ms) ||
        !number_get(root, "last-column-id", &metadata.column_id_last) ||
        metadata.column_id_last > COLUMN_ID_MAX ||
        !number_get(root, "current-schema-id", &metadata.schema_id) ||
        !uuid_from_text(json_get_string(properties, "leat.writer"), &metadata.writer) ||
        !quoted_get(properties, "leat.serial", &metadata.serial) ||
        !schemas_read(json, json_get(root, "schemas"), &metadata) ||
        !number_get(root, "default-spec-id", &metadata.spec_id) ||
        !specs_read(json_get(root, "partition-specs"), &metadata) ||
        !snapshots_read(json, root, &metadata))
        return ERR_CORRUPT;
    if (metadata.sequence > 0 && json_get_int(root, "current-snapshot-id") !=
                                     metadata.snapshots[metadata.snapshot_count - 1].id)
        return ERR_CORRUPT;
    *out = metadata;
    return ERR_OK;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void quoted_add(struct json_writer *w, const char *key, int64_t number)
{
    JSON_FORMAT(w, key, "\"%" PRId64 "\"", number);
}

static void writer_add(struct json_writer *w, const char *key, const struct uuid *writer)
{
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(writer, text);
    json_text(w, key, text);
}

void iceberg_metadata_type(const struct parquet_column *column,
                           char out[ICEBERG_METADATA_TYPE_SIZE])
{
    static const char *const names[] = {
        [PARQUET_BOOLEAN] = "boolean", [PARQUET_LONG] = "long",
        [PARQUET_DOUBLE] = "double",   [PARQUET_STRING] = "string",
        [PARQUET_BINARY] = "binary",   [PARQUET_TIMESTAMP] = "timestamptz",
        [PARQUET_DATE] = "date"};
    if (column->type == PARQUET_DECIMAL)
        (void)snprintf(out, ICEBERG_METADATA_TYPE_SIZE, "decimal(%d, %d)", column->precision,
                       column->scale);
    else
        (void)snprintf(out, ICEBERG_METADATA_TYPE_SIZE, "%s", names[column->type]);
}

void iceberg_metadata_add_schema(const struct iceberg_writer *writer, int64_t id, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    char type[ICEBERG_METADATA_TYPE_SIZE];
    json_object(w, NULL);
    json_text(w, "type", "struct");
    json_int(w, "schema-id", id);
    json_array(w, "fields");
    for (size_t i = 0; i < writer->column_count; i++) {
        iceberg_metadata_type(&writer->columns[i], type);
        json_object(w, NULL);
        json_int(w, "id", writer->columns[i].id);
        json_string(w, "name", writer->columns[i].name);
        json_bool(w, "required", false);
        json_text(w, "type", type);
        json_end(w);
    }
    json_end(w);
    json_end(w);
}

void iceberg_metadata_add_spec(struct iceberg_spec spec, int64_t id, struct text *out)
{
    const char *unit = iceberg_metadata_unit(spec.unit);
    text_add_text(out, "[");
    if (spec.unit)
        text_add_format(out,
                        "{\"name\":\"" ICEBERG_METADATA_FIELD "\",\"transform\":\"%s\","
                        "\"source-id\":%d,\"field-id\":%" PRId64 "}",
                        unit, spec.column_id, unit, spec.column_id,
                        ICEBERG_METADATA_FIELD_ID_BASE + id);
    text_add_text(out, "]");
}

void iceberg_metadata_add_snapshot(const struct iceberg_metadata *metadata,
                                   const struct iceberg_summary *summary, struct text *out)
{
    static const char *const operations[] = {"append", "replace", "delete"};
    const struct iceberg_snapshot *snapshot = &metadata->snapshots[metadata->snapshot_count - 1];
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    struct text list = {0};
    text_add(&list, metadata->location);
    text_add_format(&list, "/" ICEBERG_METADATA_LIST, snapshot->sequence, snapshot->id);
    json_object(w, NULL);
    json_int(w, "sequence-number", snapshot->sequence);
    json_int(w, "snapshot-id", snapshot->id);
    if (metadata->snapshot_count > 1)
        json_int(w, "parent-snapshot-id", snapshot[-1].id);
    json_int(w, "timestamp-ms", snapshot->time_ms);
    json_string(w, "manifest-list", text_slice(&list));
    json_int(w, "schema-id", metadata->schema_id);
    json_object(w, "summary");
    json_text(w, "operation", operations[summary->operation]);
    if (summary->added.file_count > 0) {
        quoted_add(w, "added-data-files", summary->added.file_count);
        quoted_add(w, "added-records", summary->added.row_count);
        quoted_add(w, "added-files-size", summary->added.size);
    }
    if (summary->removed.file_count > 0) {
        quoted_add(w, "deleted-data-files", summary->removed.file_count);
        quoted_add(w, "deleted-records", summary->removed.row_count);
        quoted_add(w, "removed-files-size", summary->removed.size);
    }
    quoted_add(w, "total-data-files", metadata->file_count);
    quoted_add(w, "total-records", metadata->row_count);
    quoted_add(w, "total-files-size", metadata->size);
    quoted_add(w, "total-delete-files", 0);
    quoted_add(w, "total-position-deletes", 0);
    quoted_add(w, "total-equality-deletes", 0);
    writer_add(w, "leat.writer", &metadata->writer);
    if (metadata->is_plain) {
        quoted_add(w, "leat.file", metadata->file_id);
        quoted_add(w, "leat.manifest-records", metadata->manifest_row_count);
    }
    json_end(w);
    json_end(w);
    out->failed |= list.failed;
    text_deinit(&list);
}

static void history_add(struct json_writer *w, const struct iceberg_metadata *metadata)
{
    json_array(w, "snapshots");
    for (size_t i = metadata->omitted_count; i < metadata->snapshot_count; i++)
        json_raw(w, NULL, metadata->snapshots[i].json);
    json_end(w);
    json_array(w, "snapshot-log");
    for (size_t i = 0; i < metadata->snapshot_count; i++) {
        json_object(w, NULL);
        json_int(w, "timestamp-ms", metadata->snapshots[i].time_ms);
        json_int(w, "snapshot-id", metadata->snapshots[i].id);
        json_end(w);
    }
    json_end(w);
    if (metadata->snapshot_count == 0)
        return;
    int64_t id = metadata->snapshots[metadata->snapshot_count - 1].id;
    json_int(w, "current-snapshot-id", id);
    JSON_FORMAT(w, "refs", "{\"main\":{\"snapshot-id\":%" PRId64 ",\"type\":\"branch\"}}", id);
}

void iceberg_metadata_add(const struct iceberg_metadata *metadata, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_int(w, "format-version", FORMAT_VERSION);
    json_string(w, "table-uuid", metadata->uuid);
    json_string(w, "location", metadata->location);
    json_int(w, "last-sequence-number", metadata->sequence);
    json_int(w, "last-updated-ms", metadata->updated_ms);
    json_int(w, "last-column-id", metadata->column_id_last);
    json_int(w, "current-schema-id", metadata->schema_id);
    json_array(w, "schemas");
    json_raw(w, NULL, metadata->schemas);
    json_end(w);
    json_int(w, "default-spec-id", metadata->spec_id);
    json_array(w, "partition-specs");
    for (int64_t id = 0; id < metadata->spec_count; id++) {
        json_object(w, NULL);
        json_int(w, "spec-id", id);
        json_key(w, "fields");
        iceberg_metadata_add_spec(metadata->specs[id], id, out);
        json_end(w);
    }
    json_end(w);
    json_int(w, "last-partition-id", ICEBERG_METADATA_FIELD_ID_BASE + metadata->spec_count - 1);
    json_int(w, "default-sort-order-id", 0);
    json_raw(w, "sort-orders", SLICE_LITERAL("[{\"order-id\":0,\"fields\":[]}]"));
    json_object(w, "properties");
    if (metadata->cluster_id.size > 0)
        json_string(w, "leat.cluster", metadata->cluster_id);
    writer_add(w, "leat.writer", &metadata->writer);
    quoted_add(w, "leat.serial", metadata->serial);
    if (metadata->sequence > 0) {
        writer_add(w, "leat.file-writer", &metadata->file_writer);
        quoted_add(w, "leat.file-number", metadata->file_number);
        quoted_add(w, "leat.file", metadata->file_id);
        quoted_add(w, "leat.merged-manifests", metadata->merged_count);
    }
    json_end(w);
    history_add(w, metadata);
    json_end(w);
}
