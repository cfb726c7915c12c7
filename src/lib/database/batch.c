// Advances a sink's progress in the transaction of its rows, and decides which refused rows wait.
// SPDX-License-Identifier: Apache-2.0
//
// The lock on the progress orders all attempts, including those of a deposed task and a COMMIT that
// is still on its way. Whichever finds the previous id applies the batch. A later one finds the
// batch's own id, and reads from the progress which rows were refused.
//
// A row that the table may take later must not hold up the others. It may wait for a later
// row of this sink, or for a row of another sink that waits for this one. Such a row is therefore
// kept in the progress, where a later change of its key replaces it. There it is committed,
// restored and lost together with the table.
//
// While the progress has rows, its id is negated. A node of 0.6 then pauses the sink in a rolling
// upgrade, and does not overwrite them.
#include "lib/database/batch.h"

#include <inttypes.h>

#include "lib/base/map.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "lib/database/attempt.h"
#include "lib/json/json.h"

/* With this many bytes or rows waiting, the progress takes no further batch. */
#define WAITING_SIZE_MAX  ((size_t)1 << 20)
#define WAITING_COUNT_MAX 16384
/* A table that has refused this many rows and has taken none is more likely at fault than they. */
#define STREAK_MAX 20

struct applying {
    struct database_session *session;
    const struct database_batch *batch;
    struct database_target target;
    struct database_entries entries;
    bool takes_batch;
    struct arena *arena;
    struct database_outcome *outcome;
    struct diag *diag;
};

static bool is_pending(const struct database_entry *entry)
{
    return entry->state == DATABASE_ENTRY_UNTRIED || entry->state == DATABASE_ENTRY_WAITING;
}

/* --- the rows of a transaction ---------------------------------------------------------------- */

/* The columns come from a row, because the query may have been replaced since its step. */
static enum err columns_read(struct slice row, struct arena *arena, struct database_target *out)
{
    struct json_node *root;
    enum err err = json_parse(row, JSON_TREE_VERBATIM, arena, &root);
    if (err || root->kind != JSON_OBJECT)
        return err == ERR_NO_MEMORY ? err : ERR_CORRUPT;
    struct slice *names = arena_alloc_array(arena, root->count, sizeof(*names));
    out->columns = names;
    out->column_count = 0;
    for (const struct json_node *member = root->first; member && names; member = member->next)
        names[out->column_count++] = member->key;
    return names ? ERR_OK : ERR_NO_MEMORY;
}

static bool has_same_columns(const struct database_target *a, const struct database_target *b)
{
    for (size_t i = 0; i < a->column_count && a->column_count == b->column_count; i++)
        if (!slice_equal(a->columns[i], b->columns[i]))
            return false;
    return a->column_count == b->column_count;
}

/* Forgets the dead letters that the sink has stored, and decides whether the batch has room. */
static enum err entries_review(struct applying *applying)
{
    const struct database_batch *batch = applying->batch;
    struct database_target next = {0};
    size_t size = 0, count = 0;
    enum err err = ERR_OK;
    for (size_t i = 0; i < applying->entries.count && !err; i++) {
        struct database_entry *entry = &applying->entries.list[i];
        if (entry->state == DATABASE_ENTRY_REPEATED && batch->reported_id != batch->previous_id)
            entry->state = DATABASE_ENTRY_DOOMED;
        if (entry->state == DATABASE_ENTRY_REPEATED || entry->state == DATABASE_ENTRY_REPORTED)
            entry->state = DATABASE_ENTRY_GONE;
        if (!is_pending(entry))
            continue;
        size += entry->row.key.size + entry->row.value.size;
        if (count++ == 0)
            err = columns_read(entry->row.value, applying->arena, &applying->target);
    }
    applying->takes_batch = batch->id != batch->previous_id;
    if (err || batch->count == 0)
        return err;
    err = columns_read(batch->rows[0].value, applying->arena, count ? &next : &applying->target);
    bool is_alike = count == 0 || has_same_columns(&applying->target, &next);
    if (!is_alike) /* no new row can show that the table works, so the old ones take the blame */
        applying->entries.streak = 0;
    applying->takes_batch = size < WAITING_SIZE_MAX && count < WAITING_COUNT_MAX && is_alike;
    return err;
}

