// Compares chains with the same SELECT in SQLite, across rollbacks and restores.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "lib/base/crc32c.h"
#include "sql/operator/chain_core.h"
#include "sql/operator/operator_fixture.h"
#include "sql/operator/plan.h"
#include "sql/query/describe.h"

#define RECORDS_MAX 400

/* How a query is run. None of it may change the output. */
struct execution {
    size_t step_size;
    size_t cache_size;
    int64_t version; /* of the plan, which decides the layout of the state */
    bool has_faults;
};

enum fault { LOST_FILE, KILL, STOP, ROLLBACK, FAULT_COUNT = ROLLBACK + 3 };

/* The tables a and b and the streams s and t have the columns id, k, v, ts and the text w. */
struct job {
    struct execution execution;
    uint64_t data_seed;
    int64_t now_ms;
    struct fixture fixture;
    struct arena arena;
    struct operator_plan *plan;
    struct operator_options options;
    struct operator_task *task;
    sqlite3 *db; /* the inputs, the output, and the compacted changelog */
    struct operator_record records[4][RECORDS_MAX];
    size_t counts[4];
    size_t letter_count;
    char path[40];
};

static uint64_t seed = 1;

static int draw_from(uint64_t *from, int count)
{
    *from = *from * 6364136223846793005u + 1442695040888963407u;
    return (int)(*from >> 33) % count;
}

static int draw(int count)
{
    return draw_from(&seed, count);
}

static char *PRINTF_LIKE(2, 3) format(struct job *job, const char *text, ...)
{
    char made[2000];
    va_list arguments;
    va_start(arguments, text);
    (void)vsnprintf(made, sizeof(made), text, arguments);
    va_end(arguments);
    return (char *)arena_copy(&job->arena, slice_text(made)).data;
}

/* Returns the first value of the result. */
static int run(struct job *job, const char *sql, struct slice key, struct slice value)
{
    sqlite3_stmt *rows;
    if (sqlite3_prepare_v2(job->db, sql, -1, &rows, NULL))
        fail_msg("%s: %s", sql, sqlite3_errmsg(job->db));
    (void)sqlite3_bind_blob(rows, 1, key.data, (int)key.size, SQLITE_STATIC);
    (void)sqlite3_bind_blob(rows, 2, value.data, (int)value.size, SQLITE_STATIC);
    int number = sqlite3_step(rows) == SQLITE_ROW ? sqlite3_column_int(rows, 0) : 0;
    if (sqlite3_finalize(rows))
        fail_msg("%s: %s", sql, sqlite3_errmsg(job->db));
    return number;
}

#define RUN(job, ...) run(job, format(job, __VA_ARGS__), SLICE_NULL, SLICE_NULL)

/* --- plans ------------------------------------------------------------------------------------ */

static enum err describe(void *arg, const struct syntax_from *from, struct slice time_column,
                         const struct plan_topic **out, struct diag *diag)
{
    struct job *job = arg;
    struct operator_summary *summary = &job->plan->summary;
    struct plan_topic *topic = arena_alloc(&job->arena, sizeof(*topic));
    struct syntax_statement statement;
    struct syntax_error error;
    size_t tag = 0;
    while (tag < summary->input_count && !slice_equal(summary->inputs[tag].name, from->name))
        tag++;
    struct operator_source *source = &job->plan->sources[tag];
    bool is_table = from->name.data[0] < 's';
    const char *text =
        format(job, "CREATE SOURCE x (id INTEGER, k INTEGER, v INTEGER, ts INTEGER, w TEXT%s)",
               is_table ? "" : ", WATERMARK FOR ts AS ts - 20");
    assert_int_equal(syntax_parse(&job->arena, slice_text(text), &statement, &error), ERR_OK);
    if (tag == summary->input_count) {
        assert_int_equal(query_fields_declare(&source->fields, &statement, PLAN_MEANING_NEWEST),
                         ERR_OK);
        summary->inputs[summary->input_count++].name = arena_copy(&job->arena, from->name);
        source->slots = arena_alloc_array(&job->arena, OPERATOR_COLUMNS_MAX, sizeof(int));
        source->time_column = QUERY_COLUMN_FIELDS + 3;
        source->delay_ms = 20;
    }
    assert_int_equal(query_describe(&source->fields, time_column, &job->arena, topic), ERR_OK);
    topic->name = from->name;
    topic->is_changing = is_table;
    topic->tag = tag;
    *out = topic;
    return ERR_OK;
}

