// Loads and stores the versions of a table, and deletes its expired objects.
// SPDX-License-Identifier: Apache-2.0
#include "lib/iceberg/table.h"

#include <stdarg.h>
#include <stdio.h>

#include "lib/base/point.h"
#include "lib/base/slice_prefix.h"
#include "lib/s3/trash.h"

#define OBJECT_SIZE_MAX ((size_t)64 << 20)
#define OBJECT_COPIES   8   /* an object, its tree and its successor take about this much memory */
#define VERSIONS_MIN    20  /* are kept, for readers that have just read the hint */
#define NAME_SIZE_MAX   100 /* of the last segment of a key */
#define MERGED          "merged-"
#define SWEEP_COUNT_MAX 1000 /* further objects are left for the next commit */

struct iceberg_table_key iceberg_table_key(const struct iceberg_table *table, const char *format,
                                           ...)
{
    struct iceberg_table_key key;
    va_list arguments;
    CHECK(strlen(table->name) <= ICEBERG_NAME_SIZE_MAX);
    size_t size =
        (size_t)snprintf(key.text, sizeof(key.text), ICEBERG_DIRECTORY "%s/", table->name);
    va_start(arguments, format);
    size += (size_t)vsnprintf(key.text + size, sizeof(key.text) - size, format, arguments);
    va_end(arguments);
    CHECK(size < sizeof(key.text));
    return key;
}

const char *iceberg_table_key_name(const struct iceberg_table *table,
                                   const struct iceberg_table_key *key)
{
    return key->text + strlen(ICEBERG_DIRECTORY) + strlen(table->name) + 1;
}

struct iceberg_table_key iceberg_table_file_key(const struct iceberg_table *table,
                                                const struct iceberg_file *file)
{
    if (file->merge_sequence > 0)
        return iceberg_table_key(
            table, "data/" ICEBERG_METADATA_SEQUENCE MERGED ICEBERG_METADATA_PAIR "-%zu.parquet",
            file->number, file->merge_sequence, file->id, file->index);
    if (file->index > 0)
        return iceberg_table_key(table, "data/" ICEBERG_METADATA_PAIR "-%zu.parquet", file->number,
                                 file->id, file->index);
    return iceberg_table_key(table, "data/" ICEBERG_METADATA_PAIR ".parquet", file->number,
                             file->id);
}

int64_t iceberg_new_id(const struct iceberg_table *table)
{
    uint64_t random;
    table->os->ops->random(table->os, &random, sizeof(random));
    return (int64_t)(random % ICEBERG_METADATA_NUMBER_MAX) + 1;
}

/* Readers refuse a history whose times decrease, as they could after a change of the node. */
int64_t iceberg_table_next_ms(const struct iceberg_table *table)
{
    int64_t now_ms = table->os->ops->wall_ms(table->os);
    return MAX(now_ms, table->metadata.updated_ms + 1);
}

void iceberg_table_add_location(const struct iceberg_table *table, struct text *out)
{
    size_t size = strlen(table->url);
    while (table->url[size - 1] == '/')
        size--;
    text_add_format(out, "%.*s/" ICEBERG_DIRECTORY "%s", (int)size, table->url, table->name);
}

void iceberg_add_location(const struct iceberg_table *table, struct text *out)
{
    iceberg_table_add_location(table, out);
    text_add_format(out, "/" ICEBERG_TABLE_VERSION, table->version);
}

void iceberg_deinit(struct iceberg_table *table)
{
    budget_release(table->budget, table->charged_size);
    text_deinit(&table->json);
    arena_deinit(&table->arena);
    *table = (struct iceberg_table){.client = table->client,
                                    .os = table->os,
                                    .budget = table->budget,
                                    .logger = table->logger,
                                    .url = table->url,
                                    .name = table->name,
                                    .diag = table->diag,
                                    .change_ms = table->change_ms,
                                    .trash_ms = table->trash_ms};
}

/* --- requests --------------------------------------------------------------------------------- */

enum err iceberg_table_no_memory(struct iceberg_table *table)
{
    diag_set(&table->diag, "the server is low on memory");
    return ERR_NO_MEMORY;
}

enum err iceberg_table_result(struct iceberg_table *table, enum err err)
{
    if (err == ERR_NO_MEMORY)
        return iceberg_table_no_memory(table);
    if (err)
        diag_set(&table->diag, "%s", s3_client_error(table->client));
    return err;
}

