// Tests the settings that are stored and displayed but have no effect.
// SPDX-License-Identifier: Apache-2.0
#include "broker/ignored_config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static enum err change(struct broker_ignored_config **ignored, const char *name, const char *value,
                       enum broker_setting_op op, struct diag *diag)
{
    struct broker_setting_change wanted = {slice_text(name), slice_text(value), op};
    return broker_ignored_config_change(ignored, broker_ignored_config_rules(true), &wanted, diag);
}

static void assert_set(struct broker_ignored_config **ignored, const char *name, const char *value,
                       const char *shown)
{
    struct diag diag = {""};
    if (change(ignored, name, value, BROKER_SETTING_SET, &diag) != ERR_OK)
        fail_msg("%s", diag.text);
    assert_string_equal(broker_ignored_config_value(*ignored, name), shown);
}

static void test_values_are_kept_as_they_were_set(void **state)
{
    struct broker_ignored_config *ignored = NULL;
    (void)state;
    assert_set(&ignored, "preallocate", "TRUE", "true");
    assert_set(&ignored, "file.delete.delay.ms", " 1000", "1000");
    assert_set(&ignored, "file.delete.delay.ms", "2000", "2000");
    assert_set(&ignored, "leader.replication.throttled.replicas", "0:1, 1:1", "0:1,1:1");
    assert_set(&ignored, "follower.replication.throttled.replicas", "", "");
    assert_int_equal(broker_ignored_config_count(ignored), 4);
    assert_null(broker_ignored_config_value(ignored, "segment.index.bytes"));
    struct broker_ignored_config *before = broker_ignored_config_ref(ignored);
    assert_int_equal(change(&ignored, "preallocate", NULL, BROKER_SETTING_DELETE, NULL), ERR_OK);
    assert_null(broker_ignored_config_value(ignored, "preallocate"));
    assert_string_equal(broker_ignored_config_value(before, "preallocate"),
                        "true"); /* the earlier version is unchanged */
    assert_false(broker_ignored_config_equal(before, ignored));
    assert_set(&ignored, "preallocate", "true", "true");
    assert_true(broker_ignored_config_equal(before, ignored));
    broker_ignored_config_unref(before);
    broker_ignored_config_unref(ignored);
}

static void test_lists_grow_and_shrink(void **state)
{
    static const char name[] = "leader.replication.throttled.replicas";
    struct broker_ignored_config *ignored = NULL;
    struct diag diag;
    (void)state;
    assert_int_equal(change(&ignored, name, "0:1,1:1", BROKER_SETTING_APPEND, &diag), ERR_OK);
    assert_int_equal(change(&ignored, name, "1:1,2:1", BROKER_SETTING_APPEND, &diag), ERR_OK);
    assert_string_equal(broker_ignored_config_value(ignored, name), "0:1,1:1,2:1");
    assert_int_equal(change(&ignored, name, "1:1,9:1", BROKER_SETTING_SUBTRACT, &diag), ERR_OK);
    assert_string_equal(broker_ignored_config_value(ignored, name), "0:1,2:1");
    broker_ignored_config_unref(ignored);
}

static void test_what_is_no_value(void **state)
{
    static char large[CONFIG_TEXT_SIZE_MAX + 2];
    struct broker_ignored_config *ignored = NULL;
    struct diag diag;
    (void)state;
    memset(large, 'a', sizeof(large) - 1);
    const char *const wrong[][2] = {
        {"preallocate", "maybe"},
        {"file.delete.delay.ms", "-1"},
        {"segment.index.bytes", "3"},
        {"segment.index.bytes", ""},
        {"leader.replication.throttled.replicas", large},
        {"leader.replication.throttled.replicas", "\xff"},
    };
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        diag.text[0] = 0;
        assert_int_equal(change(&ignored, wrong[i][0], wrong[i][1], BROKER_SETTING_SET, &diag),
                         ERR_INVALID);
        assert_non_null(strstr(diag.text, wrong[i][0]));
    }
    assert_int_equal(change(&ignored, "preallocate", "true", BROKER_SETTING_APPEND, &diag),
                     ERR_INVALID);
    assert_int_equal(change(&ignored, "retention.ms", "1", BROKER_SETTING_SET, &diag),
                     ERR_NOT_FOUND);
    assert_null(ignored);
}

/* DescribeConfigs shows the defaults, so they must be valid values. */
static void test_defaults_are_values(void **state)
{
    (void)state;
    for (int for_topics = 0; for_topics < 2; for_topics++) {
        struct config_rules rules = broker_ignored_config_rules(for_topics);
        for (unsigned i = 0; i < rules.count; i++) {
            struct broker_ignored_config *ignored = NULL;
            struct diag diag = {""};
            const char *usual = broker_ignored_config_default(&rules.rules[i]);
            struct broker_setting_change wanted = {slice_text(rules.rules[i].name),
                                                   slice_text(usual), BROKER_SETTING_SET};
            if (broker_ignored_config_change(&ignored, rules, &wanted, &diag) != ERR_OK)
                fail_msg("%s", diag.text);
            assert_string_equal(broker_ignored_config_value(ignored, rules.rules[i].name), usual);
            broker_ignored_config_unref(ignored);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_are_kept_as_they_were_set),
        cmocka_unit_test(test_lists_grow_and_shrink),
        cmocka_unit_test(test_what_is_no_value),
        cmocka_unit_test(test_defaults_are_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
