// Interleaves the results of queries, because a browser has only six connections to a server.
// SPDX-License-Identifier: Apache-2.0
//
// The request is {"queries": [{"sql": …, "params": {…}, "rows": N}, …]}. A row is a JSON object, so
// the lines that are arrays cannot be forged by data:
//   [N]                                the following rows belong to query N
//   [N,{"status":200}]                 query N is complete
//   [N,{"status":403,"message":…}]     it has failed, with the status of /api/v1/sql
//   []                                 a heartbeat
// Nothing here reaches the statements that change something.
#include "http/admin/panels.h"

#include <stdlib.h>

#include "http/admin/session.h"
#include "http/admin/state.h"
#include "lib/base/units.h"
#include "sql/query/json.h"

#define QUERIES_MAX  100
#define HEARTBEAT_NS (5 * NS_PER_S)

struct panel {
    struct panels *panels;
    struct query_call *query; /* NULL before the start and after the end */
    bool is_waiting;          /* paused until the client reads */
};

struct panels {
    struct admin_sql *sql;
    struct admin_call *call;
    struct admin_sql_response response;
    struct core *core;
    struct core_timer heartbeat;
    size_t running_count;
    size_t count;
    struct panel list[] COUNTED_BY(count);
};

/* A client that has missed a line would assign rows to the wrong query, so it is disconnected. */
static bool line_write(struct panels *panels, struct text *take_line)
{
    bool is_written = !take_line->failed && admin_write(panels->call, text_slice(take_line));
    if (take_line->failed && panels->call->conn)
        conn_abort(panels->call->conn->conn, CONN_CLOSED_MEMORY);
    text_deinit(take_line);
    return is_written;
}

static void end_write(const struct panel *panel, int status, const char *message)
{
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_array(w, NULL);
    json_int(w, NULL, panel - panel->panels->list);
    json_object(w, NULL);
    json_int(w, "status", status);
    if (message)
        json_text(w, "message", message);
    json_end(w);
    json_end(w);
    text_add_text(w->out, "\n");
    (void)line_write(panel->panels, w->out);
}

static void panels_release(struct panels *panels)
{
    CHECK(panels->running_count > 0);
    if (--panels->running_count > 0)
        return;
    list_remove(&panels->response.node);
    core_timer_cancel(panels->core, &panels->heartbeat);
    admin_end(panels->call, true);
    free(panels);
}

static void rows_forward(void *arg, struct slice bytes)
{
    struct panel *panel = arg;
    struct panels *panels = panel->panels;
    struct text mark = {0};
    CHECK(bytes.size == 0 || bytes.data[bytes.size - 1] == '\n'); /* a chunk has whole rows */
    if (!admin_session_confirm(panels->call)) {
        query_cancel(panel->query);
        return;
    }
    text_add_format(&mark, "[%td]\n", panel - panels->list);
    if (!line_write(panels, &mark) || !admin_write(panels->call, bytes))
        query_cancel(panel->query);
    else if (admin_is_full(panels->call))
        panel->is_waiting = true;
    else
        query_continue(panel->query);
}

static void on_done(void *arg, const struct query_end *end)
{
    struct panel *panel = arg;
    const struct admin_call *call = panel->panels->call;
    panel->query = NULL;
    if (end->err == ERR_ACCESS && call->admin)
        admin_audit_query(panel->panels->core,
                          &(struct admin_actor){"HTTP", call->principal, &call->peer},
                          end->message);
    end_write(panel, end->err ? admin_sql_status(end->err, true) : 200,
              end->err ? end->message : NULL);
    panels_release(panel->panels);
}

static void on_writable(void *arg)
{
    struct panels *panels = arg;
    for (struct panel *panel = panels->list; panel < panels->list + panels->count; panel++) {
        bool was_waiting = panel->is_waiting;
        panel->is_waiting = false;
        if (was_waiting && panel->query)
            query_continue(panel->query);
    }
}

static void on_disconnect(void *arg)
{
    const struct panels *panels = arg;
    for (size_t i = 0; i < panels->count; i++)
        if (panels->list[i].query)
            query_cancel(panels->list[i].query);
}

static void on_heartbeat(struct core *core, struct core_timer *timer)
{
    const struct panels *panels = CONTAINER_OF(timer, struct panels, heartbeat);
    if (admin_output_size(panels->call) == 0)
        (void)admin_write(panels->call, SLICE_LITERAL("[]\n"));
    core_timer_set(core, timer, core_now_ns(core) + HEARTBEAT_NS);
}

