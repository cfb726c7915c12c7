// Moves the files that a snapshot has removed through the trash.
// SPDX-License-Identifier: Apache-2.0
//
// The files that snapshot S removes are needed until S - 1 expires. Just before the commit that
// expires it, their names are copied from the note in S's manifest to the marker trash/S-ID.txt.
// They are deleted when that marker has aged and the table has no snapshot before S. A marker is
// only written for a committed snapshot, so it is true even if a deposed writer has written it.
//
// If the note is lost, the files stay. The marker then has a sentence instead of their names. Such
// a marker, like a damaged one, is kept and is reported whenever the trash is emptied.
#include "lib/iceberg/trash.h"

#include "lib/base/point.h"
#include "lib/s3/trash.h"

#define SNAPSHOT_AGE_MS_MAX (INT64_C(24) * 3600 * 1000) /* since the next one replaced it */
#define REMOVALS_MAX        100 /* further snapshots that are kept, which remove files */
#define DELETIONS_MAX       256 /* further markers are left for the next call */
#define BATCH_SHARE         64  /* markers wait 1/n longer, so that one call serves several */

static void due_note(struct iceberg_table *table, int64_t left_ms)
{
    int64_t due_ms = table->os->ops->wall_ms(table->os) + left_ms + left_ms / BATCH_SHARE;
    table->trash_ms = MIN(table->trash_ms, due_ms);
}

static void loss_report(const struct iceberg_table *table, const char *marker)
{
    log_warn(table->logger, "iceberg",
             "the table %s has files that it does not use and cannot delete, because the list of "
             "them is missing or damaged; delete them and the marker %s",
             table->name, marker);
}

/* The note is also missing if another writer has expired it, which a later version reveals. An
 * earlier attempt may have written the names, so an existing marker is kept. */
static enum err loss_mark(struct iceberg_table *table, const char *manifest, const char *marker)
{
    struct text text = {0};
    enum err err = iceberg_table_get(
        table, iceberg_table_key(table, ICEBERG_TABLE_VERSION, table->version + 1).text, &text);
    text_deinit(&text);
    if (err != ERR_NOT_FOUND)
        return err ? err : ERR_EXISTS;
    text_add_format(&text, "The manifest %s was missing or damaged.\n", manifest);
    const struct s3_body body = {.data = text.data, .size = text.size, .only_if_absent = true};
    err = text.failed ? ERR_NO_MEMORY : s3_put(table->client, marker, &body);
    text_deinit(&text);
    if (!err)
        loss_report(table, marker);
    return err == ERR_EXISTS ? ERR_OK : iceberg_table_result(table, err);
}

static enum err marker_write(struct iceberg_table *table, const struct iceberg_snapshot *snapshot)
{
    const struct iceberg_table_key key =
        iceberg_table_key(table, ICEBERG_METADATA_MANIFEST, snapshot->sequence, snapshot->id,
                          ICEBERG_METADATA_REMOVED);
    const struct iceberg_table_key marker =
        iceberg_table_key(table, ICEBERG_METADATA_MARKER, snapshot->sequence, snapshot->id);
    struct text manifest = {0};
    enum err err = iceberg_table_get(table, key.text, &manifest);
    struct slice note = err ? SLICE_NULL : iceberg_manifest_note(text_slice(&manifest));
    if (note.size > 0)
        err = iceberg_table_put(table, marker.text, note);
    else if (!err || err == ERR_NOT_FOUND)
        err = loss_mark(table, key.text, marker.text);
    due_note(table, s3_trash_left_ms(table->client, table->os->ops->wall_ms(table->os)));
    text_deinit(&manifest);
    return err;
}

/* A merge does not count as a snapshot, or it would shorten the time that readers have. */
static bool first_is_expired(const struct iceberg_metadata *next, size_t count_max)
{
    size_t append_count = 0;
    for (size_t i = 1; i < next->snapshot_count; i++)
        append_count += next->snapshots[i].is_append;
    return next->snapshot_count > 1 &&
           (append_count >= count_max || next->snapshot_count > count_max + REMOVALS_MAX ||
            next->updated_ms - next->snapshots[1].time_ms > SNAPSHOT_AGE_MS_MAX);
}

