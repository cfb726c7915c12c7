// Combines the status of each query's tasks for sys.queries and the metrics.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/report.h"

#include <inttypes.h>

#include "broker/tenant.h"
#include "lib/base/exposition.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "sql/continuous/rights.h"
#include "sql/continuous/shared.h"
#include "sql/continuous/task.h"

static const char *const states[] = {[CONTINUOUS_STATE_RUNNING] = "running",
                                     [CONTINUOUS_STATE_STARTING] = "starting",
                                     [CONTINUOUS_STATE_RETRYING] = "retrying",
                                     [CONTINUOUS_STATE_PAUSED] = "paused",
                                     [CONTINUOUS_STATE_DROPPING] = "dropping"};

struct summary {
    enum continuous_state state;
    const char *reason;
    const char *task_reason; /* it may quote a record */
    bool is_known;
    int64_t frontier;
    struct continuous_counts counts;
    int64_t lag;
    int64_t state_size;
    double in_rate;
    double out_rate;
    int64_t watermark_ms;
    const struct continuous_status *behind; /* the task that holds the watermark back, or NULL */
};

static void task_add(struct summary *summary, const struct continuous_status *status, int64_t now)
{
    if (status->state > summary->state) {
        summary->state = status->state;
        summary->reason = status->state == CONTINUOUS_STATE_STARTING ? NULL : status->reason.text;
        summary->task_reason = summary->reason;
    } else if (summary->state == CONTINUOUS_STATE_RUNNING && status->reason.text[0]) {
        summary->reason = status->reason.text; /* a warning, which quotes no record */
    }
    summary->is_known &= status->is_known;
    summary->frontier = MIN(summary->frontier, status->frontier);
    summary->counts.records_in += status->counts.records_in;
    summary->counts.records_out += status->counts.records_out;
    summary->counts.dead_letters += status->counts.dead_letters;
    summary->counts.skipped += status->counts.skipped;
    summary->counts.rounded += status->counts.rounded;
    summary->lag = summary->lag < 0 || status->lag < 0 ? -1 : summary->lag + status->lag;
    summary->state_size += (int64_t)status->state_size;
    if (status->behind_partition >= 0 &&
        (!summary->behind || status->watermark_ms < summary->behind->watermark_ms))
        summary->behind = status;
    for (size_t i = 0; i < COUNT_OF(status->seconds); i++) {
        if (now - status->seconds[i].second >= CONTINUOUS_TASK_RATE_SECONDS)
            continue;
        summary->in_rate += (double)status->seconds[i].records_in / CONTINUOUS_TASK_RATE_SECONDS;
        summary->out_rate += (double)status->seconds[i].records_out / CONTINUOUS_TASK_RATE_SECONDS;
    }
}

static struct summary summary_of(struct continuous_query *query)
{
    int64_t now = (int64_t)(core_now_ns(query->continuous->core) / NS_PER_S);
    bool has_tasks = query->task_count > 0, has_problem = query->problem.text[0] != 0;
    continuous_status_refresh(query);
    struct summary summary = {.state =
                                  has_tasks ? CONTINUOUS_STATE_RUNNING : CONTINUOUS_STATE_STARTING,
                              .is_known = has_tasks,
                              .frontier = has_tasks ? INT64_MAX : 0,
                              .lag = has_tasks ? 0 : -1,
                              .watermark_ms = continuous_parallel_watermark(query, false)};
    for (size_t i = 0; i < query->task_count; i++)
        task_add(&summary, &query->tasks[i].status, now);
    if (!query->plan || !operator_plan_summary(query->plan)->uses_watermark) {
        summary.watermark_ms = OPERATOR_NO_TIME;
        summary.behind = NULL;
    }
    if (query->definition->phase == CONTINUOUS_DROPPING) {
        summary.state = CONTINUOUS_STATE_DROPPING;
        summary.reason = has_problem ? query->problem.text : "The query is being dropped.";
    } else if (query->definition->is_paused) {
        summary.state = CONTINUOUS_STATE_PAUSED;
        summary.reason = CONTINUOUS_TASK_PAUSED;
    } else if (has_problem) {
        summary.state =
            list_empty(&query->work_node) ? CONTINUOUS_STATE_PAUSED : CONTINUOUS_STATE_RETRYING;
        summary.reason = query->problem.text;
    }
    return summary;
}

