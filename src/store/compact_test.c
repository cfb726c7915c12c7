// Tests of compaction: the latest of each key stays, with its offset; tombstones, lags, holes.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "store/compact_fixture.h"

static unsigned segment_files(struct log_fixture *f)
{
    unsigned count = 0;
    for (uint32_t i = 0; i < f->logs[0]->segments.count; i++) {
        char path[LOG_PATH_SIZE];
        segment_path(f->logs[0], f->logs[0]->segments.items[i]->base, ".log", path);
        count += os_fake_size(f->fake, path, false) >= 0;
    }
    return count;
}

static void the_latest_of_each_key_stays(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct found found[200];
    for (int i = 0; i < 100; i++)
        put(f, (unsigned)i % 7, i);
    uint32_t before = f->logs[0]->segments.count;
    uint64_t size_before = store_log_size(f->logs[0]);
    assert_true(before > 10);
    clean(f);
    uint32_t segments = f->logs[0]->segments.count;
    assert_true(segments < before / 2);
    assert_int_equal(segment_files(f), segments);
    assert_true(store_log_size(f->logs[0]) < size_before / 3);
    unsigned count = read_all(f, 0, found, COUNT_OF(found));
    int newest[7] = {-1, -1, -1, -1, -1, -1, -1};
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(found[i].offset, found[i].value);
        assert_int_equal(found[i].key, found[i].value % 7);
        assert_int_equal(found[i].timestamp_ms, 1000 + found[i].key);
        newest[found[i].key] = found[i].value;
    }
    for (int key = 0; key < 7; key++)
        assert_int_equal(newest[key], key < 2 ? 98 + key : 91 + key);
    assert_true(count < 7 + 12);                       /* and what the last segments have */
    for (int64_t offset = 0; offset < 100; offset++) { /* from anywhere, the next one */
        struct found first[200];
        unsigned got = read_all(f, offset, first, COUNT_OF(first));
        unsigned at = 0;
        while (at < count && found[at].offset < offset)
            at++;
        assert_int_equal(got, count - at);
        assert_int_equal(first[0].offset, found[at].offset);
    }
    /* the same after a restart, and nothing is dirty any more */
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct found again[200];
    assert_int_equal(read_all(f, 0, again, COUNT_OF(again)), count);
    assert_memory_equal(found, again, count * sizeof(found[0]));
    assert_int_equal(compact_plan_urgency(f->logs[0]), 0);
    log_fixture_free(f);
}

static void batches_lose_records_under_every_codec(void **state)
{
    for (int codec = BATCH_CODEC_NONE; codec <= BATCH_CODEC_ZSTD; codec++) {
        struct log_fixture *f = compact_fixture();
        struct found found[400];
        for (int i = 0; i < 40; i++) {
            struct keyed records[3] = {{(unsigned)i % 5, 3 * i, 5000 - i},
                                       {(unsigned)i + 100, 3 * i + 1, 6000 + i},
                                       {(unsigned)i % 3 + 50, 3 * i + 2, 4000}};
            put_batch(f, records, 3, (enum batch_codec)codec);
        }
        for (int i = 0; i < 8; i++)
            put(f, 900 + (unsigned)i, 0);
        f->config.segment_size_bytes = 16384;
        clean(f);
        unsigned count = read_all(f, 0, found, COUNT_OF(found));
        unsigned unique = 0;
        for (unsigned i = 0; i < count; i++)
            unique += found[i].key >= 100 && found[i].key < 140;
        assert_int_equal(unique, 40); /* keys that came once are all there */
        if (codec == BATCH_CODEC_NONE)
            assert_true(count < 40 + 8 + 8 + 12);
        log_fixture_free(f);
    }
}

static void a_tombstone_goes_when_its_horizon_is_over(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct found found[100];
    put(f, 1, 5);
    int64_t tombstone = put(f, 1, -1);
    for (unsigned i = 0; i < 12; i++)
        put(f, 10 + i, 1);
    clean(f);
    unsigned count = read_all(f, 0, found, COUNT_OF(found));
    assert_int_equal(count, 13);
    assert_int_equal(found[0].offset, tombstone);
    assert_int_equal(found[0].timestamp_ms, 1001);
    assert_true(f->logs[0]->compaction.horizon_ms > 0);
    log_fixture_close(f); /* the horizon is known after a restart, before the log is open */
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_true(f->logs[0]->compaction.horizon_ms > 0);
    turns(f, 30 * SECOND_NS);
    clean(f);
    assert_int_equal(read_all(f, 0, found, COUNT_OF(found)), 13);
    turns(f, 40 * SECOND_NS);
    clean(f);
    count = read_all(f, 0, found, COUNT_OF(found));
    assert_int_equal(count, 12);
    assert_int_equal(found[0].key, 10);
    assert_int_equal(f->logs[0]->compaction.horizon_ms, -1);
    log_fixture_free(f);
}

