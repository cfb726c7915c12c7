// Tests of Tab completion.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cli/term/editor.h"

static void expect(const struct cli_editor *editor, const char *typed, size_t count,
                   const char *completed)
{
    struct text out;
    size_t start;
    text_init(&out);
    assert_int_equal(cli_editor_complete(editor, slice_text(typed), &start, &out), count);
    assert_string_equal(out.data ? out.data : "", completed);
    text_deinit(&out);
}

static void words_are_completed(void **state)
{
    static const char *const words[] = {"SELECT", "ORDER BY", "orders", "orders_eu",
                                        "\"my.topic\""};
    struct cli_editor editor = {0};
    for (size_t i = 0; i < COUNT_OF(words); i++)
        cli_editor_add_word(&editor, slice_text(words[i]));
    cli_editor_add_word(&editor, SLICE_LITERAL("SELECT"));
    assert_int_equal(editor.word_count, COUNT_OF(words));
    expect(&editor, "sel", 1, "SELECT ");
    expect(&editor, "select * from or", 2, "orders");
    expect(&editor, "select * from orders_", 1, "orders_eu ");
    expect(&editor, "OR", 1, "ORDER BY ");
    expect(&editor, "from my", 1, "\"my.topic\" ");
    expect(&editor, "from \"my", 1, "\"my.topic\" ");
    expect(&editor, "nothing", 0, "nothing");
    expect(&editor, "", 0, "");
    cli_editor_close(&editor);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(words_are_completed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
