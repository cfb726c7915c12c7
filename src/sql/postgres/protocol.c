// Handles the messages of the simple and the extended query protocol.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/wire/postgres_value.h"
#include "sql/postgres/state.h"

#define ARENA_FIRST_SIZE 512

static bool no_memory(struct postgres_error *error)
{
    return postgres_command_fail(error, "53200", "%s", err_text(ERR_NO_MEMORY));
}

/* --- responses -------------------------------------------------------------------------------- */

static size_t count_characters(struct slice text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++)
        count += (text.data[i] & 0xc0) != 0x80;
    return count;
}

void postgres_protocol_ready(struct postgres_session *session)
{
    postgres_settings_report(&session->scope.current, &session->reported, &session->out);
    session->reported = session->scope.current;
    wire_postgres_add(&session->out, 'Z', slice_make(&session->status, 1));
}

static void sync_point(struct postgres_session *session)
{
    if (session->status == 'I')
        postgres_execute_end(session, true);
    session->is_skipping = false;
    postgres_protocol_ready(session);
}

static void script_end(struct postgres_session *session)
{
    postgres_release(session, session->script.size);
    text_deinit(&session->script);
    sync_point(session);
}

void postgres_protocol_fail(struct postgres_session *session, const struct postgres_error *error,
                            struct slice sql)
{
    struct wire_postgres_report report = {.severity = "ERROR",
                                          .code = error->code,
                                          .message = error->message.text,
                                          .routine = error->routine};
    if (session->phase != POSTGRES_READY)
        return;
    if (sql.data && error->offset <= sql.size)
        report.position = 1 + count_characters(slice_make(sql.data, error->offset));
    if (report.position > 0 && session->script.data)
        report.position +=
            count_characters(slice_make(session->script.data, session->script_start));
    wire_postgres_add_report(&session->out, &report);
    session->postgres->error_count++;
    struct postgres_portal *portal = session->job.portal, *source = session->job.source;
    postgres_job_clear(session);
    postgres_portal_close(source != portal ? source : NULL);
    postgres_portal_close(portal);
    if (session->status == 'I')
        postgres_execute_end(session, false);
    else
        session->status = 'E';
    session->is_skipping = true;
    if (session->script.data)
        script_end(session);
}

void postgres_protocol_notice(struct postgres_session *session, const char *severity,
                              const char *code, const char *message)
{
    const struct syntax_token level = {
        .kind = SYNTAX_WORD,
        .text = slice_text(session->scope.current.values[POSTGRES_MIN_MESSAGES])};
    if (!syntax_token_is(&level, strcmp(severity, "NOTICE") == 0 ? "warning error" : "error"))
        wire_postgres_add_report(
            &session->out,
            &(struct wire_postgres_report){.severity = severity, .code = code, .message = message});
}

void postgres_protocol_describe(struct postgres_session *session, struct slice description,
                                struct slice formats)
{
    struct wire_postgres_column column;
    if (!description.data) {
        wire_postgres_add(&session->out, 'n', SLICE_NULL);
        return;
    }
    struct slice rest = slice_make(description.data + 2, description.size - 2);
    size_t at = wire_postgres_begin(&session->out, 'T');
    text_add(&session->out, slice_make(description.data, 2));
    for (size_t i = 0; wire_postgres_next_column(&rest, &column); i++) {
        column.is_binary = wire_postgres_is_binary(formats, i);
        wire_postgres_add_column(&session->out, &column);
    }
    wire_postgres_end(&session->out, at);
}

/* --- simple queries --------------------------------------------------------------------------- */

static bool is_utf8(struct slice sql, struct postgres_error *error)
{
    return text_is_utf8(sql) ||
           postgres_command_fail(error, "22021", "The statement is not valid UTF-8.");
}

