// Appends files to a table, changes its schema and tidies it, in commits that may be repeated.
// SPDX-License-Identifier: Apache-2.0
#include <strings.h>

#include "lib/base/hex.h"
#include "lib/base/point.h"
#include "lib/iceberg/merge.h"
#include "lib/iceberg/partition.h"
#include "lib/iceberg/trash.h"
#include "lib/json/json.h"

#define ROUNDS_MAX 8

void iceberg_add_current(const struct iceberg_table *table, struct text *out)
{
    struct iceberg_metadata metadata = table->metadata;
    metadata.omitted_count = metadata.snapshot_count - (metadata.snapshot_count > 0);
    iceberg_metadata_add(&metadata, out);
}

enum err iceberg_upload(struct iceberg_table *table, const struct parquet_file *content,
                        struct iceberg_file *file)
{
    file->row_count = content->row_count;
    file->size = (int64_t)content->bytes.size;
    text_clear(&file->metrics);
    iceberg_manifest_add_metrics(content, &file->metrics);
    if (file->metrics.failed)
        return iceberg_table_no_memory(table);
    return iceberg_table_put(table, iceberg_table_file_key(table, file).text, content->bytes);
}

/* --- snapshots -------------------------------------------------------------------------------- */

static int64_t expiry_due_ms(const struct iceberg_change *change,
                             const struct iceberg_writer *writer)
{
    int64_t partition_ms = iceberg_partition_expiry_ms(change, writer);
    int64_t snapshot_ms = iceberg_trash_expiry_ms(&change->next);
    return MIN(partition_ms, snapshot_ms);
}

/* Returns when the table will need another change after this one. */
static int64_t change_due_ms(struct iceberg_change *change, const struct iceberg_writer *writer)
{
    return iceberg_merge_is_due(change, writer) ? 0 : expiry_due_ms(change, writer);
}

static enum err append(struct iceberg_table *table, const struct iceberg_writer *writer)
{
    const struct iceberg_file *files = writer->last;
    struct iceberg_change change;
    struct iceberg_manifest *manifest;
    enum err err = iceberg_change_open(&change, table);
    change.next.file_writer = writer->id;
    change.next.file_number = files->number;
    change.next.file_id = files->id;
    if (!err)
        err = iceberg_change_last(&change, files->spec_id, &manifest);
    if (!err)
        err = iceberg_change_add(&change, manifest, files, writer->last_count);
    if (!err)
        err = iceberg_change_write(&change, ICEBERG_APPEND);
    if (!err) {
        int64_t due_ms = change_due_ms(&change, writer);
        table->change_ms = MIN(table->change_ms, due_ms);
        err = iceberg_trash_commit(table, &change.next, writer);
    }
    iceberg_change_close(&change);
    return err;
}

/* --- schemas ---------------------------------------------------------------------------------- */

/* SQL ignores the case of names. */
static const struct json_node *field_find(const struct json_node *fields, struct slice name)
{
    for (const struct json_node *field = fields ? fields->first : NULL; field;
         field = field->next) {
        struct slice own = json_get_string(field, "name");
        if (own.size == name.size &&
            strncasecmp((const char *)own.data, (const char *)name.data, name.size) == 0)
            return field;
    }
    return NULL;
}

enum err iceberg_assign(struct iceberg_table *table, struct parquet_column *columns, size_t count)
{
    int64_t id_last = table->metadata.column_id_last;
    for (struct parquet_column *column = columns; column < columns + count; column++) {
        const struct json_node *field = field_find(table->metadata.fields, column->name);
        struct slice stored = json_get_string(field, "type");
        char type[ICEBERG_METADATA_TYPE_SIZE];
        iceberg_metadata_type(column, type);
        column->id = (int32_t)(field ? json_get_int(field, "id") : ++id_last);
        if (!field || slice_equal_text(stored, type))
            continue;
        diag_set(&table->diag,
                 "its column %.*s has the type %.*s, which cannot become %s; use CAST, or give "
                 "the column another name",
                 (int)column->name.size, (const char *)column->name.data, (int)stored.size,
                 (const char *)stored.data, type);
        return ERR_UNSUPPORTED;
    }
    return ERR_OK;
}

static void uuid_add(struct os *os, struct text *out)
{
    uint8_t random[16];
    os->ops->random(os, random, sizeof(random));
    const struct uuid uuid = uuid_from_random(random);
    hex_add_uuid(out, uuid.bytes);
}

