// Tests when compaction runs, which log it chooses, and how fast it uses the disk.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "store/compact_fixture.h"

static void the_ratio_and_the_greatest_lag_decide_when(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct found found[100];
    f->config.compact_ratio = 1.0;
    f->config.compact_lag_max_ms = 2000000;
    for (int i = 0; i < 30; i++)
        put(f, 1, i);
    clean(f);
    assert_int_equal(read_all(f, 0, found, COUNT_OF(found)), 30);
    turns(f, 1500 * SECOND_NS);
    clean(f);
    assert_true(read_all(f, 0, found, COUNT_OF(found)) < 10);
    log_fixture_free(f);
}

static void a_log_that_fails_does_not_hold_up_others(void **state)
{
    struct log_fixture *f = compact_fixture();
    log_fixture_close(f);
    f->log_count = 2;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < 60; i++)
        log_fixture_put(f, i % 2, &(struct log_fixture_batch){.count = 1, .size = 3000});
    char path[LOG_PATH_SIZE];
    segment_path(f->logs[0], 0, ".cleaned", path);
    struct os_fake_fault fault = {.kind = OS_FAKE_WRITE, .path_part = path, .error = EIO};
    os_fake_fault_add(f->fake, &fault);
    for (unsigned i = 0; i < 60; i++)
        turns(f, SECOND_NS / 4);
    assert_int_equal(f->logs[0]->compaction.clean_end, 0);
    assert_true(f->logs[1]->compaction.clean_end > 0);
    log_fixture_free(f);
}

static void a_busy_log_does_not_hold_up_others(void **state)
{
    struct log_fixture *f = compact_fixture();
    log_fixture_close(f);
    f->log_count = 2;
    f->options.compaction.keys_bytes_max = 24 * 20; /* 16 keys */
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *busy = f->logs[0], *quiet = f->logs[1];
    f->logs[0] = quiet; /* for put() and clean() */
    for (unsigned key = 0; key < 60; key++)
        put(f, key, 0);
    for (unsigned i = 0; i < 4; i++)
        clean(f);
    int64_t clean_end = quiet->compaction.clean_end;
    for (unsigned key = 0; key < 20; key++)
        put(f, key, 1);
    checkpoint(f);
    f->logs[0] = busy;
    for (unsigned i = 0; i < 60 && quiet->compaction.clean_end == clean_end; i++) {
        for (unsigned key = 0; key < 40; key++)
            put(f, key, 0);
        checkpoint(f);
        turns(f, SECOND_NS / 4);
    }
    assert_true(quiet->compaction.clean_end > clean_end);
    log_fixture_free(f);
}

static void the_disk_is_used_no_more_than_allowed(void **state)
{
    struct log_fixture *f = compact_fixture();
    f->options.compaction.bytes_per_s = 10000;
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (int i = 0; i < 30; i++)
        put(f, 1, i);
    uint64_t size = store_log_size(f->logs[0]);
    checkpoint(f);
    turns(f, SECOND_NS);
    unsigned seconds = 0;
    for (; f->logs[0]->compaction.run; seconds++)
        turns(f, SECOND_NS);
    assert_true(f->logs[0]->compaction.clean_end > 0);
    assert_in_range(seconds, size / 10000, size / 10000 * 3);
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_ratio_and_the_greatest_lag_decide_when),
        cmocka_unit_test(a_log_that_fails_does_not_hold_up_others),
        cmocka_unit_test(a_busy_log_does_not_hold_up_others),
        cmocka_unit_test(the_disk_is_used_no_more_than_allowed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