void postgres_protocol_continue(struct postgres_session *session)
{
    const struct text *script = &session->script;
    struct slice rest =
        slice_make(script->data + session->script_at, script->size - session->script_at);
    struct slice sql = postgres_command_next(&rest);
    struct postgres_error error;
    if (!sql.data) {
        if (session->script_at == 0)
            wire_postgres_add(&session->out, 'I', SLICE_NULL);
        script_end(session);
        return;
    }
    struct slice later = rest;
    session->has_several = session->script_at > 0 || postgres_command_next(&later).data;
    session->script_at = script->size - rest.size;
    session->script_start = (size_t)((const char *)sql.data - script->data);
    struct postgres_portal *portal = postgres_portal_new(session, SLICE_LITERAL(""), sql, &error);
    if (portal)
        postgres_execute(portal, 0);
    else
        postgres_protocol_fail(session, &error, sql);
}

static void take_query(struct postgres_session *session, struct slice sql)
{
    struct postgres_error error;
    (void)postgres_protocol_deallocate(session, SLICE_LITERAL(""));
    if (is_utf8(sql, &error) && postgres_charge(session, sql.size, &error)) {
        text_add(&session->script, sql);
        session->script_at = 0;
        if (!session->script.failed)
            return;
        postgres_release(session, sql.size);
        text_deinit(&session->script);
        (void)no_memory(&error);
    }
    postgres_protocol_fail(session, &error, SLICE_NULL);
    sync_point(session);
}

/* --- prepared statements ---------------------------------------------------------------------- */

void postgres_protocol_free(struct postgres_session *session, struct postgres_statement *statement)
{
    if (!statement)
        return;
    postgres_release(session, statement->charged);
    arena_deinit(&statement->arena);
    free(statement);
}

bool postgres_protocol_deallocate(struct postgres_session *session, struct slice name)
{
    struct postgres_statement *statement;
    size_t position = 0;
    if (name.data) {
        statement = map_remove(&session->statements, name);
        bool is_found = statement != NULL;
        postgres_protocol_free(session, statement);
        return is_found;
    }
    while ((statement = map_next(&session->statements, &position)) != NULL)
        postgres_protocol_free(session, map_remove(&session->statements, statement->name));
    return true;
}

static bool keep(struct postgres_session *session, struct postgres_statement *statement,
                 const struct postgres_portal *portal, struct postgres_error *error)
{
    if (portal) {
        statement->types = arena_copy(&statement->arena, portal->types);
        statement->description = arena_copy(&statement->arena, portal->description);
        if (!statement->types.data || !statement->description.data)
            return no_memory(error);
    }
    size_t size = sizeof(*statement) + statement->arena.size_total;
    if (!postgres_charge(session, size, error))
        return false;
    statement->charged = size;
    return map_put(&session->statements, statement->name, statement, NULL) || no_memory(error);
}

void postgres_protocol_prepared(struct postgres_session *session,
                                struct postgres_statement *take_statement,
                                const struct postgres_portal *portal)
{
    struct postgres_error error;
    if (keep(session, take_statement, portal, &error)) {
        wire_postgres_add(&session->out, '1', SLICE_NULL);
        return;
    }
    postgres_protocol_free(session, take_statement);
    postgres_protocol_fail(session, &error, SLICE_NULL);
}

/* Gives the portal parameters of these types, without values. Returns NULL if out of memory. */
static struct query_postgres_parameter *declare(struct postgres_portal *portal, struct slice types)
{
    size_t count = types.size / 4;
    struct query_postgres_parameter *list = arena_alloc_array(&portal->arena, count, sizeof(*list));
    for (size_t i = 0; list && i < count; i++)
        list[i].type = be32_get(types.data + 4 * i);
    portal->request.parameters = list;
    portal->request.parameter_count = count;
    return list;
}

/* The portal has parsed the same text. */
static struct postgres_statement *statement_new(const struct wire_postgres_message *message,
                                                const struct postgres_portal *portal)
{
    struct postgres_statement *statement = calloc(1, sizeof(*statement));
    if (!statement)
        return NULL;
    struct arena *arena = &statement->arena;
    arena_init(arena, 0);
    arena->size_first = ARENA_FIRST_SIZE;
    statement->name = arena_copy(arena, message->statement);
    statement->sql = arena_copy(arena, message->sql);
    statement->types = arena_copy(arena, slice_or_empty(message->types));
    statement->command = (struct postgres_command){.verb = portal->command.verb,
                                                   .name = arena_copy(arena, portal->command.name)};
    if (statement->name.data && statement->sql.data && statement->types.data &&
        (statement->command.name.data || !portal->command.name.data))
        return statement;
    postgres_protocol_free(portal->session, statement);
    return NULL;
}

