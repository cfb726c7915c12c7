// Tests what the binder tells the planners: names, types, time attributes and refusals.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sql/plan/plan_fixture.h"

typedef void (*report_fn)(const struct plan *plan, struct text *out);

static void add_type(struct syntax_data_type type, struct text *out)
{
    static const char *const names[] = {"any",  "integer", "real",    "text", "boolean", "json",
                                        "time", "date",    "decimal", "blob", "span"};
    text_add_format(out, "%s%s", type.is_numeric ? "#" : "", names[type.kind]);
    if (type.precision > 0)
        text_add_format(out, "%d", type.precision);
    if (type.kind == SYNTAX_DECIMAL)
        text_add_format(out, ".%d", type.scale);
    text_add_text(out, " ");
}

static void report_sql(const struct plan *plan, struct text *out)
{
    text_add(out, plan->sql);
}

static void report_types(const struct plan *plan, struct text *out)
{
    for (size_t i = 0; i < plan->tree.query->columns.count; i++)
        add_type(plan->tree.query->columns.list[i].type, out);
}

static void report_parameters(const struct plan *plan, struct text *out)
{
    for (size_t i = 0; i < plan->parameter_count; i++)
        add_type(plan->parameters[i], out);
}

static void report_times(const struct plan *plan, struct text *out)
{
    const struct syntax_results *columns = &plan->tree.query->columns;
    for (size_t i = 0; i < columns->count; i++)
        if (columns->list[i].time.is_set)
            text_add_format(out, "%s=%lld ", (const char *)columns->list[i].name.data,
                            (long long)columns->list[i].time.lag_ms);
}

static void report_used(const struct plan *plan, struct text *out)
{
    const struct syntax_from *from = plan->tree.query->cores->from;
    while (!from->topic)
        from = from->query ? from->query->cores->from : from->left;
    for (size_t i = 0; i < from->columns.count; i++)
        if (from->columns.list[i].is_used)
            text_add_format(out, "%s ", (const char *)from->columns.list[i].name.data);
    text_add_text(out, plan->tree.query->cores->is_aggregate ? "aggregate" : "");
    text_add_text(out, plan->is_deterministic ? "" : "volatile");
}

/* An error is "offset: message", and only its beginning is compared. NULL stands for the query. */
static void check(report_fn report, const char *sql, const char *expected)
{
    struct arena arena;
    struct syntax_error error;
    struct text out = {0};
    struct plan plan;
    arena_init(&arena, 0);
    struct plan_request request = plan_fixture_request(slice_text(sql), &arena, &error);
    enum err err = plan_bind(&request, &plan);
    expected = expected ? expected : sql;
    text_add_text(&out, "");
    if (err)
        text_add_format(&out, "%zu: %s", error.offset, error.diag.text);
    else
        report(&plan, &out);
    if (strncmp(out.data, expected, strlen(expected) + (!err || !*expected)) != 0)
        fail_msg("%.200s\n gives %.400s\n   not %s", sql, out.data, expected);
    text_deinit(&out);
    arena_deinit(&arena);
}

static void plain_queries_are_not_changed(void **state)
{
    static const char *const queries[] = {
        "SELECT *, id * 2 twice FROM t WHERE twice > 1 /* kept */ AND other LIKE 'a%'",
        "SELECT window_start, sum(v) FROM TUMBLE(t, ts, INTERVAL '1' HOUR) GROUP BY 1",
        "SELECT a.id FROM a JOIN b ON b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' DAY",
        "SELECT CAST(v AS INTEGER), _timestamp / 1000, _timestamp || '' FROM t ORDER BY 1",
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n LIMIT 3",
        "SELECT j.id, j.name FROM (a JOIN b USING (id, name)) j",
        "SELECT datetime(window_start, 'unixepoch') FROM TUMBLE(t, seconds, 60)",
        "SELECT id FROM a FULL JOIN b USING (id) UNION SELECT 1 ORDER BY id",
    };
    for (size_t i = 0; i < COUNT_OF(queries); i++)
        check(report_sql, queries[i], NULL);
}

static void rewritten_queries_keep_their_names(void **state)
{
    check(report_sql, "SELECT o.a.b, -price FROM t WHERE _timestamp > '1970-01-02'",
          "SELECT leat_member(\"o\", 'a', 'a', 'b') AS \"b\", leat_decimal_negate(price) AS "
          "\"-price\" FROM t WHERE _timestamp > 86400000");
    check(report_sql, "SELECT * FROM changing c", "SELECT * FROM LATEST(\"changing\") AS \"c\"");
    check(report_sql, "SELECT TUMBLE_END(ts, 5) e FROM t GROUP BY TUMBLE(ts, 5)",
          "SELECT \"window_end\" AS \"e\" FROM TUMBLE(\"t\", \"ts\", 5) GROUP BY \"window_start\", "
          "\"window_end\"");
}