enum err iceberg_table_get(struct iceberg_table *table, const char *key, struct text *out)
{
    size_t size_max = MIN(OBJECT_SIZE_MAX, table->budget->size_max / OBJECT_COPIES);
    enum err err = iceberg_table_result(table, s3_get(table->client, key, size_max, out));
    if (err == ERR_NOT_FOUND)
        diag_set(&table->diag, "the object %s is missing", key);
    if (err)
        return err;
    if (!budget_charge_passing(table->budget, out->size * OBJECT_COPIES))
        return iceberg_table_no_memory(table);
    table->charged_size += out->size * OBJECT_COPIES;
    return ERR_OK;
}

enum err iceberg_table_put(struct iceberg_table *table, const char *key, struct slice bytes)
{
    const struct s3_body body = {.data = bytes.data, .size = bytes.size};
    return iceberg_table_result(table, s3_put(table->client, key, &body));
}

/* --- names ------------------------------------------------------------------------------------ */

/* Returns the part of the key's last segment between the prefix and the suffix, or null. */
static struct slice name_between(struct slice key, const char *prefix, const char *suffix)
{
    const uint8_t *slash = memrchr(key.data, '/', key.size);
    const uint8_t *name = slash ? slash + 1 : key.data, *end = key.data + key.size;
    size_t prefix_size = strlen(prefix), suffix_size = strlen(suffix);
    if ((size_t)(end - name) < prefix_size + suffix_size ||
        memcmp(name, prefix, prefix_size) != 0 ||
        memcmp(end - suffix_size, suffix, suffix_size) != 0)
        return SLICE_NULL;
    return slice_make(name + prefix_size, (size_t)(end - name) - prefix_size - suffix_size);
}

/* Returns 0 for any other object than a version. */
static int64_t version_of(struct slice key)
{
    int64_t version;
    return text_parse_i64(name_between(key, "v", ".metadata.json"), &version) && version > 0 &&
                   version <= ICEBERG_METADATA_NUMBER_MAX
               ? version
               : 0;
}

/* Takes the digits at the beginning of a name. */
static bool number_take(struct slice *rest, int64_t *out)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] >= '0' && rest->data[size] <= '9')
        size++;
    if (size == 0 || !text_parse_i64(slice_make(rest->data, size), out))
        return false;
    *rest = slice_make(rest->data + size, rest->size - size);
    return true;
}

static bool literal_take(struct slice *rest, const char *literal)
{
    if (!slice_has_prefix_text(*rest, literal))
        return false;
    *rest = slice_make(rest->data + strlen(literal), rest->size - strlen(literal));
    return true;
}

/* Takes the sequence number and the id at the beginning of a name. */
static bool pair_take(struct slice *rest, struct iceberg_snapshot *out)
{
    return number_take(rest, &out->sequence) && literal_take(rest, "-") &&
           number_take(rest, &out->id);
}

static bool is_index(struct slice rest)
{
    int64_t index;
    return literal_take(&rest, "-") && number_take(&rest, &index) && rest.size == 0;
}

bool iceberg_table_is_sealed(struct slice url)
{
    struct slice rest = url.data ? name_between(url, "manifest-", ".avro") : SLICE_NULL;
    struct iceberg_snapshot named;
    return pair_take(&rest, &named) &&
           (rest.size == 0 ? named.sequence % ICEBERG_MANIFEST_FILES == 0 : is_index(rest));
}

bool iceberg_table_is_marker(struct slice key, struct iceberg_snapshot *out)
{
    struct slice rest = name_between(key, "", ".txt");
    return pair_take(&rest, out) && rest.size == 0;
}

bool iceberg_table_is_removable(struct slice name)
{
    bool is_data = literal_take(&name, "data/");
    return (is_data || literal_take(&name, "metadata/")) && name.size < NAME_SIZE_MAX &&
           !memchr(name.data, '/', name.size) && !memchr(name.data, '\n', name.size) &&
           !memchr(name.data, 0, name.size) &&
           (is_data ? name_between(name, "", ".parquet") : name_between(name, "manifest-", ".avro"))
                   .size > 0;
}

enum err iceberg_table_key_of(struct iceberg_table *table, struct slice url,
                              struct iceberg_table_key *out)
{
    const struct slice location = table->metadata.location;
    struct slice name = slice_has_prefix(url, location)
                            ? slice_make(url.data + location.size, url.size - location.size)
                            : SLICE_NULL;
    if (!literal_take(&name, "/") || !iceberg_table_is_removable(name)) {
        diag_set(&table->diag, "its metadata names the foreign object %.*s", (int)url.size,
                 (const char *)url.data);
        return ERR_CORRUPT;
    }
    *out = iceberg_table_key(table, "%.*s", (int)name.size, (const char *)name.data);
    return ERR_OK;
}

