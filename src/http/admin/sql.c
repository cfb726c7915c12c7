// Accepts {"sql": "..."} and streams the rows of the query, with backpressure from the client.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/sql.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "http/admin/events.h"
#include "http/admin/panels.h"
#include "http/admin/session.h"
#include "http/admin/state.h"
#include "http/admin/statement.h"
#include "sql/query/json.h"
#include "sql/query/users.h"

#define BODY_SIZE_MAX ((size_t)1 << 20)
#define PANELS_PATH   "/api/v1/panels"
#define HEARTBEAT_NS  UINT64_C(15000000000)
#define PROGRESS_NS   UINT64_C(500000000)

/* A running query and the HTTP call that receives its rows. */
struct running_query {
    struct admin_call *call;
    struct query_call *query; /* NULL before the start and after the end */
    struct admin_sql_response response;
    const char *content_type;
    struct core *core;
    struct core_timer heartbeat; /* of server-sent events, or for reports of progress */
    bool has_events;
    bool is_csv;
    bool has_begun;  /* the response head has been sent */
    bool is_waiting; /* paused until the client reads */
};

/* --- responses -------------------------------------------------------------------------------- */

/* The errors of a partition that cannot be read for a while. */
static bool is_unavailable(enum err err)
{
    return err == ERR_LOADING || err == ERR_MOVED || err == ERR_FENCED ||
           err == ERR_EPOCH_UNKNOWN || err == ERR_OFFLINE || err_is_passing(err);
}

int admin_sql_status(enum err err, bool client_retries)
{
    if (is_unavailable(err) && client_retries)
        return 503;
    switch (err) {
    case ERR_ACCESS:
        return 403;
    case ERR_OUT_OF_RANGE:
        return 410;
    case ERR_TIMEOUT:
        return 408;
    case ERR_NO_MEMORY:
    case ERR_BUSY:
    case ERR_CLOSED:
    case ERR_CANCELLED:
        return 503;
    case ERR_IO:
        return 500;
    default:
        return 400;
    }
}

static void begin(struct running_query *running_query)
{
    if (!running_query->has_begun)
        admin_begin(
            running_query->call,
            &(struct admin_http_head){.status = 200, .content_type = running_query->content_type});
    running_query->has_begun = true;
}

static bool write_rows(const struct running_query *running_query, struct slice rows)
{
    struct text events = {0};
    if (!running_query->has_events)
        return admin_write(running_query->call, rows);
    admin_events_add(&events, rows, admin_is_event_source(running_query->call));
    bool is_written = !events.failed && admin_write(running_query->call, text_slice(&events));
    text_deinit(&events);
    return is_written;
}

static void on_heartbeat(struct core *core, struct core_timer *timer)
{
    const struct running_query *running_query =
        CONTAINER_OF(timer, struct running_query, heartbeat);
    if (running_query->has_begun && admin_output_size(running_query->call) == 0)
        (void)admin_write(running_query->call, SLICE_LITERAL(ADMIN_EVENTS_HEARTBEAT));
    core_timer_set(core, timer, core_now_ns(core) + HEARTBEAT_NS);
}

/* Interim responses leave the status open, so a later error still gets its own. */
static void on_progress(struct core *core, struct core_timer *timer)
{
    const struct running_query *running_query =
        CONTAINER_OF(timer, struct running_query, heartbeat);
    char field[96];
    if (running_query->has_begun)
        return;
    const struct query_progress progress = query_progress(running_query->query);
    (void)snprintf(field, sizeof(field), "Leat-Progress: records=%" PRIu64 ", bytes=%" PRIu64,
                   progress.records, progress.bytes);
    admin_inform(running_query->call, field);
    core_timer_set(core, timer, core_now_ns(core) + PROGRESS_NS);
}

static void on_rows(void *arg, struct slice bytes)
{
    struct running_query *running_query = arg;
    begin(running_query);
    if (!admin_session_confirm(running_query->call) || !write_rows(running_query, bytes))
        query_cancel(running_query->query);
    else if (admin_is_full(running_query->call))
        running_query->is_waiting = true;
    else
        query_continue(running_query->query);
}