/* Reads the optional limit on the rows. Returns false if it is not a positive integer. */
static bool rows_of(struct slice element, int64_t *out)
{
    struct slice rows = query_json_member(element, "rows");
    return !rows.data || (query_json_integer(rows, out) && *out > 0);
}

static void panel_start(struct panel *panel, struct slice element)
{
    struct panels *panels = panel->panels;
    const struct admin_call *call = panels->call;
    struct text scratch = {0};
    struct broker_caller caller;
    int64_t rows = 0;
    (void)rows_of(element, &rows);
    admin_sql_caller(&(struct admin_actor){"HTTP", call->principal, &call->peer}, &caller);
    const struct query_request request = {
        .sql = query_json_text(query_json_member(element, "sql"), &scratch),
        .parameters = query_json_member(element, "params"),
        .dialect = query_dialect(panels->sql->query),
        .format = QUERY_FORMAT_JSON,
        .limits.rows = (uint64_t)rows,
        .has_statistics = true,
        .caller = &caller,
        .output = rows_forward,
        .done = on_done,
        .arg = panel,
    };
    if (!request.sql.data)
        end_write(panel, 503, err_text(ERR_NO_MEMORY));
    else if (syntax_is_definition(request.sql))
        end_write(panel, 400, "A panel only reads: its statement must be a query or SUBSCRIBE.");
    else if ((panel->query = query_start(panels->sql->query, &request)))
        panels->running_count++;
    else
        end_write(panel, 503, query_refusal(request.sql));
    text_deinit(&scratch);
}

static bool is_query(struct slice element)
{
    struct slice sql = query_json_member(element, "sql");
    struct slice parameters = query_json_member(element, "params");
    int64_t rows;
    return sql.data && query_json_kind(sql) == QUERY_JSON_TEXT && rows_of(element, &rows) &&
           (!parameters.data || parameters.data[0] == '{');
}

/* Returns the number of queries, or 0 if the body is invalid. */
static size_t body_parse(struct slice body, struct slice out_elements[QUERIES_MAX])
{
    struct slice element;
    struct slice rest =
        body.size > 0 && json_is_object(body) ? query_json_member(body, "queries") : SLICE_NULL;
    size_t count = 0;
    if (!rest.data || !query_json_begin_array(&rest))
        return 0;
    while (query_json_next_element(&rest, &element)) {
        if (count == QUERIES_MAX || !is_query(element))
            return 0;
        out_elements[count++] = element;
    }
    return count;
}

static bool has_subscription(const struct slice *elements, size_t count)
{
    struct text scratch = {0};
    bool is_found = false;
    for (size_t i = 0; i < count && !is_found; i++)
        is_found = query_is_subscription(
            slice_or_empty(query_json_text(query_json_member(elements[i], "sql"), &scratch)));
    text_deinit(&scratch);
    return is_found;
}

void admin_panels_serve(struct admin_sql *sql, struct admin_call *call)
{
    struct slice elements[QUERIES_MAX];
    size_t count = body_parse(admin_body(call), elements);
    if (count == 0) {
        admin_refuse(call, 400,
                     "The body must be {\"queries\": [{\"sql\": \"...\", \"params\": {...}}]}, "
                     "with 1 to 100 queries.");
        return;
    }
    struct panels *panels =
        call->conn ? calloc(1, sizeof(*panels) + count * sizeof(struct panel)) : NULL;
    if (!panels) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    /* The first count is this function's, so that the response outlasts the loop. */
    *panels = (struct panels){.sql = sql,
                              .call = call,
                              .core = conn_core(call->conn->conn),
                              .running_count = 1,
                              .count = count};
    if (!admin_sql_admit(sql, call, has_subscription(elements, count), &panels->response)) {
        free(panels);
        return;
    }
    admin_begin(call, &(struct admin_http_head){.status = 200, .content_type = ADMIN_SQL_JSON});
    core_timer_init(&panels->heartbeat, on_heartbeat);
    core_timer_set(panels->core, &panels->heartbeat, core_now_ns(panels->core) + HEARTBEAT_NS);
    admin_watch(call, &(struct admin_watch){on_disconnect, on_writable, panels});
    for (size_t i = 0; i < count; i++) {
        panels->list[i].panels = panels;
        if (call->conn)
            panel_start(&panels->list[i], elements[i]);
    }
    panels_release(panels);
}
