// Creates, pauses, replaces and resumes a query, and compares its output with the ledger.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/pipeline.h"

#include <inttypes.h>

#include "sim/server/jetstream.h"
#include "sim/server/kafka_caller.h"
#include "sim/server/threads.h"
#include "sql/continuous/task.h"

#define COMMIT_MS_MIN 200u
#define PAUSE_MS_MAX  800 /* of all clients */
#define HASTE_MS_MAX  200 /* between the statements of one change */

static struct rows expected;
static char lack_text[512];

static struct sim *sim_of(const struct pipeline *pipeline)
{
    return pipeline->client.peer.sim;
}

/* --- rows ------------------------------------------------------------------------------------- */

void rows_add(struct rows *rows, struct row row)
{
    CHECK(rows->count < COUNT_OF(rows->list));
    rows->list[rows->count++] = row;
}

static int row_compare(const void *a, const void *b)
{
    const struct row *first = a, *second = b;
    return (first->o > second->o) - (first->o < second->o);
}

static int64_t rows_last(const struct rows *rows)
{
    return rows->count > 0 ? rows->list[rows->count - 1].o : NO_OFFSET;
}

uint32_t pipeline_input(const struct pipeline *pipeline, unsigned input, int64_t offset)
{
    uint32_t id = pipeline->inputs[input]->ids[offset];
    return sim_of(pipeline)->ledger.entries[id].is_aborted ? 0 : id;
}

static void expected_compute(const struct pipeline *pipeline)
{
    expected.count = 0;
    if (pipeline->compute)
        pipeline->compute(pipeline, &expected);
    for (int64_t offset = 0; !pipeline->compute && offset < pipeline->inputs[0]->end; offset++)
        if (pipeline_input(pipeline, 0, offset) % 3 > 0)
            rows_add(&expected, (struct row){offset, pipeline_input(pipeline, 0, offset), 0});
    qsort(expected.list, expected.count, sizeof(struct row), row_compare);
}

static void version_check(const struct pipeline *pipeline, const struct row *row)
{
    const struct ledger *ledger = &sim_of(pipeline)->ledger;
    REQUIRE(ledger->world,
            row->x > 0 && row->x <= ledger->count && row->y >= 0 && row->y <= pipeline->version,
            "%s has an impossible row for offset %" PRId64, pipeline->name, row->o);
    for (int64_t later = row->y + 1; !pipeline->may_return[row->y] && later <= pipeline->version;
         later++)
        REQUIRE(ledger->world,
                !pipeline->applied_at[later] ||
                    ledger->entries[row->x].sent_at < pipeline->applied_at[later],
                "version %" PRId64 " of %s processes #%" PRId64
                ", which was sent after it was paused or replaced",
                row->y, pipeline->name, row->x);
    SOMETIMES("pipeline: a replaced query writes a row", row->y > 0);
}

void pipeline_verify(struct pipeline *pipeline)
{
    struct rows *output = &pipeline->output;
    qsort(output->list, output->count, sizeof(struct row), row_compare);
    for (const struct row *row = output->list; row < output->list + output->count; row++) {
        REQUIRE(&sim_of(pipeline)->site.world, row == output->list || row[-1].o != row->o,
                "%s has two rows for offset %" PRId64, pipeline->name, row->o);
        if (!pipeline->compute)
            version_check(pipeline, row);
    }
}

static void output_take(struct pipeline *pipeline, const char *csv)
{
    pipeline->output.count = 0;
    for (char *at = strchr(csv, '\r'); at && at[2];) {
        int64_t o = strtoll(at + 2, &at, 10), x = strtoll(at + 1, &at, 10);
        rows_add(&pipeline->output, (struct row){o, x, strtoll(at + 1, &at, 10)});
        REQUIRE(&sim_of(pipeline)->site.world, *at == '\r', "%s has a malformed row",
                pipeline->name);
    }
    pipeline_verify(pipeline);
}

/* --- the operator ----------------------------------------------------------------------------- */

static void hasten(struct pipeline *pipeline)
{
    struct sim *sim = sim_of(pipeline);
    sim_wake_in(sim, &pipeline->client.peer.timer, sim_dice(sim, HASTE_MS_MAX));
}

static const char *kind_of(const struct pipeline *pipeline)
{
    return pipeline->sink ? "SINK" : "MATERIALIZED VIEW";
}

/* Writes the SELECT with calls of the version's function in place of the casts of ID_OF(). */
static void calls_write(const struct pipeline *pipeline, const char *select, struct text *out)
{
    static const char head[] = "CAST(", tail[] = " AS INTEGER";
    for (const char *cast; pipeline->has_function && (cast = strstr(select, head));) {
        const char *value = cast + strlen(head), *end = strstr(value, tail);
        CHECK(end);
        text_add_format(out, "%.*sid_%u(%.*s", (int)(cast - select), select, pipeline->version,
                        (int)(end - value), value);
        select = end + strlen(tail);
    }
    text_add_text(out, select);
}

