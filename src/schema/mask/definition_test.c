// Tests the parsing of definitions and rules.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/definition.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define RULES(list) "{\"topic\":\"t\",\"others\":\"keep\",\"rules\":[" list "]}"

static void expect_refusal(const char *json, const char *problem)
{
    struct arena arena = {0};
    struct mask_definition definition;
    struct diag diag = {""};
    enum err err = mask_definition_parse(slice_text(json), &arena, &definition, &diag);
    if (err != ERR_INVALID || !strstr(diag.text, problem))
        fail_msg("%.200s: %s", json, diag.text);
    arena_deinit(&arena);
}

static void mistakes_are_explained(void **state)
{
    static const char *const cases[][2] = {
        {"[]", "JSON object"},
        {"{\"rules\":[\"a=null\"]}", "either a topic or a prefix"},
        {"{\"topic\":\"t\",\"prefix\":\"t\"}", "either a topic or a prefix"},
        {"{\"prefix\":\"\"}", "1 to 249"},
        {"{\"topic\":\"pay*\"}", "cannot contain"},
        {"{\"topic\":\"t\",\"rule\":[]}", "unknown member 'rule'"},
        {"{\"topic\":\"t\",\"rules\":[],\"rules\":[]}", "second member"},
        {"{\"topic\":\"t\",\"others\":null}", "others must be \"keep\" or \"null\""},
        {"{\"topic\":\"t\",\"users\":[\"*\"]}", "* is not allowed"},
        {"{\"topic\":\"t\",\"users\":[\"a\",\"a\"]}", "twice"},
        {RULES("1"), "array of strings"},
        {RULES(""), "hides nothing"},
        {RULES("\"a=keep\""), "hides nothing"},
        {RULES("\"card\""), "invalid rule 'card': expected FIELD=METHOD"},
        {RULES("\"a[0]=null\""), "expected FIELD=METHOD"},
        {RULES("\"card*=null\""), "expected FIELD=METHOD"},
        {RULES("\"headers:a=null\""), "expected FIELD=METHOD"},
        {RULES("\"a..b=null\""), "name is missing"},
        {RULES("\"=null\""), "name is missing"},
        {RULES("\"\\\"a=null\""), "JSON string"},
        {RULES("\"a=redact\""), "method must be"},
        {RULES("\"a=last:-1\""), "last needs a number"},
        {RULES("\"header:a=const:x\\r\\ny\""), "control characters"},
        {RULES("\"key.id=hash\""), "as a whole"},
        {RULES("\"header:leat-subject=null\""), "subject"},
        {RULES("\"a.b=null\",\"c=null\",\"$.a.\\\"b\\\"=hash\""), "same field"},
        {RULES("\"header:a=null\",\"header:A=hash\""), "same header"},
        {RULES("\"key=null\",\"key=hash\""), "names the key"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        expect_refusal(cases[i][0], cases[i][1]);
}

static void an_exponential_tree_is_refused(void **state)
{
    struct text json = {0};
    text_add_text(&json, "{\"topic\":\"t\",\"rules\":[");
    for (size_t i = 0; i < 40; i++) {
        text_add_text(&json, i > 0 ? ",\"$" : "\"$");
        for (size_t j = 0; j < 40; j++)
            text_add_text(&json, i == j ? ".a" : ".*");
        text_add_text(&json, "=null\"");
    }
    text_add_text(&json, "]}");
    expect_refusal(json.data, "too many");
    text_deinit(&json);
}

static void a_definition_is_written_as_it_was_read(void **state)
{
    const char *json = "{\"prefix\":\"o-\",\"rules\":[\"key=hash\",\"a[].b=const:x=y\"],"
                       "\"others\":\"null\",\"unparsable\":\"stop\",\"users\":[\"ana\"]}";
    struct arena arena = {0};
    struct text text = {0};
    struct mask_definition definition;
    assert_int_equal(mask_definition_parse(slice_text(json), &arena, &definition, NULL), ERR_OK);
    assert_true(definition.is_prefix && definition.stops && definition.needs_hash_key);
    assert_int_equal(definition.key_method, MASK_HASH);
    mask_definition_write(&definition, &text);
    assert_string_equal(text.data, json);
    text_deinit(&text);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mistakes_are_explained),
        cmocka_unit_test(an_exponential_tree_is_refused),
        cmocka_unit_test(a_definition_is_written_as_it_was_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
