// Tests that a read ends where it should, and returns neither damaged nor deleted records.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"
#include "store/log_fixture.h"

#define BATCH_COUNT 40

/* All batches have one record, and are in the tail, the page cache and the first segment. */
static struct log_fixture *filled(size_t *out_batch_size)
{
    struct log_fixture *f = log_fixture_new(10);
    f->config.segment_size_bytes = 4 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    f->logs[0]->behind_until_s = UINT32_MAX;
    struct log_fixture_batch batch = {.count = 1, .size = 8000, .timestamp_ms = 5000};
    for (; batch.seed < BATCH_COUNT; batch.seed++)
        (void)log_fixture_put(f, 0, &batch);
    checkpoint_queue(f->logs[0]);
    log_fixture_turns(f, 20);
    assert_int_equal(f->logs[0]->tail.first, 0);
    assert_int_equal(f->logs[0]->tail.written, BATCH_COUNT);
    *out_batch_size = tail_at(&f->logs[0]->tail, 0)->bytes.size;
    return f;
}

/* Returns the number of records that one read gets, all of which must be intact. */
static int32_t read_count(struct log_fixture *f, int64_t offset, size_t size_max)
{
    struct log_fixture_read r;
    struct batch_header header;
    int32_t count = 0;
    assert_int_equal(log_fixture_read(f, 0, offset, size_max, &r), ERR_OK);
    for (size_t at = 0; at < r.read.size; at += header.size) {
        assert_int_equal(batch_check(slice_make(r.bytes + at, r.read.size - at), &header), ERR_OK);
        count += header.record_count;
    }
    free(r.bytes);
    return count;
}

/* The segment leaves the page cache, is damaged, and is then read by another program. */
static void damage(struct log_fixture *f, uint64_t position)
{
    char path[LOG_PATH_SIZE];
    segment_path(f->logs[0], 0, ".log", path);
    assert_int_equal(os_fake_drop_cache(f->fake, path), 0);
    assert_int_equal(os_fake_flip(f->fake, path, position, 3), 0);
    int fd = f->os->ops->open(f->os, path, OS_OPEN_READ);
    f->os->ops->prefetch(f->os, fd, 0, store_log_size(f->logs[0]));
    f->os->ops->close(f->os, fd);
}

static void the_tail_is_served_despite_a_damaged_file(void **state)
{
    size_t size;
    struct log_fixture *f = filled(&size);
    damage(f, 5 * size + size / 2);
    assert_int_equal(read_count(f, 0, 20 * size), 20);
    log_fixture_free(f);
}

static void a_second_read_finds_new_damage(void **state)
{
    size_t size;
    struct log_fixture_read r;
    struct log_fixture *f = filled(&size);
    tail_forget(f->logs[0], INT64_MAX);
    assert_int_equal(read_count(f, 0, 20 * size), 20);
    damage(f, 5 * size + size / 2);
    assert_int_equal(read_count(f, 0, 20 * size), 5);
    assert_int_equal(log_fixture_read(f, 0, 5, 20 * size, &r), ERR_CORRUPT);
    assert_int_equal(r.read.offset_next, 6);
    free(r.bytes);
    log_fixture_free(f);
}

static void sizes_and_holes_are_observed(void **state)
{
    for (unsigned is_in_tail = 0; is_in_tail < 2; is_in_tail++) {
        size_t size;
        struct log_fixture *f = filled(&size);
        if (!is_in_tail)
            tail_forget(f->logs[0], INT64_MAX);
        assert_int_equal(read_count(f, 3, 10 * size + size / 2), 10);
        assert_int_equal(read_count(f, 3, 10 * size - 1), 9);
        assert_int_equal(read_count(f, 3, 10 * size), 10);
        assert_int_equal(read_count(f, BATCH_COUNT - 2, 10 * size), 2);
        store_log_punch(f->logs[0], &(int64_t){4}, 1, NULL, NULL);
        log_fixture_turns(f, 20);
        assert_int_equal(read_count(f, 3, 10 * size), 9);
        log_fixture_free(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_tail_is_served_despite_a_damaged_file),
        cmocka_unit_test(a_second_read_finds_new_damage),
        cmocka_unit_test(sizes_and_holes_are_observed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
