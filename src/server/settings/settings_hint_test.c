// Tests of the words for keys that are not taken.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_hint.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct conf_pair named(const char *key)
{
    return (struct conf_pair){.key = slice_text(key),
                              .place = {.file = "f", .line = 2, .column = 3}};
}

static void test_the_top_level(void **state)
{
    (void)state;
    static const char *const expected[][2] = {
        {"memroy", "f:2:3: unknown field 'memroy', did you mean 'memory'?"},
        {"max_paylod", "f:2:3: unknown field 'max_paylod', did you mean 'max_payload'?"},
        {"num.partitions", "f:2:3: unknown field 'num.partitions': Kafka's settings belong in a "
                           "separate block, kafka { num.partitions: ... }"},
        {"kafka.listen", "f:2:3: unknown field 'kafka.listen': Kafka's settings belong in a "
                         "separate block, kafka { listen: ... }"},
        {"num.io.threads", "f:2:3: unknown field 'num.io.threads': Kafka's settings belong in a "
                           "separate block, kafka { num.io.threads: ... }"},
        {"colour", "f:2:3: unknown field 'colour'"},
    };
    for (size_t i = 0; i < COUNT_OF(expected); i++) {
        struct diag diag = {""};
        struct conf_pair pair = named(expected[i][0]);
        assert_int_equal(server_settings_hint_top(&pair, &diag), ERR_INVALID);
        assert_string_equal(diag.text, expected[i][1]);
    }
}

static void test_the_block_kafka(void **state)
{
    (void)state;
    static const char *const expected[][2] = {
        {"num_partitions", "f:2:3: unknown field 'num_partitions' in kafka, did you mean "
                           "'num.partitions'?"},
        {"memory", "f:2:3: unknown field 'memory' in kafka: it belongs outside the block kafka"},
        {"colour", "f:2:3: unknown field 'colour' in kafka"},
    };
    for (size_t i = 0; i < COUNT_OF(expected); i++) {
        struct diag diag = {""};
        struct conf_pair pair = named(expected[i][0]);
        assert_int_equal(server_settings_hint_kafka(&pair, &diag), ERR_INVALID);
        assert_string_equal(diag.text, expected[i][1]);
    }
}

static void test_a_topic(void **state)
{
    (void)state;
    struct slice known[] = {SLICE_LITERAL("partitions"), SLICE_LITERAL("retention.ms")};
    struct diag diag = {""};
    struct conf_pair pair = named("partitons");
    struct slice topic = SLICE_LITERAL("orders");
    assert_int_equal(server_settings_hint_topic(&pair, topic, known, 2, &diag), ERR_INVALID);
    assert_string_equal(diag.text, "f:2:3: unknown field 'partitons' in topic 'orders', did you "
                                   "mean 'partitions'?");
    pair = named("colour");
    assert_int_equal(server_settings_hint_topic(&pair, topic, known, 2, &diag), ERR_INVALID);
    assert_string_equal(diag.text, "f:2:3: unknown field 'colour' in topic 'orders'");
}

/* Names from the file may be as long as the file. */
static void test_long_names(void **state)
{
    (void)state;
    static char long_name[5000];
    memset(long_name, 'a', sizeof(long_name) - 1);
    struct conf_pair pair = named(long_name);
    struct diag diag = {""};
    struct slice topic = slice_text(long_name);
    assert_int_equal(server_settings_hint_top(&pair, &diag), ERR_INVALID);
    assert_int_equal(strlen(diag.text), strlen("f:2:3: unknown field ''") + 64);
    assert_int_equal(server_settings_hint_kafka(&pair, &diag), ERR_INVALID);
    assert_int_equal(server_settings_hint_topic(&pair, topic, &topic, 1, &diag), ERR_INVALID);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_top_level),
        cmocka_unit_test(test_the_block_kafka),
        cmocka_unit_test(test_a_topic),
        cmocka_unit_test(test_long_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
