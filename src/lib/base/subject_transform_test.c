// Tests every transform function and invalid targets.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/subject_transform.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_names(void **state)
{
    static const char *const cases[][4] = {
        /* source, target, subject, result */
        {"a", "b", "a", "b"},
        {"a.*.*", "b.$2.$1", "a.x.y", "b.y.x"},
        {"a.*", "{{wildcard(1)}}", "a.x", "x"},
        {"a.>", "b.c.>", "a.x.y", "b.c.x.y"},
        {">", "p.>", "a.b", "p.a.b"},
        {"*.>", ">", "a.b.c", "b.c"},
        {"*", "{{ SplitFromLeft(1, 2) }}", "abcde", "ab.cde"},
        {"*", "{{splitfromright(1,2)}}", "abcde", "abc.de"},
        {"*", "{{slicefromleft(1,2)}}", "abcde", "ab.cd.e"},
        {"*", "{{slicefromright(1,2)}}", "abcde", "a.bc.de"},
        {"*", "{{split(1,-)}}", "-a--b-", "a.b"},
        {"*", "{{left(1,3)}}", "abcde", "abc"},
        {"*", "{{right(1,3)}}", "abcde", "cde"},
        {"*", "{{left(1,9)}}", "abc", "abc"},
        {"a", "{{random(1)}}.$x", "a", "0.$x"},
        {"foo", "{{partition(2,1)}}", "foo", "1"}, /* hashes the whole subject */
        {"a.*", "$0", "a.b", "a"},
        {"*", "{{partition(10,1)}}", "foo", "3"}, /* FNV-1a */
    };
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct subject_transform transform;
        struct text text;
        text_init(&text);
        assert_null(subject_transform_make(&arena, slice_text(cases[i][0]), slice_text(cases[i][1]),
                                           &transform));
        subject_transform_apply(&transform, slice_text(cases[i][2]), 7, &text);
        assert_string_equal(text.data, cases[i][3]);
        text_deinit(&text);
    }
    arena_deinit(&arena);
}

static void test_wrong(void **state)
{
    static const char *const cases[][2] = {
        {"a", ""},
        {"a..b", "c"},
        {"a.>", "b"},
        {"a", "b.>"},
        {"a.*", "b.*"},
        {"a.*", "$2"},
        {"a.*", "{{x(1)}}"},
        {"*", "{{left(1)}}"},
        {"*", "{{left(1,2,3)}}"},
        {"*", "{{left(2,1)}}"},
        {"*", "{{partition(x)}}"},
        {"*", "{{partition()}}"},
        {"a", "$1"},
        {"a", "{{left(1,1)}}"},
        {"*", "{{wildcard}}"},
        {"*", "{{wildcard()}}"},
    };
    struct subject_transform transform;
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_non_null(subject_transform_make(&arena, slice_text(cases[i][0]),
                                               slice_text(cases[i][1]), &transform));
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_wrong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
