// Permissions: allow, deny, wildcards against wildcards, queues.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/base/text.h"
#include "lib/security/permissions.h"

#define RULE(text)                                                                                 \
    {                                                                                              \
        SLICE_LITERAL(text), SLICE_NULL                                                            \
    }
#define QUEUE(text, name)                                                                          \
    {                                                                                              \
        SLICE_LITERAL(text), SLICE_LITERAL(name)                                                   \
    }
#define RULES(array) {array, COUNT_OF(array), true, NULL}

static bool may_publish(const struct security_permissions *permissions, const char *subject)
{
    return security_permissions_publish(permissions, slice_text(subject));
}

static bool may_subscribe(const struct security_permissions *permissions, const char *subject,
                          const char *queue)
{
    return security_permissions_subscribe(permissions, slice_text(subject), slice_text(queue));
}

static void test_none(void **state)
{
    struct security_permissions permissions = {.has_responses = false};
    assert_true(may_publish(NULL, "a"));
    assert_true(may_subscribe(NULL, ">", NULL));
    assert_true(may_publish(&permissions, "a"));
    assert_true(may_subscribe(&permissions, ">", "q"));
    permissions.publish_allow.is_set = true;
    permissions.subscribe_allow.is_set = true;
    assert_false(may_publish(&permissions, "a"));
    assert_false(may_subscribe(&permissions, "a", NULL));
}

static void test_publish(void **state)
{
    static const struct security_rule allow[] = {RULE("a.*"), RULE("b.>")};
    static const struct security_rule deny[] = {RULE("b.secret.>"), RULE("a.x")};
    struct security_permissions permissions = {.publish_allow = RULES(allow),
                                               .publish_deny = RULES(deny)};
    assert_true(may_publish(&permissions, "a.b"));
    assert_false(may_publish(&permissions, "a.x"));
    assert_false(may_publish(&permissions, "a.b.c"));
    assert_true(may_publish(&permissions, "b.secret"));
    assert_false(may_publish(&permissions, "b.secret.c"));
    assert_false(may_publish(&permissions, "c"));
    assert_true(may_publish(&permissions, "b.>"));
    assert_true(may_publish(&permissions, "b.c"));
}

static void test_subscribe_wildcards(void **state)
{
    static const struct security_rule allow[] = {RULE("a.*"), RULE("b.>")};
    static const struct security_rule deny[] = {RULE("b.secret")};
    struct security_permissions permissions = {.subscribe_allow = RULES(allow),
                                               .subscribe_deny = RULES(deny)};
    assert_true(may_subscribe(&permissions, "a.*", NULL));
    assert_false(may_subscribe(&permissions, "a.>", NULL));
    assert_false(may_subscribe(&permissions, ">", NULL));
    assert_false(may_subscribe(&permissions, "*", NULL));
    assert_true(may_subscribe(&permissions, "b.*", NULL));
    assert_false(may_subscribe(&permissions, "b.secret", NULL));
    assert_true(security_permissions_filters(&permissions, SLICE_LITERAL("b.*"), SLICE_NULL));
    assert_false(security_permissions_filters(&permissions, SLICE_LITERAL("a.*"), SLICE_NULL));
    assert_false(security_permissions_deliver(&permissions, SLICE_LITERAL("b.secret"), SLICE_NULL));
    assert_true(security_permissions_deliver(&permissions, SLICE_LITERAL("b.other"), SLICE_NULL));
}

static void test_subscribe_queues(void **state)
{
    static const struct security_rule allow[] = {RULE("a"), QUEUE("a", "v1"), QUEUE("b", "v1.>"),
                                                 RULE("c")};
    static const struct security_rule deny[] = {QUEUE("c", "*.no")};
    struct security_permissions permissions = {.subscribe_allow = RULES(allow),
                                               .subscribe_deny = RULES(deny)};
    assert_true(may_subscribe(&permissions, "a", NULL));
    assert_true(may_subscribe(&permissions, "a", "v1"));
    assert_false(may_subscribe(&permissions, "a", "v2"));
    assert_false(may_subscribe(&permissions, "b", NULL));
    assert_true(may_subscribe(&permissions, "b", "v1.x"));
    assert_false(may_subscribe(&permissions, "b", "v2.x"));
    assert_true(may_subscribe(&permissions, "c", "x.yes"));
    assert_false(may_subscribe(&permissions, "c", "x.no"));
    assert_true(may_subscribe(&permissions, "c", NULL));
}

