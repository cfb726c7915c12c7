// Passes CREATE, ALTER, DROP and EXPLAIN to the continuous queries, and formats their results.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/statement.h"

#include <stdlib.h>

#include "http/admin/state.h"
#include "lib/json/json.h"
#include "sql/query/output.h"

struct running_statement {
    struct admin_call *call;
    enum query_format format;
    bool has_statistics;
};

/* A result in which every value is a string. */
struct table {
    const char *const *columns;
    size_t column_count;
    const struct slice *values; /* row by row */
    size_t row_count;
};

static void csv_add(struct text *out, const struct table *table)
{
    size_t width = table->column_count;
    for (size_t i = 0; i < (1 + table->row_count) * width; i++) {
        query_output_add_csv_text(out, i < width ? slice_text(table->columns[i])
                                                 : table->values[i - width]);
        text_add_text(out, (i + 1) % width ? "," : "\r\n");
    }
}

static void json_add(struct text *out, const struct table *table, bool has_statistics)
{
    size_t width = table->column_count;
    for (size_t i = 0; has_statistics && i < width; i++)
        text_add_format(out, "%s{\"name\":\"%s\",\"type\":\"TEXT\"}%s",
                        i == 0 ? "{\"@columns\":[" : ",", table->columns[i],
                        i + 1 == width ? "]}\n" : "");
    for (size_t i = 0; i < table->row_count * width; i++) {
        text_add_format(out, "%s\"%s\":", i % width ? "," : "{", table->columns[i % width]);
        json_quote(out, table->values[i], JSON_PLAIN);
        text_add_text(out, (i + 1) % width ? "" : "}\n");
    }
    if (has_statistics)
        text_add_format(out,
                        "{\"@end\":{\"rows\":%zu,\"records\":0,\"bytes\":0,\"milliseconds\":0}}\n",
                        table->row_count);
}

static void answer(const struct running_statement *running, const struct continuous_result *result)
{
    static const char *const columns[] = {"name", "kind", "action", "message"};
    static const char *const plan_columns[] = {"plan"};
    const struct slice row[] = {result->name, slice_text(result->kind), slice_text(result->action),
                                slice_text(result->message.text)};
    const struct table change = {columns, COUNT_OF(columns), row, 1};
    const struct table plan = {plan_columns, 1, result->plan, result->plan_count};
    const struct table *table = result->operation ? &change : &plan;
    bool is_csv = running->format == QUERY_FORMAT_CSV;
    const struct admin_http_head head = {.status = 200,
                                         .content_type = is_csv ? ADMIN_SQL_CSV : ADMIN_SQL_JSON};
    struct text body;
    text_init(&body);
    if (is_csv)
        csv_add(&body, table);
    else
        json_add(&body, table, running->has_statistics);
    if (body.failed)
        admin_refuse(running->call, 503, err_text(ERR_NO_MEMORY));
    else
        admin_answer_with(running->call, &head, text_slice(&body));
    text_deinit(&body);
}

static void on_done(void *arg, const struct continuous_result *result)
{
    static const struct admin_act audited_here = {0};
    struct running_statement *running = arg;
    const struct admin_call *call = running->call;
    if (result->operation && call->admin) {
        admin_audit_definition(reactor_core(call->admin->options.reactor, 0),
                               &(struct admin_actor){"HTTP", call->principal, &call->peer}, result);
        admin_set_audit_action(running->call, &audited_here);
    }
    if (result->err)
        admin_call_refuse_at(running->call,
                             result->err == ERR_ACCESS    ? 403
                             : result->err == ERR_INVALID ? 400
                                                          : 503,
                             result->message.text, result->offset);
    else
        answer(running, result);
    free(running);
}

void admin_statement_execute(const struct admin_sql *sql, const struct query_request *request,
                             struct admin_call *call)
{
    struct running_statement *running = malloc(sizeof(*running));
    if (!running) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    *running = (struct running_statement){call, request->format, request->has_statistics};
    continuous_execute(sql->continuous,
                       &(struct continuous_request){.sql = request->sql,
                                                    .dialect = request->dialect,
                                                    .caller = request->caller,
                                                    .is_read_only = sql->is_read_only,
                                                    .done = on_done,
                                                    .arg = running});
}
