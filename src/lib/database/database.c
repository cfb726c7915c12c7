// The transactions of a session on a real server.
// SPDX-License-Identifier: Apache-2.0
//
// A transaction leaves no state in its connection, so that a pooler can share that.
#include "lib/database/database.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/database/table.h"
#include "lib/os/os.h"

/* The server's time limits free the progress if this process freezes while it has the lock. A
 * commit must be durable, because the batch is forgotten afterwards. Deferred constraints would
 * fail the commit, and not their row. */
#define BEGIN_SQL                                                                                  \
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET CONSTRAINTS ALL IMMEDIATE;"                         \
    " SET LOCAL statement_timeout = %u; SET LOCAL idle_in_transaction_session_timeout = %u;"       \
    " SET LOCAL TimeZone = 'UTC'; SET LOCAL extra_float_digits = 1;"                               \
    " SELECT set_config('synchronous_commit', 'on', true)"                                         \
    " WHERE current_setting('synchronous_commit') = 'off'"
/* IF NOT EXISTS fails beside a creation that is not committed yet, so sinks take turns. */
#define PROGRESS_CREATE_SQL                                                                        \
    "SELECT pg_advisory_xact_lock(hashtext('" DATABASE_PROGRESS_TABLE "'));"                       \
    " CREATE TABLE IF NOT EXISTS %s"                                                               \
    " (sink text PRIMARY KEY, batch bigint NOT NULL, refused json NOT NULL)"
/* A row that the statement has inserted has no xmax. The end of the sink's name, its id, marks the
 * backend for the rest of the transaction. */
#define MARK_SQL "'leat ' || right($1, 22)"
#define PROGRESS_LOCK_SQL                                                                          \
    "INSERT INTO %s AS p (sink, batch, refused) VALUES ($1, 0, '[]') ON CONFLICT (sink)"           \
    " DO UPDATE SET batch = p.batch RETURNING batch, refused, xmax = 0,"                           \
    " set_config('application_name', " MARK_SQL ", true)"
/* No time limit interrupts a backend that waits for its client within a statement, as in a COPY. If
 * the connection has silently broken there, that backend would keep the lock for hours. */
#define STALE_END_SQL                                                                              \
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = " MARK_SQL    \
    " AND usename = current_user AND wait_event_type = 'Client'"                                   \
    " AND query_start < now() - interval '%u milliseconds'"
#define PROGRESS_STORE_SQL "UPDATE %s SET batch = $2, refused = $3 WHERE sink = $1"
#define COPY_PIECE_ROWS    512
/* A statement takes more rows while it needs less than a small part of the time limit. */
#define STATEMENT_ROWS_FIRST 256
#define STATEMENT_ROWS_MAX   16384
#define STATEMENT_GROWTH     4

struct session {
    struct database_session base;
    struct database_link link;
    const struct database_target *target;
    struct database_table table;
    struct database_table_statement statement;
    struct text entries; /* of the progress */
    size_t statement_rows;
    bool has_timed_out; /* the last transaction */
    bool is_in_transaction;
    bool has_savepoint;
};

static struct session *session_of(struct database_session *base)
{
    return CONTAINER_OF(base, struct session, base);
}

static struct text *sql_begin(struct session *session)
{
    text_clear(&session->statement.sql);
    return &session->statement.sql;
}

/* Runs the text that follows sql_begin(). */
static enum err sql_run(struct session *session, const char *const *parameters, size_t count,
                        struct diag *diag)
{
    const struct text *sql = &session->statement.sql;
    return sql->failed ? ERR_NO_MEMORY
                       : database_link_query(&session->link, sql->data, parameters, count, diag);
}

static enum err text_run(struct session *session, const char *sql, struct diag *diag)
{
    return database_link_query(&session->link, sql, NULL, 0, diag);
}

/* Ends the transaction after any error. Only a write may blame a row. */
static enum err session_fail(struct session *session, enum err err)
{
    session->has_timed_out = err == ERR_TIMEOUT;
    database_link_disconnect(&session->link);
    database_table_statement_deinit(&session->statement);
    return database_is_refusal(err) ? ERR_AGAIN : err;
}

static enum err transaction_begin(struct session *session, struct diag *diag)
{
    const struct endpoint *endpoint = session->target->endpoint;
    enum err err =
        session->link.conn ? ERR_OK : database_link_connect(&session->link, endpoint, diag);
    if (!err && session->has_timed_out) {
        session->has_timed_out = false;
        text_add_format(sql_begin(session), STALE_END_SQL, endpoint->timeout_ms);
        err = sql_run(session, &session->target->sink, 1, diag);
        err = session->link.conn ? ERR_OK : err; /* the user may lack the right */
    }
    text_add_format(sql_begin(session), BEGIN_SQL, endpoint->timeout_ms, endpoint->timeout_ms);
    return err ? err : sql_run(session, NULL, 0, diag);
}