/* --- system tables ---------------------------------------------------------------------------- */

/* A statement names all topics of its query, so the caller must be allowed to describe them. */
static bool is_visible(const struct continuous_query *query, const struct broker_caller *caller)
{
    const struct continuous_definition *definition = query->definition;
    struct slice first = definition->target.stored.data
                             ? definition->target.stored
                             : slice_make(query->key.data + 1, query->key.size - 1);
    bool may = continuous_rights_is_external(definition) ||
               continuous_rights_allows(query->continuous, caller, SECURITY_ACL_DESCRIBE, first);
    for (size_t i = 0; i < definition->input_count && may; i++)
        may = continuous_rights_allows(query->continuous, caller, SECURITY_ACL_DESCRIBE,
                                       definition->inputs[i].stored);
    return may || continuous_rights_is_creator(definition, caller);
}

/* A caller who reads an input through a mask, or not at all, must not see a part of its records. */
static const char *reason_for(const struct continuous_query *query, const struct summary *summary,
                              const struct broker_caller *caller)
{
    const struct continuous_definition *definition = query->definition;
    if (!summary->reason || summary->reason != summary->task_reason ||
        continuous_rights_is_creator(definition, caller))
        return summary->reason;
    for (size_t i = 0; i < definition->input_count; i++)
        if (!continuous_rights_allows(query->continuous, caller, SECURITY_ACL_READ,
                                      definition->inputs[i].stored))
            return "The reason may quote a record, so only the query's creator and users with READ "
                   "on its sources see it.";
    return summary->reason;
}

static void number_add(struct query_rows *rows, bool is_known, int64_t number)
{
    if (is_known)
        query_rows_add_integer(rows, number);
    else
        query_rows_add_unknown(rows);
}

void continuous_report_creation(struct query_rows *rows,
                                const struct continuous_definition *definition)
{
    bool has_name = definition->creator.login != CONTINUOUS_LOGIN_ANONYMOUS;
    query_rows_add_text(rows, has_name ? definition->creator.name : SLICE_NULL);
    query_rows_add_integer(rows, definition->created_ms);
}

static void sources_add(struct query_rows *rows, const struct continuous_definition *definition)
{
    struct text text;
    text_init(&text);
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_array(w, NULL);
    for (size_t i = 0; i < definition->input_count; i++) {
        size_t first = 0;
        while (!slice_equal(definition->inputs[first].stored, definition->inputs[i].stored))
            first++;
        if (first == i)
            json_text(w, NULL, definition->inputs[i].name);
    }
    json_end(w);
    if (text.failed)
        query_rows_fail(rows);
    query_rows_add_text(rows, text_slice(&text));
    text_deinit(&text);
}