/* Builds a chain even for a query that another operator could run. It has the columns x, y, z. */
static void plan_make(struct job *job, const char *select)
{
    static struct operator_column columns[3];
    static const char *const labels[] = {"\"x\":", "\"y\":", "\"z\":"};
    struct operator_plan *plan = job->plan = calloc(1, sizeof(*plan));
    struct syntax_error error;
    struct plan bound;
    struct plan_chain chain;
    struct text saved = {0};
    assert_non_null(plan);
    const struct plan_request request = {.text = slice_text(select),
                                         .arena = &job->arena,
                                         .error = &error,
                                         .describe = describe,
                                         .arg = job};
    arena_init(&plan->arena, 0);
    if (plan_bind(&request, &bound) || plan_chain_build(&bound, &chain))
        fail_msg("%s: %s", select, error.diag.text);
    for (size_t i = 0; i < COUNT_OF(columns); i++)
        columns[i].label = slice_text(labels[i]);
    plan->columns = columns;
    plan->column_count = COUNT_OF(columns);
    plan->statement.options.parallelism = 1;
    plan->saved = slice_text(select);
    plan->version = job->execution.version;
    struct operator_planner planner = {
        .plan = plan, .meter = &job->fixture.meter, .select.tokens = bound.tree.tokens};
    operator_plan_chain_save(&chain, &saved);
    operator_plan_chain(&planner, text_slice(&saved));
    if (planner.err)
        fail_msg("%s: %s", select, error.diag.text);
    assert_int_equal(sqlite3_close(planner.connection.db), SQLITE_OK);
    text_deinit(&planner.signature);
    text_deinit(&saved);
}

/* --- a runtime in memory ---------------------------------------------------------------------- */

static void commit(struct job *job)
{
    const struct operator_mark mark = {.offset = RUN(job, "SELECT max(rowid) FROM log") + 1};
    assert_int_equal(operator_commit(job->task, mark), ERR_OK);
    /* invariant 6 */
    assert_true(!job->task->chain ||
                job->task->chain->store.charged_size <= job->options.cache_size);
}

/* Restores the file from its mark on. The compacted changelog is read in the order of a hash. */
static void restore(struct job *job, enum fault fault)
{
    struct diag diag;
    sqlite3_stmt *rows;
    int64_t offset = fault == STOP ? operator_mark(job->task).offset : 0;
    if (job->task && fault != STOP)
        job->task->chain->store.is_ahead = false;
    operator_close(job->task);
    assert_int_equal(budget_used(&job->fixture.budget), job->fixture.memory.sqlite);
    if (fault == LOST_FILE)
        (void)unlink(job->path);
    if (operator_open(&job->options, &job->task, &diag))
        fail_msg("%s", diag.text);
    assert_true(fault != STOP || operator_mark(job->task).offset == offset);
    const char *sql = format(
        job, "SELECT k, v FROM log WHERE rowid >= %lld%s ORDER BY rowid * 37 %% 101",
        (long long)operator_mark(job->task).offset, fault == LOST_FILE ? " AND v NOTNULL" : "");
    assert_int_equal(sqlite3_prepare_v2(job->db, sql, -1, &rows, NULL), SQLITE_OK);
    while (sqlite3_step(rows) == SQLITE_ROW) {
        bool is_null = sqlite3_column_type(rows, 1) == SQLITE_NULL;
        assert_int_equal(
            operator_restore(job->task, operator_file_blob(job->task, rows, 0),
                             is_null ? SLICE_NULL : operator_file_blob(job->task, rows, 1)),
            ERR_OK);
    }
    sqlite3_finalize(rows);
    commit(job);
    for (size_t i = 0; i < job->plan->summary.input_count; i++)
        assert_int_equal(operator_set_partitions(job->task, i, 1), ERR_OK);
}