/* Records the writer, its columns and its partitioning in the table's metadata, unless they are
 * already there. */
static enum err claim(struct iceberg_table *table, const struct iceberg_writer *writer)
{
    struct iceberg_metadata next = table->metadata;
    struct text schemas = {0}, identity = {0};
    enum err err = iceberg_assign_spec(table, writer, &next.spec_id);
    if (err)
        return err;
    if (writer->unit)
        next.specs[next.spec_id] =
            (struct iceberg_spec){writer->unit, writer->columns[writer->time_index].id};
    next.spec_count = MAX(next.spec_count, next.spec_id + 1);
    iceberg_metadata_add_schema(writer, next.schema_id, &schemas);
    bool is_same = slice_equal(text_slice(&schemas), next.schema);
    if (!is_same) {
        next.schema_id += table->version > 0;
        text_clear(&schemas);
        text_add(&schemas, next.schemas);
        text_add_text(&schemas, table->version > 0 ? "," : "");
        iceberg_metadata_add_schema(writer, next.schema_id, &schemas);
        next.schemas = text_slice(&schemas);
    }
    if (table->version == 0) {
        uuid_add(table->os, &identity);
        iceberg_table_add_location(table, &identity);
    }
    if (table->version == 0 && !identity.failed) {
        next.uuid = slice_make(identity.data, HEX_UUID_SIZE);
        next.location = slice_make(identity.data + HEX_UUID_SIZE, identity.size - HEX_UUID_SIZE);
    }
    for (size_t i = 0; i < writer->column_count; i++)
        next.column_id_last = MAX(next.column_id_last, (int64_t)writer->columns[i].id);
    bool is_needed = !is_same || next.serial != writer->serial ||
                     next.spec_id != table->metadata.spec_id ||
                     !slice_equal(next.cluster_id, writer->cluster_id);
    next.cluster_id = writer->cluster_id;
    next.writer = writer->id;
    next.serial = writer->serial;
    next.updated_ms = iceberg_table_next_ms(table);
    err = schemas.failed || identity.failed ? iceberg_table_no_memory(table)
          : is_needed                       ? iceberg_table_commit(table, &next)
                                            : ERR_OK;
    text_deinit(&schemas);
    text_deinit(&identity);
    return err;
}

/* --- settling --------------------------------------------------------------------------------- */

static enum err refuse(struct iceberg_table *table, enum err err, const char *reason)
{
    diag_set(&table->diag, "%s", reason);
    return err;
}

/* A stored sink keeps its table even if its cluster gets another id. */
bool iceberg_is_foreign(const struct iceberg_table *table, const struct iceberg_writer *writer)
{
    const struct iceberg_metadata *metadata = &table->metadata;
    return metadata->cluster_id.size > 0 && !uuid_equal(&metadata->writer, &writer->id) &&
           !slice_equal(metadata->cluster_id, writer->cluster_id);
}

/* Checks that the loaded version ends with the writer's last files, or just before them. */
static enum err writer_check(struct iceberg_table *table, const struct iceberg_writer *writer)
{
    const struct iceberg_metadata *metadata = &table->metadata;
    const struct iceberg_file *last = writer->last;
    bool is_own = uuid_equal(&metadata->writer, &writer->id);
    if (table->version == 0)
        return last ? refuse(table, ERR_CORRUPT, "its objects have been deleted") : ERR_OK;
    if (metadata->serial > writer->serial && is_own)
        return refuse(table, ERR_FENCED, "a newer definition of this sink has written it");
    bool is_taken = !is_own && (last || metadata->serial >= writer->serial);
    if (iceberg_is_foreign(table, writer) && (is_taken || !writer->adopts)) {
        diag_set(&table->diag, "it belongs to the cluster %.*s", (int)metadata->cluster_id.size,
                 (const char *)metadata->cluster_id.data);
        return ERR_FENCED;
    }
    if (is_taken)
        return refuse(table, ERR_FENCED, "another sink has taken it over");
    if (last && (metadata->file_number < last->number - 1 || metadata->spec_count <= last->spec_id))
        return refuse(table, ERR_CORRUPT, "its newest snapshots are missing");
    bool is_ahead = last ? metadata->file_number >= last->number && metadata->file_id != last->id
                         : uuid_equal(&metadata->file_writer, &writer->id);
    return is_ahead ? refuse(table, ERR_FENCED,
                             "it has rows that this sink does not remember writing, as after "
                             "the restore of a backup")
                    : ERR_OK;
}

