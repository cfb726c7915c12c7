// Tests that a stream's entry keeps unknown members, and that unusable values are refused.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/entry.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NAMES  "\"account\":\"A\",\"name\":\"S\",\"topic\":\"__stream.A.S\""
#define CONFIG "\"config\":{\"name\":\"S\",\"subjects\":[\"s.>\"],\"num_replicas\":3}"

static void a_rewrite_keeps_unknown_members(void **state)
{
    const struct jetstream_entry *entry = NULL, *again = NULL;
    struct text text = {0};
    assert_int_equal(jetstream_entry_parse(SLICE_LITERAL("{\"later\":{\"a\":[1]},\"state\":"
                                                         "\"creating\",\"desired\":[3,1,2]," NAMES
                                                         "," CONFIG "}"),
                                           &entry),
                     ERR_OK);
    struct jetstream_entry changed = *entry;
    changed.state = JETSTREAM_ENTRY_READY;
    changed.topic_id.bytes[3] = 7;
    changed.desired.count = 0;
    jetstream_entry_write(&changed, &text);
    assert_non_null(strstr(text.data, ",\"later\":{\"a\":[1]}}"));
    assert_int_equal(jetstream_entry_parse(text_slice(&text), &again), ERR_OK);
    assert_int_equal(again->state, JETSTREAM_ENTRY_READY);
    assert_int_equal(again->desired.count, 0);
    assert_true(uuid_equal(&again->topic_id, &changed.topic_id));
    assert_true(slice_equal_text(again->config->subjects[0], "s.>"));
    jetstream_entry_unref(again);
    jetstream_entry_unref(entry);
    text_deinit(&text);
}

static void unusable_values_are_refused(void **state)
{
    static const char *const damaged[] = {
        "",
        "{\"state\":\"deleting\"," NAMES "," CONFIG "}",
        "{\"state\":\"creating\"," NAMES "," CONFIG "}",
        "{\"state\":\"other\",\"desired\":[1]," NAMES "," CONFIG "}",
        "{\"state\":\"creating\",\"desired\":[1,2,3,4,5,6]," NAMES "," CONFIG "}",
        "{\"state\":\"creating\",\"desired\":[1]," NAMES ",\"config\":{\"name\":\"T\"}}",
    };
    const struct jetstream_entry *entry = NULL;
    for (size_t i = 0; i < COUNT_OF(damaged); i++)
        assert_int_equal(jetstream_entry_parse(slice_text(damaged[i]), &entry), ERR_CORRUPT);
    assert_int_equal(jetstream_entry_parse(SLICE_LITERAL("{\"format\":2}"), &entry),
                     ERR_UNSUPPORTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rewrite_keeps_unknown_members),
        cmocka_unit_test(unusable_values_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