static void store(struct job *job, const struct operator_result *result)
{
    bool is_changing = job->plan->summary.is_changing;
    for (size_t i = 0; i < result->output_count; i++) {
        const struct build_record *record = &result->outputs[i].record;
        if (is_changing) /* each record changes its key */
            assert_true(run(job, "SELECT ?2 IS NOT (SELECT v FROM output WHERE k = ?1)",
                            record->key, record->value));
        (void)run(job, "REPLACE INTO output VALUES (?1, ?2)",
                  is_changing ? record->key : SLICE_NULL, record->value);
    }
    for (size_t i = 0; i < result->change_count; i++)
        (void)run(job, "REPLACE INTO log VALUES (?1, ?2)", result->changes[i].key,
                  result->changes[i].value);
    job->letter_count += result->dead_letter_count;
}

static void catch_up(struct job *job)
{
    for (bool is_done = false; !is_done;) {
        struct operator_read reads[4];
        job->now_ms += draw(30) ? 0 : 60000; /* the file is then due */
        struct operator_step step = {
            .reads = reads, .wall_ms = 1000000, .monotonic_ms = job->now_ms};
        struct operator_result result;
        is_done = true;
        for (size_t i = 0; i < job->plan->summary.input_count; i++) {
            size_t from = (size_t)MAX(operator_position(job->task, i, 0).offset_next, 0),
                   left = job->counts[i] - from, count = (size_t)draw(40);
            count = MIN(count, left);
            reads[step.read_count++] =
                (struct operator_read){.input = i,
                                       .records = job->records[i] + from,
                                       .count = count,
                                       .offset_next = (int64_t)(from + count),
                                       .is_at_end = count == left,
                                       .watermark_ms = OPERATOR_NO_TIME};
            is_done &= left == 0;
        }
        if (operator_step(job->task, &step, &result))
            fail_msg("%s: %s", job->plan->saved.data, operator_message(job->task));
        int fault = job->execution.has_faults ? draw(50) : FAULT_COUNT;
        is_done &= !result.has_more && result.due_ms > job->now_ms && fault >= FAULT_COUNT;
        if (fault >= ROLLBACK && fault < FAULT_COUNT) {
            assert_int_equal(operator_rollback(job->task), ERR_OK);
            continue;
        }
        if (fault != STOP)
            store(job, &result);
        if (fault < ROLLBACK)
            restore(job, (enum fault)fault);
        else
            commit(job);
    }
}

/* A negative time deletes the row of a table. */
static void add(struct job *job, size_t input, int id, int time_ms)
{
    const char *name = (const char *)job->plan->summary.inputs[input].name.data;
    uint64_t *from = &job->data_seed;
    const char *k = draw_from(from, 9) ? format(job, "%d", draw_from(from, 4)) : "null";
    int v = draw_from(from, 6), width = draw_from(from, 3) * 300;
    const char *w = format(job, "w%0*d", width, v);
    struct operator_record *record = &job->records[input][job->counts[input]];
    record->offset = (int64_t)job->counts[input]++;
    record->key = record->raw_key = slice_text(format(job, "%d", id));
    (void)RUN(job, "DELETE FROM %s WHERE id = %d", name, id);
    if (time_ms < 0)
        return;
    record->value = record->raw_value = slice_text(
        format(job, "{\"id\":%d,\"k\":%s,\"v\":%d,\"ts\":%d,\"w\":\"%s\"}", id, k, v, time_ms, w));
    (void)RUN(job, "INSERT INTO %s VALUES (%d, %s, %d, %d, '%s')", name, id, k, v, time_ms, w);
}

/* Rows whose x is 1000 or more only move the watermark. */
static void compare(struct job *job, const char *select)
{
    if (RUN(job,
            "WITH r (x, y, z) AS (%s), sides (j, n) AS (SELECT json_object('x', x, 'y', y, 'z', "
            "z), "
            "1 FROM r UNION ALL SELECT CAST(v AS TEXT), -1 FROM output WHERE v NOTNULL) SELECT 1 "
            "FROM sides WHERE ifnull(j ->> 'x', j ->> 'y') < 1000 GROUP BY j HAVING sum(n) <> 0",
            select))
        fail_msg("wrong rows for %s", select);
}