static void function_send(struct pipeline *pipeline)
{
    static const char signature[] = "(digits ANY) RETURNS INTEGER";
    unsigned version = pipeline->version;
    sql_client_send(
        &pipeline->client,
        pipeline->sent == PIPELINE_FUNCTION
            ? FORMAT("CREATE FUNCTION IF NOT EXISTS id_%u%s RETURN digits", version, signature)
        : version % 3 == 2
            ? FORMAT("DROP FUNCTION IF EXISTS id_%u", version)
            : FORMAT("CREATE OR REPLACE FUNCTION id_%u%s RETURN digits + 1", version, signature));
}

static void definition_send(struct pipeline *pipeline)
{
    bool rebuilds = pipeline->may_rebuild && pipeline->is_created && sim_dice(sim_of(pipeline), 2);
    const char *filter =
        FORMAT("SELECT _offset AS o, %s AS x, %u AS y%s FROM %s WHERE %s %% 3 > 0", ID_OF(""),
               pipeline->version, pipeline->more_columns ? pipeline->more_columns : "",
               pipeline->inputs[0]->name, ID_OF(""));
    struct text statement = {0}; /* it may be too long for FORMAT */
    text_add_format(
        &statement,
        "CREATE OR REPLACE %s %s%s%s WITH (on_error = 'pause', keep_old_rows = true%s%s) AS ",
        kind_of(pipeline), pipeline->name, pipeline->sink ? " INTO " : "",
        pipeline->sink ? pipeline->sink : "", pipeline->options.data,
        rebuilds ? ", rebuild = true" : "");
    calls_write(pipeline, pipeline->compute ? pipeline->select.data : filter, &statement);
    CHECK(!statement.failed);
    sql_client_send(&pipeline->client, statement.data);
    text_deinit(&statement);
}

/* While the output is awaited, the operator alternates between reading it and its status. */
static void act(struct sql_client *client)
{
    struct pipeline *pipeline = CONTAINER_OF(client, struct pipeline, client);
    bool reads = pipeline->sent != PIPELINE_READ && !pipeline->is_table;
    if (!pipeline->plan && !pipeline->is_awaited)
        return;
    pipeline->sent = pipeline->plan ? pipeline->plan : reads ? PIPELINE_READ : PIPELINE_STATUS;
    if (pipeline->sent == PIPELINE_DEFINE && pipeline->has_function &&
        pipeline->function_count <= pipeline->version)
        pipeline->sent = PIPELINE_FUNCTION;
    switch (pipeline->sent) {
    case PIPELINE_SOURCE: /* Offsets serve as event times, so no record is late. */
        sql_client_send(client, FORMAT("CREATE SOURCE IF NOT EXISTS %s (WATERMARK FOR _offset AS "
                                       "_offset - INTERVAL '0' SECOND)",
                                       pipeline->inputs[pipeline->source_count]->name));
        return;
    case PIPELINE_FUNCTION:
    case PIPELINE_SPOIL:
        function_send(pipeline);
        return;
    case PIPELINE_DEFINE:
        definition_send(pipeline);
        return;
    case PIPELINE_READ:
        sql_client_send(client, FORMAT("SELECT o, x, y FROM %s",
                                       pipeline->sink ? pipeline->sink : pipeline->name));
        return;
    case PIPELINE_STATUS:
        sql_client_send(client, FORMAT("SELECT state, reason FROM sys.queries WHERE name = '%s'",
                                       pipeline->name));
        return;
    default:
        sql_client_send(client, FORMAT("ALTER %s %s %s", kind_of(pipeline), pipeline->name,
                                       pipeline->sent == PIPELINE_PAUSE ? "PAUSE" : "RESUME"));
    }
}

/* The task's next node may not have read the statement that was just confirmed. */
static void task_move(const struct pipeline *pipeline)
{
    struct sim *sim = sim_of(pipeline);
    struct controller *c = &sim->site.controller;
    for (int32_t at = 0; at < c->partition_count && sim->awaited_since == UINT64_MAX; at++) {
        const char *topic = c->partitions[at].topic;
        if (topic && strstr(topic, CONTINUOUS_TOPIC ".state.") &&
            leader_set(c, at, sim_hub(sim)->id))
            host_wake(&c->host);
    }
}

