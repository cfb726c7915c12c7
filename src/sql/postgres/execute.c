// Executes statements: transaction control, settings and cursors here, and the rest in a job.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/wire/postgres_value.h"
#include "sql/postgres/state.h"

struct savepoint {
    struct list node;
    struct postgres_scope scope;
    size_t size; /* as charged */
    char name[];
};

static bool no_memory(struct postgres_error *error)
{
    return postgres_command_fail(error, "53200", "%s", err_text(ERR_NO_MEMORY));
}

/* --- transactions ----------------------------------------------------------------------------- */

/* Frees the savepoints that are newer than the given one, or all for NULL. */
static void drop_savepoints(struct postgres_session *session, const struct savepoint *kept)
{
    list_for_each_safe (node, following, &session->savepoints) {
        struct savepoint *savepoint = LIST_ENTRY(node, struct savepoint, node);
        if (savepoint == kept)
            return;
        list_remove(node);
        session->savepoint_count--;
        postgres_release(session, savepoint->size);
        free(savepoint);
    }
}

void postgres_execute_end(struct postgres_session *session, bool is_commit)
{
    struct postgres_settings *settings = &session->committed;
    list_for_each (node, &session->portals) {
        struct postgres_portal *portal = LIST_ENTRY(node, struct postgres_portal, node);
        portal->is_held |=
            is_commit && portal->command.is_held && portal->command.verb == POSTGRES_QUERY;
    }
    postgres_portal_close_all(session, true);
    drop_savepoints(session, NULL);
    if (is_commit)
        *settings = session->scope.session;
    memcpy(settings->values[POSTGRES_READ_ONLY], settings->values[POSTGRES_DEFAULT_READ_ONLY],
           POSTGRES_SETTINGS_VALUE_SIZE);
    session->scope = (struct postgres_scope){*settings, *settings};
    session->status = 'I';
}

bool postgres_execute_is_allowed(const struct postgres_session *session,
                                 const struct postgres_command *command,
                                 struct postgres_error *error)
{
    return session->status != 'E' || command->verb >= POSTGRES_COMMIT ||
           command->verb == POSTGRES_EMPTY ||
           postgres_command_fail(
               error, "25P02",
               "The transaction has failed. Statements are ignored until ROLLBACK.");
}

static bool needs_block(const struct postgres_command *command, struct postgres_error *error)
{
    return postgres_command_fail(error, "25P01", "%s needs a transaction. Run BEGIN first.",
                                 command->tag);
}

static void finish_block(struct postgres_session *session, struct postgres_command *command)
{
    bool is_commit = command->verb == POSTGRES_COMMIT && session->status != 'E';
    if (session->status == 'I')
        postgres_protocol_notice(session, "WARNING", "25P01",
                                 "There is no transaction in progress.");
    command->tag = is_commit ? "COMMIT" : "ROLLBACK";
    postgres_execute_end(session, is_commit);
}

static bool add_savepoint(struct postgres_session *session, struct slice name,
                          struct postgres_error *error)
{
    size_t size = sizeof(struct savepoint) + name.size + 1;
    if (session->savepoint_count == POSTGRES_SAVEPOINTS_MAX)
        return postgres_command_fail(error, "54000", "The transaction has %d savepoints.",
                                     POSTGRES_SAVEPOINTS_MAX);
    if (!postgres_charge(session, size, error))
        return false;
    struct savepoint *savepoint = malloc(size);
    if (!savepoint) {
        postgres_release(session, size);
        return no_memory(error);
    }
    *savepoint = (struct savepoint){.scope = session->scope, .size = size};
    memcpy(savepoint->name, name.data, name.size + 1);
    list_push_front(&session->savepoints, &savepoint->node);
    session->savepoint_count++;
    return true;
}

static bool use_savepoint(struct postgres_session *session, const struct postgres_command *command,
                          struct postgres_error *error)
{
    list_for_each (node, &session->savepoints) {
        const struct savepoint *savepoint = LIST_ENTRY(node, struct savepoint, node);
        if (!slice_equal_text(command->name, savepoint->name))
            continue;
        if (command->verb == POSTGRES_ROLLBACK_TO) {
            session->scope = savepoint->scope;
            session->status = 'T';
        } else if (node->next != &session->savepoints) {
            savepoint = LIST_ENTRY(node->next, struct savepoint, node);
        } else {
            savepoint = NULL;
        }
        drop_savepoints(session, savepoint);
        return true;
    }
    return postgres_command_fail(error, "3B001", "There is no savepoint \"%.200s\".",
                                 command->name.data);
}