/* --- versions --------------------------------------------------------------------------------- */

static enum err version_note(void *arg, const struct s3_entry *entry)
{
    int64_t *highest = arg;
    *highest = MAX(*highest, version_of(entry->key));
    return ERR_OK;
}

static enum err object_refuse(void *arg, const struct s3_entry *entry)
{
    /* Consoles of object stores create empty objects for directories. */
    return entry->size > 0 ? ERR_NOT_EMPTY : ERR_OK;
}

/* A listing may lack the newest versions, so the following ones are requested by name. */
static enum err version_follow(struct iceberg_table *table, int64_t *highest)
{
    for (;; ++*highest) {
        enum err err = iceberg_table_get(
            table, iceberg_table_key(table, ICEBERG_TABLE_VERSION, *highest + 1).text,
            &table->json);
        iceberg_deinit(table);
        if (err)
            return err == ERR_NOT_FOUND ? ERR_OK : err;
        SOMETIMES("iceberg: a listing lacks the newest version", true);
    }
}

static enum err version_find(struct iceberg_table *table, int64_t *highest)
{
    const struct iceberg_table_key prefix = iceberg_table_key(table, "metadata/v");
    const struct s3_listing listing = {.prefix = prefix.text, .each = version_note, .arg = highest};
    enum err err = iceberg_table_result(table, s3_list(table->client, &listing));
    return err ? err : version_follow(table, highest);
}

/* Objects without a version are damage, unless the table was created after the first listing. */
static enum err absence_confirm(struct iceberg_table *table, int64_t *highest)
{
    const struct iceberg_table_key prefix = iceberg_table_key(table, "%s", "");
    enum err err =
        s3_list(table->client, &(struct s3_listing){.prefix = prefix.text, .each = object_refuse});
    if (err != ERR_NOT_EMPTY)
        return iceberg_table_result(table, err);
    err = version_find(table, highest);
    if (err || *highest > 0)
        return err;
    diag_set(&table->diag, "there are objects below %s, but no metadata", prefix.text);
    return ERR_CORRUPT;
}

/* Parses table->json as the loaded version. */
static enum err version_adopt(struct iceberg_table *table, int64_t version)
{
    struct text location = {0};
    enum err err =
        iceberg_metadata_parse(text_slice(&table->json), &table->arena, &table->metadata);
    iceberg_table_add_location(table, &location);
    if (err == ERR_NO_MEMORY || location.failed) {
        err = iceberg_table_no_memory(table);
    } else if (err) {
        diag_set(&table->diag, "%s is damaged, or was written by another program",
                 iceberg_table_key(table, ICEBERG_TABLE_VERSION, version).text);
    } else if (!slice_equal(table->metadata.location, text_slice(&location))) {
        diag_set(&table->diag, "its metadata names files in another place, %.*s",
                 (int)table->metadata.location.size, (const char *)table->metadata.location.data);
        err = ERR_CORRUPT;
    }
    text_deinit(&location);
    table->version = err ? 0 : version;
    return err;
}

enum err iceberg_load(struct iceberg_table *table)
{
    int64_t version = 0;
    iceberg_deinit(table);
    enum err err = version_find(table, &version);
    if (!err && version == 0)
        err = absence_confirm(table, &version);
    if (err || version == 0)
        return err;
    const struct iceberg_table_key key = iceberg_table_key(table, ICEBERG_TABLE_VERSION, version);
    err = iceberg_table_get(table, key.text, &table->json);
    return err ? err : version_adopt(table, version);
}

enum err iceberg_table_commit(struct iceberg_table *table, const struct iceberg_metadata *next)
{
    int64_t version = table->version + 1;
    const struct iceberg_table_key key = iceberg_table_key(table, ICEBERG_TABLE_VERSION, version);
    struct text json = {0};
    iceberg_metadata_add(next, &json);
    text_deinit(&table->json);
    arena_reset(&table->arena);
    table->json = json;
    /* An unreadable version would make the table unusable, so it is parsed before the PUT. */
    enum err err = json.failed ? iceberg_table_no_memory(table) : version_adopt(table, version);
    const struct s3_body body = {.data = json.data, .size = json.size, .only_if_absent = true};
    return err ? err : iceberg_table_result(table, s3_put(table->client, key.text, &body));
}

/* --- sweeping --------------------------------------------------------------------------------- */

struct sweep {
    const struct iceberg_table *table;
    int64_t version;  /* the highest that was listed */
    struct text keys; /* each ends with a NUL */
    size_t count;
};