static void young_segments_wait(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct found found[100];
    f->config.compact_lag_min_ms = 100000;
    for (int i = 0; i < 30; i++) {
        struct keyed record = {1, i, i < 15 ? 1000 : 999000};
        put_batch(f, &record, 1, BATCH_CODEC_NONE);
    }
    clean(f);
    unsigned count = read_all(f, 0, found, COUNT_OF(found));
    assert_true(count < 30 && count >= 16);
    for (unsigned i = 1; i < count; i++)
        assert_true(found[count - i].value == 30 - (int)i || found[count - i].value < 15);
    turns(f, 200 * SECOND_NS);
    clean(f);
    assert_true(read_all(f, 0, found, COUNT_OF(found)) < count);
    log_fixture_free(f);
}

/* What is read of a file goes on while others take its place. */
static void a_reader_keeps_the_file_it_has(void **state)
{
    if (store_crypt_fixture_is_on())
        skip(); /* no reader gets an encrypted file */
    struct log_fixture *f = compact_fixture();
    f->options.cache_size_max_bytes = 0;
    for (int i = 0; i < 60; i++)
        put(f, (unsigned)i % 3, i);
    checkpoint(f);
    log_fixture_drain(f);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct log_fixture_read r = {.read = {.offset_limit = INT64_MAX,
                                          .size_max = 8000,
                                          .want_one = true,
                                          .done = log_fixture_read_done}};
    assert_int_equal(store_log_read(f->logs[0], &r.read), ERR_AGAIN);
    for (unsigned i = 0; i < 50 && !r.is_done; i++)
        log_fixture_turns(f, 1);
    assert_true(r.is_done && r.read.chunk_count == 1 && r.read.chunks[0].file);
    clean(f);
    assert_true(f->logs[0]->compaction.layout > 0);
    uint8_t bytes[8000];
    struct store_chunk *chunk = &r.read.chunks[0];
    assert_int_equal(
        f->os->ops->pread(f->os, chunk->file->fd, bytes, chunk->size, chunk->file_offset),
        chunk->size);
    struct batch_header header;
    assert_int_equal(batch_check(slice_make(bytes, chunk->size), &header), ERR_OK);
    assert_int_equal(header.base_offset, 0);
    store_read_release(&r.read);
    log_fixture_free(f);
}

static void a_damaged_segment_stays_as_it_is(void **state)
{
    struct log_fixture *f = compact_fixture();
    for (int i = 0; i < 60; i++)
        put(f, (unsigned)i % 3, i);
    checkpoint(f);
    log_fixture_drain(f);
    const struct segment *segment = f->logs[0]->segments.items[3];
    int64_t base = segment->base;
    uint32_t size = segment->size;
    char path[LOG_PATH_SIZE];
    segment_path(f->logs[0], base, ".log", path);
    log_fixture_close(f);
    assert_int_equal(os_fake_flip(f->fake, path, 4000, 3), 0);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    clean(f);
    assert_int_equal(os_fake_size(f->fake, path, false),
                     store_crypt_stored_size(f->os, "logs/l", size));
    struct log_fixture_read r; /* the damage shows as before, and what is behind it is there */
    assert_int_equal(log_fixture_read(f, 0, base + 1, 8000, &r), ERR_CORRUPT);
    assert_int_equal(r.read.offset_next, base + 2);
    free(r.bytes);
    assert_int_equal(log_fixture_read(f, 0, 0, 8000, &r), ERR_OK);
    free(r.bytes);
    assert_true(store_log_size(f->logs[0]) < 60 * 3000 / 2);
    log_fixture_free(f);
}

/* Cleans with outputs of at most so many bytes. */
static void clean_within(struct log_fixture *f, uint32_t size_max)
{
    checkpoint(f);
    for (unsigned i = 0; i < 90; i++) {
        os_fake_advance(f->fake, SECOND_NS / 12);
        log_fixture_turns(f, 1);
        if (f->logs[0]->compaction.run) /* whose first turn reads keys */
            f->logs[0]->compaction.run->output.size_max = size_max;
    }
    assert_null(f->logs[0]->compaction.run);
}