static bool take_parse(struct postgres_session *session,
                       const struct wire_postgres_message *message, struct postgres_error *error)
{
    if (message->statement.size == 0)
        (void)postgres_protocol_deallocate(session, message->statement);
    if (map_get(&session->statements, message->statement))
        return postgres_command_fail(error, "42P05",
                                     "The prepared statement \"%.200s\" already exists.",
                                     message->statement.data);
    struct postgres_portal *portal =
        is_utf8(message->sql, error) ? postgres_portal_new(session, SLICE_NULL, message->sql, error)
                                     : NULL;
    if (!portal)
        return false;
    struct postgres_statement *statement =
        declare(portal, message->types) ? statement_new(message, portal) : NULL;
    if (!statement || !portal->command.query.data) {
        postgres_portal_close(portal);
        if (statement)
            postgres_protocol_prepared(session, statement, NULL);
        return statement || no_memory(error);
    }
    session->job = (struct postgres_job){
        .goal = POSTGRES_JOB_PREPARE, .portal = portal, .source = portal, .statement = statement};
    postgres_job_start(session);
    postgres_portal_start(portal, QUERY_POSTGRES_DESCRIBE);
    return true;
}

static struct postgres_statement *find_statement(struct postgres_session *session,
                                                 struct slice name, struct postgres_error *error)
{
    struct postgres_statement *statement = map_get(&session->statements, name);
    if (!statement)
        (void)postgres_command_fail(error, "26000", "There is no prepared statement \"%.200s\".",
                                    name.data);
    return statement;
}

/* --- portals ---------------------------------------------------------------------------------- */

static bool bind_values(struct postgres_portal *portal, const struct postgres_statement *statement,
                        const struct wire_postgres_message *message, struct postgres_error *error)
{
    struct query_postgres_parameter *list = declare(portal, statement->types);
    struct slice rest = message->values;
    struct text text = {0};
    bool is_valid = list || no_memory(error);
    for (size_t i = 0; is_valid && i < message->value_count; i++) {
        struct slice value = wire_postgres_next_value(&rest);
        bool is_binary = wire_postgres_is_binary(message->formats, i);
        text_clear(&text);
        if (!value.data)
            continue;
        if (!wire_postgres_value_decode(&text, list[i].type, value, is_binary))
            is_valid = postgres_command_fail(
                error, is_binary ? "22P03" : "22P02",
                "The parameter $%zu is malformed, or has a type that Leat does not support.",
                i + 1);
        list[i].value = arena_copy(&portal->arena, slice_or_empty(text_slice(&text)));
        if (is_valid)
            is_valid = (list[i].value.data && !text.failed) ? postgres_portal_charge(portal, error)
                                                            : no_memory(error);
    }
    text_deinit(&text);
    return is_valid;
}

static bool bind_result(struct postgres_portal *portal, const struct postgres_statement *statement,
                        struct slice formats, struct postgres_error *error)
{
    struct query_postgres *request = &portal->request;
    if (portal->command.verb == POSTGRES_QUERY)
        portal->description = request->description =
            arena_copy(&portal->arena, statement->description);
    else if (!postgres_execute_describe(portal->session, &portal->command, &portal->arena,
                                        &portal->description))
        return no_memory(error);
    request->formats = arena_copy(&portal->arena, slice_or_empty(formats));
    if (!request->formats.data ||
        (portal->command.verb == POSTGRES_QUERY && !portal->description.data))
        return no_memory(error);
    if (portal->description.data &&
        !wire_postgres_formats_fit(formats, be16_get(portal->description.data)))
        return postgres_command_fail(error, "08P01",
                                     "The Bind message has %zu result formats for %d columns.",
                                     formats.size / 2, be16_get(portal->description.data));
    return postgres_portal_charge(portal, error);
}