/* Writes the final error line for a cancelled query, which does not write one itself. */
static void end_with_error_line(const struct running_query *running_query, const char *message)
{
    struct text text;
    text_init(&text);
    admin_call_add_error(&text, "@error", message, SIZE_MAX);
    admin_end(running_query->call, !text.failed && write_rows(running_query, text_slice(&text)));
    text_deinit(&text);
}

static void on_query_done(void *arg, const struct query_end *end)
{
    struct running_query *running_query = arg;
    const struct admin_call *call = running_query->call;
    if (end->err == ERR_ACCESS && running_query->has_begun && call->admin) /* too late for 403 */
        admin_audit_query(reactor_core(call->admin->options.reactor, 0),
                          &(struct admin_actor){"HTTP", call->principal, &call->peer},
                          end->message);
    if (end->err && !running_query->has_begun) {
        admin_call_refuse_at(running_query->call,
                             admin_sql_status(end->err, admin_is_event_source(call)), end->message,
                             end->offset);
    } else if (end->err && running_query->is_csv) {
        admin_end_failed(running_query->call, end->message); /* CSV cannot represent an error */
    } else if (end->err && !end->has_begun) {
        end_with_error_line(running_query, end->message);
    } else {
        begin(running_query);
        /* The query wrote any error as its last line. */
        admin_end_noted(running_query->call, end->note.text);
    }
    list_remove(&running_query->response.node);
    core_timer_cancel(running_query->core, &running_query->heartbeat);
    free(running_query);
}

static void on_writable(void *arg)
{
    struct running_query *running_query = arg;
    if (running_query->is_waiting)
        query_continue(running_query->query);
    running_query->is_waiting = false;
}

static void on_disconnect(void *arg)
{
    const struct running_query *running_query = arg;
    query_cancel(running_query->query);
}

/* --- requests --------------------------------------------------------------------------------- */

struct parsed {
    struct query_request request;
    struct broker_caller caller;
    struct text sql;
    struct text time_zone;
    struct text scratch;
};

/* Parses {"rows": N, "bytes": N}. Returns an error message, or NULL. */
static const char *read_limits(struct query_limits *limits, struct slice object)
{
    static const char error[] =
        "limits must be an object whose members rows and bytes are positive integers.";
    struct query_json_member member;
    int64_t number;
    if (!query_json_begin(&object))
        return error;
    while (query_json_next(&object, &member)) {
        uint64_t *limit = slice_equal_text(member.name, "rows")    ? &limits->rows
                          : slice_equal_text(member.name, "bytes") ? &limits->bytes
                                                                   : NULL;
        if (!limit || !query_json_integer(member.value, &number) || number < 1)
            return error;
        *limit = (uint64_t)number;
    }
    return query_json_is_end(object) ? NULL : error;
}

/* Parses one member of the request body. Returns an error message, or NULL. */
static const char *read_member(struct parsed *parsed, const struct query_json_member *member)
{
    enum query_json_kind kind = query_json_kind(member->value);
    if (slice_equal_text(member->name, "sql") && kind == QUERY_JSON_TEXT) {
        struct slice sql = query_json_text(member->value, &parsed->scratch);
        text_clear(&parsed->sql);
        text_add(&parsed->sql, slice_or_empty(sql));
        parsed->request.sql = text_slice(&parsed->sql);
        return sql.data ? NULL : "The member sql is not a valid string.";
    }
    if (slice_equal_text(member->name, "time_zone") && kind == QUERY_JSON_TEXT) {
        struct slice zone = query_json_text(member->value, &parsed->scratch);
        text_clear(&parsed->time_zone);
        text_add(&parsed->time_zone, slice_or_empty(zone));
        parsed->request.time_zone = text_slice(&parsed->time_zone);
        return parsed->time_zone.size > 0 ? NULL : "The member time_zone is not a valid name.";
    }
    if (slice_equal_text(member->name, "dialect") && kind == QUERY_JSON_TEXT)
        return syntax_dialect_parse(query_json_text(member->value, &parsed->scratch),
                                    &parsed->request.dialect)
                   ? NULL
                   : "The member dialect is \"sqlite\" or \"postgres\".";
    if (slice_equal_text(member->name, "params") && kind == QUERY_JSON_NESTED) {
        parsed->request.parameters = member->value;
        return NULL;
    }
    if (slice_equal_text(member->name, "limits") && kind != QUERY_JSON_NULL)
        return read_limits(&parsed->request.limits, member->value);
    if (slice_equal_text(member->name, "stats") && kind == QUERY_JSON_BOOL) {
        parsed->request.has_statistics = member->value.data[0] == 't';
        return NULL;
    }
    if (slice_equal_text(member->name, "typed_output") && kind == QUERY_JSON_BOOL) {
        parsed->request.typed_output = member->value.data[0] == 't';
        return NULL;
    }
    if (slice_equal_text(member->name, "format") && slice_equal_text(member->value, "\"csv\"")) {
        parsed->request.format = QUERY_FORMAT_CSV;
        return NULL;
    }
    if (slice_equal_text(member->name, "format") && slice_equal_text(member->value, "\"json\""))
        return NULL;
    if (kind == QUERY_JSON_NULL)
        return NULL;
    return "The body accepts only sql (a string), params (an object), limits (an object), format "
           "(\"json\" or \"csv\"), time_zone and dialect (strings), and stats and typed_output "
           "(true or "
           "false).";
}

