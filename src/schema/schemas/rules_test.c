// Tests the compatibility rules against responses recorded from Confluent's registry.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/rules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "schema/schemas/json.h"

static bool message_is_there(const struct schemas_diffs *diffs, struct slice wanted)
{
    for (const struct schemas_diff *diff = diffs->first; diff; diff = diff->next) {
        struct text text;
        text_init(&text);
        text_add_format(&text, "%s %.*s", schemas_diffs_name(diff->kind), (int)diff->path.size,
                        (const char *)diff->path.data);
        bool is_equal = slice_equal(text_slice(&text), wanted);
        text_deinit(&text);
        if (is_equal)
            return true;
    }
    return false;
}

static void complain(const struct json_node *recorded, const struct schemas_diffs *diffs)
{
    struct text text;
    text_init(&text);
    schemas_json_write(JSON_WRITER(&text, JSON_JAVA), NULL, recorded, SCHEMAS_JSON_AS_DECIMAL);
    print_error("%s\nfaults:", text.data);
    for (const struct schemas_diff *diff = diffs->first; diff; diff = diff->next)
        print_error(" %s %.*s", schemas_diffs_name(diff->kind), (int)diff->path.size,
                    (const char *)diff->path.data);
    print_error("\n");
    text_deinit(&text);
}

/* Checks the newest version first, as the registry does, and stops at the first incompatible
 * one. */
static void versions_check(const struct schemas_check *check, const struct json_node *old,
                           struct schemas_diffs *diffs)
{
    if (!old)
        return;
    if (schemas_rules_is_transitive(check->level) || !old->next) {
        versions_check(check, old->next, diffs);
        const struct schemas_source source = {.type = check->type, .text = old->text};
        if (diffs->count == 0)
            schemas_rules_check(check, &source, diffs);
        return;
    }
    versions_check(check, old->next, diffs);
}

static bool case_is_right(struct slice line)
{
    struct arena arena;
    struct json_node *recorded;
    struct schemas_check check = {0};
    struct diag diag = {0};
    arena_init(&arena, 0);
    assert_int_equal(json_parse(line, JSON_TREE_UNIQUE, &arena, &recorded), ERR_OK);
    assert_true(schemas_parsed_type_read(json_get_string(recorded, "type"), &check.type));
    const struct schemas_source source = {.type = check.type,
                                          .text = json_get_string(recorded, "new")};
    assert_true(schemas_rules_level_read(json_get_string(recorded, "level"), &check.level));
    struct schemas_parsed *parsed = NULL;
    if (schemas_parsed_create(&source, false, &arena, &parsed, &diag) != ERR_OK)
        fail_msg("%s: %.*s", diag.text, (int)source.text.size, (const char *)source.text.data);
    check.parsed = parsed;
    struct schemas_diffs diffs;
    schemas_diffs_init(&diffs, &arena);
    versions_check(&check, json_get(recorded, "old")->first, &diffs);
    assert_false(diffs.failed);
    bool is_compatible = json_get(recorded, "compatible")->kind == JSON_TRUE;
    const struct json_node *messages = json_get(recorded, "messages");
    bool is_right = (diffs.count == 0) == is_compatible && diffs.count == messages->count;
    for (const struct json_node *one = messages->first; one; one = one->next)
        is_right &= message_is_there(&diffs, one->text);
    if (!is_right)
        complain(recorded, &diffs);
    arena_deinit(&arena);
    return is_right;
}

static void every_recorded_answer_is_given(void **state)
{
    FILE *file = fopen(CASES, "r");
    char *line = NULL;
    size_t capacity = 0;
    size_t count = 0;
    size_t wrong = 0;
    assert_non_null(file);
    for (ssize_t size; (size = getline(&line, &capacity, file)) > 0; count++)
        wrong += !case_is_right(slice_make(line, (size_t)size));
    free(line);
    (void)fclose(file);
    assert_int_equal(wrong, 0);
    assert_int_equal(count, 592);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_recorded_answer_is_given),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
