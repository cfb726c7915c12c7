// Tests that a deleted log starts no more work, however long its removal from disk takes.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "store/log/log.h"
#include "store/log_fixture.h"

#define HOUR_NS 3600000000000ull

static void deleted(void *arg, enum err err)
{
    struct log_fixture *f = arg;
    f->done_count++;
    f->done_err = err;
}

static bool has_folder(struct log_fixture *f, unsigned log)
{
    struct store_log_key key = log_fixture_key(log);
    struct os_stat stat;
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "/data/logs/%s", log_name(&key).text);
    int error = f->os->ops->stat(f->os, path, &stat);
    assert_true(error == 0 || error == -ENOENT);
    return error == 0;
}

static void put_all(struct log_fixture *f)
{
    for (unsigned i = 0; i < 24; i++) {
        struct log_fixture_batch batch = {
            .count = 1, .size = 3000, .seed = i, .timestamp_ms = 5000};
        (void)log_fixture_put(f, i % f->log_count, &batch);
    }
}

/* Makes all timed work due in every turn: log maintenance, retention, checkpoints, compaction and
 * the scrub. */
static void hours_pass(struct log_fixture *f, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        os_fake_advance(f->fake, HOUR_NS);
        log_fixture_turns(f, 1);
    }
}

static struct log_fixture *all_walks_new(uint64_t seed)
{
    struct log_fixture *f = log_fixture_new(seed);
    f->config.retention_ms = 1000;
    f->config.compact = seed % 2;
    f->config.compact_lag_max_ms = 1;
    f->options.scrub_bytes_per_second = 1 << 30;
    f->options.compaction.backoff_ms = 1;
    f->options.compaction.keys_bytes_max = 1 << 20;
    return f;
}

/* With is_clean, the data is in checkpoints; otherwise it is in the journal. Time passes for
 * `early` turns before the deletion and is frozen for `still` turns after it, so that the deletion
 * meets every kind of work in flight, and timers fire at every step of it. */
static void delete_after_a_start(uint64_t seed, bool is_clean, unsigned early, unsigned still)
{
    struct log_fixture *f = all_walks_new(seed);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    put_all(f);
    if (is_clean)
        log_fixture_drain(f);
    log_fixture_close(f);
    os_fake_kill(f->fake);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    hours_pass(f, early);
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        store_log_delete(f->logs[i], deleted, f);
    log_fixture_turns(f, still);
    hours_pass(f, 60);
    assert_int_equal(f->done_count, FIXTURE_LOG_COUNT);
    assert_int_equal(f->done_err, ERR_OK);
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        assert_false(has_folder(f, i));
    log_fixture_close(f);
    os_fake_kill(f->fake);
    f->log_count = 0; /* their topics are deleted, but the journal may still have entries */
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log_fixture_turns(f, 20);
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        assert_false(has_folder(f, i));
    log_fixture_free(f);
}

static void nothing_wakes_it(void **state)
{
    for (uint64_t seed = 1; seed < 7; seed++) {
        for (unsigned turns = 0; turns < 12; turns++) {
            delete_after_a_start(seed, true, turns, 0);
            delete_after_a_start(seed, false, turns, 0);
            delete_after_a_start(seed, true, 0, turns);
            delete_after_a_start(seed, false, 0, turns);
        }
    }
}

/* Appends that are pending at the deletion fail, and do not open the log's files. */
static void what_waits_fails(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct log_fixture_batch batch = {.count = 1, .size = 30, .timestamp_ms = 5000};
    struct log_fixture_append *a = log_fixture_append(f, 0, &batch, NULL);
    store_log_delete(f->logs[0], deleted, f);
    log_fixture_turns(f, 30);
    assert_true(a->is_done);
    assert_int_equal(a->err, ERR_CLOSED);
    assert_int_equal(f->done_count, 1);
    assert_false(has_folder(f, 0));
    free(a);
    log_fixture_free(f);
}

/* The next start removes the unclaimed directories that a stop leaves. */
static void a_stop_does_not_wait_for_folders(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    put_all(f);
    log_fixture_drain(f);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        store_log_delete(f->logs[i], deleted, f);
    while (f->done_count < FIXTURE_LOG_COUNT)
        log_fixture_turns(f, 1);
    log_fixture_drain(f);
    assert_true(has_folder(f, FIXTURE_LOG_COUNT - 1));
    log_fixture_close(f);
    f->log_count = 0;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log_fixture_turns(f, 30);
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        assert_false(has_folder(f, i));
    log_fixture_free(f);
}

/* If the catalogue cannot record the deletion, the log still closes, and is intact after a
 * restart. */
static void the_catalogue_fails(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    put_all(f);
    struct os_fake_fault fault = {
        .kind = OS_FAKE_SYNC, .path_part = "catalogue", .count = 0, .error = EIO};
    os_fake_fault_add(f->fake, &fault);
    store_log_delete(f->logs[0], deleted, f);
    hours_pass(f, 20);
    assert_int_equal(f->done_count, 1);
    assert_int_equal(f->done_err, ERR_OFFLINE);
    os_fake_fault_clear(f->fake);
    log_fixture_close(f);
    os_fake_kill(f->fake);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(store_log_end(f->logs[0]), 8);
    log_fixture_free(f);
}

static void begun(void *arg, enum err err)
{
    struct log_fixture *f = arg;
    f->done_count++;
    f->done_err = err;
}

/* Begins a log with the key of the deleted first one, whose records the journal still has. Frees
 * the fixture. */
