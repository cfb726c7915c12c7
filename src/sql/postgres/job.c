// Continues the message that waits for a query: sends its rows, and then its completion or error.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "sql/postgres/state.h"

/* --- lifecycle -------------------------------------------------------------------------------- */

void postgres_job_clear(struct postgres_session *session)
{
    core_timer_cancel(session->postgres->core, &session->statement_timer);
    core_timer_cancel(session->postgres->core, &session->fetch_timer);
    postgres_protocol_free(session, session->job.statement);
    session->job = (struct postgres_job){.goal = POSTGRES_JOB_NONE};
}

void postgres_job_cancel(struct postgres_session *session, const char *message)
{
    struct postgres_error error;
    if (!session->job.goal)
        return;
    const struct postgres_command *command = &session->job.portal->command;
    if (command->verb == POSTGRES_DEFINE && !command->may_wait)
        return;
    (void)postgres_command_fail(&error, "57014", "%s", message);
    postgres_protocol_fail(session, &error, SLICE_NULL);
    postgres_wake(session);
}

static void statement_is_late(struct core *core, struct core_timer *timer)
{
    postgres_job_cancel(CONTAINER_OF(timer, struct postgres_session, statement_timer),
                        "The statement was cancelled by statement_timeout.");
}

static void fetch_is_due(struct core *core, struct core_timer *timer)
{
    struct postgres_session *session = CONTAINER_OF(timer, struct postgres_session, fetch_timer);
    session->job.is_due = true;
    postgres_wake(session);
}

void postgres_job_init(struct postgres_session *session)
{
    core_timer_init(&session->statement_timer, statement_is_late);
    core_timer_init(&session->fetch_timer, fetch_is_due);
}

static void set_timer(struct core *core, struct core_timer *timer, int64_t timeout_ms)
{
    core_timer_set(core, timer,
                   core_now_ns(core) + (uint64_t)MIN(timeout_ms, (int64_t)1 << 40) * 1000000);
}

void postgres_job_start(struct postgres_session *session)
{
    int64_t timeout_ms = postgres_settings_timeout_ms(&session->scope.current);
    if (timeout_ms > 0)
        set_timer(session->postgres->core, &session->statement_timer, timeout_ms);
    timeout_ms = session->job.portal->command.timeout_ms;
    if (timeout_ms >= 0)
        set_timer(session->postgres->core, &session->fetch_timer, timeout_ms);
}

/* --- rows ------------------------------------------------------------------------------------- */

/* A simple FETCH has the format of its cursor, and any other that of its own Bind message. */
static struct slice formats_of(const struct postgres_session *session)
{
    return (session->script.data ? session->job.source : session->job.portal)->request.formats;
}

static void begin_rows(struct postgres_session *session)
{
    struct postgres_job *job = &session->job;
    enum postgres_verb verb = job->portal->command.verb;
    job->has_begun = true;
    if (verb == POSTGRES_COPY) {
        uint16_t count = be16_get(job->source->description.data);
        size_t at = wire_postgres_begin(&session->out, 'H');
        const uint8_t format = job->portal->command.is_binary;
        text_add(&session->out, slice_make(&format, 1));
        wire_postgres_add_int16(&session->out, count);
        for (size_t i = 0; i < count; i++)
            wire_postgres_add_int16(&session->out, format);
        wire_postgres_end(&session->out, at);
    } else if (session->script.data && verb != POSTGRES_MOVE && job->source->description.data) {
        postgres_protocol_describe(session, job->source->description, formats_of(session));
    }
}

static bool is_binary_copy(const struct postgres_job *job)
{
    return job->portal->command.verb == POSTGRES_COPY && job->portal->command.is_binary;
}

/* A row of COPY's binary format is the body of a DataRow. Clients expect the header, which is a
 * signature and two empty fields, in the first message. */
static void send_copied(struct postgres_session *session, struct slice body, bool is_first)
{
    size_t at = wire_postgres_begin(&session->out, 'd');
    if (is_first)
        text_add(&session->out, SLICE_LITERAL("PGCOPY\n\377\r\n\0\0\0\0\0\0\0\0\0"));
    text_add(&session->out, body);
    wire_postgres_end(&session->out, at);
}

