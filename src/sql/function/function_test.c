// Tests the table of functions, and the functions on a connection without the binder.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/function.h"

#include <errno.h>
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/base/text.h"
#include "lib/os/os.h"

#define BERLIN           "'Europe/Berlin'"
#define AT(text)         "leat_to_timestamp('" text "', 0, NULL)"
#define ISO(us)          "leat_timestamp_text(" us ", 6)"
#define D(text, scale)   "leat_to_decimal('" text "', 38, " #scale ", 0), " #scale
#define SHOW(sql, scale) "leat_decimal_text(" sql ", " #scale ")"
#define NINES            "99999999999999999999999999999999999999"
#define SLIDING(call, rows)                                                                        \
    "group_concat(replace(quote(r), '9.0e+999', 'Inf'), ' ') FROM (SELECT " call                   \
    " OVER (ORDER BY key ROWS 1 PRECEDING) AS r "                                                  \
    "FROM json_each('" rows "'))"

/* A result that begins with '!' is a part of an error message. */
struct example {
    const char *sql, *result;
};

static sqlite3 *db;
static int checks_left;

static bool may_continue(void *arg)
{
    return checks_left-- > 0;
}

static int setup(void **state)
{
    const struct function_host host = {*state, may_continue, NULL};
    checks_left = INT32_MAX;
    return sqlite3_open(":memory:", &db) || function_register(db, &host);
}

static int teardown(void **state)
{
    return sqlite3_close(db) || sqlite3_memory_used() != 0;
}

static void check(const struct example *examples, size_t count)
{
    for (const struct example *example = examples; example < examples + count; example++) {
        char *sql = sqlite3_mprintf("SELECT %s", example->sql);
        sqlite3_stmt *statement = NULL;
        bool has_row = sqlite3_prepare_v2(db, sql, -1, &statement, NULL) == SQLITE_OK &&
                       sqlite3_step(statement) == SQLITE_ROW;
        const char *got =
            has_row ? (const char *)sqlite3_column_text(statement, 0) : sqlite3_errmsg(db);
        got = got ? got : "NULL";
        if (example->result[0] == '!' ? has_row || !strstr(got, example->result + 1)
                                      : strcmp(got, example->result) != 0)
            fail_msg("%s gives %s, not %s", sql, got, example->result);
        sqlite3_finalize(statement);
        sqlite3_free(sql);
    }
}

static void finds_functions_by_name_and_count(void **state)
{
    const struct function *function;
    for (size_t i = 0; (function = function_at(i)); i++) {
        assert_true(i == 0 || strcmp(function_at(i - 1)->name, function->name) <= 0);
        size_t count = strcspn(function->arguments, "|*+");
        assert_ptr_equal(function_find(slice_text(function->name), count), function);
        const struct function *target = function_find(slice_text(function->target), count);
        assert_non_null(target);
        assert_string_equal(target->name, target->target);
    }
    assert_true(function_find(SLICE_LITERAL("MAX"), 1)->flags & FUNCTION_AGGREGATE);
    assert_false(function_find(SLICE_LITERAL("max"), 3)->flags & FUNCTION_AGGREGATE);
    assert_null(function_find(SLICE_LITERAL("lpad"), 4));
    assert_null(function_find_name(SLICE_LITERAL("fts3_tokenizer")));
    function = function_find(SLICE_LITERAL("json_set"), 5);
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(function_argument(function, i), "atjtj"[i]);
}

