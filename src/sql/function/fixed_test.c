// Compares the replacements with recorded results, and with SQLite 3.40 where that is installed.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/fixed.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/base/crc32c.h"
#include "lib/base/text.h"

#define CASE_COUNT 30000

static sqlite3 *original, *fixed;
static uint64_t seed;
static uint32_t digest; /* of all results of the replacements */

static int setup(void **state)
{
    seed = 1;
    digest = 0;
    return sqlite3_open(":memory:", &original) || sqlite3_open(":memory:", &fixed) ||
           function_fixed_register(fixed);
}

static int teardown(void **state)
{
    return sqlite3_close(original) || sqlite3_close(fixed) || sqlite3_memory_used() != 0;
}

static uint64_t draw(uint64_t limit)
{
    seed = seed * 6364136223846793005U + 1442695040888963407U;
    return (seed >> 11) % limit;
}

#define DRAW(list) ((list)[draw(COUNT_OF(list))])

struct input {
    const char *sql;
    const char *texts[2]; /* the parameters 1 and 2 */
    double reals[4];      /* the parameters from 3 on */
};

/* Appends the exact values of all rows, or the error. */
static void evaluate(sqlite3 *db, const struct input *input, struct text *out)
{
    sqlite3_stmt *statement;
    int result;
    assert_int_equal(sqlite3_prepare_v2(db, input->sql, -1, &statement, NULL), SQLITE_OK);
    for (int i = 0; i < 2; i++)
        (void)sqlite3_bind_text(statement, 1 + i, input->texts[i], -1, SQLITE_STATIC);
    for (int i = 0; i < 4; i++)
        (void)sqlite3_bind_double(statement, 3 + i, input->reals[i]);
    while ((result = sqlite3_step(statement)) == SQLITE_ROW)
        for (int i = 0; i < sqlite3_column_count(statement); i++) {
            int type = sqlite3_column_type(statement, i);
            if (type == SQLITE_FLOAT)
                text_add_format(out, "%a ", sqlite3_column_double(statement, i));
            else if (type == SQLITE_NULL)
                text_add_format(out, "NULL ");
            else
                text_add_format(out, "%d:%s ", type, sqlite3_column_text(statement, i));
        }
    text_add_format(out, "(%s)", result == SQLITE_DONE ? "" : sqlite3_errmsg(db));
    sqlite3_finalize(statement);
}

static void compare(const struct input *input)
{
    struct text got = {0}, wanted = {0};
    evaluate(fixed, input, &got);
    evaluate(original, input, &wanted);
    if (function_fixed_is_reference(sqlite3_libversion_number()) &&
        strcmp(got.data, wanted.data) != 0)
        fail_msg("%s with %s, %s, %a, %a gives %s, not %s", input->sql, input->texts[0],
                 input->texts[1], input->reals[0], input->reals[1], got.data, wanted.data);
    digest = crc32c(digest, got.data, got.size);
    text_deinit(&got);
    text_deinit(&wanted);
}

static double real_draw(void)
{
    static const double specials[] = {0, -0.0, 0.5, 2.675, 0x1p52, 0x1p53, 5e-324, 1e300, INFINITY};
    static const double units[] = {10, 100, 1000, 1e5, 1e9};
    double sign = draw(4) ? 1 : -1;
    uint64_t kind = draw(8);
    if (kind == 0)
        return sign * DRAW(specials);
    double whole = (double)draw(kind < 4 ? 100000 : UINT64_C(1) << 53);
    return kind < 4 ? sign * whole / DRAW(units) * 1.5 : sign * ldexp(whole, -(int)draw(160));
}

static void rounds_alike(void **state)
{
    for (int i = 0; i < CASE_COUNT; i++) {
        struct input input = {.sql = "SELECT round(?3), round(?3, ?4), round(?3, ?1), round(?1)"};
        input.reals[0] = real_draw();
        input.reals[1] = (double)draw(draw(2) ? 6 : 34) - 1;
        compare(&input);
    }
    assert_int_equal(digest, 0xccf546aa);
}

static void adds_alike(void **state)
{
    static const char *const lists[] = {"[]",
                                        "[null, 1, 2]",
                                        "[\"7\", \"x\"]",
                                        "[9223372036854775807, 1, -1]",
                                        "[-9223372036854775807, -1, 5]",
                                        "[1, 2, 3, 4, null, null, null]"};
#define SUMS(over)                                                                                 \
    "SELECT sum(v)" over ", total(v)" over ", avg(v)" over " FROM (SELECT value AS v "             \
    "FROM json_each(?1) UNION ALL SELECT column1 FROM (VALUES (?3), (?4), (?5), (?6)) WHERE ?2)"
    static const char *const statements[] = {SUMS(""), SUMS(" OVER (ROWS 1 PRECEDING)")};
    for (int i = 0; i < CASE_COUNT / 10; i++) {
        struct input input = {.sql = DRAW(statements)};
        input.texts[0] = DRAW(lists);
        input.texts[1] = draw(4) ? "1" : "0";
        for (size_t k = 0; k < COUNT_OF(input.reals); k++)
            input.reals[k] = real_draw();
        compare(&input);
    }
    assert_int_equal(digest, 0x269ccc1e);
}

