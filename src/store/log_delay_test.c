// The batches of a log with async are acknowledged at once, and share a sync after a short delay.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "store/log/log.h"
#include "store/log/store_sync.h"
#include "store/log_fixture.h"

enum { DELAYED, OTHER };

static const struct log_fixture_batch message = {.count = 1, .size = 100, .seed = 1};

/* The first batch opens the log's files, which is not delayed. */
static struct log_fixture *open_async(int64_t flush_messages, int64_t flush_ms)
{
    struct log_fixture *f = log_fixture_new(2);
    f->config.async = true;
    f->config.flush_messages = flush_messages;
    f->config.flush_ms = flush_ms;
    f->config.segment_size_bytes = 1 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log_fixture_put(f, DELAYED, &message);
    os_fake_advance(f->fake, LOG_DELAY_MS_MAX * NS_PER_MS);
    log_fixture_turns(f, 50);
    assert_int_equal(f->logs[DELAYED]->committed, 1);
    return f;
}

static int64_t committed_after(struct log_fixture *f, uint64_t ms)
{
    os_fake_advance(f->fake, ms * NS_PER_MS);
    log_fixture_turns(f, 20);
    return f->logs[DELAYED]->committed;
}

static void assert_survivors(struct log_fixture *f, int64_t count)
{
    log_fixture_close(f);
    os_fake_crash(f->fake, 1, OS_FAKE_CRASH_LOSE_ALL);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(store_log_end(f->logs[DELAYED]), count);
    log_fixture_free(f);
}

static void later_batches_do_not_extend_the_delay(void **state)
{
    struct log_fixture *f = open_async(INT64_MAX, INT64_MAX);
    uint64_t operations = os_fake_operation_count(f->fake);
    for (unsigned ms = 1; ms <= LOG_DELAY_MS_MAX; ms++) {
        log_fixture_put(f, DELAYED, &message);
        assert_int_equal(os_fake_operation_count(f->fake), operations);
        assert_int_equal(committed_after(f, 1), ms < LOG_DELAY_MS_MAX ? 1 : 1 + ms);
    }
    assert_survivors(f, 1 + LOG_DELAY_MS_MAX);
}

static void flush_ms_shortens_the_delay(void **state)
{
    struct log_fixture *f = open_async(INT64_MAX, 2);
    log_fixture_put(f, DELAYED, &message);
    assert_int_equal(committed_after(f, 1), 1);
    assert_int_equal(committed_after(f, 1), 2);
    assert_survivors(f, 2);
}

static void flush_messages_ends_the_delay(void **state)
{
    struct log_fixture *f = open_async(3, INT64_MAX);
    for (int count = 1; count <= 3; count++) {
        log_fixture_put(f, DELAYED, &message);
        assert_int_equal(committed_after(f, 0), count < 3 ? 1 : 4);
    }
    assert_survivors(f, 4);
}

static void many_bytes_end_the_delay(void **state)
{
    struct log_fixture *f = open_async(INT64_MAX, INT64_MAX);
    struct log_fixture_batch half = {.count = 1, .size = LOG_DELAY_BYTES_MAX / 2, .seed = 2};
    log_fixture_put(f, DELAYED, &half);
    assert_int_equal(committed_after(f, 0), 1);
    log_fixture_put(f, DELAYED, &half);
    assert_int_equal(committed_after(f, 0), 3);
    assert_survivors(f, 3);
}

static void another_commit_takes_the_delayed_batches_along(void **state)
{
    struct log_fixture *f = open_async(INT64_MAX, INT64_MAX);
    struct store_log_config synced = f->config;
    synced.async = false;
    store_log_config_set(f->logs[OTHER], &synced);
    log_fixture_put(f, DELAYED, &message);
    log_fixture_put(f, OTHER, &message);
    assert_survivors(f, 2);
}

static void a_drain_does_not_wait_for_the_delay(void **state)
{
    struct log_fixture *f = open_async(INT64_MAX, INT64_MAX);
    log_fixture_put(f, DELAYED, &message);
    uint64_t before_ns = core_now_ns(f->logs[DELAYED]->home->core);
    log_fixture_drain(f);
    assert_int_equal(core_now_ns(f->logs[DELAYED]->home->core), before_ns);
    assert_survivors(f, 2);
}

struct noted_sync {
    struct store_sync sync;
    unsigned *count;
    unsigned rank; /* among the completions; 0 before its own */
    enum err err;
};

static void sync_done(struct store_sync *sync, enum err err)
{
    struct noted_sync *noted = CONTAINER_OF(sync, struct noted_sync, sync);
    noted->rank = ++*noted->count;
    noted->err = err;
}

static void syncs_end_the_delay_and_keep_their_order(void **state)
{
    for (int error = 0; error <= ENOMEM; error += ENOMEM) {
        struct log_fixture *f = open_async(INT64_MAX, INT64_MAX);
        unsigned count = 0;
        struct noted_sync all = {.sync = {.end = INT64_MAX, .done = sync_done}, .count = &count};
        struct noted_sync old = {.sync = {.end = 1, .done = sync_done}, .count = &count};
        log_fixture_put(f, DELAYED, &message);
        if (error)
            os_fake_fault_add(f->fake, &(struct os_fake_fault){
                                           .kind = OS_FAKE_WRITE, .error = error, .count = 1});
        assert_int_equal(store_log_sync(f->logs[DELAYED], &old.sync), ERR_OK);
        assert_int_equal(store_log_sync(f->logs[DELAYED], &all.sync), ERR_AGAIN);
        assert_int_equal(store_log_sync(f->logs[DELAYED], &old.sync), ERR_AGAIN);
        assert_int_equal(committed_after(f, 0), error ? 1 : 2);
        assert_true(all.rank == 1 && old.rank == 2 && !old.err);
        assert_int_equal(all.err, error ? ERR_NO_MEMORY : ERR_OK);
        assert_survivors(f, error ? 1 : 2);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(later_batches_do_not_extend_the_delay),
        cmocka_unit_test(flush_ms_shortens_the_delay),
        cmocka_unit_test(flush_messages_ends_the_delay),
        cmocka_unit_test(many_bytes_end_the_delay),
        cmocka_unit_test(another_commit_takes_the_delayed_batches_along),
        cmocka_unit_test(syncs_end_the_delay_and_keep_their_order),
        cmocka_unit_test(a_drain_does_not_wait_for_the_delay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
