// Accepts connections, queues their messages, and closes those whose user or time is gone.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/exposition.h"
#include "lib/base/shrinkable.h"
#include "lib/os/zones.h"
#include "sql/postgres/state.h"

#define CONNECTIONS_MAX 1024
#define FRAME_MS        10000
#define FRAME_RATE_MIN  4096 /* bytes a second of a long message */
#define OUTPUT_SIZE_MAX ((size_t)1 << 20)
#define SESSION_SHARE   4 /* one session may take this fraction of the budget */
#define SECOND_NS       UINT64_C(1000000000)
#define LOGIN_S         10
#define STALL_S         600 /* for a client that holds a running query, but reads no rows */
#define STEPS_MAX       SHRINKABLE("postgres: messages and statements of a turn", 64U, 1)

/* --- sessions --------------------------------------------------------------------------------- */

bool postgres_charge(struct postgres_session *session, size_t size, struct postgres_error *error)
{
    struct budget *budget = reactor_budget(session->postgres->options.reactor);
    size_t size_max = MIN((size_t)POSTGRES_SESSION_SIZE_MAX, budget->size_max / SESSION_SHARE);
    if (size > size_max - session->charged)
        return postgres_command_fail(error, "54000",
                                     "The statements, cursors and unsent rows of the connection "
                                     "would exceed %zu MiB.",
                                     size_max >> 20);
    if (!budget_charge_passing(budget, size))
        return postgres_command_fail(error, "53200", "%s", err_text(ERR_NO_MEMORY));
    session->charged += size;
    return true;
}

void postgres_release(struct postgres_session *session, size_t size)
{
    CHECK(size <= session->charged);
    session->charged -= size;
    budget_release(reactor_budget(session->postgres->options.reactor), size);
}

void postgres_wake(struct postgres_session *session)
{
    core_task_post(session->postgres->core, &session->task);
}

void postgres_flush(struct postgres_session *session)
{
    if (session->out.failed) {
        session->phase = POSTGRES_CLOSING;
        conn_abort(session->conn, CONN_CLOSED_MEMORY);
    } else if (session->out.size > 0 && !conn_write(session->conn, text_slice(&session->out))) {
        session->phase = POSTGRES_CLOSING;
    }
    session->bytes_out += session->out.size;
    text_deinit(&session->out);
}

void postgres_fatal(struct postgres_session *session, const char *code, const char *message)
{
    if (session->phase == POSTGRES_CLOSING)
        return;
    wire_postgres_add_report(
        &session->out,
        &(struct wire_postgres_report){.severity = "FATAL", .code = code, .message = message});
    postgres_flush(session);
    session->phase = POSTGRES_CLOSING;
    conn_close(session->conn);
    postgres_wake(session); /* ends its queries */
}

/* Subject permissions belong to one version of the configuration, and a query cannot change its
 * principal. */
static bool has_outdated_query(const struct postgres_session *session,
                               const struct security_principal *now)
{
    list_for_each (node, &session->portals) {
        const struct postgres_portal *portal = LIST_ENTRY(node, struct postgres_portal, node);
        if (portal->query && portal->principal->permissions != now->permissions)
            return true;
    }
    return false;
}

bool postgres_renew(struct postgres_session *session)
{
    const struct postgres_options *options = &session->postgres->options;
    const struct postgres_client client = postgres_startup_client(session);
    const struct security_principal *now =
        session->stamp
            ? options->login->renew(options->login_arg, session->principal, session->stamp)
            : options->login->identify(options->login_arg, &client);
    if (!now || !security_principal_is_same(now, session->principal) ||
        has_outdated_query(session, now)) {
        security_principal_unref(now);
        postgres_fatal(session, "28000", "The user was removed or changed. Log in again.");
        return false;
    }
    security_principal_unref(session->principal);
    session->principal = now;
    return true;
}