static enum err progress_lock(struct session *session, struct database_progress *out,
                              struct diag *diag)
{
    enum err err = ERR_OK;
    if (!session->table.has_progress) {
        text_add_format(sql_begin(session), PROGRESS_CREATE_SQL, session->table.progress);
        err = sql_run(session, NULL, 0, diag);
    }
    text_add_format(sql_begin(session), PROGRESS_LOCK_SQL, session->table.progress);
    if (err || (err = sql_run(session, &session->target->sink, 1, diag)))
        return err;
    text_deinit(&session->entries);
    text_add_text(&session->entries, database_link_value(&session->link, 0, 1));
    out->entries = text_slice(&session->entries);
    if (!text_parse_i64(slice_text(database_link_value(&session->link, 0, 0)), &out->batch))
        return ERR_CORRUPT;
    out->is_missing = database_link_is_true(&session->link, 0, 2);
    if (out->is_missing && session->table.shows_any_row) {
        text_add_format(sql_begin(session), "SELECT FROM %s LIMIT 1", session->table.name);
        err = sql_run(session, NULL, 0, diag);
        out->is_missing = err || database_link_row_count(&session->link) > 0;
    }
    return session->entries.failed ? ERR_NO_MEMORY : err;
}

static enum err session_begin(struct database_session *base, const struct database_target *target,
                              struct database_progress *out, struct diag *diag)
{
    struct session *session = session_of(base);
    bool was_connected = session->link.conn != NULL;
    session->target = target;
    session->is_in_transaction = true;
    session->has_savepoint = false;
    enum err err = transaction_begin(session, diag);
    /* The server or a proxy may have closed the idle connection, so try a new one at once. */
    if (err == ERR_OFFLINE && was_connected)
        err = transaction_begin(session, diag);
    if (!err)
        err = database_table_find(&session->table, &session->link, target, diag);
    if (!err)
        err = progress_lock(session, out, diag);
    return err ? session_fail(session, err) : ERR_OK;
}

