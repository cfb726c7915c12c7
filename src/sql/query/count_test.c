// Tests the detection of count-only queries, and the weighted count.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sql/query/count.h"

/* The columns key and value of json_each. */
static struct query_count asked = {.column = 0, .time_column = 1};

static sqlite3 *db;

static int setup(void **state)
{
    return sqlite3_open(":memory:", &db);
}

static int teardown(void **state)
{
    return sqlite3_close(db);
}

static void a_count_of_all_rows_is_recognised(void **state)
{
    static const char *const all[] = {
        "SELECT count(*) FROM json_each('[1, 2]')",
        "SELECT 5 + count(1) AS n FROM json_each('[1, 2]') HAVING n > 2;",
        "SELECT min(value), count(*), max(value) FROM json_each('[1, 2]')",
        "WITH a AS (SELECT count(*) AS n FROM json_each('[1]')) SELECT n FROM a",
    };
    for (size_t i = 0; i < COUNT_OF(all); i++)
        if (!query_count_detect(db, all[i], &asked))
            fail_msg("not recognised: %s", all[i]);
}

static void whatever_looks_at_rows_gets_them(void **state)
{
    static const char *const others[] = {
        "SELECT 1 FROM json_each('[1, 2]')",
        "SELECT count(key) FROM json_each('[1, 2]')",
        "SELECT count(*), max(key) FROM json_each('[1, 2]')",
        "SELECT max(value + 1) FROM json_each('[1, 2]')",
        "SELECT max(value), type FROM json_each('[1, 2]')",
        "SELECT sum(value) FROM json_each('[1, 2]')",
        "SELECT count(*) FILTER (WHERE random() > 0) FROM json_each('[1, 2]')",
        "SELECT count(*) OVER () FROM json_each('[1, 2]')",
        "SELECT count(*) FROM json_each('[1, 2]') WHERE key > 0",
        "SELECT count(*) FROM json_each('[1, 2]') GROUP BY key",
        "SELECT count(*) FROM (SELECT 1 FROM json_each('[1, 2]') LIMIT 1)",
        "SELECT count(*) FROM json_each('[1, 2]') AS a, json_each('[1, 2]') AS b",
        "SELECT count(*) FROM (SELECT count(*) FROM json_each('[1, 2]'))",
        "SELECT count(*) FROM (SELECT 1 UNION ALL SELECT 2)",
        "EXPLAIN SELECT count(*) FROM json_each('[1, 2]')",
        "SELECT",
    };
    for (size_t i = 0; i < COUNT_OF(others); i++)
        if (query_count_detect(db, others[i], &asked))
            fail_msg("counts more than rows: %s", others[i]);
}

static void rows_have_weight(void **state)
{
    int64_t weight = 21;
    sqlite3_stmt *statement;
    assert_int_equal(query_count_set_weight(db, &weight), SQLITE_OK);
    const char *sql = "SELECT count(*), count(1), count(NULL) FROM json_each('[1, 2]')";
    assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &statement, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    assert_int_equal(sqlite3_column_int(statement, 0), 42);
    assert_int_equal(sqlite3_column_int(statement, 1), 42);
    assert_int_equal(sqlite3_column_int(statement, 2), 0);
    sqlite3_finalize(statement);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_count_of_all_rows_is_recognised),
        cmocka_unit_test(whatever_looks_at_rows_gets_them),
        cmocka_unit_test(rows_have_weight),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
