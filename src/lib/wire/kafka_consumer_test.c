// Tests the parsing of assignments and subscriptions, including malformed input.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_consumer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "lib/base/text.h"

static void take(void *arg, struct slice topic, int32_t partition)
{
    text_add_format(arg, "%.*s/%d ", (int)topic.size, (const char *)topic.data, partition);
}

static void test_assignments(void **state)
{
    (void)state;
    struct text out;
    text_init(&out);
    struct slice bytes = SLICE_LITERAL("\0\1\0\0\0\1\0\2ab\0\0\0\2\0\0\0\0\0\0\0\7\0\0\0\0");
    assert_true(wire_kafka_consumer_assignment(bytes, take, &out));
    assert_string_equal(out.data, "ab/0 ab/7 ");
    text_clear(&out);
    for (size_t size = 0; size < bytes.size - 4; size++)
        (void)wire_kafka_consumer_assignment(slice_make(bytes.data, size), take, &out);
    text_clear(&out);
    /* The count exceeds the remaining bytes. */
    (void)wire_kafka_consumer_assignment(SLICE_LITERAL("\0\1\x7f\xff\xff\xff\0\1a"), take, &out);
    (void)wire_kafka_consumer_subscription(SLICE_LITERAL("\0\1\x7f\xff\xff\xff\0\1a"), take, &out);
    text_clear(&out);
    assert_true(
        wire_kafka_consumer_subscription(SLICE_LITERAL("\0\1\0\0\0\2\0\1a\0\2bc\0\0"), take, &out));
    assert_string_equal(out.data, "a/-1 bc/-1 ");
    text_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_assignments)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
