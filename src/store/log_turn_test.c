// Logs that nobody uses close by themselves and come back as they were.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/core_state.h"
#include "store/log/log.h"
#include "store/log_fixture.h"

#define ROUND_NS 300000000000ull /* in which each log has its turn */

/* Time passes; checkpoints come in between, and all logs have their turns. */
static void round_pass(struct log_fixture *f)
{
    for (unsigned i = 0; i < 10; i++) {
        os_fake_advance(f->fake, ROUND_NS / 10);
        log_fixture_turns(f, 12);
    }
}

static void seconds_pass(struct log_fixture *f, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        os_fake_advance(f->fake, NS_PER_S);
        log_fixture_turns(f, 12);
    }
}

static int64_t put(struct log_fixture *f, unsigned log, uint64_t seed)
{
    struct log_fixture_batch batch = {.count = 1, .size = 3000, .seed = seed, .timestamp_ms = 5000};
    return log_fixture_put(f, log, &batch);
}

/* All batches are those that were put. */
static void check_all(struct log_fixture *f, unsigned log, unsigned count)
{
    for (int64_t offset = 0; offset < (int64_t)count;) {
        struct log_fixture_read r;
        struct batch_header header;
        assert_int_equal(log_fixture_read(f, log, offset, 1, &r), ERR_OK);
        assert_int_equal(batch_check(slice_make(r.bytes, r.read.size), &header), ERR_OK);
        assert_int_equal(header.base_offset, offset);
        struct slice records = slice_make(r.bytes + BATCH_HEADER_SIZE, header.size);
        struct record record;
        assert_int_equal(record_next(&records, &record), ERR_OK);
        assert_int_equal(record.value.data[0], (uint8_t)(offset * 31));
        offset = r.read.offset_next;
        free(r.bytes);
    }
}

static void unused_logs_close(void **state)
{
    struct log_fixture *f = log_fixture_new(10);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *log = f->logs[0];
    const struct log_core *home = log->home;
    for (unsigned i = 0; i < 30; i++) /* several segments */
        assert_int_equal(put(f, 0, i), i);
    assert_int_equal(put(f, 1, 0), 0);
    round_pass(f);
    round_pass(f);
    assert_int_equal(log->state, LOG_CLOSED);
    assert_int_equal(log->segments.count, 0);
    assert_null(log->tail.batches);
    assert_null(log->tail.block);
    assert_int_equal(home->open_count, 0);
    assert_int_equal(home->cached_bytes, 0);
    /* written at once, read from the first segment on */
    assert_int_equal(put(f, 0, 30), 30);
    assert_int_equal(log->state, LOG_OPEN);
    check_all(f, 0, 31);
    log_fixture_close(f);
    os_fake_crash(f->fake, 7, OS_FAKE_CRASH_LOSE_ALL);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    check_all(f, 0, 31);
    check_all(f, 1, 1);
    log_fixture_free(f);
}

static void a_reader_opens_it(void **state)
{
    struct log_fixture *f = log_fixture_new(10);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < 8; i++)
        assert_int_equal(put(f, 0, i), i);
    for (unsigned times = 0; times < 3; times++) {
        round_pass(f);
        round_pass(f);
        assert_int_equal(f->logs[0]->state, LOG_CLOSED);
        check_all(f, 0, 8);
        assert_int_equal(f->logs[0]->state, LOG_OPEN);
    }
    log_fixture_free(f);
}

/* Turns are spread over the round from its begin on. */
static void turns_are_spread(void **state)
{
    struct log_fixture *f = log_fixture_new(10);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        f->logs[i]->is_used = true;
    for (unsigned turns = 0; turns <= FIXTURE_LOG_COUNT; turns++) {
        unsigned count = 0;
        for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
            count += !f->logs[i]->is_used;
        assert_int_equal(count, turns);
        os_fake_advance(f->fake, ROUND_NS / FIXTURE_LOG_COUNT);
        log_fixture_turns(f, 2);
    }
    log_fixture_free(f);
}