/* A row of the batch replaces the waiting change of its key. */
static enum err batch_add(struct applying *applying)
{
    const struct database_batch *batch = applying->batch;
    struct database_entries *entries = &applying->entries;
    struct map waiting;
    enum err err = ERR_OK;
    map_init(&waiting, batch->seed);
    for (size_t i = 0; i < entries->count && batch->target.key_count > 0 && !err; i++)
        if (is_pending(&entries->list[i]) &&
            !map_put(&waiting, slice_or_empty(entries->list[i].row.key), &entries->list[i], NULL))
            err = ERR_NO_MEMORY;
    for (size_t i = 0; i < batch->count && !err; i++) {
        struct database_entry *replaced =
            waiting.count > 0 ? map_get(&waiting, slice_or_empty(batch->rows[i].key)) : NULL;
        if (replaced)
            replaced->state = DATABASE_ENTRY_GONE;
        entries->list[entries->count++] =
            (struct database_entry){.row = batch->rows[i], .index = i};
    }
    map_deinit(&waiting);
    return err;
}

/* --- verdicts --------------------------------------------------------------------------------- */

static size_t writes_count(const struct database_entries *entries)
{
    size_t count = 0;
    for (size_t i = 0; i < entries->count; i++)
        count += is_pending(&entries->list[i]) && !entries->list[i].row.is_deletion;
    return count;
}

/* Only the first refusal of a row counts. */
static void streak_update(struct database_entries *entries, bool has_stored)
{
    for (size_t i = 0; i < entries->count; i++)
        entries->streak += entries->list[i].state == DATABASE_ENTRY_UNTRIED &&
                           entries->list[i].refusal == ERR_RECORD_INVALID &&
                           !entries->list[i].row.is_deletion;
    entries->streak = has_stored ? 0 : entries->streak;
}

