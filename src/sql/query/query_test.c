// Tests of queries over topics: rows, ordering, limits, errors and permissions.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "sql/query/query_fixture.h"

static struct fixture *fixture;
static struct query *query;

static void add(const char *topic, int32_t partition, int64_t timestamp_ms, const char *key,
                const char *value)
{
    const struct build_record record = {.timestamp_ms = timestamp_ms,
                                        .key = key ? slice_text(key) : SLICE_NULL,
                                        .value = value ? slice_text(value) : SLICE_NULL};
    add_record(fixture, topic, partition, &record);
}

static int setup(void **state)
{
    fixture = fixture_new(2);
    query = query_fixture_open(fixture);
    assert_int_equal(fixture_create(fixture, 0, "orders", 2), ERR_OK);
    add("orders", 0, 1000, "a", "{\"id\":1,\"status\":\"paid\",\"total\":9.5,\"tags\":[1,2]}");
    add("orders", 0, 2000, "b", "{\"id\":2,\"status\":\"open\",\"total\":20}");
    add("orders", 1, 3000, NULL,
        "{\"id\":3,\"status\":\"p\\u00e4id \\\"x\\\"\",\"total\":-1.25e2}");
    add("orders", 1, 4000, "a", NULL);
    add("orders", 1, 5000, "a", "no json");
    return 0;
}

static int teardown(void **state)
{
    query_fixture_close(fixture, query);
    return 0;
}

static void expect(const char *sql, const char *rows)
{
    struct run run = {.query = query};
    if (run_query(fixture, &run, sql) != ERR_OK)
        fail_msg("%s: %s", sql, run.diag.text);
    assert_string_equal(text_slice(&run.out).data, rows);
    text_deinit(&run.out);
}

static void expect_error(const char *sql, enum err err, const char *message)
{
    struct run run = {.query = query};
    assert_int_equal(run_query(fixture, &run, sql), err);
    assert_string_equal(run.diag.text, message);
    text_deinit(&run.out);
}

static void fields_are_columns(void **state)
{
    expect("SELECT id, status, total, tags FROM orders WHERE id IS NOT NULL ORDER BY id",
           "{\"id\":1,\"status\":\"paid\",\"total\":9.5,\"tags\":\"[1,2]\"}\n"
           "{\"id\":2,\"status\":\"open\",\"total\":20,\"tags\":null}\n"
           "{\"id\":3,\"status\":\"päid \\\"x\\\"\",\"total\":-125.0,\"tags\":null}\n");
    expect("SELECT count(*) AS n, sum(total) AS sum FROM orders", "{\"n\":5,\"sum\":-95.5}\n");
    expect("SELECT _partition, _offset, _timestamp, _key, _value, _headers FROM Orders "
           "WHERE _partition = 1 AND _offset > 0",
           "{\"_partition\":1,\"_offset\":1,\"_timestamp\":4000,\"_key\":\"a\",\"_value\":null,"
           "\"_headers\":\"{}\"}\n"
           "{\"_partition\":1,\"_offset\":2,\"_timestamp\":5000,\"_key\":\"a\",\"_value\":"
           "\"no json\",\"_headers\":\"{}\"}\n");
}

static void order_and_conditions_are_pushed_down(void **state)
{
    expect("SELECT _offset FROM orders WHERE _partition = 1 ORDER BY _offset DESC LIMIT 2",
           "{\"_offset\":2}\n{\"_offset\":1}\n");
    expect("SELECT _partition AS p, _offset AS o FROM orders ORDER BY _offset DESC LIMIT 1",
           "{\"p\":1,\"o\":2}\n");
    expect("SELECT count(*) AS n FROM orders WHERE _key = 'a'", "{\"n\":3}\n");
    expect("SELECT count(*) AS n FROM orders WHERE _timestamp >= 2000", "{\"n\":4}\n");
    expect("SELECT count(*) AS n FROM orders WHERE _partition IN (0, 7)", "{\"n\":2}\n");
}

static void system_tables_say_what_the_broker_knows(void **state)
{
    expect("SELECT name, partitions, records FROM sys.topics",
           "{\"name\":\"orders\",\"partitions\":2,\"records\":5}\n");
    expect("SELECT partition, end_offset FROM sys.partitions",
           "{\"partition\":0,\"end_offset\":2}\n{\"partition\":1,\"end_offset\":3}\n");
    expect("SELECT value, is_default FROM sys.settings WHERE name = 'cleanup.policy'",
           "{\"value\":\"delete\",\"is_default\":1}\n");
}

static void mistakes_are_explained(void **state)
{
    expect_error("SELECT statu FROM orders", ERR_INVALID,
                 "There is no column statu in orders. Did you mean status?");
    expect_error("SELECT * FROM order_", ERR_INVALID,
                 "There is no topic order_. Did you mean orders?");
    expect_error("SELECT * FROM topics", ERR_INVALID,
                 "There is no topic topics. Did you mean sys.topics?");
    expect_error("SELECT * FROM orders WHERE status = \"gone\"", ERR_INVALID,
                 "There is no column gone in orders. Put strings in single quotes: 'gone'.");
    expect_error("SELEC 1", ERR_INVALID, "Syntax error near \"SELEC\".");
    expect_error("DELETE FROM orders", ERR_INVALID,
                 "Queries are read-only: they must begin with SELECT, WITH or VALUES.");
    expect_error("SELECT 1; SELECT 2", ERR_INVALID, "Only one statement is allowed per query.");
    expect_error(" -- nothing", ERR_INVALID, "The query is empty.");
}

static void other_dialects_get_advice(void **state)
{
    const char *time = "Write a time as '2026-12-24 18:00:00', as now() - INTERVAL '1' HOUR, or as "
                       "milliseconds since 1970.";
    const char *const faults[][2] = {
        {"SHOW TOPICS", "Syntax error near \"SHOW\". To list the topics, use "
                        "SELECT name FROM sys.topics."},
        {"desc orders", "Syntax error near \"desc\". SELECT * FROM topic LIMIT 1 shows the "
                        "columns of a topic."},
        {"SELECT * FROM order", "Syntax error near \"order\". If this is a topic name, put it in "
                                "double quotes."},
        {"SELECT * FROM orders EMIT CHANGES LIMIT 5",
         "Syntax error near \"CHANGES\". EMIT CHANGES must end the query and cannot be "
         "combined with LIMIT."},
        {"SELECT status -> code FROM orders",
         "There is no column code in orders. Put strings in single quotes: 'code'."},
    };
    const char *const times[][2] = {
        {"SELECT * FROM orders WHERE _timestamp > getdate()", "There is no function getdate."},
        {"SELECT * FROM orders WHERE _timestamp > 5 - INTERVAL hour",
         "Syntax error near \"hour\"."},
        {"SELECT * FROM orders WHERE _timestamp > lower('Yesterday')", "_timestamp is a time."},
    };
    for (size_t i = 0; i < COUNT_OF(faults); i++)
        expect_error(faults[i][0], ERR_INVALID, faults[i][1]);
    for (size_t i = 0; i < COUNT_OF(times); i++) {
        char words[256];
        (void)snprintf(words, sizeof(words), "%s %s", times[i][1], time);
        expect_error(times[i][0], ERR_INVALID, words);
    }
    expect("SELECT count(*) AS n FROM orders WHERE _timestamp >= '2000'", "{\"n\":4}\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fields_are_columns),
        cmocka_unit_test(order_and_conditions_are_pushed_down),
        cmocka_unit_test(system_tables_say_what_the_broker_knows),
        cmocka_unit_test(mistakes_are_explained),
        cmocka_unit_test(other_dialects_get_advice),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