static void computes_decimals_exactly(void **state)
{
    static const struct example examples[] = {
        {SHOW("leat_to_decimal(1.005, 9, 2, 0)", 2), "1.01"},
        {SHOW("leat_to_decimal(' -.5e-2 ', 9, 2, 0)", 2), "-0.01"},
        {SHOW("leat_to_decimal('0e999999999999999', 9, 2, 0)", 2), "0.00"},
        {"leat_to_decimal('99.995', 4, 2, 0)", "!'99.995' is not a DECIMAL(4, 2)"},
        {"leat_to_decimal('1e', 4, 2, 1)", "NULL"},
        {"leat_to_decimal(-1, 9, 0, 0) < leat_to_decimal(0, 9, 0, 0)", "1"},
        {SHOW("leat_decimal_subtract(" D("0.1", 1) ", 3, 0, 9, 1)", 1), "-2.9"},
        {"leat_decimal_add(" D(NINES, 0) ", 1, 0, 38, 0)", "!decimal overflow"},
        {SHOW("leat_decimal_multiply(" D("." NINES, 38) "," D(NINES, 0) ", 38, 0)", 0),
         "99999999999999999999999999999999999998"},
        {SHOW("leat_decimal_divide(-2, 0, " D("3", 37) ", 38, 6)", 6), "-0.666667"},
        {"leat_decimal_divide(1, 0, 0, 0, 38, 6)", "NULL"},
        {SHOW("leat_decimal_modulo(" D("-" NINES, 0) "," D(".7", 38) ", 38, 1)", 1), "-0.3"},
        {SHOW("leat_decimal_round(" D("-149.5", 1) ", -1, 2, 9, 0)", 0), "-150"},
        {"leat_decimal_integer(" D("9223372036854775807.5", 1) ", 0)", "!integer overflow"},
        {SHOW("leat_decimal_sum(leat_to_decimal(value || '" NINES "', 38, 0, 0))",
              0) " FROM json_each('[\"+\", \"+\", \"-\"]')",
         NINES},
    };
    check(examples, COUNT_OF(examples));
}

static void converts_times(void **state)
{
    static const struct example examples[] = {
        {ISO(AT("1969-12-31 23:59:59.9999999-00:30")), "1970-01-01T00:29:59.999999Z"},
        {ISO("-1"), "1969-12-31T23:59:59.999999Z"},
        {AT("2100-02-29"), "!is not a TIMESTAMP"},
        {ISO("to_timestamp('2026-03-29 02:30', " BERLIN ")"), "2026-03-29T01:30:00.000000Z"},
        {ISO("to_timestamp('2026-10-25 02:30', " BERLIN ")"), "2026-10-25T01:30:00.000000Z"},
        {"to_timestamp(1, 'Local')", "!known time zone"},
        {"to_timestamp(1, '../zoneinfo/UTC')", "!known time zone"},
        {"to_timestamp(1.000001, NULL)", "1000001"},
        {"to_timestamp_ltz(-1, 9)", "-1"},
        {ISO("to_timestamp('2026-02-03 04:05', 'yyyy-MM-dd HH:mm', '+01:00')"),
         "2026-02-03T03:05:00.000000Z"},
        {ISO("to_timestamp('2026-02-03 04:05', 'yyyy-mm-dd hh24:mi', NULL)"),
         "2026-02-03T04:05:00.000000Z"},
        {"to_timestamp('2026-02-03 04:05', 'yyyy-MM-dd hh:mm', NULL)", "!determines a time"},
        {"to_date('30.02.2026', 'DD.MM.YYYY', NULL)", "!matches the pattern"},
        {"to_char(0, 'FMDay Month DD \"at\" HH12 am OF', '-03:30')",
         "Wednesday December  31 at 08 pm -03:30"},
        {"date_format(0, 'EEE MMMM d h ''o''''clock'' a XX', NULL)",
         "Thu January 1 12 o'clock AM Z"},
        {"date_format(0, '%Y', NULL)", "!strftime"},
        {"to_char(0, '999.99', NULL)", "!printf"},
        {ISO("leat_add_months(" AT("2024-01-31 12:00") ", 1, NULL)"),
         "2024-02-29T12:00:00.000000Z"},
        {"date_add('year', 8030, 0, NULL)", "!outside the years"},
        {"timestampdiff('month', " AT("2026-03-15") "," AT("2026-01-16") ", NULL)", "-1"},
        {"now() = (SELECT max(now()) FROM generate_series(1, 99999))", "1"},
        /* Havana repeats the hour after midnight, and this time is in its first pass. */
        {"leat_window_start(1730608200000, 86400000, 0, 'America/Havana')", "1730606400000"},
        {"leat_window_end(1730608200000, 86400000, 0, 'America/Havana')", "1730696400000"},
    };
    check(examples, COUNT_OF(examples));
}

