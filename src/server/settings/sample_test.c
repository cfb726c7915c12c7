// Tests that the sample configuration in etc/ is right and says the defaults.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include "lib/conf/conf_file.h"
#include "lib/os/os.h"
#include "server/settings/settings.h"

#include <cmocka.h>

static void test_the_sample_says_the_defaults(void **state)
{
    struct conf_file file = {.os = os_posix()};
    struct conf_source source = conf_file_source(&file);
    const char *const arguments[] = {"leatd", "--check", SAMPLE};
    struct server_settings_input nothing = {.argument_count = 1, .arguments = arguments};
    struct server_settings_input sample = {
        .argument_count = 3,
        .arguments = arguments,
        .source = &source,
    };
    struct server_settings defaults;
    struct server_settings settings;
    struct diag diag = {0};
    assert_int_equal(server_settings_load(&defaults, &nothing, &diag), ERR_OK);
    if (server_settings_load(&settings, &sample, &diag) != ERR_OK)
        fail_msg("%s", diag.text);
    assert_int_equal(settings.act, SERVER_ACT_CHECK);
    assert_string_equal(settings.data, "/var/lib/leat");
    assert_int_equal(settings.core_count, defaults.core_count);
    assert_int_equal(settings.memory_bytes, defaults.memory_bytes);
    assert_int_equal(settings.scrub_bytes_per_second, defaults.scrub_bytes_per_second);
    assert_int_equal(settings.kafka_listener_count, 1);
    assert_true(server_address_equal(&settings.kafka_listeners[0].address,
                                     &defaults.kafka_listeners[0].address));
#define SETTING(kind, field, name, value, min, max, dynamic, doc)                                  \
    assert_memory_equal(&settings.broker.field, &defaults.broker.field,                            \
                        sizeof(SETTING_TYPE_##kind));
#include "broker/settings.def"
#undef SETTING
    server_settings_deinit(&settings);
    server_settings_deinit(&defaults);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_sample_says_the_defaults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