/* Returns a checksum of the keys and values of the output. */
static uint32_t output_sum(struct job *job)
{
    sqlite3_stmt *rows;
    uint32_t sum = 0;
    assert_int_equal(sqlite3_prepare_v2(job->db,
                                        "SELECT k, v FROM output WHERE v NOTNULL ORDER BY 1, 2", -1,
                                        &rows, NULL),
                     SQLITE_OK);
    while (sqlite3_step(rows) == SQLITE_ROW)
        for (int i = 0; i < 2; i++) {
            struct slice bytes = operator_file_blob(job->task, rows, i);
            sum = crc32c(sum, bytes.data, bytes.size);
        }
    sqlite3_finalize(rows);
    return sum;
}

static struct job *job_new(const char *select, struct execution execution)
{
    static const char *const tables[] = {"a (id, k, v, ts, w)", "b (id, k, v, ts, w)",
                                         "s (id, k, v, ts, w)", "t (id, k, v, ts, w)",
                                         "log (k UNIQUE, v)",   "output (k UNIQUE, v)"};
    struct job *job = calloc(1, sizeof(*job));
    assert_non_null(job);
    job->execution = execution;
    job->data_seed = crc32c(0, select, strlen(select));
    fixture_init(&job->fixture);
    arena_init(&job->arena, 0);
    assert_int_equal(sqlite3_open(":memory:", &job->db), SQLITE_OK);
    for (size_t i = 0; i < COUNT_OF(tables); i++)
        (void)RUN(job, "CREATE TABLE %s", tables[i]);
    plan_make(job, select);
    (void)snprintf(job->path, sizeof(job->path), "/tmp/leat-chain-XXXXXX");
    assert_int_equal(close(mkstemp(job->path)), 0);
    job->options = (struct operator_options){.plan = job->plan,
                                             .path = job->path,
                                             .meter = &job->fixture.meter,
                                             .cache_size = execution.cache_size,
                                             .step_size = execution.step_size,
                                             .record_size_max = 1000};
    restore(job, LOST_FILE);
    return job;
}

/* Returns the checksum of the output. */
static uint32_t check(const char *select, const char *model, struct execution execution)
{
    struct job *job = job_new(select, execution);
    uint64_t *from = &job->data_seed;
    const struct operator_summary *summary = &job->plan->summary;
    bool has_stream = strstr(model ? model : select, "FROM s") != NULL;
    for (int round = 0; round < 4; round++) {
        for (size_t i = 0; i < summary->input_count; i++)
            for (int n = round * 30; n < round * 30 + 30; n++)
                if (!summary->inputs[i].is_table)
                    add(job, i, n == 119 ? 1000 : n, n == 119 ? 9000 : n * 3 + draw_from(from, 20));
                else if (round == 0 || !has_stream)
                    add(job, i, draw_from(from, 30), n % 5 - 1);
        catch_up(job);
        if (round == 3 || !summary->waits)
            compare(job, model ? model : select);
    }
    assert_true(RUN(job, "SELECT count(*) FROM output") > 0);
    uint32_t sum = output_sum(job);
    assert_int_equal(job->letter_count > 0, strstr(select, "json(") != NULL);
    for (size_t i = 0; i < summary->input_count && !has_stream; i++)
        for (int id = 0; id < 30; id++)
            add(job, i, id, -1);
    catch_up(job);
    compare(job, model ? model : select);
    if (!has_stream) /* only the positions and the epoch are left */
        assert_int_equal(RUN(job, "SELECT count(v) FROM log"), 2);
    if (summary->waits && summary->input_count == 1) /* the last rows, and frames of ROWS */
        assert_in_range(RUN(job, "SELECT count(v) FROM log"), 3, strstr(select, "ROWS") ? 50 : 20);
    operator_close(job->task);
    (void)RUN(job, "ATTACH '%s' AS file", job->path);
    assert_int_equal(RUN(job, "SELECT count(*) FROM wide"),
                     RUN(job, "SELECT count(wide) FROM state"));
    (void)RUN(job, "DETACH file");
    assert_int_equal(unlink(job->path), 0);
    assert_int_equal(sqlite3_close(job->db), SQLITE_OK);
    operator_plan_free(job->plan);
    arena_deinit(&job->arena);
    free(job);
    return sum;
}

