// Compares the plans of the frozen planner with new ones, and replaces plans of an earlier meaning.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sql/frozen/frozen.h"
#include "sql/operator/operator_fixture.h"
#include "sql/operator/plan.h"
#include "sql/operator/state.h"

static enum err describe(void *arg, struct slice name, struct operator_topic *out,
                         struct diag *diag)
{
    out->source = arg;
    return ERR_OK;
}

static enum err plan_frozen(const struct operator_plan_request *request, struct operator_plan **out,
                            struct syntax_error *error)
{
    struct operator_binding binding = {.request = request, .meaning = PLAN_MEANING_0_5};
    struct operator_planner planner = {
        .request = request, .binding = &binding, .frozen = frozen_plan, .meter = request->meter};
    enum err err = operator_plan_bind(&binding, request->statement, error);
    planner.version = binding.is_extended ? OPERATOR_PLAN_TYPED : 1;
    if (!err)
        err = operator_plan_make(&planner, request->statement->text, out, error);
    arena_deinit(&binding.arena);
    return err;
}

/* Returns NULL if the statement is refused. */
static struct operator_plan *plan_of(const char *source_text, const char *text, bool is_new)
{
    struct syntax_statement source, statement;
    struct operator_plan *plan = NULL, *loaded = NULL;
    struct syntax_error error;
    struct fixture f;
    struct arena arena;
    fixture_init(&f);
    arena_init(&arena, 0);
    assert_int_equal(syntax_parse(&arena, slice_text(source_text), &source, &error), ERR_OK);
    assert_int_equal(syntax_parse(&arena, slice_text(text), &statement, &error), ERR_OK);
    const struct operator_plan_request request = {.statement = &statement,
                                                  .describe = describe,
                                                  .arg = &source,
                                                  .meter = &f.meter,
                                                  .frozen = frozen_plan};
    if (!(is_new ? operator_plan_new(&request, &plan, &error)
                 : plan_frozen(&request, &plan, &error)))
        assert_int_equal(operator_plan_load(plan->saved, frozen_plan, &f.meter, &loaded, &error),
                         ERR_OK);
    operator_plan_free(plan);
    arena_deinit(&arena);
    return loaded;
}

/* Appends what readers, replacements and the cost of the query depend on. */
static void plan_show(const struct operator_plan *plan, struct text *out)
{
    const struct operator_summary *summary = &plan->summary;
    text_add_format(out, "%s: copy %d, lag %d, keys %zu", plan->statement.text.data, plan->is_copy,
                    (int)plan->timestamp_lag_ms, plan->key_count);
    for (size_t i = 0; i < summary->property_count; i++)
        if (strcmp(summary->properties[i].name, "table") != 0)
            text_add_format(out, "; %s", summary->properties[i].value);
    for (const struct operator_column *column = plan->columns;
         column < plan->columns + plan->column_count; column++)
        if (column->role != OPERATOR_OMITTED)
            text_add_format(out, "; %s %d %d", column->name, column->role,
                            summary->is_changing ? 0 : (int)column->lag_ms);
    for (size_t i = 0; i < plan->fields.count; i++)
        text_add_text(out, plan->fields.list[i].is_view_key ? " key" : " -");
    /* The frozen planner has the inputs in the order of the text. */
    for (int is_table = 0; is_table < 2; is_table++)
        for (size_t i = 0; i < summary->input_count; i++)
            if (summary->inputs[i].is_table == is_table)
                text_add_format(out, "; %zu columns, %d indexes, route %d",
                                plan->sources[i].used_count, plan->sources[i].probe_count,
                                plan->sources[i].route_column);
}