static const char *parse_body(struct parsed *parsed, struct slice body)
{
    struct query_json_member member;
    const char *error = NULL;
    if (!body.data || !query_json_begin(&body))
        return "The body must be a JSON object: {\"sql\": \"SELECT ...\"}.";
    while (!error && query_json_next(&body, &member))
        error = read_member(parsed, &member);
    if (!error && !query_json_is_end(body))
        return "The body is not valid JSON.";
    if (!error && !parsed->request.sql.data)
        return "The body has no member sql.";
    return error;
}

static const char *parse_events(struct parsed *parsed, const struct admin_call *call)
{
    const char *error = admin_events_statement(admin_request(call), &parsed->sql);
    parsed->request.sql = text_slice(&parsed->sql);
    return error;
}

void admin_sql_caller(const struct admin_actor *actor, struct broker_caller *out)
{
    broker_authorizer_caller(actor->principal, actor->peer, out);
    out->by_subjects = true;
}

bool admin_sql_admit(struct admin_sql *sql, struct admin_call *call, bool has_subscription,
                     struct admin_sql_response *response)
{
    size_t own = 0, all = 0;
    response->principal = admin_principal(call);
    list_for_each (node, &sql->responses[has_subscription]) {
        own += query_users_is_same(LIST_ENTRY(node, struct admin_sql_response, node)->principal,
                                   response->principal);
        all++;
    }
    if (!query_users_may_take(
            own, all, has_subscription ? ADMIN_SQL_SUBSCRIPTIONS_MAX : ADMIN_SQL_QUERIES_MAX)) {
        admin_refuse(
            call, 503,
            has_subscription
                ? "Too many subscriptions and live dashboards are open. Close some of them."
                : "Too many queries are waiting. Send fewer at a time.");
        return false;
    }
    list_push_back(&sql->responses[has_subscription], &response->node);
    return true;
}

static void start(struct admin_sql *sql, struct parsed *parsed, struct admin_call *call)
{
    const struct sockaddr_storage nowhere = {0};
    const struct admin_actor actor = {"HTTP", admin_principal(call),
                                      call->conn ? conn_peer_address(call->conn->conn) : &nowhere};
    admin_sql_caller(&actor, &parsed->caller);
    parsed->request.caller = &parsed->caller;
    if (syntax_is_definition(parsed->request.sql)) {
        admin_statement_execute(sql, &parsed->request, call);
        return;
    }
    struct running_query *running_query = calloc(1, sizeof(*running_query));
    parsed->request.output = on_rows;
    parsed->request.done = on_query_done;
    parsed->request.arg = running_query;
    bool wants_progress = admin_method(call) != ADMIN_GET &&
                          admin_http_field(admin_request(call), "leat-progress").data;
    parsed->request.delays_names = wants_progress; /* reports must precede the result */
    if (!running_query) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    if (!admin_sql_admit(sql, call, query_is_subscription(parsed->request.sql),
                         &running_query->response)) {
        free(running_query);
        return;
    }
    running_query->query = query_start(sql->query, &parsed->request);
    if (!running_query->query) {
        admin_refuse(call, 503, query_refusal(parsed->request.sql));
        list_remove(&running_query->response.node);
        free(running_query);
        return;
    }
    running_query->call = call;
    running_query->is_csv = parsed->request.format == QUERY_FORMAT_CSV;
    running_query->content_type = running_query->is_csv ? ADMIN_SQL_CSV : call->page->content_type;
    running_query->has_events = admin_method(call) == ADMIN_GET;
    running_query->core = reactor_core(call->admin->options.reactor, 0);
    core_timer_init(&running_query->heartbeat,
                    running_query->has_events ? on_heartbeat : on_progress);
    if (running_query->has_events)
        on_heartbeat(running_query->core, &running_query->heartbeat);
    else if (wants_progress)
        core_timer_set(running_query->core, &running_query->heartbeat,
                       core_now_ns(running_query->core) + PROGRESS_NS);
    admin_watch(call, &(struct admin_watch){on_disconnect, on_writable, running_query});
}

