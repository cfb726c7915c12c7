// Tests the comparison of distinguished names.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/security/certificate.h"

static bool is_same(const char *a, const char *b)
{
    bool there = security_certificate_is_same(slice_text(a), slice_text(b));
    assert_int_equal(security_certificate_is_same(slice_text(b), slice_text(a)), there);
    return there;
}

static void test_order_does_not_count(void **state)
{
    assert_true(is_same("CN=alice,OU=Dev,O=Leat,C=SE", "C=SE, O=Leat, OU=Dev, CN=alice"));
    assert_true(is_same("cn=alice", "CN=alice"));
    assert_true(is_same("CN=a\\,b,O=x", "O=x,CN=a\\,b"));
    assert_true(is_same("DC=a,DC=b,DC=a", "DC=a,DC=a,DC=b"));
}

static void test_spelling_does_not_count(void **state)
{
    assert_true(is_same("CN = app, O = Shop\\, Inc.", "CN=app,O=Shop\\2c Inc."));
    assert_true(is_same("CN=gr\\C3\\B6", "CN=gr\xc3\xb6"));
    assert_true(is_same("CN=a,O=users+DC=dev", "CN=a,DC=dev + O=users"));
    assert_true(is_same("CN=a\\\\ ,O=x", "CN=a\\5c,O=x"));
    assert_false(is_same("CN=a\\ ", "CN=a"));
    assert_false(is_same("CN=a\\+O=x", "CN=a+O=x"));
    assert_false(is_same("CN=a\\00b", "CN=a"));
    assert_false(is_same("OU=a+OU=a", "OU=a+OU=b"));
    assert_true(security_certificate_is_equal(slice_text("DC=a, DC=b"), slice_text("DC=a,DC=b")));
    assert_false(security_certificate_is_equal(slice_text("DC=b,DC=a"), slice_text("DC=a,DC=b")));
}

/* CVE-2026-33248 was a comparison that wrongly accepted one of these. */
static void test_everything_else_counts(void **state)
{
    assert_false(is_same("CN=alice", "CN=Alice"));
    assert_false(is_same("CN=alice,O=Leat", "CN=alice"));
    assert_false(is_same("DC=a,DC=b,DC=a", "DC=a,DC=b,DC=b"));
    assert_false(is_same("CN=alice,O=Leat", "CN=alice+O=Leat"));
    assert_false(is_same("CN=a,O=x", "CN=a\\,O=x"));
    assert_false(is_same("O=x,CN=a\\", "O=x"));
    assert_false(is_same("", ""));
    assert_false(is_same("alice", "alice"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_order_does_not_count),
        cmocka_unit_test(test_spelling_does_not_count),
        cmocka_unit_test(test_everything_else_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