/* --- settings --------------------------------------------------------------------------------- */

/* A null value is that of the start of the session. */
static bool set(struct postgres_session *session, size_t index, struct slice value, bool is_local,
                struct postgres_error *error)
{
    struct postgres_scope *scope = &session->scope;
    if (!value.data)
        value = slice_text(postgres_settings_get(&session->initial, index));
    if (!postgres_settings_set(&scope->current, index, value, &session->postgres->zones, error))
        return false;
    if (!is_local && index < POSTGRES_SETTINGS_COUNT)
        memcpy(scope->session.values[index], scope->current.values[index],
               POSTGRES_SETTINGS_VALUE_SIZE);
    return true;
}

static bool run_set(struct postgres_session *session, const struct postgres_command *command,
                    struct postgres_error *error)
{
    size_t index;
    if (command->name.data)
        return postgres_settings_find(command->name, &index, error) &&
               set(session, index, command->value, command->is_local, error);
    for (index = 0; index < POSTGRES_SETTINGS_COUNT; index++)
        if (index != POSTGRES_READ_ONLY && !set(session, index, SLICE_NULL, false, error))
            return false;
    return true;
}

static bool set_modes(struct postgres_session *session, const struct postgres_command *command,
                      struct postgres_error *error)
{
    bool is_local = command->is_local || command->verb == POSTGRES_BEGIN;
    return !command->value.data ||
           set(session, is_local ? POSTGRES_READ_ONLY : POSTGRES_DEFAULT_READ_ONLY, command->value,
               is_local, error);
}

static bool add_settings(struct postgres_portal *portal, struct postgres_error *error)
{
    struct slice name = portal->command.name;
    struct text rows = {0};
    size_t index = 0;
    if (name.data && !postgres_settings_find(name, &index, error))
        return false;
    do {
        size_t at = wire_postgres_begin(&rows, 'D');
        wire_postgres_add_int16(&rows, name.data ? 1 : 2);
        if (!name.data)
            wire_postgres_add_value(&rows, slice_text(postgres_settings_name(index)));
        wire_postgres_add_value(
            &rows, slice_text(postgres_settings_get(&portal->session->scope.current, index)));
        wire_postgres_end(&rows, at);
    } while (!name.data && postgres_settings_name(++index));
    bool is_whole = !rows.failed;
    if (is_whole)
        postgres_portal_add(portal, text_slice(&rows));
    text_deinit(&rows);
    return is_whole || no_memory(error);
}

/* --- statements with rows --------------------------------------------------------------------- */

/* second may be NULL. */
static bool describe_texts(const char *first, const char *second, struct arena *arena,
                           struct slice *out)
{
    struct wire_postgres_column column = {
        .name = slice_text(first), .type = WIRE_POSTGRES_TEXT, .modifier = -1};
    struct text text = {0};
    wire_postgres_add_int16(&text, second ? 2 : 1);
    wire_postgres_add_column(&text, &column);
    column.name = slice_text(second);
    if (second)
        wire_postgres_add_column(&text, &column);
    *out = text.failed ? SLICE_NULL : arena_copy(arena, text_slice(&text));
    text_deinit(&text);
    return out->data != NULL;
}

bool postgres_execute_describe(struct postgres_session *session,
                               const struct postgres_command *command, struct arena *arena,
                               struct slice *out)
{
    struct postgres_error ignored;
    size_t index;
    *out = SLICE_NULL;
    if (command->verb == POSTGRES_EXPLAIN)
        return describe_texts("plan", NULL, arena, out);
    if (command->verb == POSTGRES_SHOW && !command->name.data)
        return describe_texts("name", "setting", arena, out);
    if (command->verb == POSTGRES_SHOW && postgres_settings_find(command->name, &index, &ignored))
        return describe_texts(postgres_settings_name(index), NULL, arena, out);
    const struct postgres_portal *cursor =
        command->verb == POSTGRES_FETCH ? postgres_portal_find(session, command->name) : NULL;
    if (!cursor || !cursor->description.data)
        return true;
    *out = arena_copy(arena, cursor->description);
    return out->data != NULL;
}