static void serve(struct admin_sql *sql, struct admin_call *call)
{
    if (strcmp(call->page->path, PANELS_PATH) == 0) {
        admin_panels_serve(sql, call);
        return;
    }
    struct parsed parsed = {
        .request = {.format = QUERY_FORMAT_JSON, .dialect = query_dialect(sql->query)}};
    text_init(&parsed.sql);
    text_init(&parsed.time_zone);
    text_init(&parsed.scratch);
    const char *error = admin_method(call) == ADMIN_GET ? parse_events(&parsed, call)
                                                        : parse_body(&parsed, admin_body(call));
    if (error)
        admin_refuse(call, 400, error);
    else if (parsed.sql.failed || parsed.time_zone.failed)
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
    else
        start(sql, &parsed, call);
    text_deinit(&parsed.sql);
    text_deinit(&parsed.time_zone);
    text_deinit(&parsed.scratch);
}

/* A request that has arrived before the definitions of sources and views are known. */
struct early_request {
    struct continuous_waiter waiter;
    struct admin_sql *sql;
    struct admin_call *call;
};

static void on_loaded(struct continuous_waiter *waiter)
{
    struct early_request *early = CONTAINER_OF(waiter, struct early_request, waiter);
    serve(early->sql, early->call);
    free(early);
}

static void handle(void *arg, struct slice query, struct admin_call *call)
{
    struct admin_sql *sql = arg;
    if (!continuous_is_loading(sql->continuous)) {
        serve(sql, call);
        return;
    }
    struct early_request *early = malloc(sizeof(*early));
    if (!early) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    *early = (struct early_request){.waiter.done = on_loaded, .sql = sql, .call = call};
    continuous_wait(sql->continuous, &early->waiter);
}

void admin_sql_init(struct admin_sql *sql, struct query *query, struct continuous *continuous,
                    bool is_read_only)
{
    *sql = (struct admin_sql){
        .query = query,
        .continuous = continuous,
        .is_read_only = is_read_only,
        .page = {{.path = "/api/v1/sql",
                  .content_type = ADMIN_SQL_JSON,
                  .fn = handle,
                  .arg = sql,
                  .methods = {.on_post = AUDIT_EXEMPT_HANDLER},
                  .rules = ADMIN_KNOWN | ADMIN_LOCAL,
                  .body_size_max = BODY_SIZE_MAX,
                  .act = {.operation = "read", .resource = "query"}},
                 {.path = "/api/v1/events",
                  .content_type = ADMIN_EVENTS_TYPE,
                  .fn = handle,
                  .arg = sql,
                  .rules = ADMIN_KNOWN | ADMIN_LOCAL | ADMIN_EVENTS,
                  .act = {.operation = "read", .resource = "topic", .name = "topic"}},
                 {.path = PANELS_PATH,
                  .content_type = ADMIN_SQL_JSON,
                  .fn = handle,
                  .arg = sql,
                  .methods = {.on_post = AUDIT_EXEMPT_READ},
                  .rules = ADMIN_KNOWN | ADMIN_LOCAL,
                  .body_size_max = BODY_SIZE_MAX,
                  .act = {.operation = "read", .resource = "query"}}},
    };
    list_init(&sql->responses[0]);
    list_init(&sql->responses[1]);
    sql->pages = (struct admin_pages){.pages = sql->page, .count = COUNT_OF(sql->page)};
}