/* What would become too large stays; all else is cleaned, but a tombstone whose key it may have. */
static void a_segment_that_would_grow_too_large_stays(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct found found[100];
    for (unsigned i = 0; i < 7; i++) /* two segments, of which most stays */
        put(f, 10 + i, 1);
    put(f, 12, -1);
    for (int i = 0; i < 30; i++)
        put(f, (unsigned)i % 3, i);
    uint64_t size = f->logs[0]->segments.items[0]->size;
    assert_true(f->logs[0]->segments.items[1]->base == 5);
    clean_within(f, 10000);
    assert_int_equal(f->logs[0]->segments.items[0]->size, size);
    assert_true(f->logs[0]->compaction.clean_end > 20);
    assert_true(store_log_size(f->logs[0]) < 38 * 3000 / 2);
    for (unsigned i = 0; i < 12; i++)
        put(f, i % 3, 1);
    turns(f, 70 * SECOND_NS);
    clean_within(f, 10000);
    assert_int_equal(f->logs[0]->compaction.horizon_ms, -1);
    unsigned count = read_all(f, 0, found, COUNT_OF(found));
    int value = 0;
    for (unsigned i = 0; i < count; i++)
        value = found[i].key == 12 ? found[i].value : value;
    assert_int_equal(value, -1);
    log_fixture_free(f);
}

static void punched(void *arg, enum err err)
{
    assert_int_equal(err, ERR_OK);
}

/* Single deletions become physical, in a log that is not compacted by key too. */
static void holes_become_physical(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct found before[100], after[100];
    f->config.compact = false;
    for (int i = 0; i < 60; i++)
        put(f, 1, i);
    for (int64_t i = 0; i < 50; i++) {
        if (i % 5 != 0)
            store_log_punch(f->logs[0], &i, 1, punched, NULL);
    }
    log_fixture_turns(f, 10);
    unsigned count = read_all(f, 0, before, COUNT_OF(before));
    assert_int_equal(count, 20);
    uint64_t size = store_log_size(f->logs[0]);
    clean(f);
    assert_true(store_log_size(f->logs[0]) < size / 2);
    assert_int_equal(holes_count(&f->logs[0]->holes, 0, 45), 0);
    assert_int_equal(read_all(f, 0, after, COUNT_OF(after)), count);
    assert_memory_equal(before, after, count * sizeof(before[0]));
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(read_all(f, 0, after, COUNT_OF(after)), count);
    assert_memory_equal(before, after, count * sizeof(before[0]));
    log_fixture_free(f);
}

static void keys_beyond_the_memory_are_cleaned_later(void **state)
{
    struct log_fixture *f = compact_fixture();
    f->options.compaction.keys_bytes_max = 24 * 20; /* 16 keys */
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct found found[200];
    for (int i = 0; i < 120; i++)
        put(f, (unsigned)(i % 40), i);
    for (unsigned i = 0; i < 8; i++)
        clean(f);
    unsigned count = read_all(f, 0, found, COUNT_OF(found));
    assert_true(count <= 40 + 6);
    int newest[40];
    for (unsigned i = 0; i < count; i++)
        newest[found[i].key] = found[i].value;
    for (int key = 0; key < 40; key++)
        assert_int_equal(newest[key], 80 + key);
    assert_int_equal(budget_used(&f->budget) > 8 << 20, false);
    log_fixture_free(f);
}

static void a_batch_may_have_more_keys_than_the_table(void **state)
{
    struct log_fixture *f = compact_fixture();
    f->store->cores[0].compaction.keys_bytes_max = 24 * 20; /* 16 keys */
    f->config.segment_size_bytes = 121000;                  /* one batch */
    struct keyed records[40];
    struct found found[200];
    for (int version = 0; version < 3; version++) {
        for (unsigned key = 0; key < COUNT_OF(records); key++)
            records[key] = (struct keyed){key, version, 1000};
        put_batch(f, records, COUNT_OF(records), BATCH_CODEC_NONE);
    }
    put(f, 100, 2);
    for (unsigned i = 0; i < 200; i++)
        turns(f, SECOND_NS / 4);
    assert_int_equal(read_all(f, 0, found, COUNT_OF(found)), 41);
    assert_int_equal(found[0].value, 2);
    assert_int_equal(f->store->keys_lent_bytes, 0);
    log_fixture_free(f);
}

static void looked_up(struct store_lookup *lookup)
{
    *(bool *)lookup->private = true;
}

