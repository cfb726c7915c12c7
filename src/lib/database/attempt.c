// Isolates refused rows by halving, and lets rows exchange unique values without deleting any.
// SPDX-License-Identifier: Apache-2.0
#include "lib/database/attempt.h"

#include "lib/base/shrinkable.h"

/* A change may be valid only after a later one, as when a unique value moves to another key. */
#define ROUNDS_MAX 4
/* Each refused statement costs round trips and a line in the database's log, so a transaction ends
 * after this many, but not before it has isolated one row. */
#define REFUSALS_MAX SHRINKABLE("database: refused statements", (size_t)512, 1)

/* The entries that one action is applied to. */
struct round {
    const struct database_attempt *attempt;
    struct database_entry **entries;
    struct slice *values;
    size_t count;
    size_t stored_count;   /* in the transaction */
    size_t refusal_count;  /* of statements */
    size_t isolated_count; /* of rows */
};

static bool is_spent(const struct round *round)
{
    return round->refusal_count >= REFUSALS_MAX && round->isolated_count > 0;
}

static void round_add(struct round *round, struct database_entry *entry)
{
    round->values[round->count] = entry->row.value;
    round->entries[round->count++] = entry;
}

static enum err range_write(struct round *round, enum database_action action, size_t first,
                            size_t end)
{
    const struct database_attempt *attempt = round->attempt;
    if (first == end || is_spent(round))
        return ERR_OK;
    enum err err = attempt->session->ops->write(attempt->session, action, &round->values[first],
                                                end - first, attempt->diag);
    for (size_t i = first; i < end && !err; i++, round->stored_count++)
        round->entries[i]->state = DATABASE_ENTRY_GONE;
    if (!database_is_refusal(err))
        return err;
    round->refusal_count++;
    if (end - first == 1) {
        struct database_entry *entry = round->entries[first];
        round->isolated_count++;
        entry->refusal = err;
        entry->message = arena_copy(attempt->arena, slice_text(attempt->diag->text));
        return entry->message.data ? ERR_OK : ERR_NO_MEMORY;
    }
    size_t middle = first + (end - first) / 2;
    err = range_write(round, action, first, middle);
    return err ? err : range_write(round, action, middle, end);
}

/* Applies the entries of one state, deletions first. */
static enum err state_write(struct round *round, enum database_entry_state state)
{
    const struct database_entries *entries = round->attempt->entries;
    enum err err = ERR_OK;
    for (int deletes = 1; deletes >= 0 && !err; deletes--) {
        round->count = 0;
        for (struct database_entry *each = entries->list; each < entries->list + entries->count;
             each++)
            if (each->state == state && each->row.is_deletion == deletes &&
                each->refusal != ERR_RECORD_INVALID)
                round_add(round, each);
        err = range_write(round, deletes ? DATABASE_DELETE : DATABASE_WRITE, 0, round->count);
    }
    return err;
}

/* Releases the values of the round's entries and writes them. Unless all succeed it takes that
 * back, and leaves only the successful entries in the round. Without a release, only one
 * statement for all of them can succeed. */
static enum err exchange_try(struct round *round)
{
    const struct database_attempt *attempt = round->attempt;
    struct database_session *session = attempt->session;
    size_t count = round->count, stored_count = round->stored_count;
    round->count = 0;
    enum err err =
        session->ops->write(session, DATABASE_RELEASE, round->values, count, attempt->diag);
    if (database_is_refusal(err)) {
        err = session->ops->write(session, DATABASE_EXCHANGE, round->values, count, attempt->diag);
        for (size_t i = 0; i < count && !err; i++)
            round->entries[i]->state = DATABASE_ENTRY_GONE;
        return database_is_refusal(err) ? ERR_OK : err;
    }
    if (err)
        return err;
    err = range_write(round, DATABASE_WRITE, 0, count);
    if (err || round->stored_count == stored_count + count)
        return err;
    round->stored_count = stored_count;
    for (size_t i = 0; i < count; i++) {
        if (round->entries[i]->state != DATABASE_ENTRY_GONE)
            continue;
        round->entries[i]->state = DATABASE_ENTRY_WAITING;
        round_add(round, round->entries[i]);
    }
    return session->ops->undo(session, attempt->diag);
}

/* The entries that were not reached take part too, because an exchange may have more rows than a
 * transaction can isolate. */
static enum err exchange(struct round *round)
{
    const struct database_attempt *attempt = round->attempt;
    const struct database_entries *entries = attempt->entries;
    bool has_duplicate = false;
    enum err err = ERR_OK;
    round->count = 0;
    for (struct database_entry *each = entries->list; each < entries->list + entries->count;
         each++) {
        bool is_tried = each->state == DATABASE_ENTRY_UNTRIED ||
                        (each->state == DATABASE_ENTRY_WAITING && attempt->retries);
        if (!is_tried || each->row.is_deletion || (each->refusal && each->refusal != ERR_EXISTS))
            continue;
        has_duplicate |= each->refusal == ERR_EXISTS;
        round_add(round, each);
    }
    round->refusal_count = 0;
    for (int i = 0; i < ROUNDS_MAX && has_duplicate && round->count > 1 && !err; i++)
        err = exchange_try(round);
    return err;
}

enum err database_attempt_run(const struct database_attempt *attempt)
{
    size_t count = attempt->entries->count;
    struct round round = {
        .attempt = attempt,
        .entries = arena_alloc_array(attempt->arena, count, sizeof(struct database_entry *)),
        .values = arena_alloc_array(attempt->arena, count, sizeof(struct slice))};
    enum err err = round.entries && round.values ? ERR_OK : ERR_NO_MEMORY;
    for (int i = 0; i < ROUNDS_MAX && !err; i++) {
        size_t stored_count = round.stored_count;
        err = state_write(&round, DATABASE_ENTRY_UNTRIED);
        if (!err && attempt->retries)
            err = state_write(&round, DATABASE_ENTRY_WAITING);
        if (round.stored_count == stored_count || round.isolated_count == 0)
            break;
    }
    return err || round.isolated_count == 0 ? err : exchange(&round);
}