static bool take_bind(struct postgres_session *session, const struct wire_postgres_message *message,
                      struct postgres_error *error)
{
    const struct postgres_statement *statement = find_statement(session, message->statement, error);
    if (!statement)
        return false;
    if (message->value_count != statement->types.size / 4)
        return postgres_command_fail(
            error, "08P01", "The Bind message has %zu parameters, but the statement needs %zu.",
            message->value_count, statement->types.size / 4);
    struct postgres_portal *portal =
        postgres_portal_new(session, message->portal, statement->sql, error);
    if (!portal || !bind_values(portal, statement, message, error) ||
        !bind_result(portal, statement, message->result_formats, error)) {
        postgres_portal_close(portal);
        return false;
    }
    wire_postgres_add(&session->out, '2', SLICE_NULL);
    return true;
}

static struct postgres_portal *find_portal(struct postgres_session *session, struct slice name,
                                           struct postgres_error *error)
{
    struct postgres_portal *portal = postgres_portal_find(session, name);
    if (!portal)
        (void)postgres_command_fail(error, "34000", "There is no portal \"%.200s\".", name.data);
    return portal;
}

static bool describe_statement(struct postgres_session *session, struct slice name,
                               struct postgres_error *error)
{
    const struct postgres_statement *statement = find_statement(session, name, error);
    struct arena arena;
    if (!statement)
        return false;
    struct slice description = statement->description;
    arena_init(&arena, 0);
    bool is_found = statement->command.verb == POSTGRES_QUERY ||
                    postgres_execute_describe(session, &statement->command, &arena, &description);
    if (is_found) {
        size_t at = wire_postgres_begin(&session->out, 't');
        wire_postgres_add_int16(&session->out, (uint16_t)(statement->types.size / 4));
        text_add(&session->out, statement->types);
        wire_postgres_end(&session->out, at);
        postgres_protocol_describe(session, description, SLICE_NULL);
    }
    arena_deinit(&arena);
    return is_found || no_memory(error);
}

static bool take_for_portal(struct postgres_session *session,
                            const struct wire_postgres_message *message,
                            struct postgres_error *error)
{
    struct postgres_portal *portal = find_portal(session, message->portal, error);
    if (portal && message->type == 'E')
        postgres_execute(portal, message->row_limit);
    else if (portal)
        postgres_protocol_describe(session, portal->description, portal->request.formats);
    return portal != NULL;
}

static void take_close(struct postgres_session *session,
                       const struct wire_postgres_message *message)
{
    if (message->statement.data)
        (void)postgres_protocol_deallocate(session, message->statement);
    else
        postgres_portal_close(postgres_portal_find(session, message->portal));
    wire_postgres_add(&session->out, '3', SLICE_NULL);
}

/* --- messages --------------------------------------------------------------------------------- */

static bool dispatch(struct postgres_session *session, const struct wire_postgres_message *message,
                     struct postgres_error *error)
{
    switch (message->type) {
    case 'Q':
        take_query(session, message->sql);
        return true;
    case 'P':
        return take_parse(session, message, error);
    case 'B':
        return take_bind(session, message, error);
    case 'D':
        return message->statement.data ? describe_statement(session, message->statement, error)
                                       : take_for_portal(session, message, error);
    case 'E':
        return take_for_portal(session, message, error);
    case 'C':
        take_close(session, message);
        return true;
    case 'S':
        sync_point(session);
        return true;
    case 'F':
        return postgres_command_fail(error, "0A000",
                                     "Function calls are not supported. Use SELECT.");
    default: /* output is sent without Flush, and COPY's messages are ignored as in PostgreSQL */
        return true;
    }
}

void postgres_protocol_handle(struct postgres_session *session,
                              const struct wire_postgres_frame *frame)
{
    struct wire_postgres_message message;
    struct postgres_error error;
    enum err err = wire_postgres_read(frame, &message);
    if (err == ERR_UNSUPPORTED) {
        postgres_fatal(session, "08P01", "The message has an unknown type.");
        return;
    }
    if (frame->type == 'X') {
        session->phase = POSTGRES_CLOSING;
        conn_close(session->conn);
        return;
    }
    if (session->is_skipping && frame->type != 'S')
        return;
    if (err ? postgres_command_fail(&error, "08P01", "The message is malformed.")
            : dispatch(session, &message, &error))
        return;
    postgres_protocol_fail(session, &error, message.sql);
    if (frame->type == 'Q' || frame->type == 'F' || frame->type == 'S')
        sync_point(session);
}