static void session_stop(struct postgres_session *session)
{
    if (session->attempt)
        session->postgres->options.login->cancel(session->attempt);
    session->attempt = NULL;
    postgres_job_clear(session);
    postgres_execute_end(session, false);
    postgres_portal_close_all(session, false);
    (void)postgres_protocol_deallocate(session, SLICE_NULL);
}

/* --- messages --------------------------------------------------------------------------------- */

static struct slice queued(const struct postgres_session *session)
{
    const struct text *input = &session->input;
    return input->data
               ? slice_make(input->data + session->input_at, input->size - session->input_at)
               : SLICE_NULL;
}

static void consume(struct postgres_session *session, size_t size)
{
    session->input_at += size;
    postgres_release(session, size);
    struct slice rest = queued(session);
    if (rest.size == 0) {
        text_deinit(&session->input);
        session->input_at = 0;
    } else if (rest.size <= session->input_at) {
        memmove(session->input.data, rest.data, rest.size);
        session->input.size = rest.size;
        session->input_at = 0;
    }
    if (session->is_paused && rest.size < POSTGRES_BUFFER_SIZE) {
        session->is_paused = false;
        conn_resume(session->conn);
    }
}

static void on_loaded(struct continuous_waiter *waiter)
{
    struct postgres *postgres = CONTAINER_OF(waiter, struct postgres, waiter);
    postgres->is_waiting = false;
    list_for_each (node, &postgres->sessions)
        postgres_wake(LIST_ENTRY(node, struct postgres_session, node));
}

/* Returns false if the session has to wait. */
static bool step(struct postgres_session *session)
{
    struct postgres *postgres = session->postgres;
    struct wire_postgres_frame frame;
    if (session->is_leaving && !(session->job.source && session->job.source->is_defining) &&
        !(session->job.goal && postgres_job_continue(session))) {
        postgres_fatal(session, "57P01", "The server is stopping.");
        return false;
    }
    if (conn_output_full(session->conn))
        return false;
    if (session->job.goal)
        return postgres_job_continue(session);
    if (session->script.data) {
        postgres_protocol_continue(session);
        return true;
    }
    if (wire_postgres_frame(queued(session), SIZE_MAX, &frame) != ERR_OK)
        return false;
    if (continuous_is_loading(postgres->continuous)) {
        if (!postgres->is_waiting)
            continuous_wait(postgres->continuous, &postgres->waiter);
        postgres->is_waiting = true;
        return false;
    }
    postgres_protocol_handle(session, &frame);
    consume(session, frame.size);
    return true;
}

static void session_run(struct core *core, struct core_task *task)
{
    struct postgres_session *session = CONTAINER_OF(task, struct postgres_session, task);
    unsigned steps = 0;
    session->active_ns = core_now_ns(core);
    while (session->phase == POSTGRES_READY && steps < STEPS_MAX && step(session)) {
        postgres_flush(session);
        steps++;
    }
    if (session->phase == POSTGRES_CLOSING) {
        session_stop(session);
        return;
    }
    postgres_flush(session);
    if (steps == STEPS_MAX)
        postgres_wake(session);
}

/* Messages are queued and not left in the connection, which would not notice that the client has
 * gone while it is paused. */
static struct conn_taken queue(struct postgres_session *session, struct slice input)
{
    struct wire_postgres_frame frame;
    struct postgres_error error;
    enum err err = wire_postgres_frame(input, POSTGRES_MESSAGE_SIZE_MAX, &frame);
    if (err == ERR_AGAIN)
        return (struct conn_taken){.wanted = frame.size};
    if (err == ERR_TOO_LARGE)
        postgres_fatal(session, "54000", "The message is longer than 1 MiB.");
    else if (err)
        postgres_fatal(session, "08P01", "The message has an invalid length.");
    else if (!postgres_charge(session, frame.size, &error))
        postgres_fatal(session, error.code, error.message.text);
    else
        text_add(&session->input, slice_make(input.data, frame.size));
    if (session->input.failed)
        postgres_fatal(session, "53200", err_text(ERR_NO_MEMORY));
    if (session->phase == POSTGRES_CLOSING)
        return (struct conn_taken){.consumed = input.size};
    if (queued(session).size >= POSTGRES_BUFFER_SIZE && !session->is_paused) {
        session->is_paused = true;
        conn_pause(session->conn);
    }
    postgres_wake(session);
    return (struct conn_taken){.consumed = frame.size};
}

