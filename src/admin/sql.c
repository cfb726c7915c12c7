// Accepts {"sql": "..."} and streams the rows of the query, with backpressure from the client.
// SPDX-License-Identifier: Apache-2.0
#include "admin/sql.h"

#include <stdlib.h>

#include "admin/state.h"
#include "query/json.h"

#define BODY_SIZE_MAX ((size_t)1 << 20)

/* A running query and the HTTP call that receives its rows. */
struct asked {
    struct admin_call *call;
    struct query_call *query; /* NULL before the start and after the end */
    const char *content_type;
    bool has_begun;  /* the response head has been sent */
    bool is_waiting; /* paused until the client reads */
};

/* --- responses -------------------------------------------------------------------------------- */

static int status_of(enum err err)
{
    switch (err) {
    case ERR_ACCESS:
        return 403;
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

static void refuse(struct admin_call *call, int status, const char *message, size_t offset)
{
    const struct admin_http_head head = {.status = status, .content_type = "application/json"};
    struct text text;
    text_init(&text);
    text_add_text(&text, "{\"error\":{\"message\":");
    text_add_json(&text, slice_text(message));
    if (offset != SIZE_MAX)
        text_add_format(&text, ",\"offset\":%zu", offset);
    text_add_text(&text, "}}\n");
    admin_answer_with(call, &head, text.failed ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
}

static void begin(struct asked *asked)
{
    if (!asked->has_begun)
        admin_begin(asked->call,
                    &(struct admin_http_head){.status = 200, .content_type = asked->content_type});
    asked->has_begun = true;
}

static void rows_are_there(void *arg, struct slice bytes)
{
    struct asked *asked = arg;
    begin(asked);
    if (!admin_write(asked->call, bytes))
        query_cancel(asked->query);
    else if (admin_is_full(asked->call))
        asked->is_waiting = true;
    else
        query_continue(asked->query);
}

/* Writes the final error line for a cancelled query, which does not write one itself. */
static void end_with_error_line(struct admin_call *call, const char *message)
{
    struct text text;
    text_init(&text);
    text_add_text(&text, "{\"@error\":{\"message\":");
    text_add_json(&text, slice_text(message));
    text_add_text(&text, "}}\n");
    admin_end(call, !text.failed && admin_write(call, text_slice(&text)));
    text_deinit(&text);
}

static void query_is_over(void *arg, const struct query_end *end)
{
    struct asked *asked = arg;
    if (end->err && !asked->has_begun) {
        refuse(asked->call, status_of(end->err), end->message, end->offset);
    } else if (end->err && asked->content_type[0] != 'a') {
        admin_end_failed(asked->call, end->message); /* CSV cannot represent an error */
    } else if (end->err && !end->has_begun) {
        end_with_error_line(asked->call, end->message);
    } else {
        begin(asked);
        admin_end(asked->call, true); /* the query wrote any error as its last line */
    }
    free(asked);
}

static void client_has_read(void *arg)
{
    struct asked *asked = arg;
    if (asked->is_waiting)
        query_continue(asked->query);
    asked->is_waiting = false;
}

static void client_is_gone(void *arg)
{
    const struct asked *asked = arg;
    query_cancel(asked->query);
}

/* --- requests --------------------------------------------------------------------------------- */

struct wish {
    struct query_request request;
    struct broker_caller caller;
    struct text sql;
    struct text scratch;
};

/* Parses {"rows": N, "bytes": N}. Returns an error message, or NULL. */
static const char *read_limits(struct query_limits *limits, struct slice object)
{
    static const char fault[] =
        "limits must be an object whose members rows and bytes are positive integers.";
    struct query_json_member member;
    int64_t number;
    if (!query_json_begin(&object))
        return fault;
    while (query_json_next(&object, &member)) {
        uint64_t *limit = slice_equal_text(member.name, "rows")    ? &limits->rows
                          : slice_equal_text(member.name, "bytes") ? &limits->bytes
                                                                   : NULL;
        if (!limit || !query_json_integer(member.value, &number) || number < 1)
            return fault;
        *limit = (uint64_t)number;
    }
    return query_json_is_end(object) ? NULL : fault;
}

/* Parses one member of the request body. Returns an error message, or NULL. */
static const char *read_member(struct wish *wish, const struct query_json_member *member)
{
    enum query_json_kind kind = query_json_kind(member->value);
    if (slice_equal_text(member->name, "sql") && kind == QUERY_JSON_TEXT) {
        struct slice sql = query_json_text(member->value, &wish->scratch);
        text_clear(&wish->sql);
        text_add(&wish->sql, slice_or_empty(sql));
        wish->request.sql = text_slice(&wish->sql);
        return sql.data ? NULL : "The member sql is not a valid string.";
    }
    if (slice_equal_text(member->name, "params") && kind == QUERY_JSON_NESTED) {
        wish->request.parameters = member->value;
        return NULL;
    }
    if (slice_equal_text(member->name, "limits") && kind != QUERY_JSON_NULL)
        return read_limits(&wish->request.limits, member->value);
    if (slice_equal_text(member->name, "stats") && kind == QUERY_JSON_BOOL) {
        wish->request.has_statistics = member->value.data[0] == 't';
        return NULL;
    }
    if (slice_equal_text(member->name, "format") && slice_equal_text(member->value, "\"csv\"")) {
        wish->request.format = QUERY_FORMAT_CSV;
        return NULL;
    }
    if (slice_equal_text(member->name, "format") && slice_equal_text(member->value, "\"json\""))
        return NULL;
    if (kind == QUERY_JSON_NULL)
        return NULL;
    return "The body accepts only sql (a string), params (an object), limits (an object), format "
           "(\"json\" or \"csv\") and stats (true or false).";
}

static const char *read_wish(struct wish *wish, struct slice body)
{
    struct query_json_member member;
    const char *fault = NULL;
    if (!body.data || !query_json_begin(&body))
        return "The body must be a JSON object: {\"sql\": \"SELECT ...\"}.";
    while (!fault && query_json_next(&body, &member))
        fault = read_member(wish, &member);
    if (!fault && !query_json_is_end(body))
        return "The body is not valid JSON.";
    if (!fault && !wish->request.sql.data)
        return "The body has no member sql.";
    return fault;
}

static void start(const struct admin_sql *sql, struct wish *wish, struct admin_call *call)
{
    struct asked *asked = calloc(1, sizeof(*asked));
    const struct sockaddr_storage nowhere = {0};
    broker_guard_caller(admin_principal(call),
                        call->conn ? conn_peer_address(call->conn->conn) : &nowhere, &wish->caller);
    wish->caller.by_subjects = true;
    wish->request.caller = &wish->caller;
    wish->request.output = rows_are_there;
    wish->request.done = query_is_over;
    wish->request.arg = asked;
    if (asked)
        asked->query = query_start(sql->query, &wish->request);
    if (!asked || !asked->query) {
        refuse(call, 503, "Too many queries are running, or the server is stopping.", SIZE_MAX);
        free(asked);
        return;
    }
    asked->call = call;
    asked->content_type = wish->request.format == QUERY_FORMAT_CSV ? "text/csv; charset=utf-8"
                                                                   : "application/x-ndjson";
    admin_watch(call, &(struct admin_watch){client_is_gone, client_has_read, asked});
}

static void answer(void *arg, struct slice query, struct admin_call *call)
{
    const struct admin_sql *sql = arg;
    struct wish wish = {.request.format = QUERY_FORMAT_JSON};
    text_init(&wish.sql);
    text_init(&wish.scratch);
    const char *fault = read_wish(&wish, admin_body(call));
    if (fault)
        refuse(call, 400, fault, SIZE_MAX);
    else if (wish.sql.failed)
        refuse(call, 503, err_text(ERR_NO_MEMORY), SIZE_MAX);
    else
        start(sql, &wish, call);
    text_deinit(&wish.sql);
    text_deinit(&wish.scratch);
}

void admin_sql_init(struct admin_sql *sql, struct query *query)
{
    *sql = (struct admin_sql){
        .query = query,
        .page = {.path = "/api/v1/sql",
                 .content_type = "application/x-ndjson",
                 .fn = answer,
                 .arg = sql,
                 .methods = ADMIN_POST,
                 .rules = ADMIN_KNOWN | ADMIN_LOCAL,
                 .body_size_max = BODY_SIZE_MAX,
                 .act = {.operation = "read", .resource = "query", .is_read = true}},
    };
    sql->pages = (struct admin_pages){.pages = &sql->page, .count = 1};
}