static void json_draw(struct text *out, int depth)
{
    static const char *const scalars[] = {"null",
                                          "true",
                                          "false",
                                          "-0",
                                          "1.0",
                                          "9223372036854775808",
                                          "-9223372036854775808",
                                          "\"\"",
                                          "\" a\\\\\"",
                                          "\"\\\" \\/\\n\"",
                                          "\"\\u00e9\\ud83d\\ude00\\ud83d\"",
                                          "\"a\\u0000b\"",
                                          "\"\xff\""};
    static const char *const names[] = {"a", "b", "a.b", "1", "", "\\u0061"};
    static const char *const faults[] = {"", "01", "1.", "'a'", "[1,]", "\"\t\"", "\"\\x\"", "1 2"};
    uint64_t kind = draw(depth == 0 ? 4 : depth < 3 ? 8 : 4) + (depth == 0 ? 3 : 0);
    if (kind < 2) {
        const char *text = draw(30) ? DRAW(scalars) : DRAW(faults);
        text_add_format(out, "%s", text);
    } else if (kind < 4) {
        int precision = (int)draw(22);
        text_add_format(out, "%.*e", precision, fmin(fmax(real_draw(), -1e9), 1e9));
        if (draw(4) == 0) { /* another exponent */
            out->size = (size_t)(strrchr(out->data, 'e') - out->data);
            text_add_format(out, "E%d", (int)draw(720) - 360);
        }
    } else {
        text_add_format(out, kind % 2 ? "[ " : "{\n");
        for (uint64_t left = draw(5); left > 0; left--) {
            if (kind % 2 == 0)
                text_add_format(out, "\"%s\" : ", DRAW(names));
            json_draw(out, depth + 1);
            text_add_format(out, left > 1 ? " ," : "\t");
        }
        text_add_format(out, kind % 2 ? "]" : "} ");
    }
}

static const char arrows[] =
    "SELECT ?1 -> ?2, ?1 ->> ?2, json_array(?1 -> ?2), json_array(?3 -> '$')";

static void finds_members_alike(void **state)
{
    static const char *const starts[] = {"$", "$", "", "a", "b", "0", "1", "-1", "a.b"};
    static const char *const steps[] = {".a", ".b",  ".\"a.b\"", ".\"\"",
                                        ".1", "[0]", "[1]",      "[#-1]"};
    static const char *const odd[] = {".", "[", "[#]", "[#-9]", "[#x", ".\"a", "x", "[4294967296]"};
    for (int i = 0; i < CASE_COUNT; i++) {
        struct text json = {0}, path = {0};
        json_draw(&json, 0);
        text_add_format(&path, "%s", DRAW(starts));
        for (uint64_t left = draw(3); left > 0; left--) {
            const char *step = draw(8) ? DRAW(steps) : DRAW(odd);
            text_add_format(&path, "%s", step);
        }
        compare(&(struct input){arrows, {json.data, draw(100) ? path.data : NULL}, {0}});
        text_deinit(&json);
        text_deinit(&path);
    }
    assert_int_equal(digest, 0x932f5edc);
}

static void reads_deep_values_alike(void **state)
{
    static const int depths[] = {63, 64, 65, 127, 128, 129, 500, 900};
    for (size_t i = 0; i < COUNT_OF(depths) * 2; i++) {
        struct text json = {0};
        for (int k = 0; k < depths[i / 2]; k++)
            text_add_format(&json, k % 2 ? "{\"a\":" : "[[],");
        text_add_format(&json, i % 2 ? "7" : "");
        for (int k = depths[i / 2] - 1; k >= 0; k--)
            text_add_format(&json, k % 2 ? ",\"b\":1}" : "]");
        compare(&(struct input){"SELECT ?1 ->> ?2", {json.data, "[1].b"}, {0}});
        compare(&(struct input){"SELECT ?1 ->> ?2", {json.data, "[#-1].a"}, {0}});
        text_deinit(&json);
    }
    assert_int_equal(digest, 0x55145197);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {TEST(rounds_alike), TEST(adds_alike),
                                       TEST(finds_members_alike), TEST(reads_deep_values_alike)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