static struct postgres_portal *find_cursor(struct postgres_session *session, struct slice name,
                                           struct postgres_error *error)
{
    struct postgres_portal *cursor = postgres_portal_find(session, name);
    if (cursor && cursor->command.verb == POSTGRES_QUERY)
        return cursor;
    (void)postgres_command_fail(error, "34000", "There is no cursor \"%.200s\".", name.data);
    return NULL;
}

static bool copy_parameters(struct postgres_portal *to, const struct query_postgres *from)
{
    struct query_postgres_parameter *list =
        arena_alloc_array(&to->arena, from->parameter_count, sizeof(*list));
    for (size_t i = 0; list && i < from->parameter_count; i++) {
        list[i] = from->parameters[i];
        list[i].value = arena_copy(&to->arena, list[i].value);
        if (from->parameters[i].value.data && !list[i].value.data)
            return false;
    }
    to->request.parameters = list;
    to->request.parameter_count = from->parameter_count;
    return list != NULL;
}

/* The statements of one simple query form a transaction. */
static bool is_in_block(const struct postgres_session *session)
{
    return session->status != 'I' || (session->script.data && session->has_several);
}

/* The query begins at once, so that an endless one misses nothing before the first FETCH. */
static bool declare(struct postgres_portal *portal, struct postgres_error *error)
{
    struct postgres_session *session = portal->session;
    if (!portal->command.is_held && !is_in_block(session))
        return needs_block(&portal->command, error);
    struct postgres_portal *cursor =
        postgres_portal_new(session, portal->command.name, portal->sql, error);
    if (!cursor)
        return false;
    session->job.goal = POSTGRES_JOB_DECLARE;
    session->job.source = cursor;
    cursor->command.verb = POSTGRES_QUERY;
    cursor->command.tag = "SELECT";
    cursor->request.formats = cursor->command.is_binary ? SLICE_LITERAL("\0\1") : SLICE_NULL;
    if (!copy_parameters(cursor, &portal->request))
        return no_memory(error);
    postgres_portal_start(cursor, QUERY_POSTGRES_BOTH);
    return true;
}

static bool fetch(struct postgres_portal *portal, struct postgres_error *error)
{
    struct postgres_job *job = &portal->session->job;
    struct postgres_portal *cursor = find_cursor(portal->session, portal->command.name, error);
    if (!cursor)
        return false;
    if (cursor->is_started && cursor->request.mode != QUERY_POSTGRES_BOTH)
        return postgres_command_fail(error, "55000",
                                     "The portal \"%.200s\" was started by an Execute message, and "
                                     "must be continued by one.",
                                     cursor->name.data);
    if (portal->description.data && !slice_equal(portal->description, cursor->description))
        return postgres_command_fail(error, "0A000",
                                     "The cursor has changed since the Bind message.");
    job->source = cursor;
    job->is_suspending &=
        job->limit <= portal->command.count && portal->command.verb == POSTGRES_FETCH;
    job->limit = job->is_suspending ? job->limit : portal->command.count;
    if (!cursor->is_started)
        postgres_portal_start(cursor, QUERY_POSTGRES_BOTH);
    return true;
}

/* Starts a statement whose portal gets its rows on core 0. */
static bool start_local(struct postgres_portal *portal, struct postgres_error *error)
{
    const char *read_only = portal->session->scope.current.values[POSTGRES_READ_ONLY];
    if (!postgres_execute_describe(portal->session, &portal->command, &portal->arena,
                                   &portal->description))
        return no_memory(error);
    portal->is_described = true;
    if (portal->command.verb == POSTGRES_SHOW)
        return add_settings(portal, error);
    if (portal->command.verb == POSTGRES_DEFINE && strcmp(read_only, "on") == 0)
        return postgres_command_fail(error, "25006", "%s cannot run in a read-only transaction.",
                                     portal->command.tag);
    postgres_portal_define(portal);
    return true;
}

static bool start_job(struct postgres_portal *portal, uint32_t row_limit,
                      struct postgres_error *error)
{
    struct postgres_job *job = &portal->session->job;
    enum postgres_verb verb = portal->command.verb;
    job->goal = POSTGRES_JOB_ROWS;
    job->source = portal;
    job->is_suspending = row_limit > 0 && verb != POSTGRES_COPY;
    job->limit = job->is_suspending ? row_limit : UINT64_MAX;
    postgres_job_start(portal->session);
    if (verb == POSTGRES_FETCH || verb == POSTGRES_MOVE)
        return fetch(portal, error);
    if (verb == POSTGRES_DECLARE)
        return declare(portal, error);
    if (portal->is_started)
        return true;
    if (verb == POSTGRES_COPY && portal->command.is_binary) {
        portal->request.formats = SLICE_LITERAL("\0\1");
        portal->request.refuses_quoted = true;
    }
    if (verb == POSTGRES_QUERY || portal->command.is_binary)
        postgres_portal_start(portal, QUERY_POSTGRES_ROWS);
    else if (verb == POSTGRES_COPY)
        postgres_portal_start(portal,
                              portal->command.is_csv ? QUERY_POSTGRES_CSV : QUERY_POSTGRES_COPY);
    else
        return start_local(portal, error);
    return true;
}

