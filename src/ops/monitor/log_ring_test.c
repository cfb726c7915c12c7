// Tests the ring of recent warnings and errors.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ops/monitor/log_ring.h"

static void the_newest_lines_are_kept(void **state)
{
    static struct monitor_log_ring recent;
    struct monitor_log_ring_entry entry;
    uint8_t memory[MONITOR_LOG_RING_SIZE_MAX];
    char line[1000];
    assert_false(monitor_log_ring_get(&recent, 0, memory, &entry));
    monitor_log_ring_add(&recent, SLICE_LITERAL("2026-01-02T03:04:05.678Z INFO store: opened\n"));
    assert_false(monitor_log_ring_get(&recent, 0, memory, &entry));
    for (int i = 0; i <= MONITOR_LOG_RING_LINES; i++) {
        (void)snprintf(line, sizeof(line), "2026-01-02T03:04:05.678Z WARN store: line n=%d\n", i);
        monitor_log_ring_add(&recent, slice_text(line));
    }
    assert_true(monitor_log_ring_get(&recent, 0, memory, &entry));
    assert_true(slice_equal_text(entry.time, "2026-01-02T03:04:05.678Z"));
    assert_true(slice_equal_text(entry.level, "WARN"));
    assert_true(slice_equal_text(entry.room, "store"));
    assert_true(slice_equal_text(entry.text, "line n=128"));
    assert_true(monitor_log_ring_get(&recent, MONITOR_LOG_RING_LINES - 1, memory, &entry));
    assert_true(slice_equal_text(entry.text, "line n=1"));
    assert_false(monitor_log_ring_get(&recent, MONITOR_LOG_RING_LINES, memory, &entry));
    memset(line, 'x', sizeof(line) - 1);
    memcpy(line, "2026-01-02T03:04:05.678Z ERROR broker: ", 39);
    line[sizeof(line) - 1] = 0;
    monitor_log_ring_add(&recent, slice_text(line));
    assert_true(monitor_log_ring_get(&recent, 0, memory, &entry));
    assert_int_equal(entry.text.size, MONITOR_LOG_RING_SIZE_MAX - 39);
    assert_memory_equal(entry.text.data + entry.text.size - 4, "x...", 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_newest_lines_are_kept)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