static void both_planners_choose_the_same_operator(void **state)
{
    static const char *const selects[] = {
        "SELECT * FROM t WHERE v > 1",
        "SELECT k AS _key, * FROM t",
        "SELECT k, v + 1 AS w FROM t WHERE w > 2 UNION ALL SELECT k, ts FROM u",
        "WITH a(x, y) AS (SELECT k, ts FROM t) SELECT y, j.value FROM a, json_each(x) j",
        "SELECT t.v, column2 FROM t JOIN (VALUES (1, 'a'), (2, 'b')) ON column1 = t.k",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3) "
        "SELECT k, i FROM t JOIN n ON i < v",
        "SELECT t.v, l.v AS w FROM t LEFT JOIN LATEST(u) l USING (k)",
        "SELECT k, (SELECT max(l.v) FROM LATEST(u) l WHERE l.k = t.k AND l.v < t.v) AS m FROM t",
        "SELECT * FROM t WHERE k NOT IN (SELECT k FROM LATEST(u))",
        "SELECT count(*) AS n, count(DISTINCT v) FILTER (WHERE v > 0) AS m FROM t",
        "SELECT k FROM t GROUP BY 1",
        "SELECT 1 AS one, *, 2 AS two FROM TUMBLE(t, ts, 10) ORDER BY v LIMIT 2",
        "SELECT k % 2 AS odd, sum(v) AS s FROM t GROUP BY odd HAVING s > 1 AND odd",
        "SELECT k || '' AS _key, max(v) AS m FROM t GROUP BY k",
        "SELECT window_start, window_time, avg(v) AS a FROM HOP(t, ts, 5, 20) GROUP BY "
        "window_start, window_end",
        "SELECT k, min(ts) AS low FROM TUMBLE(t, ts, 10) GROUP BY k, window_end EMIT CHANGES",
        "SELECT k, sum(ts - window_start) AS s FROM HOP(t, ts, 5, 20) GROUP BY k, window_start",
        "SELECT k, median(v) AS m FROM TUMBLE(t, ts, 10) GROUP BY k, window_end ORDER BY 2 DESC "
        "LIMIT 1",
        "SELECT k FROM TUMBLE(t, ts, 10) EXCEPT SELECT k FROM TUMBLE(u, ts, 10) ORDER BY k",
        "SELECT a.k, b.ts FROM TUMBLE(t, ts, 10) a FULL JOIN TUMBLE(u, ts, 10) b USING "
        "(window_end)",
        "SELECT k, window_end, count(*) AS n FROM SESSION(t PARTITION BY k, ts, 7) GROUP BY k, "
        "window_start, window_end",
        "SELECT a.ts, b.ts AS later FROM t a LEFT JOIN u b ON b.k = a.k AND b.ts BETWEEN a.ts - 3 "
        "AND a.ts + 9",
        "SELECT a.k FROM t a JOIN u b ON b.ts >= a.ts AND b.ts < a.ts + 5 WHERE NOT EXISTS "
        "(SELECT 1 FROM w c WHERE c.ts BETWEEN b.ts AND b.ts + 2)",
        "SELECT k, v, n FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY v DESC) AS n "
        "FROM t) WHERE n <= 3",
        "SELECT * FROM (SELECT k, ts, row_number() OVER (PARTITION BY k ORDER BY _offset) AS n "
        "FROM t) WHERE n = 1",
    };
    const char *source = "CREATE SOURCE t (k, v, ts INTEGER, WATERMARK FOR ts AS ts - 20)";
    for (size_t i = 0; i < COUNT_OF(selects); i++) {
        struct text statement = {0}, shown[2] = {{0}};
        text_add_format(&statement, "CREATE MATERIALIZED VIEW x AS %s", selects[i]);
        for (int is_new = 0; is_new < 2; is_new++) {
            struct operator_plan *plan = plan_of(source, statement.data, is_new);
            if (!plan || plan->kind == OPERATOR_CHAIN)
                fail_msg("planner %d has no operator for %s", is_new, selects[i]);
            else
                plan_show(plan, &shown[is_new]);
            assert_int_equal(plan && plan->version == OPERATOR_PLAN_FAST, is_new);
            operator_plan_free(plan);
        }
        assert_string_equal(shown[1].data, shown[0].data);
        text_deinit(&statement);
        text_deinit(&shown[0]);
        text_deinit(&shown[1]);
    }
}

static void a_replacement_keeps_the_meaning_of_its_state(void **state)
{
    static const struct {
        const char *text;
        enum plan_meaning meaning;
    } cases[] = {{"CREATE MATERIALIZED VIEW v AS SELECT a[1] AS k, count(*) AS n FROM t GROUP BY 1",
                  PLAN_MEANING_0_5},
                 {"CREATE MATERIALIZED VIEW v WITH (dialect = 'postgres') AS "
                  "SELECT k, arg_max(j, k) ->> 'a' AS n FROM t GROUP BY 1",
                  PLAN_MEANING_0_5},
                 {"CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY 1",
                  PLAN_MEANING_NEWEST}};
    const enum plan_meaning stored = PLAN_MEANING_0_5;
    struct syntax_statement source, statement;
    struct syntax_error error;
    struct fixture f;
    struct arena arena;
    fixture_init(&f);
    arena_init(&arena, 0);
    assert_int_equal(syntax_parse(&arena,
                                  SLICE_LITERAL("CREATE SOURCE t (k INT, a ARRAY<DOUBLE>, j JSON)"),
                                  &source, &error),
                     ERR_OK);
    for (size_t i = 0; i < 2 * COUNT_OF(cases); i++) {
        struct operator_plan *earlier, *plan;
        struct operator_plan_request request = {&statement, describe, &source, &f.meter,
                                                .meaning = stored};
        assert_int_equal(syntax_parse(&arena, slice_text(cases[i / 2].text), &statement, &error),
                         ERR_OK);
        assert_int_equal(operator_plan_new(&request, &earlier, &error), ERR_OK);
        request.meaning = PLAN_MEANING_NEWEST;
        request.earlier = earlier;
        request.earlier_meaning = i % 2 ? &stored : NULL;
        assert_int_equal(operator_plan_new(&request, &plan, &error), ERR_OK);
        assert_true(operator_plan_continues(plan, earlier));
        assert_int_equal(plan->summary.meaning, cases[i / 2].meaning);
        operator_plan_free(plan);
        operator_plan_free(earlier);
    }
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replacement_keeps_the_meaning_of_its_state),
        cmocka_unit_test(both_planners_choose_the_same_operator)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
