// Tests ssl.principal.mapping.rules against the results of Kafka's SslPrincipalMapper.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/security/mapping.h"

static void assert_mapped(const char *rules, const char *name, const char *expected)
{
    struct security_mapping *mapping;
    struct diag diag = {""};
    struct text out;
    text_init(&out);
    if (security_mapping_new(slice_text(rules), &mapping, &diag) != ERR_OK)
        fail_msg("%s: %s", rules, diag.text);
    enum err err = security_mapping_apply(mapping, slice_text(name), &out);
    assert_int_equal(err, expected ? ERR_OK : ERR_NOT_FOUND);
    if (expected)
        assert_string_equal(out.data, expected);
    text_deinit(&out);
    security_mapping_free(mapping);
}

static void test_rules(void **state)
{
    static const char duke[] = "CN=Duke,OU=ServiceUsers,O=Org,C=US";
    static const char rules[] = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,"
                                "RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,"
                                "RULE:^cn=(.*?),ou=(.*?),dc=(.*?),dc=(.*?)$/$1@$2/U,"
                                "RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U, DEFAULT";
    assert_mapped(rules, duke, "Duke");
    assert_mapped(rules, "CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme");
    assert_mapped(rules, "cn=duke,ou=sme,dc=mycp,dc=com", "DUKE@SME");
    assert_mapped(rules, "OU=JavaSoft,CN=duke.x,O=Sun", "DUKE.X");
    assert_mapped(rules, "OU=JavaSoft,O=Sun", "OU=JavaSoft,O=Sun");
    assert_mapped("RULE:^CN=(.*)$/$1/U", "CN=Müller größe ÿя", "MÜLLER GRÖSSE ŸЯ");
    assert_mapped("RULE:^CN=(.*)$/$1/L", "CN=ΝΙΚΟΣ.ΠΑΠΑΣ", "νικοσ.παπας"); /* as in Java */
    assert_mapped("RULE:^CN=(.*)$/$1/L", "CN=Özil ΣΟΦΟΣ 日本\xff", "özil σοφος 日本\xff");
    assert_mapped("", duke, duke);
    assert_mapped("DEFAULT", duke, duke);
    assert_mapped("RULE:^CN=(.*),O.*$/$1/", "CN=a,O=b,O=c", "a,O=b");
    assert_mapped("RULE:^CN=(.*?),O.*$/$1/", "CN=a,O=b,O=c", "a");
    assert_mapped("RULE:CN=([^,]+)/x\\/$1\\$2/", "CN=a", "x/a$2");
    assert_mapped("RULE:CN=(a)|(b)/$2-$1-$3/", "CN=a", "-a-$3");
    assert_mapped("RULE:CN=a/b/", "CN=a,O=b", NULL); /* the whole name must match */
}

static void test_what_is_no_rule(void **state)
{
    static const char *const wrong[] = {"default",
                                        "RULE:a",
                                        "RULE:a/b",
                                        "RULE:(/b/",
                                        "DEFAULT x",
                                        "RULE:a/b/L/",
                                        "RULE:a/b/ RULE:a/b/",
                                        "DEFAULT,x"};
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        struct security_mapping *mapping;
        struct diag diag = {""};
        assert_int_equal(security_mapping_new(slice_text(wrong[i]), &mapping, &diag), ERR_INVALID);
        assert_true(diag.text[0]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rules),
        cmocka_unit_test(test_what_is_no_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