static void query_add(struct query_rows *rows, struct continuous_query *query)
{
    const struct continuous_definition *definition = query->definition;
    const struct syntax_statement *statement = &definition->statement;
    struct core *core = query->continuous->core;
    const struct continuous_sink_ops *sink = continuous_sink_find(core, definition);
    struct summary summary = summary_of(query);
    int32_t node = continuous_status_node(query, 0);
    bool has_dead = statement->options.on_error == SYNTAX_DEAD_LETTER;
    bool is_held = summary.behind && summary.behind->behind_input < definition->input_count;
    query_rows_add_text(rows, statement->name);
    query_rows_add_text(rows, slice_text(statement->object == SYNTAX_VIEW ? "view" : "sink"));
    query_rows_add_text(rows, statement->text);
    sources_add(rows, definition);
    query_rows_add_text(rows, slice_text(definition->target.name));
    query_rows_add_text(rows, slice_text(sink->kind(&definition->target)));
    query_rows_add_text(rows, slice_text(states[summary.state]));
    query_rows_add_text(rows, slice_text(reason_for(query, &summary, query_rows_caller(rows))));
    number_add(rows, node >= 0, node);
    number_add(rows, summary.lag >= 0, summary.lag);
    query_rows_add_real(rows, summary.in_rate);
    query_rows_add_real(rows, summary.out_rate);
    number_add(rows, summary.is_known, summary.counts.records_in);
    number_add(rows, summary.is_known, summary.counts.records_out);
    number_add(rows, summary.is_known, summary.counts.dead_letters);
    number_add(rows, summary.is_known, summary.counts.skipped);
    query_rows_add_text(rows, slice_text(has_dead ? definition->dead.name : NULL));
    number_add(rows, summary.watermark_ms != OPERATOR_NO_TIME, summary.watermark_ms);
    query_rows_add_text(
        rows, slice_text(is_held ? definition->inputs[summary.behind->behind_input].name : NULL));
    number_add(rows, is_held, is_held ? summary.behind->behind_partition : 0);
    number_add(rows, summary.is_known, summary.state_size);
    continuous_report_creation(rows, definition);
    query_rows_add_integer(rows, summary.frontier < definition->serial);
    query_rows_add_text(
        rows, slice_text(definition->has_meaning ? plan_meaning_name(definition->meaning) : NULL));
}

static bool runs(const struct continuous_query *query)
{
    return syntax_is_continuous(&query->definition->statement);
}

static void rows_end(const struct continuous *continuous, struct query_rows *rows)
{
    if (continuous->load_err)
        query_rows_note(rows, SLICE_LITERAL("The definitions of the queries cannot be read."));
    query_rows_end(rows);
}

void continuous_report_queries(struct continuous *continuous, struct query_rows *rows)
{
    list_for_each (node, &continuous->queries) {
        struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        if (runs(query) && is_visible(query, query_rows_caller(rows)))
            query_add(rows, query);
    }
    rows_end(continuous, rows);
}

void continuous_report_sources(struct continuous *continuous, struct query_rows *rows)
{
    list_for_each (node, &continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        if (query->definition->statement.object != SYNTAX_SOURCE ||
            !is_visible(query, query_rows_caller(rows)))
            continue;
        query_rows_add_text(rows, query->definition->statement.name);
        query_rows_add_text(rows, query->definition->statement.text);
        continuous_report_creation(rows, query->definition);
    }
    rows_end(continuous, rows);
}

void continuous_report_views(struct continuous *continuous, struct query_rows *rows)
{
    list_for_each (node, &continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        const struct syntax_statement *statement = &query->definition->statement;
        if (statement->object != SYNTAX_PLAIN_VIEW || !is_visible(query, query_rows_caller(rows)))
            continue;
        query_rows_add_text(rows, statement->name);
        query_rows_add_text(rows, statement->text);
        query_rows_add_text(rows, statement->select);
        continuous_report_creation(rows, query->definition);
    }
    rows_end(continuous, rows);
}

void continuous_report_functions(struct continuous *continuous, struct query_rows *rows)
{
    list_for_each (node, &continuous->queries) {
        const struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        if (is_visible(query, query_rows_caller(rows)))
            continuous_function_report(rows, query);
    }
    rows_end(continuous, rows);
}

/* --- metrics ---------------------------------------------------------------------------------- */

enum family {
    STATE,
    LAG,
    WATERMARK,
    RECORDS_IN,
    RECORDS_OUT,
    DEAD_LETTERS,
    SKIPPED,
    ROUNDED,
    STATE_SIZE
};