static void fields_are_found_through_stars(void **state)
{
    check(report_used, "SELECT x FROM (SELECT * FROM t) WHERE y",
          "_timestamp id ts us price day name x y ");
    check(report_used, "SELECT count(*) FROM HOP(t, us, 1, 2) WHERE _raw_key IS NULL",
          "us _raw_key aggregate");
    check(report_used, "SELECT max(id, 1), sum(x) OVER (), now() FROM t", "id x volatile");
    check(report_used, "SELECT unknown FROM a, b", "");
    check(report_used, "SELECT x FROM a, fixed", "x ");
}

static void types_are_inferred(void **state)
{
    check(report_types, "SELECT price + 1.005, price * price, price / 3, price * ts FROM t",
          "decimal12.3 decimal20.4 decimal38.6 real ");
    check(report_types, "SELECT sum(price), avg(price), round(max(price), 1) FROM t",
          "decimal38.2 decimal38.6 decimal10.1 ");
    check(report_types, "SELECT day + 1, day - day, day + INTERVAL '1' MONTH, id > 1 FROM t",
          "date integer time3 #boolean ");
    check(report_types, "SELECT _timestamp, _timestamp - 1, coalesce(us, _timestamp) FROM t",
          "#time3 integer time6 ");
    check(report_types, "SELECT price, day FROM t UNION SELECT 0.125, us FROM t",
          "decimal11.3 time6 ");
    check(report_parameters,
          "SELECT $5, $4 || 'a' FROM t WHERE us > $1 AND $2 = id AND $3 AND day IN ($5) LIMIT $6",
          "time6 integer boolean text date integer ");
}

static void time_attributes_pass_through(void **state)
{
    check(report_times, "SELECT * FROM (SELECT t.* FROM t WHERE id > 1)", "ts=0 ");
    check(report_times,
          "SELECT ts + 5 a, ts / 2 b, date_trunc('second', ts) c, ts::timestamp d FROM t",
          "a=-5 c=999 d=0 ");
    check(report_times, "SELECT ts FROM a UNION ALL SELECT ts - INTERVAL '1' SECOND FROM b",
          "ts=1000 ");
    check(report_times, "SELECT ts FROM a UNION ALL SELECT id FROM b", "");
    check(report_times,
          "SELECT window_start, window_end, window_time FROM TUMBLE((SELECT us u FROM t), u, 10)",
          "window_start=9 window_end=-1 window_time=0 ");
    check(report_times, "SELECT a.ts FROM a JOIN LATEST(b) USING (id)", "ts=0 ");
    check(report_times, "SELECT a.ts FROM a JOIN b USING (id)", "");
    check(report_times, "SELECT ts FROM changing", "");
}

static void mistakes_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {"SELECT nme FROM fixed", "7: There is no column nme. Did you mean name?"},
        {"SELECT id FROM a, b", "7: Several tables have a column id"},
        {"SELECT 1 FROM missing", "14: There is no such topic."},
        {"SELECT CAST(1 AS NUMBR)", "7: There is no type NUMBR."},
        {"SELECT name + ' ' FROM t", "7: The operator + adds numbers."},
        {"SELECT 1 FROM t WHERE us > 'soon'", "27: 'soon' is not a time"},
        {"SELECT INTERVAL '1' YEAR", "7: An interval of months"},
        {"SELECT leat_decimal_abs(1)", "7: There is no function leat_decimal_abs."},
        {"SELECT 1 FROM TUMBLE(t, day, 5)", "24: A window needs a TIMESTAMP"},
        {"SELECT 1 FROM a JOIN b FOR SYSTEM_TIME AS OF a.ts", "21: The version at an event time"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        check(report_sql, cases[i][0], cases[i][1]);
}

static void repeated_aliases_do_not_grow_without_bound(void **state)
{
    struct text sql = {0};
    for (int i = 0; i < 30; i++)
        text_add_text(&sql, "SELECT (");
    text_add_text(&sql, "SELECT 1");
    for (int i = 0; i < 30; i++)
        text_add_text(&sql, ") AS a WHERE a AND a AND a");
    check(report_sql, sql.data, "0: The query is too complex.");
    text_deinit(&sql);
}

static void a_shortage_of_memory_is_reported(void **state)
{
    const char *sql = "SELECT x, avg(price) FROM (SELECT * FROM CUMULATE(t, us, 1, 2)) GROUP BY 1";
    enum err err = ERR_NO_MEMORY;
    for (size_t size = 1024; err; size += 1024) {
        struct arena arena;
        struct syntax_error error;
        struct plan plan;
        arena_init(&arena, size);
        struct plan_request request = plan_fixture_request(slice_text(sql), &arena, &error);
        err = plan_bind(&request, &plan);
        assert_true(err == ERR_NO_MEMORY || (err == ERR_OK && size > 1024));
        arena_deinit(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_queries_are_not_changed),
        cmocka_unit_test(rewritten_queries_keep_their_names),
        cmocka_unit_test(fields_are_found_through_stars),
        cmocka_unit_test(types_are_inferred),
        cmocka_unit_test(time_attributes_pass_through),
        cmocka_unit_test(mistakes_are_refused),
        cmocka_unit_test(repeated_aliases_do_not_grow_without_bound),
        cmocka_unit_test(a_shortage_of_memory_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