/* A paused query is replaced before it is resumed, so the pause also ends its version. */
static void version_note(struct pipeline *pipeline, const char *answer)
{
    uint64_t *applied_at = &pipeline->applied_at[pipeline->version];
    struct ledger *ledger = &sim_of(pipeline)->ledger;
    if (*applied_at || strstr(answer, "has not confirmed"))
        return;
    *applied_at = ++ledger->clock;
    task_move(pipeline);
    for (int i = 0; i < 2; i++) { /* the filter passes at least one of them */
        uint32_t id = ledger_new(ledger, &pipeline->writer);
        nats_peer_send(&pipeline->witness,
                       (struct nats_outgoing){FORMAT("%s.witness", pipeline->inputs[0]->name),
                                              .data = ledger_send(ledger, id)});
        ledger_abandon(ledger, id, false);
    }
}

/* The witness expects no response. */
static bool witness_act(struct peer *peer)
{
    return false;
}

static void done(struct sql_client *client, bool is_ok, const char *text)
{
    struct pipeline *pipeline = CONTAINER_OF(client, struct pipeline, client);
    enum pipeline_statement sent = pipeline->sent;
    if (!is_ok || sent == PIPELINE_STATUS)
        (void)format_into(pipeline->trouble, "%s", is_ok ? strchr(text, '\n') + 1 : text);
    if (!is_ok) {
        pipeline->may_pause |= sent == PIPELINE_PAUSE;
        pipeline->may_resume |= sent == PIPELINE_RESUME;
        pipeline->may_return[pipeline->version] |= sent == PIPELINE_DEFINE;
    } else if (sent == PIPELINE_SOURCE) {
        bool is_last = ++pipeline->source_count == (pipeline->inputs[1] ? 2 : 1);
        pipeline->plan = is_last ? PIPELINE_DEFINE : PIPELINE_SOURCE;
    } else if (sent == PIPELINE_PAUSE) {
        if (!pipeline->may_resume)
            version_note(pipeline, text);
        pipeline->is_paused = true;
        pipeline->plan = PIPELINE_DEFINE;
    } else if (sent == PIPELINE_FUNCTION) {
        pipeline->function_count = pipeline->version + 1;
    } else if (sent == PIPELINE_DEFINE) {
        version_note(pipeline, text);
        pipeline->is_created = true;
        /* A definition that has failed could still copy the spoiled function. */
        bool spoils = pipeline->has_function && !pipeline->may_return[pipeline->version];
        pipeline->plan = spoils                ? PIPELINE_SPOIL
                         : pipeline->is_paused ? PIPELINE_RESUME
                                               : PIPELINE_NONE;
    } else if (sent == PIPELINE_SPOIL) {
        SOMETIMES("pipeline: the function of a query is replaced", true);
        task_move(pipeline);
        pipeline->plan = pipeline->is_paused ? PIPELINE_RESUME : PIPELINE_NONE;
    } else if (sent == PIPELINE_RESUME) {
        pipeline->is_paused = false;
        pipeline->plan = PIPELINE_NONE;
    } else if (sent == PIPELINE_READ) {
        output_take(pipeline, text);
    } else if (!pipeline->plan && pipeline->may_pause && strstr(text, CONTINUOUS_TASK_PAUSED)) {
        pipeline->plan = PIPELINE_RESUME;
    }
    if (is_ok && (pipeline->plan || (sent == PIPELINE_STATUS && !pipeline->is_table)))
        hasten(pipeline);
}

/* --- the phases of a history ------------------------------------------------------------------ */

/* The clients keep writing while a query recovers, so busy ones would make a history expensive. */
void pipelines_configure(struct sim *sim)
{
    sim->pause_ms_max = PAUSE_MS_MAX;
    callers_configure(sim);
    sql_client_configure(sim);
    threads_enable(sim);
}

void pipelines_add_endpoint(struct sim *sim, const char *member)
{
    static const char head[] = "endpoints {\n";
    if (!strstr(sim->site.members[1].config.data, head))
        sim_configure(sim, "%s}\n", head);
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        struct text *config = &sim->site.members[id].config, longer = {0};
        const char *rest = strstr(config->data, head) + strlen(head);
        text_add_format(&longer, "%.*s%s\n%s", (int)(rest - config->data), config->data, member,
                        rest);
        text_deinit(config);
        *config = longer;
    }
}

static bool has_writer(const struct ledger *ledger, const struct log *log)
{
    list_for_each (node, &ledger->writers)
        if (LIST_ENTRY(node, struct writer, node)->log == log)
            return true;
    return false;
}

/* Prefers a log that has a writer, because a further one makes the history more expensive. */
static struct log *input_choose(struct sim *sim, const struct log *other)
{
    for (unsigned attempt = 0;; attempt++) {
        struct log *log = ledger_log_choose(&sim->ledger);
        bool is_written = has_writer(&sim->ledger, log);
        if (log->is_queue || log == other || (!is_written && attempt < LOGS_MAX))
            continue;
        if (!is_written)
            jetstream_publisher_start(sim, log, NULL);
        return log;
    }
}