static void test_without_a_subject(void **state)
{
    static const struct security_rule denied[] = {RULE("x")};
    const struct security_permissions some = {.publish_deny = RULES(denied)};
    const struct slice subject = SLICE_LITERAL("a.b");
    struct arena arena;
    arena_init(&arena, 0);
    const struct security_permissions *made =
        security_permissions_without(NULL, subject, true, &arena);
    assert_false(security_permissions_publish(made, subject));
    assert_true(security_permissions_publish(made, SLICE_LITERAL("x")));
    assert_true(may_subscribe(made, "a.b", NULL));
    made = security_permissions_without(&some, subject, false, &arena);
    assert_false(security_permissions_publish(made, subject));
    assert_false(security_permissions_publish(made, SLICE_LITERAL("x")));
    assert_false(may_subscribe(made, "a.b", NULL));
    assert_true(may_subscribe(made, "a.*", NULL));
    assert_true(security_permissions_filters(made, SLICE_LITERAL("a.*"), SLICE_NULL));
    arena_deinit(&arena);
}

#define TOKEN_COUNT 7

/* Writes the subject whose tokens are the digits of a positive number. Many are invalid. */
static struct slice subject_of(unsigned number, struct arena *arena)
{
    /* The last two have the same hash. */
    static const char *const tokens[TOKEN_COUNT] = {"*", ">", "", "a", "a*", "ab", "bA"};
    struct text text = {0};
    for (const char *dot = ""; number > 0; number = (number - 1) / TOKEN_COUNT, dot = ".")
        text_add_format(&text, "%s%s", dot, tokens[(number - 1) % TOKEN_COUNT]);
    struct slice subject = arena_copy(arena, slice_or_empty(text_slice(&text)));
    text_deinit(&text);
    return subject;
}

static void test_an_index_changes_no_result(void **state)
{
    struct slice subjects[399]; /* all with up to three tokens */
    struct arena arena = {0};
    size_t allowed_count = 0;
    for (unsigned i = 0; i < COUNT_OF(subjects); i++)
        subjects[i] = subject_of(i + 1, &arena);
    for (size_t first = 0; first < COUNT_OF(subjects); first++) {
        struct security_rule items[9] = {0};
        struct security_rules rules = {items, 1 + first % COUNT_OF(items), .is_set = true};
        for (size_t i = 0; i < rules.count; i++)
            items[i].subject = subjects[(first + i * i * 37) % COUNT_OF(subjects)];
        const struct security_permissions plain = {.publish_allow = rules,
                                                   .subscribe_allow = rules};
        security_permissions_index(&rules, &arena);
        assert_non_null(rules.index);
        const struct security_permissions indexed = {.publish_allow = rules,
                                                     .subscribe_allow = rules};
        for (const struct slice *each = subjects; each < subjects + COUNT_OF(subjects); each++) {
            bool is_allowed = security_permissions_publish(&plain, *each);
            allowed_count += is_allowed;
            assert_int_equal(security_permissions_publish(&indexed, *each), is_allowed);
            assert_int_equal(security_permissions_subscribe(&indexed, *each, SLICE_NULL),
                             security_permissions_subscribe(&plain, *each, SLICE_NULL));
        }
    }
    assert_true(allowed_count > 1000);
    arena_deinit(&arena);
}

/* The rule is changed behind the index's back, so a check that tried it would allow the subject. */
static void test_an_index_skips_rules_with_other_prefixes(void **state)
{
    struct security_rule items[] = {RULE("a.>"), RULE("b.>")};
    struct security_permissions permissions = {.publish_allow = RULES(items)};
    struct arena arena = {0};
    security_permissions_index(&permissions.publish_allow, &arena);
    items[0].subject = SLICE_LITERAL(">");
    assert_false(may_publish(&permissions, "c.x"));
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_none),
        cmocka_unit_test(test_publish),
        cmocka_unit_test(test_subscribe_wildcards),
        cmocka_unit_test(test_subscribe_queues),
        cmocka_unit_test(test_without_a_subject),
        cmocka_unit_test(test_an_index_changes_no_result),
        cmocka_unit_test(test_an_index_skips_rules_with_other_prefixes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