/* Execution changes nothing: every run gives the result of a batch, in the same records. */
static void check_executions(const char *select, const char *model)
{
    uint32_t sum =
        check(select, model, (struct execution){1 << 20, 1 << 24, OPERATOR_PLAN_FUSED, false});
    for (int64_t version = OPERATOR_PLAN_STAGED; version <= OPERATOR_PLAN_FUSED; version++) {
        struct execution execution = {.version = version, .has_faults = true};
        execution.step_size = (size_t)4096 << draw(3) * 2;
        execution.cache_size = (size_t)4096 << draw(4) * 3;
        if (check(select, model, execution) != sum)
            fail_msg("%s: other records with steps of %zu and a cache of %zu bytes", select,
                     execution.step_size, execution.cache_size);
    }
}

#define SPAN "t.k = s.k AND t.ts BETWEEN s.ts - 4 AND s.ts + 9"

static void test_results_equal_those_of_a_batch(void **state)
{
    static const char *const queries[][2] = {
        {"SELECT id, k, v FROM a WHERE v > 1"},
        {"SELECT a.id, b.id, b.v FROM a JOIN b ON a.k = b.k"},
        {"SELECT a.id, b.id, b.v FROM a LEFT JOIN b ON a.k = b.k AND a.v < b.v"},
        {"SELECT a.id, b.id, a.v FROM a RIGHT JOIN b ON a.k = b.v"},
        {"SELECT a.id, b.id, b.v FROM a FULL JOIN b ON a.k = b.k AND a.v = b.v"},
        {"SELECT a.id, b.id, b.v FROM a JOIN b ON a.v = b.v AND a.k - 1 <= b.k AND a.id + 2 >= "
         "b.id"},
        {"SELECT a.id, b.id, b.v FROM a JOIN b ON a.k = b.k AND a.v + 9223372036854775804 > b.v "
         "AND a.v + b.v = 5"},
        {"SELECT a.id, b.id, a.w FROM a JOIN b ON a.v = b.id"},
        {"SELECT a.id, b.id, b.w FROM a LEFT JOIN b ON a.v + 1 = b.id AND b.k > 0 WHERE a.v < 5"},
        {"SELECT a.id, c.id, c.w FROM a JOIN b ON a.v = b.id JOIN a c ON b.v = c.id"},
        {"SELECT k, count(*), max(w) FROM a WHERE k NOTNULL GROUP BY k"},
        {"SELECT a.id, c.id, c.v FROM a JOIN a c ON a.k = c.v"},
        {"SELECT id, k, v FROM a WHERE EXISTS (SELECT 1 FROM b WHERE b.k = a.k AND b.v > a.v)"},
        {"SELECT id, k, v FROM a WHERE NOT EXISTS (SELECT 1 FROM b WHERE b.id = a.v)"},
        {"SELECT id, k, 1 FROM a UNION ALL SELECT id, v, 2 FROM b"},
        {"SELECT a.k, sum(b.v), max(b.id) FROM a JOIN b ON a.v = b.k GROUP BY a.k"},
        {"SELECT v, count(DISTINCT k), min(id) FROM a GROUP BY v"},
        {"SELECT id, k, n FROM (SELECT id, k, row_number() OVER (PARTITION BY k ORDER BY v DESC, "
         "id) AS n FROM a) WHERE n <= 2"},
        {"SELECT id, k, rank() OVER (PARTITION BY k ORDER BY v) FROM a"},
        {"SELECT id, k, length(json(iif(v = 2, '{', '1'))) FROM a",
         "SELECT id, k, 1 FROM a WHERE v <> 2"},
        {"SELECT s.id, t.id, t.v FROM s JOIN t ON s.k = t.k AND s.v = t.v"},
        {"SELECT s.id, t.id, t.v FROM s JOIN t ON " SPAN},
        {"SELECT s.id, t.id, t.v FROM s FULL JOIN t ON " SPAN},
        {"SELECT id, k, v FROM s WHERE EXISTS (SELECT 1 FROM t WHERE " SPAN ")"},
        {"SELECT id, k, v FROM s WHERE NOT EXISTS (SELECT 1 FROM t WHERE " SPAN ")"},
        {"SELECT s.id, a.id, a.v FROM s LEFT JOIN LATEST(a) a ON a.id = s.v",
         "SELECT s.id, a.id, a.v FROM s LEFT JOIN a ON a.id = s.v"},
    };
    for (size_t i = 0; i < COUNT_OF(queries); i++)
        check_executions(queries[i][0], queries[i][1]);
}

