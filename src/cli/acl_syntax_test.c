// Tests of the command-line syntax of ACLs.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cli/acl_syntax.h"

static void test_operations(void **state)
{
    (void)state;
    struct diag diag;
    uint32_t found;
    assert_int_equal(cli_acl_syntax_operations(slice_text("read,write"), &found, &diag), ERR_OK);
    assert_int_equal(found, 1U << SECURITY_ACL_READ | 1U << SECURITY_ACL_WRITE);
    static const char *const spellings[] = {"describe-configs", "DescribeConfigs",
                                            "DESCRIBE_CONFIGS", "describeconfigs"};
    for (size_t i = 0; i < COUNT_OF(spellings); i++) {
        assert_int_equal(cli_acl_syntax_operations(slice_text(spellings[i]), &found, &diag),
                         ERR_OK);
        assert_int_equal(found, 1U << SECURITY_ACL_DESCRIBE_CONFIGS);
    }
    assert_int_equal(cli_acl_syntax_operations(slice_text("Any"), &found, &diag), ERR_OK);
    assert_int_equal(found, UINT32_MAX);
    static const char *const wrong[] = {"", "read,", "rea", "reads", "-", "read write"};
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_int_equal(cli_acl_syntax_operations(slice_text(wrong[i]), &found, &diag),
                         ERR_INVALID);
    for (unsigned i = SECURITY_ACL_ALL; i < SECURITY_ACL_OPERATION_END; i++) {
        const char *name = cli_acl_syntax_operation((enum security_acl_operation)i);
        assert_int_equal(cli_acl_syntax_operations(slice_text(name), &found, &diag), ERR_OK);
        assert_int_equal(found, 1U << i);
    }
    assert_string_equal(cli_acl_syntax_operation((enum security_acl_operation)99), "?");
}

static void check(const char *text, enum security_acl_resource resource, const char *name)
{
    struct diag diag;
    struct security_acl acl = {0};
    assert_int_equal(cli_acl_syntax_resource(slice_text(text), false, &acl, &diag), ERR_OK);
    assert_int_equal(acl.resource, resource);
    assert_int_equal(acl.pattern, SECURITY_ACL_LITERAL);
    assert_true(slice_equal_text(acl.name, name));
}

static void test_resources(void **state)
{
    (void)state;
    struct diag diag;
    struct security_acl acl = {0};
    check("orders", SECURITY_ACL_TOPIC, "orders");
    check("*", SECURITY_ACL_TOPIC, "*");
    check("topic:orders", SECURITY_ACL_TOPIC, "orders");
    check("Group:a:b*", SECURITY_ACL_GROUP, "a:b*");
    check("txn:", SECURITY_ACL_TRANSACTIONAL_ID, "");
    check("cluster:", SECURITY_ACL_CLUSTER, SECURITY_ACL_CLUSTER_NAME);
    assert_int_equal(cli_acl_syntax_resource(slice_text("a"), true, &acl, &diag), ERR_OK);
    assert_int_equal(acl.pattern, SECURITY_ACL_PREFIXED);
    assert_int_equal(cli_acl_syntax_resource(slice_text("groups:a"), false, &acl, &diag),
                     ERR_INVALID);
    assert_string_equal(diag.text, "unknown resource type 'groups'");
    assert_int_equal(cli_acl_syntax_resource(slice_text("orders*"), false, &acl, &diag),
                     ERR_INVALID);
    assert_non_null(strstr(diag.text, "--prefix"));
}

static void test_what_kafka_never_asks(void **state)
{
    (void)state;
    struct diag diag;
    assert_int_equal(cli_acl_syntax_check(SECURITY_ACL_GROUP, SECURITY_ACL_READ, &diag), ERR_OK);
    assert_int_equal(cli_acl_syntax_check(SECURITY_ACL_GROUP, SECURITY_ACL_ALL, &diag), ERR_OK);
    assert_int_equal(cli_acl_syntax_check(SECURITY_ACL_USER, SECURITY_ACL_READ, &diag),
                     ERR_INVALID);
    assert_string_equal(diag.text, "a user has no operation read, only all, create-tokens, "
                                   "describe-tokens");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_operations),
        cmocka_unit_test(test_resources),
        cmocka_unit_test(test_what_kafka_never_asks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