static struct store_lookup look_up(struct log_fixture *f, int64_t timestamp_ms)
{
    bool is_done = false;
    struct store_lookup lookup = {
        .timestamp_ms = timestamp_ms, .done = looked_up, .private = &is_done};
    if (timestamp_ms < 0)
        store_log_find_max_time(f->logs[0], &lookup);
    else
        store_log_find_time(f->logs[0], &lookup);
    for (unsigned i = 0; i < 100 && !is_done; i++)
        log_fixture_turns(f, 1);
    assert_true(is_done);
    assert_int_equal(lookup.result, ERR_OK);
    return lookup;
}

/* Times of what is gone are not found, those of what stays are. */
static void times_are_found_among_what_stays(void **state)
{
    struct log_fixture *f = compact_fixture();
    for (int i = 0; i < 40; i++) {
        struct keyed record = {1, i, i == 3 ? 90000 : 1000 + 10 * i};
        struct keyed other[2] = {{2, i, 500}, {3, i, i == 20 ? 80000 : 600}};
        put_batch(f, &record, 1, BATCH_CODEC_NONE);
        put_batch(f, other, 2, BATCH_CODEC_NONE);
    }
    struct keyed last = {4, 0, 70000};
    int64_t last_offset = put_batch(f, &last, 1, BATCH_CODEC_NONE);
    assert_int_equal(look_up(f, -1).found_timestamp_ms, 90000);
    clean(f);
    struct store_lookup found = look_up(f, -1);
    assert_int_equal(found.found_timestamp_ms, 70000);
    assert_int_equal(found.offset, last_offset);
    found = look_up(f, 1000);
    assert_true(found.offset > 90 && found.found_timestamp_ms > 1300);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(look_up(f, 1000).offset, found.offset);
    log_fixture_free(f);
}

static bool is_cleaned_there(struct log_fixture *f)
{
    char path[LOG_PATH_SIZE];
    segment_path(f->logs[0], 0, ".cleaned", path);
    return os_fake_size(f->fake, path, false) >= 0;
}

/* Before the point of no return every failure leaves the log as it was, and the next try succeeds.
 */
static void a_failure_leaves_what_was_there(void **state)
{
    static const struct os_fake_fault faults[] = {
        {.kind = OS_FAKE_OPEN, .path_part = ".cleaned", .error = EMFILE},
        {.kind = OS_FAKE_WRITE, .path_part = ".cleaned", .error = ENOSPC},
        {.kind = OS_FAKE_WRITE, .path_part = ".cleaned", .error = EIO},
        {.kind = OS_FAKE_SYNC, .path_part = ".cleaned", .error = EIO},
        {.kind = OS_FAKE_NAME, .path_part = ".cleaned", .error = EIO, .count = 1},
    };
    for (unsigned i = 0; i < COUNT_OF(faults); i++) {
        struct log_fixture *f = compact_fixture();
        struct found found[100];
        for (int j = 0; j < 60; j++)
            put(f, (unsigned)j % 3, j);
        os_fake_fault_add(f->fake, &faults[i]);
        turns(f, SECOND_NS * 2);
        clean(f);
        assert_true(i == 4 || f->logs[0]->compaction.clean_end == 0);
        os_fake_fault_clear(f->fake);
        assert_int_equal(store_log_state(f->logs[0]), ERR_OK);
        assert_int_equal(read_all(f, 57, found, COUNT_OF(found)), 3);
        clean(f);
        assert_true(f->logs[0]->compaction.clean_end > 50);
        assert_false(is_cleaned_there(f));
        assert_true(read_all(f, 0, found, COUNT_OF(found)) < 12);
        log_fixture_free(f);
    }
}

/* A query relies on the reported end as soon as a record is gone. */
static void an_unfinished_run_reports_its_swaps(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct store_log *log = f->logs[0];
    for (int i = 0; i < 60; i++)
        put(f, (unsigned)i % 30, i);
    checkpoint(f);
    os_fake_fault_add(
        f->fake, &(struct os_fake_fault){
                     .kind = OS_FAKE_OPEN, .path_part = "0.cleaned", .error = EMFILE, .skip = 1});
    assert_int_equal(store_log_compacted_end(log), 0);
    clean(f);
    struct found found[60];
    assert_true(read_all(f, 0, found, COUNT_OF(found)) < 60 && log->compaction.clean_end == 0);
    int64_t end = store_log_compacted_end(log);
    assert_true(end > 30); /* the record that has replaced the first one */
    os_fake_fault_clear(f->fake);
    clean(f);
    assert_true(log->compaction.clean_end >= end);
    assert_int_equal(store_log_compacted_end(log), log->compaction.clean_end);
    log_fixture_free(f);
}