enum err iceberg_trash_commit(struct iceberg_table *table, struct iceberg_metadata *next,
                              const struct iceberg_writer *writer)
{
    enum err err = ERR_OK;
    while (!err && first_is_expired(next, writer->snapshot_count_max)) {
        next->snapshots++;
        next->snapshot_count--;
        if (next->snapshots->is_append)
            continue;
        CHECK(next->snapshots->sequence <= table->metadata.sequence); /* invariant 7 */
        err = marker_write(table, next->snapshots);
    }
    return err ? err : iceberg_table_commit(table, next);
}

int64_t iceberg_trash_expiry_ms(const struct iceberg_metadata *metadata)
{
    for (size_t i = 1; i < metadata->snapshot_count; i++)
        if (!metadata->snapshots[i].is_append)
            return metadata->snapshots[i].time_ms + SNAPSHOT_AGE_MS_MAX + 1;
    return ICEBERG_NEVER;
}

/* --- deleting --------------------------------------------------------------------------------- */

struct emptying {
    struct iceberg_table *table;
    size_t count; /* of the deletions */
    enum err err; /* of a request other than the listing */
};

/* Ends each line with a NUL. Returns false unless the text is a list of names. */
static bool names_split(struct text *names)
{
    size_t start = 0;
    for (size_t at = 0; at < names->size; at++) {
        if (names->data[at] != '\n')
            continue;
        if (!iceberg_table_is_removable(slice_make(names->data + start, at - start)))
            return false;
        names->data[at] = 0;
        start = at + 1;
    }
    return start > 0 && start == names->size;
}

static enum err marker_execute(struct emptying *emptying, const char *key, int64_t marked_ms)
{
    struct iceberg_table *table = emptying->table;
    struct text names = {0};
    enum err err = iceberg_table_get(table, key, &names);
    bool is_list = !err && names_split(&names);
    for (size_t at = 0; is_list && !err && at < names.size; at += strlen(names.data + at) + 1) {
        const struct iceberg_table_key file = iceberg_table_key(table, "%s", names.data + at);
        err = iceberg_table_result(table, s3_trash_delete(table->client, file.text, marked_ms));
        emptying->count++;
        SOMETIMES("iceberg: a file leaves the trash", !err);
    }
    text_deinit(&names);
    if (!err && is_list)
        err = iceberg_table_result(table, s3_trash_delete(table->client, key, marked_ms));
    else if (!err)
        loss_report(table, key);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* The markers are listed oldest first. ERR_LIMIT ends the listing. */
static enum err marker_visit(void *arg, const struct s3_entry *entry)
{
    struct emptying *emptying = arg;
    struct iceberg_table *table = emptying->table;
    struct iceberg_snapshot named;
    if (!iceberg_table_is_marker(entry->key, &named))
        return ERR_OK;
    if (named.sequence > table->metadata.snapshots[0].sequence)
        return ERR_LIMIT; /* the commit that expires the snapshot writes the marker again */
    int64_t left_ms = s3_trash_left_ms(table->client, entry->modified_ms);
    if (left_ms > 0 || emptying->count >= DELETIONS_MAX) {
        due_note(table, left_ms);
        return ERR_LIMIT;
    }
    const struct iceberg_table_key key =
        iceberg_table_key(table, ICEBERG_METADATA_MARKER, named.sequence, named.id);
    if (slice_equal_text(entry->key, key.text))
        emptying->err = marker_execute(emptying, key.text, entry->modified_ms);
    return emptying->err ? ERR_LIMIT : ERR_OK;
}

enum err iceberg_trash_empty(struct iceberg_table *table)
{
    const struct iceberg_table_key prefix = iceberg_table_key(table, ICEBERG_METADATA_TRASH);
    struct emptying emptying = {.table = table};
    const struct s3_listing listing = {
        .prefix = prefix.text, .each = marker_visit, .arg = &emptying};
    table->trash_ms = ICEBERG_NEVER;
    enum err err = table->metadata.snapshot_count > 0 ? s3_list(table->client, &listing) : ERR_OK;
    err = err == ERR_LIMIT ? emptying.err : iceberg_table_result(table, err);
    if (err)
        due_note(table, ICEBERG_TRASH_HELD_MS);
    return err == ERR_BUSY ? ERR_OK : err;
}