static void handles_text_and_arrays(void **state)
{
    static const struct example examples[] = {
        {"concat_ws('-', NULL, '', 1)", "-1"},
        {"split_part('a,b,c', ',', -1) || split_part('a', ',', 2)", "c"},
        {"split_index('a/b', '/', 2)", "NULL"},
        {"split('ä\"', '')", "[\"ä\",\"\\\"\"]"},
        {"str_to_map('a=1=2,b')", "{\"a\":\"1=2\",\"b\":null}"},
        {"lpad('ä', 4, 'öü') || leat_right('äöü', -2) || reverse('äb')", "öüöäübä"},
        {"initcap('hELLO wörld') || mask('Aä1.')", "Hello WörldXxn-"},
        {"md5('')", "d41d8cd98f00b204e9800998ecf8427e"},
        {"from_base64('@')", "!not base64"},
        {"regexp_extract('xäöy', '[^ä-ö](.)([ä-ö]+)', 2)", "ö"},
        {"regexp_extract('a', 'b')", "NULL"},
        {"regexp_replace('ab', '(a)|x*', '<$1\\1>')", "<aa>b<>"},
        {"regexp_replace('aA', 'A', '-', 'i')", "-A"},
        {"regexp_like('a', '\\pL')", "!Unicode classes"},
        {"ilike('A%', 'a\\%')", "1"},
        {"leat_subscript('[1, {\"a\": 2}]', 2)", "{\"a\": 2}"},
        {"leat_subscript('{\"\\u00e4\": \"\\n\"}', 'ä')", "\n"},
        {"leat_subscript('[1]', 0)", "NULL"},
        {"array_position('[\"1\", 1.0]', 1)", "2"},
        {"array_join('[1, null, \"a\"]', '-')", "1-a"},
        {"cardinality('[1, ')", "!not valid JSON"},
        {"group_concat(value) FROM generate_series(5, 0, -2)", "5,3,1"},
        {"count(*) FROM generate_series(1, 0, 2)", "0"},
    };
    check(examples, COUNT_OF(examples));
}

static void aggregates_over_sliding_frames(void **state)
{
    static const struct example examples[] = {
        {SLIDING("var_pop(value)", "[1e300, 1, 2, null, -3]"), "0.0 Inf 0.25 0.0 0.0"},
        {"var_samp(value + 9000000000000000000) FROM generate_series(1, 3)", "1.0"},
        {SLIDING("median(value)", "[5, 1, null, null, 2]"), "5.0 3.0 1.0 NULL 2.0"},
        {SLIDING("leat_over_arg_min(key, value)", "[1, 2, 3, null, 0, 0]"), "0 0 1 2 4 4"},
        {SLIDING("bool_and(value)", "[null, 0, 1, 1]"), "NULL 0 0 1"},
        {"percentile_cont(value, 2) FROM generate_series(1, 2)", "!between 0 and 1"},
        {"leat_ordered_array(value % 3, 'u-D', nullif(value, 5)) FROM generate_series(1, 5)",
         "[1,0,2]"},
    };
    check(examples, COUNT_OF(examples));
}

static void bounds_the_cost_of_a_call(void **state)
{
    static const struct example examples[] = {
        {"regexp_like(hex(zeroblob(9999)), '(0*){100}x')", "!interrupted"},
        {"regexp_replace(hex(zeroblob(9999)), '0*x|0', '')", "!interrupted"},
        {"repeat('ab', 1e15)", "!longer than"},
        {"concat(zeroblob(60000), zeroblob(60000))", "!too big"},
        {"* FROM generate_series(0, 9223372036854775807)", "!at most"},
    };
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 100000);
    checks_left = 1;
    check(examples, COUNT_OF(examples));
}

