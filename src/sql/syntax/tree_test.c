// Tests the parser of syntax trees and their printer.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sql/syntax/tree.h"

/* Compares the printed query, or "offset: message". After a "*", expected is only a part of it. */
static void check(const char *sql, bool is_canonical, const char *expected)
{
    struct arena arena;
    struct syntax_error error;
    struct text out = {0};
    arena_init(&arena, 0);
    struct syntax_tree tree = {
        .tokens = {.text = slice_text(sql), .arena = &arena, .error = &error}};
    struct syntax_printer printer = {.tree = &tree, .out = &out, .is_canonical = is_canonical};
    if (syntax_tree_parse(&tree))
        text_add_format(&out, "%zu: %s", error.offset, error.diag.text);
    else
        syntax_tree_print(&printer, tree.query);
    if (expected[0] == '*' ? !strstr(out.data, expected + 1) : strcmp(out.data, expected) != 0)
        fail_msg("%.200s\n gives %.400s\n   not %s", sql, out.data, expected);
    text_deinit(&out);
    arena_deinit(&arena);
}

static void check_all(const char *const (*cases)[2], size_t count, bool is_canonical)
{
    for (size_t i = 0; i < count; i++)
        check(cases[i][0], is_canonical, cases[i][1] ? cases[i][1] : cases[i][0]);
}

static void operators_have_the_precedence_of_sqlite(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT 1 + 2 * 3 || 4", "SELECT 1 + (2 * (3 || 4))"},
        {"SELECT 1 - 2 - (3 - 4)", "SELECT 1 - 2 - (3 - 4)"},
        {"SELECT 1 = 2 < 3 & 4", "SELECT 1 = (2 < (3 & 4))"},
        {"SELECT NOT 1 == 2 AND 3 OR 4", "SELECT ((NOT (1 = 2)) AND 3) OR 4"},
        {"SELECT 1 + NOT 2 = 3", "SELECT 1 + (NOT (2 = 3))"},
        {"SELECT 1 ISNULL + 2", "SELECT (1 IS NULL) + 2"},
        {"SELECT 1 NOT BETWEEN 2 AND 3 AND 4", "SELECT (1 NOT BETWEEN 2 AND 3) AND 4"},
        {"SELECT 1 IS NOT DISTINCT FROM 2", "SELECT 1 IS 2"},
        {"SELECT -1::text", "SELECT - CAST(1 AS text)"},
    };
    check_all(cases, COUNT_OF(cases), true);
}

static void other_dialects_become_plain_nodes(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT $1::int, '1'::string", "SELECT CAST($1 AS int), CAST('1' AS TEXT)"},
        {"SELECT timestamp(3) '2020-01-01'", "SELECT CAST('2020-01-01' AS timestamp(3))"},
        {"SELECT interval '1 hour 30 minutes', interval '2' second(3)", "SELECT 5400000, 2000"},
        {"SELECT interval '1 02:00:01' day to second", "SELECT 93601000"},
        {"SELECT interval '1 year 2 days'", "SELECT INTERVAL '12 months 172800000 ms'"},
        {"SELECT extract(HOUR FROM 1 AT TIME ZONE 'UTC')",
         "SELECT extract('hour', timezone('UTC', 1))"},
        {"SELECT 1 NOT ILIKE 2, 1 !~* 2", "SELECT NOT ilike(1, 2), NOT regexp_ilike(1, 2)"},
        {"SELECT position(1 IN 2), substring(1 FROM 2 FOR 3), trim(LEADING 1 FROM 2)",
         "SELECT strpos(2, 1), substr(1, 2, 3), ltrim(2, 1)"},
        {"SELECT floor(1 TO DAY), timestampdiff(SECOND, 1, 2), pg_catalog.abs(1)",
         "SELECT date_trunc('day', 1), timestampdiff('second', 1, 2), abs(1)"},
        {"SELECT 1 = ANY(ARRAY[2, 3]), a[b[1]], (a).b",
         "SELECT 1 IN (2, 3), (\"a\")[(\"b\")[1]], (\"a\")['b']"},
        {"SELECT array_agg(1 ORDER BY 2 DESC)", NULL},
        {"SELECT 1 OFFSET 2 ROWS FETCH FIRST 3 ROWS ONLY", "SELECT 1 LIMIT 3 OFFSET 2"},
        {"SELECT * FROM TABLE(HOP(DATA => TABLE t, TIMECOL => DESCRIPTOR(ts), SIZE => 4, SLIDE => "
         "2))",
         "SELECT * FROM HOP(\"t\", \"ts\", 2, 4)"},
        {"SELECT * FROM SESSION(t PARTITION BY a, b, ts, 5)",
         "SELECT * FROM SESSION(\"t\" PARTITION BY \"a\", \"b\", \"ts\", 5)"},
        {"SELECT * FROM t FOR SYSTEM_TIME AS OF a.ts AS u", "SELECT * FROM LATEST(\"t\") AS \"u\""},
        {"SELECT * FROM LATERAL UNNEST(1) WITH ORDINALITY u(a, n)",
         "SELECT * FROM unnest(1) WITH ORDINALITY AS \"u\"(\"a\", \"n\")"},
    };
    check_all(cases, COUNT_OF(cases), true);
}