/* --- connections ------------------------------------------------------------------------------ */

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct postgres_session *session = conn_state(conn);
    if (session->phase == POSTGRES_CLOSING)
        return (struct conn_taken){.consumed = range.size};
    struct conn_taken taken = session->phase == POSTGRES_READY
                                  ? queue(session, buf_range_slice(range))
                                  : postgres_startup_input(session, buf_range_slice(range));
    session->bytes_in += taken.consumed;
    return taken;
}

static void on_open(struct conn *conn, void *arg)
{
    struct postgres *postgres = arg;
    struct postgres_session *session = calloc(1, sizeof(*session));
    if (!session ||
        !budget_charge_passing(reactor_budget(postgres->options.reactor), sizeof(*session))) {
        free(session);
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    session->postgres = postgres;
    session->conn = conn;
    session->tls = postgres->tls ? security_tls_ref(postgres->tls) : NULL;
    session->opened_ns = session->active_ns = core_now_ns(postgres->core);
    session->status = 'I';
    postgres_settings_init(&session->initial, query_dialect(postgres->query));
    core_task_init(&session->task, session_run);
    map_init(&session->statements, core_random(postgres->core));
    list_init(&session->portals);
    list_init(&session->savepoints);
    postgres_job_init(session);
    if (list_empty(&postgres->sessions))
        core_timer_set(postgres->core, &postgres->sweep, session->opened_ns + SECOND_NS);
    list_push_back(&postgres->sessions, &session->node);
    conn_set_state(conn, session);
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct postgres_session *session = conn_state(conn);
    if (!session)
        return;
    struct postgres *postgres = session->postgres;
    session_stop(session);
    core_task_cancel(&session->task);
    list_remove(&session->node);
    if (list_empty(&postgres->sessions))
        core_timer_cancel(postgres->core, &postgres->sweep);
    budget_release(reactor_budget(postgres->options.reactor), session->charged + sizeof(*session));
    map_deinit(&session->statements);
    text_deinit(&session->user);
    text_deinit(&session->database);
    text_deinit(&session->input);
    text_deinit(&session->out);
    text_deinit(&session->script);
    security_principal_unref(session->principal);
    security_tls_unref(session->tls);
    free(session);
}

static void on_drain(struct conn *conn)
{
    if (conn_state(conn))
        postgres_wake(conn_state(conn));
}

/* Only a definition is completed first, so that the client learns whether it took effect. */
static void on_shutdown(struct conn *conn)
{
    struct postgres_session *session = conn_state(conn);
    if (!session || session->phase == POSTGRES_STARTING)
        conn_close(conn);
    else if (session->job.source && session->job.source->is_defining)
        session->is_leaving = true;
    else
        postgres_fatal(session, "57P01", "The server is stopping.");
}

static void sweep_one(struct postgres_session *session, uint64_t now_ns)
{
    if (session->phase < POSTGRES_CHECKING && now_ns - session->opened_ns >= LOGIN_S * SECOND_NS)
        postgres_fatal(session, "57014", "The login took longer than 10 seconds.");
    if (session->phase != POSTGRES_READY || postgres_portal_count_running(session) == 0 ||
        !postgres_renew(session))
        return;
    if (!session->job.goal && now_ns - session->active_ns >= STALL_S * SECOND_NS)
        postgres_fatal(session, "25P03",
                       "The connection has an unfinished cursor, and was idle for 10 minutes.");
}

static void sweep_run(struct core *core, struct core_timer *timer)
{
    struct postgres *postgres = CONTAINER_OF(timer, struct postgres, sweep);
    core_timer_set(core, timer, core_now_ns(core) + SECOND_NS);
    list_for_each_safe (node, following, &postgres->sessions)
        sweep_one(LIST_ENTRY(node, struct postgres_session, node), core_now_ns(core));
}

/* --- the service ------------------------------------------------------------------------------ */

enum err postgres_open(const struct postgres_options *options, struct postgres **out)
{
    struct postgres *postgres = calloc(1, sizeof(*postgres));
    if (!postgres)
        return ERR_NO_MEMORY;
    postgres->options = *options;
    postgres->core = reactor_core(options->reactor, 0);
    postgres->zones.os = core_os(postgres->core);
    postgres->waiter.done = on_loaded;
    map_init(&postgres->zones.cache, core_random(postgres->core));
    list_init(&postgres->sessions);
    core_timer_init(&postgres->sweep, sweep_run);
    *out = postgres;
    return ERR_OK;
}

void postgres_close(struct postgres *postgres)
{
    if (!postgres)
        return;
    os_zones_deinit(&postgres->zones.cache);
    security_tls_unref(postgres->tls);
    free(postgres);
}

void postgres_attach(struct postgres *postgres, struct query *query, struct continuous *continuous)
{
    postgres->query = query;
    postgres->continuous = continuous;
}

enum err postgres_listen(struct postgres *postgres, const struct sockaddr_storage *address,
                         socklen_t address_size, struct listener **out, struct diag *diag)
{
    static const struct conn_ops ops = {.on_open = on_open,
                                        .on_input = on_input,
                                        .on_drain = on_drain,
                                        .on_close = on_close,
                                        .on_shutdown = on_shutdown};
    const struct listener_options options = {.address = *address,
                                             .address_size = address_size,
                                             .ops = &ops,
                                             .arg = postgres,
                                             .limits = {.frame_timeout_ms = FRAME_MS,
                                                        .frame_rate_min = FRAME_RATE_MIN,
                                                        .output_timeout_ms = STALL_S * 1000,
                                                        .output_size_max = OUTPUT_SIZE_MAX,
                                                        .connections_max = CONNECTIONS_MAX}};
    return listener_open(postgres->core, &options, out, diag);
}

void postgres_secure(struct postgres *postgres, struct security_tls *tls)
{
    security_tls_unref(postgres->tls);
    postgres->tls = security_tls_ref(tls);
}

void postgres_review(struct postgres *postgres)
{
    list_for_each_safe (node, following, &postgres->sessions) {
        struct postgres_session *session = LIST_ENTRY(node, struct postgres_session, node);
        if (session->phase == POSTGRES_READY)
            (void)postgres_renew(session);
    }
}

void postgres_each(const struct postgres *postgres,
                   void (*fn)(void *arg, const struct postgres_connection *connection), void *arg)
{
    if (!postgres)
        return;
    list_for_each (node, &postgres->sessions) {
        const struct postgres_session *session = LIST_ENTRY(node, struct postgres_session, node);
        if (session->phase != POSTGRES_READY)
            continue;
        const struct postgres_connection connection = {
            .id = session->id,
            .principal = session->principal,
            .peer = conn_peer_address(session->conn),
            .application = slice_text(session->scope.current.values[POSTGRES_APPLICATION_NAME]),
            .age_s = (int64_t)((core_now_ns(postgres->core) - session->opened_ns) / SECOND_NS),
            .rows = session->row_count,
            .bytes_in = session->bytes_in,
            .bytes_out = session->bytes_out};
        fn(arg, &connection);
    }
}

void postgres_report_metrics(const struct postgres *postgres, struct text *out)
{
    uint64_t count = 0;
    if (!postgres)
        return;
    list_for_each (node, &postgres->sessions)
        count++;
    exposition_gauge(out, "leat_postgres_connections", "Open connections of PostgreSQL clients.",
                     count);
    exposition_counter(out, "leat_postgres_statements_total",
                       "Statements that PostgreSQL clients have executed.",
                       postgres->statement_count);
    exposition_counter(out, "leat_postgres_errors_total",
                       "Statements of PostgreSQL clients that have failed.", postgres->error_count);
}