/* Stored SQL can call any function without the binder. The teardown finds leaks. */
static void survives_any_arguments(void **state)
{
    static const char *const values[] = {"NULL",
                                         "0",
                                         "1",
                                         "38",
                                         "-9223372036854775808",
                                         "9223372036854775807",
                                         "1e999",
                                         "-0.5",
                                         "''",
                                         "x''",
                                         "x'ff'",
                                         "'year'",
                                         "253402300799999999",
                                         "-62167219200000000",
                                         "'[1]'",
                                         "'yyyy'",
                                         BERLIN,
                                         "leat_to_decimal('" NINES "', 38, 0, 0)"};
    const struct function *function;
    uint64_t random = 1;
    struct text sql;
    text_init(&sql);
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 10000);
    for (size_t i = 0; (function = function_at(i / 300)); i++) {
        if (function->flags & FUNCTION_SQLITE || strcmp(function->name, function->target) != 0)
            continue;
        text_clear(&sql);
        text_add_format(&sql, "SELECT \"%s\"(", function->name);
        for (size_t left = strlen(function->arguments) + 1 - i % 3; left > 0 && left < 9; left--) {
            random = random * 6364136223846793005U + 1442695040888963407U;
            text_add_format(&sql, "%s%s", values[(random >> 33) % COUNT_OF(values)],
                            left > 1 ? "," : "");
        }
        text_add_text(&sql, ")");
        int result = sqlite3_exec(db, sql.data, NULL, NULL, NULL);
        if (result != SQLITE_OK && result != SQLITE_ERROR && result != SQLITE_TOOBIG &&
            result != FUNCTION_UNAVAILABLE)
            fail_msg("%s: %s", sql.data, sqlite3_errmsg(db));
        assert_null(strstr(sqlite3_errmsg(db), "no such function"));
    }
    text_deinit(&sql);
}

static int open_error;

static int refuse_open(struct os *os, const char *path, unsigned flags)
{
    return open_error;
}

static void tells_an_unreadable_zone_from_an_unknown_one(void **state)
{
    static const char *const unknown[] = {"Mars/Olympus", "Europe", "UTC/x", "../x", "localtime"};
    for (size_t i = 0; i < COUNT_OF(unknown); i++) {
        char *sql = sqlite3_mprintf("SELECT timezone(%Q, 0, NULL)", unknown[i]);
        assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_ERROR);
        sqlite3_free(sql);
    }
    static const struct os_ops ops = {.open = refuse_open};
    static const int errors[] = {-EMFILE, -EACCES, -EIO, -ENOENT};
    const struct function_host host = {&(struct os){.ops = &ops}, may_continue, NULL};
    sqlite3 *other = NULL;
    assert_false(sqlite3_open(":memory:", &other) || function_register(other, &host));
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        open_error = errors[i];
        assert_int_equal(
            sqlite3_exec(other, "SELECT timezone(" BERLIN ", 0, NULL)", NULL, NULL, NULL),
            FUNCTION_UNAVAILABLE);
    }
    assert_int_equal(sqlite3_close(other), SQLITE_OK);
}

/* Each continuous query has a connection. */
static void registers_in_little_memory(void **state)
{
    sqlite3 *other = NULL;
    assert_int_equal(sqlite3_open(":memory:", &other), SQLITE_OK);
    sqlite3_int64 before = sqlite3_memory_used();
    assert_int_equal(function_register(other, &(struct function_host){0}), SQLITE_OK);
    print_message("%lld bytes\n", sqlite3_memory_used() - before);
    assert_in_range(sqlite3_memory_used() - before, 1, 24 << 10);
    assert_int_equal(sqlite3_close(other), SQLITE_OK);
}

int main(void)
{
    struct os *os = os_posix();
#define TEST(name) cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, os)
    const struct CMUnitTest tests[] = {
        TEST(finds_functions_by_name_and_count),
        TEST(computes_decimals_exactly),
        TEST(converts_times),
        TEST(handles_text_and_arrays),
        TEST(aggregates_over_sliding_frames),
        TEST(bounds_the_cost_of_a_call),
        TEST(survives_any_arguments),
        TEST(tells_an_unreadable_zone_from_an_unknown_one),
        TEST(registers_in_little_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