static void used_logs_stay_open(void **state)
{
    struct log_fixture *f = log_fixture_new(10);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(put(f, 0, i), i);
        round_pass(f);
        assert_int_equal(f->logs[0]->state, LOG_OPEN);
    }
    check_all(f, 0, 3);
    round_pass(f);
    assert_int_equal(f->logs[0]->state, LOG_OPEN);
    log_fixture_free(f);
}

/* What the journal alone holds is not forgotten, however long it lies there. */
static void not_without_a_checkpoint(void **state)
{
    struct log_fixture *f = log_fixture_new(10);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(put(f, 0, 0), 0);
    log_wake_end(f->logs[0]);
    assert_int_equal(f->logs[0]->state, LOG_OPEN);
    checkpoint_queue(f->logs[0]);
    log_fixture_turns(f, 20);
    log_wake_end(f->logs[0]);
    assert_int_equal(f->logs[0]->state, LOG_CLOSED);
    check_all(f, 0, 1);
    log_fixture_free(f);
}

/* log.retention.check.interval.ms: time lets records go soon; the log stays open all the same. */
static void the_interval_is_a_setting(void **state)
{
    for (int64_t interval_ms = 1000; interval_ms <= 100000; interval_ms *= 100) {
        struct log_fixture *f = log_fixture_new(10);
        f->config.retention_ms = 1000;
        f->options.turn_interval_ms = interval_ms;
        assert_int_equal(log_fixture_open(f), ERR_OK);
        struct log_fixture_batch batch = {
            .count = 1, .size = 300, .timestamp_ms = f->os->ops->wall_ms(f->os)};
        (void)log_fixture_put(f, 0, &batch);
        for (unsigned i = 0; i < 50; i++) {
            os_fake_advance(f->fake, 100000000);
            log_fixture_turns(f, 1);
        }
        log_fixture_turns(f, 10);
        assert_int_equal(store_log_start(f->logs[0]), interval_ms == 1000);
        assert_int_equal(f->logs[0]->state, LOG_OPEN);
        log_fixture_free(f);
    }
}

/* Nothing reaches the journal while the log opens, so the journal cannot show the stall. */
static void opening_hang(bool replays)
{
    struct log_fixture *f = log_fixture_new(10);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(put(f, 0, 0), 0);
    for (unsigned i = 0; i < 3; i++)
        round_pass(f);
    assert_int_equal(f->logs[0]->state, LOG_CLOSED);
    if (replays) {
        assert_int_equal(put(f, 0, 1), 1);
        log_fixture_close(f);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        assert_true(f->logs[0]->waking.restore_count > 0);
    }
    log_wake(f->logs[0]);
    struct core_queue hung = f->core->inline_work;
    f->core->inline_work = (struct core_queue){NULL, NULL};
    seconds_pass(f, 2 * STORE_STALL_S);
    assert_int_equal(store_stalled_s(f->store), 0);
    struct log_fixture_batch batch = {.count = 1, .size = 300, .timestamp_ms = 5000};
    struct log_fixture_append *append = log_fixture_append(f, 0, &batch, NULL);
    for (unsigned i = 0; i < STORE_STALL_S; i++) {
        (void)put(f, 1, i); /* shows that the disk responds */
        seconds_pass(f, 2);
        assert_int_equal(store_stalled_s(f->store), 0);
    }
    seconds_pass(f, 2 * STORE_STALL_S);
    assert_true(store_stalled_s(f->store) >= STORE_STALL_S);
    assert_null(f->core->inline_work.first);
    f->core->inline_work = hung;
    seconds_pass(f, 2 * STORE_STALL_S);
    assert_true(append->is_done);
    assert_int_equal(store_stalled_s(f->store), 0);
    free(append);
    log_fixture_free(f);
}

static void a_write_that_waits_for_an_opening_is_a_stall(void **state)
{
    opening_hang(false);
    opening_hang(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unused_logs_close),
        cmocka_unit_test(a_reader_opens_it),
        cmocka_unit_test(turns_are_spread),
        cmocka_unit_test(used_logs_stay_open),
        cmocka_unit_test(not_without_a_checkpoint),
        cmocka_unit_test(the_interval_is_a_setting),
        cmocka_unit_test(a_write_that_waits_for_an_opening_is_a_stall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
