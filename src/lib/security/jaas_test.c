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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_users),
        cmocka_unit_test(test_wrong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
