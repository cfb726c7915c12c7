// Tests of Java's Properties syntax.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include "lib/conf/conf_properties.h"

#include <cmocka.h>

struct fixture {
    struct arena arena;
    struct conf_properties properties;
    struct diag diag;
};

static enum err parse(struct fixture *fixture, const char *text)
{
    struct conf_text whole = {.name = "f", .bytes = slice_text(text)};
    return conf_properties_parse(&fixture->properties, &whole, &fixture->diag);
}

static void assert_value(const struct fixture *fixture, const char *key, const char *expected)
{
    struct slice value = conf_properties_get(&fixture->properties, key);
    if (!value.data)
        fail_msg("%s is not there", key);
    assert_string_equal(value.data, expected);
}

static void test_separators_and_blanks(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(
        parse(fixture, "a=1\nb:2\nc 3\n  d\t=\t4 \t\ne = = 5\nf\ng=\nh= x y\r\ni=1\rj=2"), ERR_OK);
    static const char *const expected[][2] = {
        {"a", "1"}, {"b", "2"}, {"c", "3"},   {"d", "4"}, {"e", "= 5"},
        {"f", ""},  {"g", ""},  {"h", "x y"}, {"i", "1"}, {"j", "2"},
    };
    for (size_t i = 0; i < COUNT_OF(expected); i++)
        assert_value(fixture, expected[i][0], expected[i][1]);
}

static void test_comments_and_continued_lines(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(
        parse(fixture, "#a=1\n  ! b=2 \\\nc=3\nd=x,\\\n   y,\\\r\n\tz\ne=1\\\n\nf=#2\\\n#3\n"),
        ERR_OK);
    assert_null(conf_properties_get(&fixture->properties, "a").data);
    assert_null(conf_properties_get(&fixture->properties, "b").data);
    assert_value(fixture, "c", "3"); /* comments have no continuation lines */
    assert_value(fixture, "d", "x,y,z");
    assert_value(fixture, "e", "1");
    assert_value(fixture, "f", "#2#3");
}

static void test_escapes(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(parse(fixture, "a\\ b\\=\\:c=1\nd=\\u00e4\\u20AC\\ud83d\\ude00\\t.\\q\\\\\n"),
                     ERR_OK);
    assert_value(fixture, "a b=:c", "1");
    assert_value(fixture, "d", "\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80\t.q\\");
    static const char *const broken[] = {"\na=\\u12", "\na=\\uxyzw", "\na=\\ud83d", "\na=\\ude00"};
    for (size_t i = 0; i < COUNT_OF(broken); i++) {
        assert_int_equal(parse(fixture, broken[i]), ERR_INVALID);
        assert_non_null(strstr(fixture->diag.text, "f:2:1: \\u needs the four hexadecimal digits"));
    }
    assert_int_equal(parse(fixture, "a=\\u0000b"), ERR_INVALID);
}

static void test_the_later_line_wins(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(parse(fixture, "a=1\nb=2\na=3"), ERR_OK);
    assert_value(fixture, "a", "3");
    struct conf_value map = conf_properties_map(&fixture->properties, "f");
    assert_string_equal(map.pairs->key.data, "a");
    assert_int_equal(map.pairs->place.line, 3);
    assert_string_equal(map.pairs->next->key.data, "b");
    assert_null(map.pairs->next->next);
}

static int judge(struct slice key)
{
    return slice_equal_text(key, "log.dirs") ? 1 : slice_equal_text(key, "cores") ? -1 : 0;
}

static void test_which_language(void **state)
{
    static const struct {
        const char *name, *text;
        bool is_java;
    } cases[] = {
        {"a", "log.dirs=/x", true},
        {"a", "# kafka { }\nlog.dirs = /x", true},
        {"a", "log.dirs: /x", false},
        {"a", "log.dirs=/x\ncores=1", false},
        {"a", "log.dirs=/x\nkafka { a: 1 }", false},
        {"a", "log.dirs=${env:X}", true},
        {"a", "port=1", false},
        {"a", "", false},
        {"server.properties", "x=1", true},
        {"S.PROPERTIES", "cores: 1", true},
        {"server.properties", "kafka { a: 1 }", false},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct conf_text text = {cases[i].name, slice_text(cases[i].text)};
        if (conf_properties_is(&text, judge) != cases[i].is_java)
            fail_msg("%s: %s", cases[i].name, cases[i].text);
    }
}

static int setup(void **state)
{
    static struct fixture fixture;
    arena_init(&fixture.arena, 0);
    conf_properties_init(&fixture.properties, &fixture.arena);
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    conf_properties_deinit(&fixture->properties);
    arena_deinit(&fixture->arena);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_separators_and_blanks),
        TEST(test_comments_and_continued_lines),
        TEST(test_escapes),
        TEST(test_the_later_line_wins),
        TEST(test_which_language),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