static enum err session_describe(struct database_session *base, struct diag *diag)
{
    struct session *session = session_of(base);
    enum err err = database_table_describe(&session->table, &session->link, session->target, diag);
    return err ? session_fail(session, err) : ERR_OK;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* The rows of a statement that are not built yet. */
struct writing {
    struct session *session;
    struct database_table_rows rest;
};

static enum err piece_build(struct writing *writing, struct database_link_request *out,
                            struct diag *diag)
{
    struct session *session = writing->session;
    struct database_table_rows piece = writing->rest;
    piece.count =
        session->table.key_count ? piece.count : MIN(piece.count, (size_t)COPY_PIECE_ROWS);
    writing->rest.list = piece.count > 0 ? &piece.list[piece.count] : NULL;
    writing->rest.count -= piece.count;
    enum err err = database_table_build(&session->table, &piece, &session->statement, out);
    if (err == ERR_RECORD_INVALID)
        diag_set(diag,
                 "A string in the row contains a NUL character, which PostgreSQL cannot store.");
    return err;
}

static enum err copy_more(void *arg, struct slice *out, struct diag *diag)
{
    struct writing *writing = arg;
    struct database_link_request request = {0};
    enum err err = writing->rest.count > 0 ? piece_build(writing, &request, diag) : ERR_OK;
    *out = request.copied;
    return err;
}

static enum err rows_run(struct session *session, const struct database_table_rows *rows,
                         struct diag *diag)
{
    struct writing writing = {session, *rows};
    struct database_link_request request;
    enum err err = piece_build(&writing, &request, diag);
    request.copy_more = copy_more;
    request.arg = &writing;
    return err ? err : database_link_run(&session->link, &request, diag);
}

/* Two keys that became equal would share a row, and the deletion of one would remove the other. */
static enum err rounding_check(struct session *session, struct database_table_rows rows,
                               struct diag *diag)
{
    uint64_t index;
    rows.verb = DATABASE_TABLE_FIND_ROUNDING;
    enum err err = rows_run(session, &rows, diag);
    if (err || database_link_row_count(&session->link) == 0)
        return err;
    if (!text_parse_u64(slice_text(database_link_value(&session->link, 0, 0)), &index) ||
        index >= session->table.column_count || !session->table.columns[index].rounded_type)
        return ERR_CORRUPT;
    diag_set(diag, "The key column %s of %s has the type %s, which would round or cut the key.",
             session->table.columns[index].name, session->target->table,
             session->table.columns[index].rounded_type);
    return ERR_RECORD_INVALID;
}

/* Runs one statement, and adapts the size of the next to the speed of the table. */
static enum err statement_run(struct session *session, const struct database_table_rows *rows,
                              struct diag *diag)
{
    struct os *os = session->link.lib->os;
    uint64_t limit_ns = session->target->endpoint->timeout_ms * NS_PER_MS;
    uint64_t start_ns = os->ops->mono_ns(os);
    enum err err = session->table.has_rounded_key ? rounding_check(session, *rows, diag) : ERR_OK;
    if (!err)
        err = rows_run(session, rows, diag);
    uint64_t taken_ns = os->ops->mono_ns(os) - start_ns;
    if (err == ERR_TIMEOUT || taken_ns > limit_ns / 2)
        session->statement_rows = MAX(rows->count / STATEMENT_GROWTH, (size_t)1);
    else if (!err && rows->count == session->statement_rows &&
             taken_ns * STATEMENT_GROWTH < limit_ns / 4)
        session->statement_rows = MIN(rows->count * STATEMENT_GROWTH, (size_t)STATEMENT_ROWS_MAX);
    return err;
}

static bool has_column(const struct database_table *table, const char *name)
{
    for (size_t i = 0; i < table->column_count; i++)
        if (strcmp(table->columns[i].plain_name, name) == 0)
            return true;
    return false;
}

/* Decides whether the row is really at fault. It is not if the constraint concerns columns that
 * someone else writes, the statements of a trigger, or the effects of a deletion. */
static enum err refusal_judge(struct session *session, enum database_table_verb verb, enum err err,
                              struct diag *diag)
{
    const struct database_table *table = &session->table;
    const struct database_link_fault fault = session->link.fault;
    enum err failure = text_run(session, "ROLLBACK TO leat", diag);
    bool may_pass = strncmp(fault.state, "23", 2) == 0 &&
                    (verb == DATABASE_TABLE_CLEAR || verb == DATABASE_TABLE_DELETE ||
                     (fault.is_indirect && table->has_triggers));
    if (!failure && table->further_column && fault.constraint[0] && !may_pass &&
        strcmp(fault.state, "23514") == 0)
        failure =
            database_table_checks_further(table, &session->link, fault.constraint, &may_pass, diag);
    if (failure)
        return session_fail(session, failure);
    if (table->key_count == 0) /* the other row stays, because this sink changes none */
        return may_pass ? ERR_NOT_FOUND : err == ERR_EXISTS ? ERR_RECORD_INVALID : err;
    if (verb == DATABASE_TABLE_WRITE && strcmp(fault.state, "23502") == 0 && table->has_unfilled &&
        !may_pass && !has_column(table, fault.column)) {
        const struct diag cause = *diag;
        diag_set(diag, "The table %s has no row with this key, and the sink cannot insert one. %s",
                 session->target->table, cause.text);
        may_pass = true;
    }
    return may_pass ? ERR_NOT_FOUND : err;
}

/* Chooses between deleting and clearing. */
static enum err deletion_choose(const struct session *session, enum database_table_verb *out,
                                struct diag *diag)
{
    const struct database_table *table = &session->table;
    enum database_on_delete on_delete = session->target->on_delete;
    const char *stuck = NULL;
    *out = on_delete == DATABASE_ON_DELETE_DELETE ||
                   (on_delete == DATABASE_ON_DELETE_SAFE && !table->further_column)
               ? DATABASE_TABLE_DELETE
               : DATABASE_TABLE_CLEAR;
    for (size_t i = 0; i < table->column_count; i++) {
        const struct database_table_column *column = &table->columns[i];
        stuck =
            !column->is_key && column->is_required && !column->has_default ? column->name : stuck;
    }
    if (*out == DATABASE_TABLE_DELETE || (!stuck && table->column_count > table->key_count))
        return ERR_OK;
    diag_set(diag,
             "The query has deleted a row, which the sink cannot clear in %s: %s%s. To delete such "
             "rows with all their columns, replace the sink with on_delete = 'delete'. Then resume "
             "it.",
             session->target->table, stuck ? stuck : "it writes only the key",
             stuck ? " has NOT NULL and no default" : "");
    return ERR_UNSUPPORTED;
}

/* Each write has a savepoint of its own. A release has a second one around that, for undo. */
static enum err write_begin(struct session *session, enum database_action action,
                            enum database_table_verb *out, struct diag *diag)
{
    bool releases = action == DATABASE_RELEASE, may_release = false;
    *out = releases ? DATABASE_TABLE_RELEASE : DATABASE_TABLE_WRITE;
    enum err err = action == DATABASE_DELETE ? deletion_choose(session, out, diag) : ERR_OK;
    text_add_format(sql_begin(session), "%s%sSAVEPOINT leat",
                    session->has_savepoint ? "RELEASE leat; " : "",
                    releases ? "SAVEPOINT released; " : "");
    session->has_savepoint = true;
    if (!err)
        err = sql_run(session, NULL, 0, diag);
    if (!err && releases)
        err = database_table_may_release(&session->table, &session->link, &may_release, diag);
    if (err)
        return session_fail(session, err);
    return releases && !may_release ? ERR_RECORD_INVALID : ERR_OK;
}

static enum err session_write(struct database_session *base, enum database_action action,
                              const struct slice *rows, size_t count, struct diag *diag)
{
    struct session *session = session_of(base);
    struct database_table_rows part = {.list = rows};
    if (action == DATABASE_EXCHANGE && !session->table.has_deferrable)
        return ERR_EXISTS;
    enum err err = write_begin(session, action, &part.verb, diag);
    if (err)
        return err;
    for (size_t first = 0;; part.list = &rows[first]) {
        part.count =
            action == DATABASE_EXCHANGE ? count : MIN(count - first, session->statement_rows);
        err = statement_run(session, &part, diag);
        first += part.count;
        if (err || first == count)
            break;
    }
    if (database_is_refusal(err))
        return refusal_judge(session, part.verb, err, diag);
    return err ? session_fail(session, err) : ERR_OK;
}

static enum err session_undo(struct database_session *base, struct diag *diag)
{
    struct session *session = session_of(base);
    session->has_savepoint = false;
    enum err err = text_run(session, "ROLLBACK TO released; RELEASE released", diag);
    return err ? session_fail(session, err) : ERR_OK;
}

/* --- ending ----------------------------------------------------------------------------------- */

static enum err session_commit(struct database_session *base,
                               const struct database_progress *progress, struct diag *diag)
{
    struct session *session = session_of(base);
    char batch[24];
    (void)snprintf(batch, sizeof(batch), "%" PRId64, progress->batch);
    text_clear(&session->entries);
    text_add(&session->entries, progress->entries);
    const char *const parameters[] = {session->target->sink, batch, session->entries.data};
    text_add_format(sql_begin(session), PROGRESS_STORE_SQL, session->table.progress);
    enum err err = session->entries.failed
                       ? ERR_NO_MEMORY
                       : sql_run(session, parameters, COUNT_OF(parameters), diag);
    if (!err)
        err = text_run(session, "COMMIT", diag);
    session->is_in_transaction = false;
    database_table_statement_deinit(&session->statement);
    return err ? session_fail(session, err) : ERR_OK;
}

static void session_rollback(struct database_session *base)
{
    struct session *session = session_of(base);
    if (session->is_in_transaction && session->link.conn && text_run(session, "ROLLBACK", NULL))
        database_link_disconnect(&session->link);
    session->is_in_transaction = false;
    database_table_statement_deinit(&session->statement);
}

static void session_cancel(struct database_session *base)
{
    database_link_cancel(&session_of(base)->link);
}

static void session_close(struct database_session *base)
{
    struct session *session = session_of(base);
    database_link_deinit(&session->link);
    database_table_statement_deinit(&session->statement);
    database_table_deinit(&session->table);
    text_deinit(&session->entries);
    free(session);
}

static struct database_session *session_open(struct database *database)
{
    static const struct database_session_ops ops = {
        session_begin,  session_describe, session_write,  session_undo,
        session_commit, session_rollback, session_cancel, session_close};
    struct session *session = calloc(1, sizeof(*session));
    if (!session)
        return NULL;
    session->base.ops = &ops;
    session->statement_rows = STATEMENT_ROWS_FIRST;
    if (database_link_init(&session->link,
                           CONTAINER_OF(database, struct database_link_library, database)))
        return &session->base;
    session_close(&session->base);
    return NULL;
}

enum err database_load(struct os *os, struct database **out, struct diag *diag)
{
    struct database_link_library *lib = malloc(sizeof(*lib));
    if (!lib)
        return ERR_NO_MEMORY;
    *lib = (struct database_link_library){.database.open = session_open, .os = os};
    enum err err = database_link_load(lib, diag);
    if (err)
        free(lib);
    else
        *out = &lib->database;
    return err;
}

void database_unload(struct database *database)
{
    if (database)
        free(CONTAINER_OF(database, struct database_link_library, database));
}