/* Picks each value's format from a row that has both, or sends the row as it is. */
static void send_row(struct postgres_session *session, const struct wire_postgres_frame *row)
{
    const struct postgres_job *job = &session->job;
    if (is_binary_copy(job)) {
        send_copied(session, row->body, job->count == 1);
        return;
    }
    if (job->source->request.mode != QUERY_POSTGRES_BOTH) {
        text_add(&session->out, slice_make(row->body.data - WIRE_POSTGRES_HEAD_SIZE, row->size));
        return;
    }
    struct slice rest = slice_make(row->body.data + 2, row->body.size - 2);
    size_t at = wire_postgres_begin(&session->out, 'D');
    text_add(&session->out, slice_make(row->body.data, 2));
    for (size_t i = 0; rest.size > 0; i++) {
        struct slice text = wire_postgres_next_value(&rest);
        struct slice binary = wire_postgres_next_value(&rest);
        wire_postgres_add_value(&session->out,
                                wire_postgres_is_binary(formats_of(session), i) ? binary : text);
    }
    wire_postgres_end(&session->out, at);
}

static void send_rows(struct postgres_session *session)
{
    struct postgres_job *job = &session->job;
    struct postgres_portal *source = job->source;
    struct wire_postgres_frame frame;
    size_t at = source->rows_at;
    for (; at < source->rows.size && job->count < job->limit; at += frame.size) {
        struct slice rest = slice_make(source->rows.data + at, source->rows.size - at);
        CHECK(wire_postgres_frame(rest, SIZE_MAX, &frame) == ERR_OK);
        if (frame.type == 'N') {
            wire_postgres_add(&session->out, 'N', frame.body);
            continue;
        }
        job->count++;
        if (job->portal->command.verb == POSTGRES_MOVE)
            continue;
        send_row(session, &frame);
        session->row_count++;
    }
    postgres_portal_consume(source, at - source->rows_at);
}

static void complete(struct postgres_session *session)
{
    const struct postgres_job *job = &session->job;
    const struct postgres_command *command = &job->portal->command;
    bool has_count = command->verb == POSTGRES_QUERY || command->verb == POSTGRES_COPY ||
                     command->verb == POSTGRES_FETCH || command->verb == POSTGRES_MOVE;
    if (is_binary_copy(job))
        send_copied(session, SLICE_LITERAL("\377\377"), job->count == 0);
    if (command->verb == POSTGRES_COPY)
        wire_postgres_add(&session->out, 'c', SLICE_NULL);
    size_t at = wire_postgres_begin(&session->out, 'C');
    text_add_text(&session->out, command->tag);
    if (has_count)
        text_add_format(&session->out, " %" PRIu64,
                        job->count - (command->has_header && job->count > 0));
    text_add(&session->out, slice_make("", 1));
    wire_postgres_end(&session->out, at);
}

/* --- continuing ------------------------------------------------------------------------------- */

static bool fail(struct postgres_session *session)
{
    const struct postgres_job *job = &session->job;
    bool is_own = job->source == job->portal || job->goal == POSTGRES_JOB_DECLARE;
    struct postgres_error error = job->source->error;
    postgres_protocol_fail(session, &error, is_own ? job->portal->sql : SLICE_NULL);
    return true;
}

static bool continue_rows(struct postgres_session *session)
{
    struct postgres_job *job = &session->job;
    struct postgres_portal *source = job->source;
    if (source->is_defining || (!source->is_described && !source->error.code))
        return false;
    if (source->rows.size > 0 && !postgres_renew(session)) /* a statement can outlast its user */
        return false;
    if (!job->has_begun && source->is_described && (source->rows.size > 0 || !source->error.code))
        begin_rows(session);
    send_rows(session);
    bool is_full = job->count == job->limit;
    if (!is_full && source->error.code)
        return fail(session);
    if (!is_full && source->query && !job->is_due)
        return false;
    if (is_full && job->is_suspending)
        wire_postgres_add(&session->out, 's', SLICE_NULL);
    else
        complete(session);
    if (job->portal != source) /* a later Execute of the same FETCH returns the remaining rows */
        job->portal->command.count = is_full ? job->portal->command.count - job->count : 0;
    postgres_job_clear(session);
    return true;
}

bool postgres_job_continue(struct postgres_session *session)
{
    struct postgres_job *job = &session->job;
    struct postgres_portal *source = job->source;
    if (job->goal == POSTGRES_JOB_ROWS)
        return continue_rows(session);
    if (source->error.code && !source->is_described)
        return fail(session);
    if (job->goal == POSTGRES_JOB_DECLARE ? !source->is_described : source->query != NULL)
        return false;
    struct postgres_statement *statement = job->statement;
    job->statement = NULL;
    if (!statement)
        complete(session);
    postgres_job_clear(session);
    if (!statement)
        return true;
    /* Out of the list, the portal survives the end of the transaction after an error. */
    list_remove(&source->node);
    postgres_protocol_prepared(session, statement, source);
    postgres_portal_close(source);
    return true;
}