/* --- statements without rows ------------------------------------------------------------------ */

static bool close_cursor(struct postgres_session *session, struct postgres_command *command,
                         struct postgres_error *error)
{
    if (!command->name.data) {
        command->tag = "CLOSE CURSOR ALL";
        postgres_portal_close_all(session, false);
        return true;
    }
    struct postgres_portal *cursor = find_cursor(session, command->name, error);
    bool is_found = cursor != NULL;
    postgres_portal_close(cursor);
    return is_found;
}

static bool discard(struct postgres_session *session, const struct postgres_command *command,
                    struct postgres_error *error)
{
    if (session->status != 'I')
        return postgres_command_fail(error, "25001", "DISCARD ALL cannot run in a transaction.");
    postgres_portal_close_all(session, false);
    return postgres_protocol_deallocate(session, SLICE_NULL) && run_set(session, command, error);
}

static bool run(struct postgres_session *session, struct postgres_command *command,
                struct postgres_error *error)
{
    switch (command->verb) {
    case POSTGRES_CLOSE:
        return close_cursor(session, command, error);
    case POSTGRES_SET:
    case POSTGRES_RESET:
        return run_set(session, command, error);
    case POSTGRES_SET_MODES:
        return set_modes(session, command, error);
    case POSTGRES_DEALLOCATE:
        command->tag = command->name.data ? command->tag : "DEALLOCATE ALL";
        return postgres_protocol_deallocate(session, command->name) ||
               postgres_command_fail(error, "26000", "There is no prepared statement \"%.200s\".",
                                     command->name.data);
    case POSTGRES_DISCARD:
        return discard(session, command, error);
    case POSTGRES_UNLISTEN: /* pools send it, and no session can listen */
        return true;
    case POSTGRES_BEGIN:
        if (session->status == 'T')
            postgres_protocol_notice(session, "WARNING", "25001",
                                     "A transaction is already in progress.");
        session->status = 'T';
        return set_modes(session, command, error);
    case POSTGRES_COMMIT:
    case POSTGRES_ROLLBACK:
        finish_block(session, command);
        return true;
    default:
        if (session->status == 'I')
            return needs_block(command, error);
        return command->verb == POSTGRES_SAVEPOINT ? add_savepoint(session, command->name, error)
                                                   : use_savepoint(session, command, error);
    }
}

void postgres_execute(struct postgres_portal *portal, uint32_t row_limit)
{
    struct postgres_session *session = portal->session;
    struct postgres_command *command = &portal->command;
    enum postgres_verb verb = command->verb;
    bool has_job = verb <= POSTGRES_MOVE || verb == POSTGRES_SHOW;
    bool has_rows =
        has_job && verb != POSTGRES_DEFINE && verb != POSTGRES_COPY && verb != POSTGRES_DECLARE;
    struct postgres_error error;
    if (verb == POSTGRES_EMPTY) {
        wire_postgres_add(&session->out, 'I', SLICE_NULL);
        return;
    }
    /* A cursor or a suspended portal may hold rows that were read before the user was removed. */
    if (!postgres_renew(session))
        return;
    session->job = (struct postgres_job){.portal = portal};
    session->postgres->statement_count += !portal->is_started;
    if (!postgres_execute_is_allowed(session, command, &error) ||
        (portal->is_started && !has_rows &&
         !postgres_command_fail(&error, "55000", "The portal has already been executed.")) ||
        !(has_job ? start_job(portal, row_limit, &error) : run(session, command, &error))) {
        postgres_protocol_fail(session, &error, SLICE_NULL);
        return;
    }
    portal->is_started = true;
    if (has_job)
        return;
    wire_postgres_add(&session->out, 'C', slice_make(command->tag, strlen(command->tag) + 1));
    postgres_job_clear(session);
}