/* Returns true if another snapshot was committed with this sequence number. A later number may
 * belong to a commit that is in flight, and nothing is known of an earlier one. */
static bool has_failed(const struct iceberg_metadata *metadata,
                       const struct iceberg_snapshot *named)
{
    if (named->sequence > metadata->sequence || metadata->snapshot_count == 0)
        return false;
    int64_t first = metadata->snapshots[0].sequence;
    return named->sequence >= first && metadata->snapshots[named->sequence - first].id != named->id;
}

static bool is_expired(const struct iceberg_metadata *metadata,
                       const struct iceberg_snapshot *named)
{
    return has_failed(metadata, named) ||
           (metadata->snapshot_count > 0 && named->sequence < metadata->snapshots[0].sequence);
}

/* Returns true for a data file that was never part of the table, and never will be. */
static bool is_attempt(const struct iceberg_metadata *metadata, struct slice name)
{
    struct iceberg_snapshot named;
    int64_t number;
    if (!number_take(&name, &number) || !literal_take(&name, "-"))
        return false;
    if (literal_take(&name, MERGED))
        return pair_take(&name, &named) && is_index(name) && has_failed(metadata, &named);
    return number_take(&name, &named.id) && (name.size == 0 || is_index(name)) &&
           number == metadata->file_number && named.id != metadata->file_id;
}

/* Another catalogue may refer to a version by its file, so that lasts as long as its snapshot. */
static bool is_outdated(const struct iceberg_table *table, int64_t version)
{
    int64_t kept_count = MAX((int64_t)table->metadata.snapshot_count, (int64_t)VERSIONS_MIN);
    return version > 0 && version <= table->version - kept_count;
}

static bool is_garbage(const struct iceberg_table *table, struct slice key)
{
    const struct iceberg_metadata *metadata = &table->metadata;
    struct slice list = name_between(key, "snap-", ".avro");
    struct slice manifest = name_between(key, "manifest-", ".avro");
    struct iceberg_snapshot named = {0};
    if (pair_take(&list, &named))
        return list.size == 0 && is_expired(metadata, &named);
    if (!pair_take(&manifest, &named))
        return is_attempt(metadata, name_between(key, "", ".parquet")) ||
               is_outdated(table, version_of(key));
    if (iceberg_table_is_sealed(key))
        return has_failed(metadata, &named);
    return (manifest.size == 0 || slice_equal_text(manifest, ICEBERG_METADATA_OPEN) ||
            slice_equal_text(manifest, ICEBERG_METADATA_REMOVED)) &&
           is_expired(metadata, &named);
}

static enum err sweep_note(void *arg, const struct s3_entry *entry)
{
    struct sweep *sweep = arg;
    sweep->version = MAX(sweep->version, version_of(entry->key));
    if (sweep->count == SWEEP_COUNT_MAX || memchr(entry->key.data, 0, entry->key.size) ||
        !is_garbage(sweep->table, entry->key))
        return ERR_OK;
    text_add(&sweep->keys, entry->key);
    text_add(&sweep->keys, slice_make("", 1));
    sweep->count++;
    return sweep->keys.failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err sweep_list(struct sweep *sweep, const char *prefix)
{
    return s3_list(sweep->table->client,
                   &(struct s3_listing){.prefix = prefix, .each = sweep_note, .arg = sweep});
}

/* After a long stall, a writer can recreate a version that has since been deleted. Its snapshot is
 * then not part of the table, which the higher versions in the listing reveal. */
enum err iceberg_table_sweep(struct iceberg_table *table, int64_t number)
{
    struct sweep sweep = {.table = table};
    char hint[24];
    const struct iceberg_table_key attempts =
        iceberg_table_key(table, "data/" ICEBERG_METADATA_SEQUENCE, number);
    enum err err = sweep_list(&sweep, attempts.text);
    if (!err)
        err = sweep_list(&sweep, iceberg_table_key(table, "metadata/").text);
    /* While a listing lacks this version, a load needs the earlier ones to find it. */
    bool may_delete = sweep.version == table->version && !s3_trash_is_held(table->client);
    (void)snprintf(hint, sizeof(hint), "%" PRId64, table->version);
    if (!err && sweep.version <= table->version)
        err = iceberg_table_put(table, iceberg_table_key(table, "metadata/version-hint.text").text,
                                slice_text(hint));
    for (size_t at = 0; !err && may_delete && at < sweep.keys.size;
         at += strlen(sweep.keys.data + at) + 1)
        err = s3_delete(table->client, sweep.keys.data + at);
    text_deinit(&sweep.keys);
    return iceberg_table_result(table, err);
}