static const char *const families[][3] = {
    [STATE] = {"leat_query_state", "gauge", "1 for the state of a continuous query, else 0."},
    [LAG] = {"leat_query_lag_records", "gauge", "Offsets that the query has not yet processed."},
    [WATERMARK] = {"leat_query_watermark_timestamp_seconds", "gauge", "The query's watermark."},
    [RECORDS_IN] = {"leat_query_records_in_total", "counter", "Records that the query processed."},
    [RECORDS_OUT] = {"leat_query_records_out_total", "counter", "Records that the query wrote."},
    [DEAD_LETTERS] = {"leat_query_dead_letters_total", "counter", "Dead letters of the query."},
    [SKIPPED] = {"leat_query_skipped_total", "counter", "Bad records that the query skipped."},
    [ROUNDED] = {"leat_query_rounded_timestamps_total", "counter",
                 "Timestamps that a sink wrote to an Iceberg table without their nanoseconds."},
    [STATE_SIZE] = {"leat_query_state_bytes", "gauge", "The size of the query's state."},
};

/* Leaves the list of labels open. */
static void sample_begin(struct text *out, enum family family,
                         const struct continuous_definition *definition)
{
    text_add_format(out, "%s{query=", families[family][0]);
    exposition_label(out, definition->statement.name);
    if (continuous_rights_is_in_account(definition, SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL)))
        return;
    text_add_text(out, ",account=");
    exposition_label(out, definition->creator.account);
}

static void samples_add(struct text *out, enum family family, struct continuous_query *query)
{
    const struct summary summary = summary_of(query);
    const int64_t values[] = {[LAG] = summary.lag,
                              [RECORDS_IN] = summary.counts.records_in,
                              [RECORDS_OUT] = summary.counts.records_out,
                              [DEAD_LETTERS] = summary.counts.dead_letters,
                              [SKIPPED] = summary.counts.skipped,
                              [ROUNDED] = summary.counts.rounded,
                              [STATE_SIZE] = summary.state_size};
    if (family == STATE) {
        for (size_t i = 0; i < COUNT_OF(states); i++) {
            sample_begin(out, family, query->definition);
            text_add_format(out, ",state=\"%s\"} %d\n", states[i], i == summary.state);
        }
    } else if (family == WATERMARK) {
        if (summary.watermark_ms == OPERATOR_NO_TIME)
            return;
        sample_begin(out, family, query->definition);
        text_add_format(out, "} %.3f\n", (double)summary.watermark_ms / 1000);
    } else if (summary.is_known && values[family] >= 0) {
        sample_begin(out, family, query->definition);
        text_add_format(out, "} %" PRId64 "\n", values[family]);
    }
}

/* After a RESUME, the tasks have the user's pause as their reason until they start. */
static bool is_halted(const struct summary *summary)
{
    return summary->state == CONTINUOUS_STATE_PAUSED &&
           strcmp(summary->reason, CONTINUOUS_TASK_PAUSED) != 0;
}

int64_t continuous_report_frontier(struct continuous_query *query, bool *out_is_stopped)
{
    const struct summary summary = summary_of(query);
    *out_is_stopped = query->definition->is_paused || is_halted(&summary) ||
                      summary.state == CONTINUOUS_STATE_DROPPING;
    return summary.frontier;
}

size_t continuous_report_count_halted(struct continuous *continuous)
{
    size_t count = 0;
    list_for_each (node, &continuous->queries) {
        struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
        if (!runs(query) || query->definition->is_paused)
            continue;
        const struct summary summary = summary_of(query);
        count += is_halted(&summary);
    }
    return count;
}

void continuous_report_metrics(struct continuous *continuous, struct text *out)
{
    for (size_t i = 0; i < COUNT_OF(families) && !list_empty(&continuous->queries); i++) {
        exposition_family(out, families[i][0], families[i][1], families[i][2]);
        list_for_each (node, &continuous->queries) {
            struct continuous_query *query = LIST_ENTRY(node, struct continuous_query, node);
            if (runs(query))
                samples_add(out, (enum family)i, query);
        }
    }
}