static enum err hint_add(struct applying *applying, struct database_entry *entry, const char *hint)
{
    struct diag message;
    diag_set(&message, "%s %s", (const char *)entry->message.data, hint);
    entry->message = arena_copy(applying->arena, slice_text(message.text));
    return entry->message.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err entry_judge(struct applying *applying, struct database_entry *entry)
{
    const struct database_batch *batch = applying->batch;
    bool is_bad = entry->refusal == ERR_RECORD_INVALID;
    bool doubts_table = is_bad && !entry->row.is_deletion && !batch->stops_at_refusal &&
                        applying->entries.streak >= STREAK_MAX;
    if (batch->rejects_conflicts || (is_bad && !doubts_table)) {
        entry->state = DATABASE_ENTRY_DOOMED;
        diag_set(applying->diag, "%s", (const char *)entry->message.data);
        return batch->stops_at_refusal ? ERR_RECORD_INVALID : ERR_OK;
    }
    applying->outcome->has_new |= entry->state == DATABASE_ENTRY_UNTRIED;
    entry->state = DATABASE_ENTRY_WAITING;
    if (is_bad)
        return hint_add(applying, entry, "The table has taken none of the latest rows.");
    return entry->refusal == ERR_EXISTS
               ? hint_add(applying, entry,
                          "If rows exchange this value, make the constraint DEFERRABLE.")
               : ERR_OK;
}

/* A transaction that takes a batch leaves the waiting rows to the next check. */
static enum err entries_write(struct applying *applying)
{
    struct database_session *session = applying->session;
    struct database_entries *entries = &applying->entries;
    const struct database_attempt attempt = {session, entries, !applying->takes_batch,
                                             applying->arena, applying->diag};
    size_t pending_count = 0, left_count = 0, write_count = writes_count(entries);
    for (size_t i = 0; i < entries->count; i++)
        pending_count += is_pending(&entries->list[i]);
    if (pending_count == 0)
        return ERR_OK;
    enum err err = session->ops->describe(session, applying->diag);
    if (err || (err = database_attempt_run(&attempt)))
        return err;
    streak_update(entries, writes_count(entries) < write_count);
    for (struct database_entry *each = entries->list; each < entries->list + entries->count && !err;
         each++) {
        if (is_pending(each) && each->refusal)
            err = entry_judge(applying, each);
        left_count += is_pending(each);
    }
    applying->outcome->has_moved = attempt.retries && left_count < pending_count;
    return err;
}

/* --- the transaction -------------------------------------------------------------------------- */

static enum err outcome_fill(struct applying *applying)
{
    const struct database_batch *batch = applying->batch;
    struct database_outcome *outcome = applying->outcome;
    bool reports = outcome->found_id == batch->id && batch->id != batch->previous_id;
    outcome->refused = arena_alloc_array(applying->arena, applying->entries.count,
                                         sizeof(struct database_entry *));
    for (size_t i = 0; i < applying->entries.count && outcome->refused; i++) {
        struct database_entry *entry = &applying->entries.list[i];
        bool is_indexed =
            reports && entry->state == DATABASE_ENTRY_REPORTED && entry->index != SIZE_MAX;
        if (is_indexed && entry->index >= batch->count)
            return ERR_CORRUPT;
        if (is_indexed)
            entry->row = batch->rows[entry->index];
        if (reports &&
            (entry->state == DATABASE_ENTRY_REPORTED || entry->state == DATABASE_ENTRY_REPEATED))
            outcome->refused[outcome->refused_count++] = entry;
        if (entry->state == DATABASE_ENTRY_WAITING && !outcome->message.data)
            outcome->message = entry->message;
        outcome->waiting_count += is_pending(entry);
        outcome->has_doomed |= entry->state == DATABASE_ENTRY_DOOMED;
        outcome->has_moved |= entry->state == DATABASE_ENTRY_UNTRIED;
    }
    return outcome->refused ? ERR_OK : ERR_NO_MEMORY;
}

static enum err progress_advance(struct applying *applying)
{
    const struct database_batch *batch = applying->batch;
    struct text encoded = {0};
    bool has_rows = false;
    enum err err = entries_review(applying);
    if (!err && applying->takes_batch)
        err = batch_add(applying);
    if (err || (err = entries_write(applying)))
        return err;
    for (size_t i = 0; i < applying->entries.count; i++) {
        struct database_entry *entry = &applying->entries.list[i];
        if (entry->state == DATABASE_ENTRY_DOOMED && applying->takes_batch)
            entry->state = batch->is_repeated ? DATABASE_ENTRY_REPEATED : DATABASE_ENTRY_REPORTED;
        has_rows |= is_pending(entry) || entry->state == DATABASE_ENTRY_DOOMED;
    }
    int64_t id = applying->takes_batch ? batch->id : batch->previous_id;
    applying->outcome->found_id = id;
    database_entries_encode(&applying->entries, &encoded);
    err = encoded.failed ? ERR_NO_MEMORY : outcome_fill(applying);
    if (!err)
        err = applying->session->ops->commit(
            applying->session,
            &(struct database_progress){.batch = has_rows ? -id : id,
                                        .entries = text_slice(&encoded)},
            applying->diag);
    text_deinit(&encoded);
    return err;
}

static enum err progress_compare(struct applying *applying, const struct database_progress *found)
{
    const struct database_batch *batch = applying->batch;
    int64_t id = found->batch < 0 && found->batch != INT64_MIN ? -found->batch : found->batch;
    applying->outcome->found_id = id;
    if (found->is_missing && batch->previous_id != 0) {
        diag_set(applying->diag,
                 DATABASE_PROGRESS_TABLE
                 " has no row for the sink '%s', so it is unknown which "
                 "rows the table %s has. Insert the row with the batch %" PRId64 " if the table is "
                 "complete, or with 0 if it has nothing from this sink. Then resume the sink.",
                 batch->target.sink, batch->target.table, batch->previous_id);
        return ERR_NOT_FOUND;
    }
    if (id != batch->previous_id && id != batch->id)
        return ERR_SEQUENCE;
    /* The session's memory is reused by the commit. */
    struct slice json = arena_copy(applying->arena, found->entries);
    enum err err =
        json.data ? database_entries_decode(json, batch->count, applying->arena, &applying->entries)
                  : ERR_NO_MEMORY;
    if (err)
        return err;
    SOMETIMES("database: a batch has been applied before", id != batch->previous_id);
    return id == batch->previous_id ? progress_advance(applying) : outcome_fill(applying);
}

enum err database_batch_apply(struct database_session *session, const struct database_batch *batch,
                              struct arena *arena, struct database_outcome *out, struct diag *diag)
{
    struct applying applying = {.session = session,
                                .batch = batch,
                                .target = batch->target,
                                .arena = arena,
                                .outcome = out,
                                .diag = diag};
    struct database_progress found = {0};
    CHECK(batch->id != batch->previous_id || batch->count == 0);
    *out = (struct database_outcome){0};
    enum err err = session->ops->begin(session, &applying.target, &found, diag);
    if (!err)
        err = progress_compare(&applying, &found);
    session->ops->rollback(session);
    if (err == ERR_NO_MEMORY)
        diag_set(diag, "The server is low on memory.");
    if (err == ERR_CORRUPT)
        diag_set(diag,
                 "The saved rows or their progress in " DATABASE_PROGRESS_TABLE " are damaged.");
    return err;
}
