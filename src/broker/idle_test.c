// Tests the settings that are stored and displayed but have no effect.
// SPDX-License-Identifier: Apache-2.0
#include "broker/idle.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static enum err change(struct broker_idle **idle, const char *name, const char *value,
                       enum broker_setting_op op, struct diag *diag)
{
    struct broker_setting_change wanted = {slice_text(name), slice_text(value), op};
    return broker_idle_change(idle, broker_idle_rules(true), &wanted, diag);
}

static void assert_set(struct broker_idle **idle, const char *name, const char *value,
                       const char *shown)
{
    struct diag diag = {""};
    if (change(idle, name, value, BROKER_SETTING_SET, &diag) != ERR_OK)
        fail_msg("%s", diag.text);
    assert_string_equal(broker_idle_value(*idle, name), shown);
}

static void test_values_are_kept_as_they_were_set(void **state)
{
    struct broker_idle *idle = NULL;
    (void)state;
    assert_set(&idle, "preallocate", "TRUE", "true");
    assert_set(&idle, "file.delete.delay.ms", " 1000", "1000");
    assert_set(&idle, "file.delete.delay.ms", "2000", "2000");
    assert_set(&idle, "leader.replication.throttled.replicas", "0:1, 1:1", "0:1,1:1");
    assert_set(&idle, "follower.replication.throttled.replicas", "", "");
    assert_int_equal(broker_idle_count(idle), 4);
    assert_null(broker_idle_value(idle, "segment.index.bytes"));
    struct broker_idle *before = broker_idle_ref(idle);
    assert_int_equal(change(&idle, "preallocate", NULL, BROKER_SETTING_DELETE, NULL), ERR_OK);
    assert_null(broker_idle_value(idle, "preallocate"));
    assert_string_equal(broker_idle_value(before, "preallocate"),
                        "true"); /* the earlier version is unchanged */
    assert_false(broker_idle_equal(before, idle));
    assert_set(&idle, "preallocate", "true", "true");
    assert_true(broker_idle_equal(before, idle));
    broker_idle_unref(before);
    broker_idle_unref(idle);
}

static void test_lists_grow_and_shrink(void **state)
{
    static const char name[] = "leader.replication.throttled.replicas";
    struct broker_idle *idle = NULL;
    struct diag diag;
    (void)state;
    assert_int_equal(change(&idle, name, "0:1,1:1", BROKER_SETTING_APPEND, &diag), ERR_OK);
    assert_int_equal(change(&idle, name, "1:1,2:1", BROKER_SETTING_APPEND, &diag), ERR_OK);
    assert_string_equal(broker_idle_value(idle, name), "0:1,1:1,2:1");
    assert_int_equal(change(&idle, name, "1:1,9:1", BROKER_SETTING_SUBTRACT, &diag), ERR_OK);
    assert_string_equal(broker_idle_value(idle, name), "0:1,2:1");
    broker_idle_unref(idle);
}

static void test_what_is_no_value(void **state)
{
    static char large[CONFIG_TEXT_SIZE_MAX + 2];
    struct broker_idle *idle = NULL;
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
        assert_int_equal(change(&idle, wrong[i][0], wrong[i][1], BROKER_SETTING_SET, &diag),
                         ERR_INVALID);
        assert_non_null(strstr(diag.text, wrong[i][0]));
    }
    assert_int_equal(change(&idle, "preallocate", "true", BROKER_SETTING_APPEND, &diag),
                     ERR_INVALID);
    assert_int_equal(change(&idle, "retention.ms", "1", BROKER_SETTING_SET, &diag), ERR_NOT_FOUND);
    assert_null(idle);
}

/* DescribeConfigs shows the defaults, so they must be valid values. */
static void test_defaults_are_values(void **state)
{
    (void)state;
    for (int for_topics = 0; for_topics < 2; for_topics++) {
        struct config_rules rules = broker_idle_rules(for_topics);
        for (unsigned i = 0; i < rules.count; i++) {
            struct broker_idle *idle = NULL;
            struct diag diag = {""};
            const char *usual = broker_idle_default(&rules.rules[i]);
            struct broker_setting_change wanted = {slice_text(rules.rules[i].name),
                                                   slice_text(usual), BROKER_SETTING_SET};
            if (broker_idle_change(&idle, rules, &wanted, &diag) != ERR_OK)
                fail_msg("%s", diag.text);
            assert_string_equal(broker_idle_value(idle, rules.rules[i].name), usual);
            broker_idle_unref(idle);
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
