// Tests principals: copied names, reference counting and invalid names.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/security/principal.h"

static void released(void *owner)
{
    ++*(int *)owner;
}

static void test_life(void **state)
{
    int releases = 0;
    char name[] = "alice";
    struct security_permissions permissions = {.response_ttl_ms = 1};
    const struct security_principal *alice =
        security_principal_new(&(struct security_principal_options){.login = SECURITY_LOGIN_SCRAM,
                                                                    .name = slice_text(name),
                                                                    .permissions = &permissions,
                                                                    .expires_ms = 7,
                                                                    .take_owner = &releases,
                                                                    .release = released});
    memset(name, 'x', sizeof(name) - 1);
    assert_true(slice_equal_text(alice->name, "alice"));
    assert_true(slice_equal_text(alice->account, "$G"));
    assert_int_equal(alice->limits.subscriptions_max, -1);
    assert_int_equal(alice->expires_ms, 7);
    assert_ptr_equal(security_principal_ref(alice), alice);
    security_principal_unref(alice);
    assert_int_equal(releases, 0);
    security_principal_unref(alice);
    assert_int_equal(releases, 1);
    security_principal_unref(NULL);
}

static void test_anonymous_is_static(void **state)
{
    const struct security_principal *nobody = &security_principal_anonymous;
    assert_ptr_equal(security_principal_ref(nobody), nobody);
    security_principal_unref(nobody);
    security_principal_unref(nobody);
    assert_true(slice_equal_text(nobody->name, "ANONYMOUS"));
}

static void test_same(void **state)
{
    struct security_limits limits = {.subscriptions_max = 0, .payload_size_max = 16};
    struct security_principal_options options = {.name = SLICE_LITERAL("bob"), .limits = &limits};
    const struct security_principal *bob = security_principal_new(&options);
    options.login = SECURITY_LOGIN_PASSWORD;
    const struct security_principal *again = security_principal_new(&options);
    options.account = SLICE_LITERAL("other");
    const struct security_principal *other = security_principal_new(&options);
    assert_int_equal(bob->limits.subscriptions_max, 0);
    assert_int_equal(bob->limits.payload_size_max, 16);
    assert_true(security_principal_is_same(bob, again));
    assert_false(security_principal_is_same(bob, other));
    assert_false(security_principal_is_same(bob, &security_principal_anonymous));
    security_principal_unref(bob);
    security_principal_unref(again);
    security_principal_unref(other);
}

static void test_names(void **state)
{
    char longest[SECURITY_NAME_SIZE_MAX + 1];
    memset(longest, 'n', sizeof(longest));
    assert_true(security_principal_name_is_valid(SLICE_LITERAL("CN=alice,O=Leat")));
    assert_true(security_principal_name_is_valid(SLICE_LITERAL("J\xc3\xbcrgen *")));
    assert_true(security_principal_name_is_valid(slice_make(longest, sizeof(longest) - 1)));
    assert_false(security_principal_name_is_valid(slice_make(longest, sizeof(longest))));
    assert_false(security_principal_name_is_valid(SLICE_LITERAL("")));
    assert_false(security_principal_name_is_valid(SLICE_LITERAL("*")));
    assert_false(security_principal_name_is_valid(SLICE_LITERAL("ANONYMOUS")));
    assert_false(security_principal_name_is_valid(SLICE_LITERAL("a\nb")));
    assert_false(security_principal_name_is_valid(SLICE_LITERAL("a\0b")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_life),
        cmocka_unit_test(test_anonymous_is_static),
        cmocka_unit_test(test_same),
        cmocka_unit_test(test_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
