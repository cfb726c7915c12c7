// Tests of the JSON tree: access, duplicate keys, sorting, comparison and lack of memory.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include "lib/json/json.h"

#include <cmocka.h>

static struct json_node *parse(struct arena *arena, enum json_tree_mode mode, const char *input)
{
    struct json_node *root = NULL;
    assert_int_equal(json_parse(slice_text(input), mode, arena, &root), ERR_OK);
    return root;
}

static void test_access(void **state)
{
    struct arena arena;
    arena_init(&arena, 0);
    const struct json_node *root =
        parse(&arena, JSON_TREE_UNIQUE, "{\"\\u0073\":\"a\\n\",\"n\":-7,\"f\":1.5,\"l\":[1,{}]}");
    assert_true(slice_equal_text(json_get_string(root, "s"), "a\n"));
    assert_null(json_get_string(root, "n").data);
    assert_int_equal(json_get_int(root, "n"), -7);
    assert_int_equal(json_get_int(root, "f"), 0);
    assert_true(json_to_double(json_get(root, "f")) == 1.5);
    assert_true(isnan(json_to_double(json_get(root, "s"))));
    assert_int_equal(json_get(root, "l")->count, 2);
    assert_null(json_get(json_get(root, "l"), ""));
    assert_null(json_get(json_get(root, "missing"), "n"));
    arena_deinit(&arena);
}

static void test_modes(void **state)
{
    static const char input[] = "{\"a\":1,\"\":true,\"a\":2,\"a\":3}";
    struct arena arena;
    arena_init(&arena, 0);
    const struct json_node *unique = parse(&arena, JSON_TREE_UNIQUE, input);
    assert_true(json_equal(unique, parse(&arena, JSON_TREE_UNIQUE, "{\"\":true,\"a\":3}")));
    assert_null(unique->first->text.data);
    const struct json_node *verbatim = parse(&arena, JSON_TREE_VERBATIM, input);
    assert_int_equal(verbatim->count, 4);
    assert_int_equal(json_get_int(verbatim, "a"), 1);
    assert_true(slice_equal_text(json_get(verbatim, "")->text, "true"));
    arena_deinit(&arena);
}

static void test_sort(void **state)
{
    struct arena arena;
    arena_init(&arena, 0);
    struct json_node *a = parse(&arena, JSON_TREE_UNIQUE, "{\"b\":[{\"y\":1,\"x\":2}],\"a\":1e1}");
    struct json_node *b = parse(&arena, JSON_TREE_UNIQUE, "{\"a\":10,\"b\":[{\"x\":2,\"y\":1}]}");
    assert_false(json_equal(a, b));
    assert_true(json_sort(a, &arena));
    assert_true(json_equal(a, b));
    assert_false(json_equal(a, NULL));
    assert_false(json_equal(parse(&arena, JSON_TREE_UNIQUE, "\"1\""),
                            parse(&arena, JSON_TREE_UNIQUE, "\"1.0\"")));
    arena_deinit(&arena);
}

static void test_failures(void **state)
{
    static const char *const invalid[] = {"", "[1", "{\"a\":", "1 2"};
    struct json_node *root = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < COUNT_OF(invalid); i++)
        assert_int_equal(json_parse(slice_text(invalid[i]), JSON_TREE_UNIQUE, &arena, &root),
                         ERR_INVALID);
    arena_deinit(&arena);
    arena_init(&arena, 1);
    assert_int_equal(json_parse(SLICE_LITERAL("1"), JSON_TREE_UNIQUE, &arena, &root),
                     ERR_NO_MEMORY);
    assert_null(root);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_access),
        cmocka_unit_test(test_modes),
        cmocka_unit_test(test_sort),
        cmocka_unit_test(test_failures),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