static enum err load_checked(struct iceberg_table *table, const struct iceberg_writer *writer)
{
    enum err err = iceberg_load(table);
    return err ? err : writer_check(table, writer);
}

static enum err round_run(struct iceberg_table *table, const struct iceberg_writer *writer)
{
    const struct iceberg_metadata *metadata = &table->metadata;
    enum err err = load_checked(table, writer);
    if (err)
        return err;
    bool is_plain = table->version == 0 || metadata->is_plain;
    if (is_plain)
        table->trash_ms = ICEBERG_NEVER;
    /* The files have the table's columns as of their upload, so they precede any schema change. */
    if (writer->last && metadata->file_number < writer->last->number)
        err = append(table, writer);
    else
        table->change_ms =
            is_plain && metadata->file_count < ICEBERG_MERGE_COUNT ? ICEBERG_NEVER : 0;
    if (!err)
        err = iceberg_assign(table, writer->columns, writer->column_count);
    return err ? err : claim(table, writer);
}

enum err iceberg_settle(struct iceberg_table *table, const struct iceberg_writer *writer)
{
    enum err err = ERR_EXISTS;
    for (int i = 0; i < ROUNDS_MAX && err == ERR_EXISTS; i++) {
        err = round_run(table, writer);
        SOMETIMES("iceberg: a commit conflicts", err == ERR_EXISTS);
    }
    if (err == ERR_EXISTS)
        return refuse(table, ERR_BUSY, "each commit has conflicted with another one");
    return err ? err : iceberg_table_sweep(table, table->metadata.file_number);
}

/* --- tidying ---------------------------------------------------------------------------------- */

/* Commits the next change that is due, if there is one. */
static enum err change_run(struct iceberg_change *change, const struct iceberg_writer *writer)
{
    struct iceberg_table *table = change->table;
    int64_t now_ms = table->os->ops->wall_ms(table->os);
    bool is_expiry = false;
    enum err err = iceberg_partition_expire(change, writer, &is_expiry);
    if (!err && !is_expiry)
        err = iceberg_merge(change, writer);
    bool is_merge = change->summary.added.file_count > 0;
    if (!err && (is_merge || is_expiry))
        err = iceberg_change_write(change, is_merge ? ICEBERG_REPLACE : ICEBERG_DELETE);
    else
        change->next.updated_ms = iceberg_table_next_ms(table);
    if (err)
        return err;
    if (!is_merge && !is_expiry && change->next.merged_count == table->metadata.merged_count &&
        iceberg_trash_expiry_ms(&change->next) > change->next.updated_ms) {
        int64_t due_ms = expiry_due_ms(change, writer); /* has passed only if the bucket is held */
        table->change_ms = due_ms > now_ms ? due_ms : now_ms + ICEBERG_TRASH_HELD_MS;
        return ERR_OK;
    }
    int64_t due_ms = change_due_ms(change, writer);
    err = iceberg_trash_commit(table, &change->next, writer);
    SOMETIMES("iceberg: files are merged", !err && is_merge);
    if (!err)
        err = iceberg_table_sweep(table, table->metadata.file_number + 1);
    table->change_ms = err ? 0 : due_ms;
    return err;
}

enum err iceberg_tidy(struct iceberg_table *table, const struct iceberg_writer *writer)
{
    int64_t now_ms = table->os->ops->wall_ms(table->os);
    struct iceberg_change change;
    enum err err = load_checked(table, writer);
    /* A merge writes the writer's columns, so the table must have the same columns. */
    if (!err && (table->metadata.serial != writer->serial ||
                 (writer->last && table->metadata.file_number != writer->last->number)))
        err = refuse(table, ERR_CORRUPT, "its newest metadata is missing");
    if (!err && table->trash_ms <= now_ms)
        err = iceberg_trash_empty(table);
    if (err || table->change_ms > now_ms)
        return err;
    err = iceberg_change_open(&change, table);
    if (!err)
        err = change_run(&change, writer);
    iceberg_change_close(&change);
    /* The version may be this one, whose response was lost. The next call finds out. */
    return err == ERR_EXISTS ? ERR_OK : err;
}