/* Behind it the log is offline, and the next start ends what was begun. */
static void a_swap_that_fails_is_ended_by_the_next_start(void **state)
{
    static const struct os_fake_fault faults[] = {
        {.kind = OS_FAKE_NAME, .path_part = ".swap", .error = EIO},
        {.kind = OS_FAKE_NAME, .path_part = "5.log", .error = EIO},
    };
    for (unsigned i = 0; i < COUNT_OF(faults); i++) {
        struct log_fixture *f = compact_fixture();
        struct found found[100];
        for (int j = 0; j < 60; j++)
            put(f, (unsigned)j % 3, j);
        os_fake_fault_add(f->fake, &faults[i]);
        clean(f);
        assert_int_equal(store_log_state(f->logs[0]), ERR_OFFLINE);
        struct log_fixture_read read;
        tail_forget(f->logs[0], INT64_MAX);
        assert_int_equal(log_fixture_read(f, 0, 0, 10000, &read), ERR_OFFLINE);
        free(read.bytes);
        os_fake_fault_clear(f->fake);
        log_fixture_close(f);
        os_fake_crash(f->fake, i, OS_FAKE_CRASH_LOSE_ALL);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        assert_true(read_all(f, 0, found, COUNT_OF(found)) < 12);
        assert_true(found[0].offset >= 50);
        log_fixture_free(f);
    }
}

/* In the second round, the run is cancelled while it waits for the log. */
static void a_log_that_cannot_be_opened_skips_no_record(void **state)
{
    for (unsigned round = 0; round < 2; round++) {
        struct log_fixture *f = compact_fixture();
        struct log_fixture_read read;
        for (int j = 0; j < 60; j++)
            put(f, (unsigned)j % 3, j);
        checkpoint(f);
        log_fixture_close(f);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_READ, .error = EIO});
        for (unsigned i = 0; i < 100 && !f->logs[0]->compaction.run; i++) {
            os_fake_advance(f->fake, SECOND_NS);
            log_fixture_turns(f, 1);
        }
        assert_int_equal(f->logs[0]->state, LOG_WAKING);
        if (round == 1)
            compact_cancel(f->logs[0]);
        assert_int_equal(log_fixture_read(f, 0, 0, 10000, &read), ERR_IO);
        assert_null(f->logs[0]->compaction.run);
        free(read.bytes);
        log_fixture_free(f);
    }
}

static void a_move_or_a_drain_ends_it(void **state)
{
    struct log_fixture *f = compact_fixture();
    struct found found[200];
    for (int i = 0; i < 100; i++)
        put(f, (unsigned)i % 7, i);
    checkpoint(f);
    os_fake_advance(f->fake, 2 * SECOND_NS);
    for (unsigned i = 0; i < 50 && !f->logs[0]->compaction.run; i++)
        log_fixture_turns(f, 1);
    assert_non_null(f->logs[0]->compaction.run);
    log_fixture_drain(f);
    assert_null(f->logs[0]->compaction.run);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    unsigned count = read_all(f, 0, found, COUNT_OF(found));
    assert_int_equal(found[count - 1].value, 99);
    clean(f);
    assert_true(read_all(f, 0, found, COUNT_OF(found)) < 20);
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_latest_of_each_key_stays),
        cmocka_unit_test(batches_lose_records_under_every_codec),
        cmocka_unit_test(a_tombstone_goes_when_its_horizon_is_over),
        cmocka_unit_test(young_segments_wait),
        cmocka_unit_test(a_reader_keeps_the_file_it_has),
        cmocka_unit_test(a_damaged_segment_stays_as_it_is),
        cmocka_unit_test(a_segment_that_would_grow_too_large_stays),
        cmocka_unit_test(holes_become_physical),
        cmocka_unit_test(keys_beyond_the_memory_are_cleaned_later),
        cmocka_unit_test(a_batch_may_have_more_keys_than_the_table),
        cmocka_unit_test(times_are_found_among_what_stays),
        cmocka_unit_test(a_failure_leaves_what_was_there),
        cmocka_unit_test(an_unfinished_run_reports_its_swaps),
        cmocka_unit_test(a_swap_that_fails_is_ended_by_the_next_start),
        cmocka_unit_test(a_log_that_cannot_be_opened_skips_no_record),
        cmocka_unit_test(a_move_or_a_drain_ends_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
