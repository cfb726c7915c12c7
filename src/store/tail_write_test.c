// Tests that write-behind combines small batches into few writes, without changing any byte.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/tail_write.h"

#include "store/log_fixture.h"

#define BATCH_COUNT 600
#define LARGE_COUNT 50
#define LARGE_SIZE  12000

static void assert_in_file(struct log_fixture *f, const struct store_log *log, uint64_t number)
{
    const struct tail_batch *batch = tail_at(&log->tail, number);
    uint8_t bytes[2 * LARGE_SIZE];
    assert_int_equal(f->os->ops->pread(f->os, log->segments.items[0]->file->file.fd, bytes,
                                       batch->bytes.size, batch->position),
                     batch->bytes.size);
    assert_memory_equal(bytes, buf_range_slice(batch->bytes).data, batch->bytes.size);
}

/* Writes batches of the two value sizes behind, and returns the number of disk operations. Every
 * period-th batch has other_size. */
static uint64_t write_behind(size_t size, size_t other_size, unsigned period)
{
    struct log_fixture *f = log_fixture_new(1);
    f->options.journal_size_max_bytes = 16 << 20;
    f->options.journal_piece_bytes = 4 << 20; /* no checkpoint comes */
    f->config.segment_size_bytes = 1 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *log = f->logs[0];
    for (unsigned i = 0; i <= BATCH_COUNT; i++) {
        struct log_fixture_batch batch = {
            .count = 1, .size = i % period ? size : other_size, .seed = i};
        assert_int_equal(log_fixture_put(f, 0, &batch), i);
        if (i == 0) /* creates the file */
            assert_true(tail_write_start(log, false));
    }
    log_fixture_turns(f, 50);
    assert_int_equal(log->tail.written, 1);
    uint64_t before = os_fake_operation_count(f->fake);
    assert_true(tail_write_start(log, false));
    log_fixture_turns(f, 5);
    uint64_t count = os_fake_operation_count(f->fake) - before;
    assert_int_equal(log->tail.unwritten_bytes, 0);
    for (unsigned i = 0; i <= BATCH_COUNT; i++)
        assert_in_file(f, log, i);
    log_fixture_free(f);
    return count;
}

/* 600 batches of 86 bytes fill two gather buffers; as separate parts they would take five writes.
 */
static void small_batches_share_a_part(void **state)
{
    assert_int_equal(write_behind(10, 10, 1), 2);
}

static void small_and_large_batches_stay_in_order(void **state)
{
    (void)write_behind(10, 600, 2);  /* the parts run out first */
    (void)write_behind(250, 600, 9); /* the gather buffer does */
}

static void concurrent_writes_share_the_memory_for_copies(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    f->options.journal_size_max_bytes = 16 << 20;
    f->options.journal_piece_bytes = 4 << 20;
    f->options.cache_size_max_bytes = 64 << 20; /* a write is due at LOG_WRITE_SIZE_CALM */
    f->options.direct_size_min_bytes = 1 << 20;
    f->config.segment_size_bytes = 4 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < 2 * LARGE_COUNT; i++) {
        struct log_fixture_batch batch = {.count = 1, .size = LARGE_SIZE, .seed = i};
        (void)log_fixture_put(f, i % 2, &batch);
    }
    log_fixture_turns(f, 50);
    assert_true(tail_write_start(f->logs[0], false));
    size_t used = budget_used(&f->budget);
    assert_true(tail_write_start(f->logs[1], false));
    assert_int_equal(budget_used(&f->budget), used);
    log_fixture_turns(f, 5);
    const struct store_log *log = f->logs[1];
    assert_int_equal(log->tail.unwritten_bytes, 0);
    for (unsigned i = 0; i < LARGE_COUNT; i++) {
        assert_true(tail_at(&log->tail, i)->is_uncached);
        assert_in_file(f, log, i);
    }
    log_fixture_free(f);
}

static void start_stored(void *arg, enum err err)
{
    assert_int_equal(err, ERR_OK);
}

static void a_deleted_segment_does_not_wait_for_a_checkpoint(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *log = f->logs[0];
    for (unsigned i = 0; i < 2; i++) {
        struct log_fixture_batch batch = {.count = 1, .size = 10, .seed = i};
        assert_int_equal(log_fixture_put(f, 0, &batch), i);
        if (i == 0) /* creates the file */
            assert_true(tail_write_start(log, false));
        log_fixture_turns(f, 5);
    }
    store_log_start_set(log, -1, start_stored, NULL);
    log_fixture_turns(f, 20);
    assert_int_equal(log->segments.items[0]->base, 2);
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_batches_share_a_part),
        cmocka_unit_test(small_and_large_batches_stay_in_order),
        cmocka_unit_test(concurrent_writes_share_the_memory_for_copies),
        cmocka_unit_test(a_deleted_segment_does_not_wait_for_a_checkpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
