// Tests the JAAS parser with typical and invalid entries.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/security/jaas.h"

static enum err parse(struct arena *arena, const char *text, struct security_jaas *out,
                      struct diag *diag)
{
    *diag = (struct diag){""};
    return security_jaas_parse(slice_text(text), arena, out, diag);
}

static void test_users(void **state)
{
    struct arena arena;
    struct security_jaas jaas;
    struct diag diag;
    arena_init(&arena, 0);
    assert_int_equal(parse(&arena,
                           "org.apache.kafka.common.security.plain.PlainLoginModule required\n"
                           "  // the people\n"
                           "  user_alice=\"sec\\\"ret\\\\\" /* and */ 'user_bob'=\"a;b=c\\101\" ;",
                           &jaas, &diag),
                     ERR_OK);
    assert_true(slice_equal_text(jaas.class_name,
                                 "org.apache.kafka.common.security.plain.PlainLoginModule"));
    assert_int_equal(jaas.option_count, 2);
    assert_true(slice_equal_text(jaas.options[0].key, "user_alice"));
    assert_true(slice_equal_text(jaas.options[0].value, "sec\"ret\\"));
    assert_true(slice_equal_text(jaas.options[1].key, "user_bob"));
    assert_true(slice_equal_text(jaas.options[1].value, "a;b=cA"));
    assert_int_equal(parse(&arena, "x.ScramLoginModule required;", &jaas, &diag), ERR_OK);
    assert_int_equal(jaas.option_count, 0);
    arena_deinit(&arena);
}

static void test_wrong(void **state)
{
    static const char *const wrong[] = {
        "",
        ";",
        "X",
        "X;",
        "X must a=\"b\";",
        "X required",
        "X required a=\"b\"",
        "X required a;",
        "X required a=;",
        "X required a=\"b;",
        "X required a=\"b\nc\";",
        "X required a \"b\";",
        "X required =\"b\";",
        "X required a=\"b\"; Y required;",
        "X required a=\"b\" /* c ;",
    };
    struct arena arena;
    struct security_jaas jaas;
    struct diag diag;
    arena_init(&arena, 0);
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        assert_int_equal(parse(&arena, wrong[i], &jaas, &diag), ERR_INVALID);
        assert_true(strlen(diag.text) > 0);
    }
    arena_deinit(&arena);
}

static void test_files(void **state)
{
    static const char good[] =
        "// users\nKafkaServer {\n a.Plain required\n user_a=\"x}\"; /* } */\n"
        " b.Scram optional;\n};\nEmpty {};\n\"ssl.KafkaServer\" { c required p=*; };";
    static const char *const wrong[][2] = {
        {"A { b required; }", "1: a semicolon is missing after the closing brace"},
        {"A {\n b required;\n", "3: the closing brace is missing"},
        {"A {\n b required c=\"d\"\n};", "3: invalid entry: it does not end with a semicolon"},
        {"a.Plain required;", "1: expected a section"},
        {"A { b required; };\nA { b required; };", "2: there is more than one section A"},
        {"A { b required c=\"top\"secret\" d\"; };", "1: invalid entry: =\"value\" is missing"},
    };
    struct arena arena;
    struct security_jaas_file file;
    struct diag diag = {""};
    arena_init(&arena, 0);
    assert_int_equal(security_jaas_parse_file(slice_text(good), &arena, &file, &diag), ERR_OK);
    assert_int_equal(file.module_count, 3);
    assert_true(slice_equal_text(file.modules[0].options[0].value, "x}"));
    assert_true(slice_equal_text(file.modules[1].section, "KafkaServer"));
    assert_int_equal(file.modules[1].option_count, 0);
    assert_true(slice_equal_text(file.modules[2].section, "ssl.KafkaServer"));
    assert_true(slice_equal_text(file.modules[2].options[0].value, "*"));
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        assert_int_equal(security_jaas_parse_file(slice_text(wrong[i][0]), &arena, &file, &diag),
                         ERR_INVALID);
        assert_memory_equal(diag.text, wrong[i][1], strlen(wrong[i][1]));
        assert_null(strstr(diag.text, "secret"));
    }
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_users),
        cmocka_unit_test(test_wrong),
        cmocka_unit_test(test_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
