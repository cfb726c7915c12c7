// Tests that a backlog is read once from the disk, and that no outdated or damaged batch is served.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"
#include "store/log_fixture.h"

#define BATCH_COUNT 100
#define FETCH_COUNT 6 /* batches that fit into a fetch */
#define FETCH_SIZE  ((size_t)330000)

static void cache_drop(struct log_fixture *f)
{
    char path[LOG_PATH_SIZE];
    segment_path(f->logs[0], 0, ".log", path);
    assert_int_equal(os_fake_drop_cache(f->fake, path), 0);
}

/* The key of a batch's only record is its seed. */
static void fill(struct log_fixture *f, uint64_t first_seed, unsigned count)
{
    struct log_fixture_batch batch = {.count = 1, .size = 50001, .timestamp_ms = 5000};
    for (batch.seed = first_seed; batch.seed < first_seed + count; batch.seed++)
        (void)log_fixture_put(f, 0, &batch);
    checkpoint_queue(f->logs[0]);
    log_fixture_turns(f, 20);
    tail_forget(f->logs[0], INT64_MAX);
    assert_int_equal(f->logs[0]->tail.first, f->logs[0]->tail.next);
}

static int setup(void **state)
{
    struct log_fixture *f = *state = log_fixture_new(10);
    f->config.segment_size_bytes = 16 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    fill(f, 0, BATCH_COUNT);
    cache_drop(f);
    return 0;
}

static int teardown(void **state)
{
    log_fixture_free(*state);
    return 0;
}

/* Reads once, compares each batch with the one of the next seed, and returns their number. */
static unsigned fetch(struct log_fixture *f, int64_t offset, uint64_t seed, size_t size_max)
{
    struct log_fixture_read r;
    struct log_fixture_batch batch = {.count = 1, .size = 50001, .timestamp_ms = 5000};
    unsigned count = 0;
    uint32_t size;
    assert_int_equal(log_fixture_read(f, 0, offset, size_max, &r), ERR_OK);
    assert_true(r.read.size <= size_max);
    for (size_t at = 0; at < r.read.size; at += size, count++) {
        batch.seed = seed + count;
        struct buf *expected = log_fixture_batch(&batch, &size);
        batch_stamp(expected->data, offset + count, 0);
        assert_memory_equal(r.bytes + at, expected->data, size);
        buf_unref(expected);
    }
    assert_int_equal(r.read.offset_next, offset + count);
    free(r.bytes);
    return count;
}

/* Reads up to the offset `end`, and returns the number of batches that are in the page cache. */
static unsigned read_all(struct log_fixture *f, int64_t end)
{
    const struct segment *segment = segment_find(f->logs[0], 0);
    unsigned count = 0;
    uint8_t byte;
    for (int64_t offset = 0; offset < end;) {
        unsigned got = fetch(f, offset, (uint64_t)offset, FETCH_SIZE);
        assert_in_range(got, 1, FETCH_COUNT);
        offset += got;
    }
    for (uint32_t at = 25000; at < segment->size; at += segment->size / BATCH_COUNT)
        count += f->os->ops->pread_cached(f->os, segment->file->file.fd, &byte, 1, at) == 1;
    return count;
}

/* Afterwards a span begins at FETCH_COUNT. */
static void span_prepare(struct log_fixture *f)
{
    assert_int_equal(fetch(f, 0, 0, FETCH_SIZE), FETCH_COUNT);
    log_fixture_turns(f, 5);
    assert_false(list_empty(&f->logs[0]->home->ahead.spans));
}

static void only_a_second_reader_fills_the_page_cache(void **state)
{
    assert_in_range(read_all(*state, BATCH_COUNT), 1, 2 * FETCH_COUNT + 2);
    assert_int_equal(read_all(*state, BATCH_COUNT), BATCH_COUNT);
}

static void scarce_memory_is_not_used(void **state)
{
    struct log_fixture *f = *state;
    budget_charge_always(&f->budget, f->budget.size_max / 2);
    assert_int_equal(read_all(f, BATCH_COUNT), BATCH_COUNT);
    budget_release(&f->budget, f->budget.size_max / 2);
}

static void a_span_is_served_in_parts(void **state)
{
    span_prepare(*state);
    for (unsigned offset = FETCH_COUNT; offset < 4 * FETCH_COUNT; offset++)
        assert_int_equal(fetch(*state, offset, offset, 60000), 1);
}

static void damage_is_reported(void **state)
{
    struct log_fixture *f = *state;
    struct log_fixture_read r;
    char path[LOG_PATH_SIZE];
    const int64_t damaged = FETCH_COUNT + 2;
    uint64_t size = store_log_size(f->logs[0]) / BATCH_COUNT;
    segment_path(f->logs[0], 0, ".log", path);
    assert_int_equal(os_fake_flip(f->fake, path, damaged * size + size / 2, 3), 0);
    span_prepare(f);
    assert_int_equal(fetch(f, FETCH_COUNT, FETCH_COUNT, FETCH_SIZE), 2);
    assert_int_equal(log_fixture_read(f, 0, damaged, FETCH_SIZE, &r), ERR_CORRUPT);
    assert_int_equal(r.read.offset_next, damaged + 1);
    free(r.bytes);
}

static void truncated_batches_are_not_served(void **state)
{
    struct log_fixture *f = *state;
    bool is_done = false;
    span_prepare(f);
    store_log_truncate(f->logs[0], FETCH_COUNT + 1, log_fixture_fact_done, &is_done);
    log_fixture_turns(f, 50);
    assert_true(is_done);
    fill(f, 1000, FETCH_COUNT);
    assert_int_equal(fetch(f, FETCH_COUNT, FETCH_COUNT, FETCH_SIZE), 1);
    assert_int_equal(fetch(f, FETCH_COUNT + 1, 1000, FETCH_SIZE), FETCH_COUNT);
}

static void deleted_records_are_not_served(void **state)
{
    struct log_fixture *f = *state;
    struct log_fixture_read r;
    struct batch_header header;
    span_prepare(f);
    store_log_punch(f->logs[0], &(int64_t){FETCH_COUNT}, 1, NULL, NULL);
    log_fixture_turns(f, 20);
    assert_int_equal(log_fixture_read(f, 0, FETCH_COUNT, FETCH_SIZE, &r), ERR_OK);
    assert_int_equal(batch_check(slice_make(r.bytes, r.read.size), &header), ERR_OK);
    assert_true(header.base_offset > FETCH_COUNT || header.record_count == 0);
    free(r.bytes);
}

static void an_unused_span_expires(void **state)
{
    struct log_fixture *f = *state;
    span_prepare(f);
    for (unsigned i = 0; i < 7; i++) {
        os_fake_advance(f->fake, NS_PER_S);
        log_fixture_turns(f, 2);
    }
    assert_int_equal(f->logs[0]->home->ahead.size, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_second_reader_fills_the_page_cache, setup, teardown),
        cmocka_unit_test_setup_teardown(scarce_memory_is_not_used, setup, teardown),
        cmocka_unit_test_setup_teardown(a_span_is_served_in_parts, setup, teardown),
        cmocka_unit_test_setup_teardown(damage_is_reported, setup, teardown),
        cmocka_unit_test_setup_teardown(truncated_batches_are_not_served, setup, teardown),
        cmocka_unit_test_setup_teardown(deleted_records_are_not_served, setup, teardown),
        cmocka_unit_test_setup_teardown(an_unused_span_expires, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