static void only_changed_parts_are_printed_anew(void **state)
{
    static const char *const cases[][2] = {
        {"select[a], b [c], date 'day', x isnull from[t] /*+ hint */ offset", NULL},
        {"with a(x) as (select 1 union select x+1 from a) select * from a left join a b using (x)",
         NULL},
        {"select a  +  1, b::int from t  u where (c or d) and e::int>1",
         "SELECT a  +  1, CAST(b AS int) AS \"b::int\" FROM t  u WHERE ((c or d)) AND CAST(e AS "
         "int) "
         "> 1"},
        {"with a as (select 1::int x) select * from a",
         "WITH \"a\" AS (SELECT NULL) SELECT * FROM (SELECT CAST(1 AS int) AS \"x\") AS \"a\""},
        {"select sum(a) over v s from t window w as (partition by b), v as (w order by c)",
         "SELECT sum(a) OVER (PARTITION BY b ORDER BY c) AS \"s\" FROM t"},
    };
    check_all(cases, COUNT_OF(cases), false);
}

static void errors_have_a_position(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT a FROM", "13: The query is incomplete: expected a name."},
        {"SELECT a, FROM t", "10: Syntax error near \"FROM\": expected an expression."},
        {"SELECT INTERVAL ':'", "*7: An interval is"},
        {"SELECT 'a", "7: This quote is not closed."},
        {"SELECT sum(a) OVER w", "19: The WINDOW clause does not define this name."},
        {"SELECT * FROM TUMBLE(t, ts)", "*14: Write TUMBLE("},
        {"SELECT * FROM TUMBLE(t, ts, INTERVAL '1' MONTH)", "*28: A window cannot be measured"},
    };
    check_all(cases, COUNT_OF(cases), false);
}

static void depth_and_copies_are_bounded(void **state)
{
    static const char *const repeated[][2] = {
        {"SELECT 1", "+1"}, {"SELECT ", "- "}, {"SELECT 1 FROM t", ",t"}, {"SELECT ", "CASE "}};
    struct text sql = {0};
    for (size_t i = 0; i < COUNT_OF(repeated); i++) {
        text_clear(&sql);
        for (size_t count = 0; count < 2000; count++)
            text_add_text(&sql, repeated[i][count > 0]);
        check(sql.data, false, "*nested too deeply");
    }
    text_clear(&sql);
    text_add_text(&sql, "WITH t0 AS (SELECT 1)");
    for (int i = 0; i < 60; i++)
        text_add_format(&sql, ", t%d AS (SELECT 1 FROM t%d, t%d)", i + 1, i, i);
    text_add_text(&sql, " SELECT * FROM t60");
    check(sql.data, false, "*too large");
    text_deinit(&sql);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(operators_have_the_precedence_of_sqlite),
        cmocka_unit_test(other_dialects_become_plain_nodes),
        cmocka_unit_test(only_changed_parts_are_printed_anew),
        cmocka_unit_test(errors_have_a_position),
        cmocka_unit_test(depth_and_copies_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