static void key_reuse(struct log_fixture *f)
{
    struct log_fixture_batch batch = {.count = 1, .size = 700, .seed = 77, .timestamp_ms = 5000};
    const struct store_log_key key = log_fixture_key(0);
    unsigned refusals = 0;
    for (f->done_err = ERR_BUSY; f->done_err == ERR_BUSY && refusals <= 100; refusals++) {
        f->done_count = 0;
        assert_int_equal(store_log_new(f->store, f->core, key, &f->config, &f->logs[0]), ERR_OK);
        store_log_begin(f->logs[0], 1, begun, f);
        while (f->done_count == 0)
            log_fixture_turns(f, 1);
        if (f->done_err == ERR_BUSY)
            store_log_free(f->logs[0]);
        log_fixture_turns(f, 1);
    }
    assert_int_equal(f->done_err, ERR_OK);
    assert_in_range(refusals, 2, 100);
    assert_false(store_log_is_leaving(f->store, &key));
    assert_int_equal(log_fixture_put(f, 0, &batch), 0);
    log_fixture_close(f);
    os_fake_kill(f->fake);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct log_fixture_read read;
    assert_int_equal(store_log_end(f->logs[0]), 1);
    assert_int_equal(log_fixture_read(f, 0, 0, 1 << 20, &read), ERR_OK);
    assert_in_range(read.read.size, 700, 900);
    free(read.bytes);
    assert_int_equal(log_fixture_put(f, 0, &batch), 1);
    log_fixture_free(f);
}

static void another_log_of_the_same_key(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    const struct store_log_key key = log_fixture_key(0);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    put_all(f);
    store_log_delete(f->logs[0], deleted, f);
    while (f->done_count == 0)
        log_fixture_turns(f, 1);
    assert_true(store_log_is_leaving(f->store, &key));
    key_reuse(f);
}

/* The disk is full when the catalogue is to record the deletion, or when the files are removed. */
static void a_failed_deletion_is_repeated_when_its_key_is_needed(void **state)
{
    const struct os_fake_fault faults[] = {
        {.kind = OS_FAKE_WRITE, .path_part = "catalogue", .error = ENOSPC},
        {.kind = OS_FAKE_NAME, .path_part = "logs", .error = ENOSPC}};
    for (size_t i = 0; i < COUNT_OF(faults); i++) {
        struct log_fixture *f = log_fixture_new(1);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        put_all(f);
        hours_pass(f, 20);
        os_fake_fault_add(f->fake, &faults[i]);
        f->done_count = 0;
        store_log_delete(f->logs[0], deleted, f);
        log_fixture_turns(f, 50);
        assert_int_equal(f->done_count, 1);
        assert_int_equal(f->done_err, i == 0 ? ERR_DISK_FULL : ERR_OK);
        assert_true(has_folder(f, 0));
        os_fake_fault_clear(f->fake);
        key_reuse(f);
    }
}

static unsigned error_count;

static void error_counted(struct logger *logger, struct slice line)
{
    error_count++;
}

/* Without its checkpoint, the entries of a log that began above LSN 1 seem to have a gap. */
static void its_journal_entries_are_not_reported_as_lost(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    const struct store_log_key key = log_fixture_key(0);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    store_log_begin(f->logs[0], 1, begun, f);
    while (f->done_count < 1)
        log_fixture_turns(f, 1);
    put_all(f);
    store_log_delete(f->logs[0], deleted, f);
    while (f->done_count < 2 || store_log_is_leaving(f->store, &key))
        log_fixture_turns(f, 1);
    log_fixture_close(f);
    os_fake_kill(f->fake);
    f->logger = (struct logger){LOG_ERROR, error_counted, log_fixture_now};
    f->options.logger = &f->logger;
    f->log_count = 0;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(error_count, 0);
    log_fixture_free(f);
}

/* As a topic that is deleted and restored three times. */
static void a_log_begins_above_all_replayed_entries(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    const struct store_log_key key = log_fixture_key(0);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned round = 0; round < 3; round++) {
        put_all(f);
        f->done_count = 0;
        store_log_delete(f->logs[0], deleted, f);
        while (f->done_count < 1 || store_log_is_leaving(f->store, &key))
            log_fixture_turns(f, 1);
        log_fixture_close(f);
        assert_int_equal(log_fixture_replay(f), ERR_OK);
        assert_int_equal(
            store_log_new(f->store, f->core, log_fixture_key(1), &f->config, &f->logs[1]), ERR_OK);
        store_logs_claimed(f->store);
        assert_int_equal(store_log_new(f->store, f->core, key, &f->config, &f->logs[0]), ERR_OK);
        store_log_begin(f->logs[0], 0, begun, f);
        while (f->done_count < 2)
            log_fixture_turns(f, 1);
        assert_int_equal(f->done_err, ERR_OK);
        assert_int_equal(f->logs[0]->commit.lsn >> 32, round + 1);
        log_fixture_close(f);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        assert_int_equal(store_log_end(f->logs[0]), 0);
    }
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_wakes_it),
        cmocka_unit_test(what_waits_fails),
        cmocka_unit_test(a_stop_does_not_wait_for_folders),
        cmocka_unit_test(the_catalogue_fails),
        cmocka_unit_test(another_log_of_the_same_key),
        cmocka_unit_test(a_failed_deletion_is_repeated_when_its_key_is_needed),
        cmocka_unit_test(a_log_begins_above_all_replayed_entries),
        cmocka_unit_test(its_journal_entries_are_not_reported_as_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
