// Tests of the rules for Kerberos names, with examples from Kafka's documentation.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/security/kerberos_rules.h"

/* expected is NULL if the principal maps to no user. */
static void assert_name(const char *rules, const char *principal, const char *expected)
{
    struct text name;
    struct diag diag = {""};
    text_init(&name);
    assert_int_equal(security_kerberos_rules_check(slice_text(rules), &diag), ERR_OK);
    enum err err = security_kerberos_rules_apply(slice_text(rules), SLICE_LITERAL("REALM.COM"),
                                                 slice_text(principal), &name, &diag);
    assert_int_equal(err, expected ? ERR_OK : ERR_NOT_FOUND);
    if (expected)
        assert_string_equal(name.data, expected);
    else
        assert_true(diag.text[0]);
    text_deinit(&name);
}

static void test_default(void **state)
{
    assert_name("", "alice@REALM.COM", "alice");
    assert_name("DEFAULT", "kafka/host.example.org@REALM.COM", "kafka");
    assert_name("DEFAULT", "alice@OTHER.COM", NULL);
    assert_name("DEFAULT/L", "Alice@REALM.COM", "alice");
    assert_name("", "alice", NULL);
    assert_name("", "a/b/c@REALM.COM", NULL);
    assert_name("", "a@b@REALM.COM", NULL);
    assert_name("", "a\\/b@REALM.COM", NULL);
    assert_name("", "@REALM.COM@REALM.COM", NULL);
}

static void test_rules(void **state)
{
    static const char rules[] = "RULE:[1:$1@$0](.*@MYDOMAIN.COM)s/@.*//, "
                                "RULE:[2:$1](johndoe)s/^.*$/guest/,RULE:[2:$1;$2](^.*;admin$)s/;"
                                "admin$//,RULE:[2:$2](root),DEFAULT";
    assert_name(rules, "user@MYDOMAIN.COM", "user");
    assert_name(rules, "johndoe/x@ANY.COM", "guest");
    assert_name(rules, "joe/admin@FOO.COM", "joe");
    assert_name(rules, "joe/root@FOO.COM", "root");
    assert_name(rules, "joe/x@REALM.COM", "joe");
    assert_name(rules, "joe/x@FOO.COM", NULL);
    assert_name("RULE:[1:$1]/U", "joe@FOO.COM", "JOE");
    assert_name("RULE:[1:$1@$0]", "joe@FOO.COM", NULL); /* the name would contain an @ */
    assert_name("RULE:[1:$1]s/(.)-(.)/$2\\$$1/", "a-b-c@X", "b$a-c");
}

/* The g flag behaves like Java's replaceAll. */
static void test_repeated(void **state)
{
    assert_name("RULE:[1:$1]s/a/xy/g", "banana@X", "bxynxynxy");
    assert_name("RULE:[1:$1]s/a/xy/", "banana@X", "bxynana");
    assert_name("RULE:[1:$1]s/x*/-/g", "axb@X", "-a--b-");
    assert_name("RULE:[1:$1]s/^a/x/g/L", "aaB@X", "xab");
    assert_name("RULE:[1:$1]s/[^a]//g", "banana@X", "aaa");
}

static void test_wrong_rules(void **state)
{
    static const char *const wrong[] = {
        "default",
        "RULE:",
        "RULE:[3:$1]",
        "RULE:[1:$2]",
        "RULE:[1:$]",
        "RULE:[1:$1](a",
        "RULE:[1:$1](a()",
        "RULE:[1:$1]s/a/b",
        "RULE:[1:$1]/X",
        "RULE:[1:$1]s/(//",
        "RULE:[1:$1]s/a|^b//g",
        "DEFAULT DEFAULT",
    };
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        struct diag diag = {""};
        assert_int_equal(security_kerberos_rules_check(slice_text(wrong[i]), &diag), ERR_INVALID);
        assert_true(diag.text[0]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_default),
        cmocka_unit_test(test_rules),
        cmocka_unit_test(test_repeated),
        cmocka_unit_test(test_wrong_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