void pipeline_init(struct pipeline *pipeline, struct sim *sim, const char *name, bool is_join)
{
    pipeline->name = name;
    text_add_format(&pipeline->options, ", idle = 'off', commit = '%ums'",
                    COMMIT_MS_MIN << sim_dice(sim, 4));
    pipeline->inputs[0] = input_choose(sim, NULL);
    pipeline->inputs[1] = is_join ? input_choose(sim, pipeline->inputs[0]) : NULL;
}

/* A third of the queries are created while faults strike. */
void pipeline_start(struct pipeline *pipeline, struct sim *sim)
{
    pipeline->plan = sim_dice(sim, 3) ? PIPELINE_SOURCE : PIPELINE_NONE;
    pipeline->client = (struct sql_client){.act = act, .done = done};
    sql_client_start(&pipeline->client, sim, pipeline->name);
    pipeline->writer = (struct writer){.name = "witness", .log = pipeline->inputs[0]};
    pipeline->witness.peer.act = witness_act;
    nats_peer_start(&pipeline->witness, sim, pipeline->writer.name);
}

void pipeline_step(struct pipeline *pipeline)
{
    if (pipeline->plan || pipeline->version + 1 == VERSIONS_MAX)
        return;
    if (!pipeline->is_created) {
        pipeline->plan = PIPELINE_SOURCE;
    } else if (sim_dice(sim_of(pipeline), 4) == 0) {
        pipeline->version++;
        pipeline->plan = sim_dice(sim_of(pipeline), 3) ? PIPELINE_DEFINE : PIPELINE_PAUSE;
        sim_wake_in(sim_of(pipeline), &pipeline->client.peer.timer, 0); /* the writers are busy */
    }
}

/* Until the ledger is settled, it still has the records that an asynchronous log has lost. */
static int64_t goal_compute(struct pipeline *pipeline)
{
    const struct ledger *ledger = &sim_of(pipeline)->ledger;
    int64_t end = pipeline->inputs[0]->end;
    uint32_t last = end > 0 ? pipeline->inputs[0]->ids[end - 1] : 0;
    if (pipeline->compute && !ledger->is_settled && last &&
        ledger_may_be_lost(&ledger->entries[last]))
        return NO_OFFSET; /* any sum may include a lost record */
    expected_compute(pipeline);
    while (!pipeline->compute && !ledger->is_settled && expected.count > 0 &&
           ledger_may_be_lost(&ledger->entries[expected.list[expected.count - 1].x]))
        expected.count--;
    return rows_last(&expected);
}

const char *pipeline_lack(struct pipeline *pipeline, uint64_t since)
{
    if (!pipeline->plan && !pipeline->is_created)
        return NULL;
    if (pipeline->since != since + 1) {
        pipeline->since = since + 1;
        pipeline->goal = goal_compute(pipeline);
    } else if (pipeline->may_delete && rows_last(&pipeline->output) < pipeline->goal) {
        int64_t goal = goal_compute(pipeline);
        pipeline->goal = MIN(pipeline->goal, goal);
    }
    pipeline->is_awaited = pipeline->plan || rows_last(&pipeline->output) < pipeline->goal;
    if (!pipeline->is_awaited)
        return NULL;
    return format_into(lack_text, "%s %s: %s", pipeline->name,
                       pipeline->plan ? "cannot be changed" : "stays behind", pipeline->trouble);
}

static const char *rows_lack(struct sim *sim, void *arg)
{
    const struct pipeline *pipeline = arg;
    const struct rows *output = &pipeline->output;
    const struct row none = {NO_OFFSET, 0, 0};
    expected_compute(pipeline);
    for (size_t i = 0; i < MAX(expected.count, output->count); i++) {
        const struct row *is = i < output->count ? &output->list[i] : &none;
        const struct row *due = i < expected.count ? &expected.list[i] : &none;
        if (is->o != due->o || is->x != due->x || (pipeline->compute && is->y != due->y))
            return format_into(lack_text,
                               "%s has the row %" PRId64 ",%" PRId64 ",%" PRId64
                               " instead of %" PRId64 ",%" PRId64 ",%" PRId64 ": %s",
                               pipeline->name, is->o, is->x, is->y, due->o, due->x, due->y,
                               pipeline->trouble);
    }
    return NULL;
}

void pipeline_check(struct pipeline *pipeline)
{
    pipeline->is_awaited = true;
    sim_await(sim_of(pipeline), rows_lack, pipeline);
    pipeline->is_awaited = false;
}