#define WINDOWS(bounds, numbers)                                                                   \
    "(SELECT *, " bounds " FROM s, (SELECT value FROM json_each('" numbers "')) WHERE ts < "       \
    "window_end)"
#define HOPS                                                                                       \
    WINDOWS("(ts / 5 - value) * 5 window_start, (ts / 5 - value + 3) * 5 window_end", "[0,1,2]")
#define BEST(in)                                                                                   \
    "SELECT id, window_end, n FROM (SELECT *, row_number() OVER (PARTITION BY "                    \
    "window_end ORDER BY v DESC, id) n FROM " in ") WHERE n <= 2"
#define RANKS(in) "SELECT id, window_end, rank() OVER (PARTITION BY window_end ORDER BY v) FROM " in

static void test_stages_that_wait_resume_at_any_point(void **state)
{
    static const char *const queries[][2] = {
        {"SELECT id, lag(v, 2, -1) OVER w, min(v) OVER (w ROWS 3 PRECEDING) FROM s "
         "WINDOW w AS (PARTITION BY k ORDER BY ts, id DESC)"},
        {"SELECT id, max(v) OVER (w RANGE 9 PRECEDING), sum(v) OVER (w RANGE 60 PRECEDING) FROM s "
         "WINDOW w AS (PARTITION BY k ORDER BY ts)"},
        {"SELECT id, first_value(v) OVER (ORDER BY ts ROWS 2 PRECEDING), 0 FROM s",
         "SELECT id, first_value(v) OVER (ORDER BY ts, id ROWS 2 PRECEDING), 0 FROM s"},
        {"SELECT id, count(*) OVER w, sum(v) OVER (w RANGE 100 PRECEDING) FROM TUMBLE(s, ts, 100) "
         "WINDOW w AS (ORDER BY window_end)",
         "SELECT id, count(*) OVER w, sum(v) OVER (w RANGE 1 PRECEDING) FROM s "
         "WINDOW w AS (ORDER BY ts / 100)"},
        {"SELECT min(id), window_start, count(*) FROM SESSION(s PARTITION BY k, ts, 12) "
         "GROUP BY k, window_start",
         "SELECT min(id), min(ts), count(*) FROM (SELECT *, total(is_new) OVER (PARTITION BY k "
         "ORDER BY ts) n FROM (SELECT *, ts - lag(ts) OVER (PARTITION BY k ORDER BY ts) > 12 "
         "is_new FROM s)) GROUP BY k, n"},
        {"SELECT min(id), window_start, count(DISTINCT v) FROM HOP(s, ts, 5, 15) GROUP BY 2",
         "SELECT min(id), window_start, count(DISTINCT v) FROM " HOPS " GROUP BY 2"},
        {"SELECT min(id), window_end, sum(v) FROM CUMULATE(s, ts, 5, 20) GROUP BY 2",
         "SELECT min(id), window_end, sum(v) FROM " WINDOWS("ts / 20 * 20 + 5 + value * 5 "
                                                            "window_end",
                                                            "[0,1,2,3]") " GROUP BY 2"},
        {BEST("HOP(s, ts, 5, 15)"), BEST(HOPS)},
        {RANKS("HOP(s, ts, 5, 15)"), RANKS(HOPS)},
    };
    for (size_t i = 0; i < COUNT_OF(queries); i++)
        check_executions(queries[i][0], queries[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_results_equal_those_of_a_batch),
                                       cmocka_unit_test(test_stages_that_wait_resume_at_any_point)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
