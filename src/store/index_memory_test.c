// Tests that the indexes in memory are bounded, and that a read beyond that bound stays small.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"
#include "store/log/store_parts.h"
#include "store/log_fixture.h"

#define BATCH_COUNT 3000

static uint64_t read_bytes;
static struct os_ops ops_real, ops_counted;

static ssize_t pread_counted(struct os *os, int fd, void *data, size_t size, uint64_t offset)
{
    read_bytes += size;
    return ops_real.pread(os, fd, data, size, offset);
}

/* The indexes of other logs have used up the limit. */
static void fixture_open(struct log_fixture *f)
{
    assert_int_equal(log_fixture_open(f), ERR_OK);
    f->store->index_count = f->budget.size_max;
}

static void fill(struct log_fixture *f)
{
    for (unsigned i = 0; i < BATCH_COUNT; i++)
        log_fixture_put(f, 0, &(struct log_fixture_batch){.count = 1, .size = 1000});
    checkpoint_queue(f->logs[0]);
    log_fixture_turns(f, 50);
}

static struct log_fixture *fixture(void)
{
    struct log_fixture *f = log_fixture_new(3); /* without a cache */
    f->config.segment_size_bytes = 2400000;
    struct os *os = os_fake_os(f->fake);
    ops_real = ops_counted = *os->ops;
    ops_counted.pread = pread_counted;
    os->ops = &ops_counted;
    fixture_open(f);
    fill(f);
    return f;
}

/* Returns the most bytes that the read of one batch has cost. */
static uint64_t read_some(struct log_fixture *f)
{
    uint64_t most = 0;
    for (int64_t offset = 0; offset < store_log_end(f->logs[0]); offset += 37) {
        struct log_fixture_read r;
        read_bytes = 0;
        assert_int_equal(log_fixture_read(f, 0, offset, 1, &r), ERR_OK);
        assert_int_equal(be64_get(r.bytes), offset);
        most = MAX(most, read_bytes);
        free(r.bytes);
    }
    return most;
}

static void assert_thin(struct log_fixture *f)
{
    size_t count = 0;
    for (uint32_t i = 0; i < f->logs[0]->segments.count; i++)
        count += f->logs[0]->segments.items[i]->index.capacity;
    assert_in_range(count, 1, 10);
    assert_int_equal(f->store->index_count - f->budget.size_max, count);
    assert_in_range(read_some(f), 1, 24 << 10);
}

static void written_and_loaded_indexes_are_thinned(void **state)
{
    struct log_fixture *f = fixture();
    assert_thin(f);
    log_fixture_close(f);
    fixture_open(f);
    fill(f); /* continues an index that is not loaded */
    read_some(f);
    assert_thin(f);
    log_fixture_free(f);
}

static void parts_done(struct store_parts *parts)
{
}

static void a_part_is_found_through_the_file(void **state)
{
    struct log_fixture *f = fixture();
    uint8_t base[8] = {0};
    uint32_t size = (uint32_t)(store_log_size(f->logs[0]) / BATCH_COUNT);
    struct store_part part = {.offset = 900, .distance = size, .size = sizeof(base), .data = base};
    struct store_parts parts = {.items = &part, .count = 1, .done = parts_done};
    read_bytes = 0;
    store_parts_read(f->logs[0], &parts);
    log_fixture_turns(f, 5);
    assert_int_equal(be64_get(base), part.offset);
    assert_in_range(read_bytes, 1, 4096);
    log_fixture_free(f);
}

static void the_parts_of_a_batch_share_one_search(void **state)
{
    static const int64_t offsets[] = {900, 2901, 900 + 1024};
    struct log_fixture *f = fixture();
    struct store_part items[100];
    uint8_t bases[COUNT_OF(items)][8] = {0};
    uint32_t size = (uint32_t)(store_log_size(f->logs[0]) / BATCH_COUNT);
    for (size_t i = 0; i < COUNT_OF(items); i++)
        items[i] = (struct store_part){
            .offset = offsets[i == 0 ? 2 : i % 2], .distance = size, .size = 8, .data = bases[i]};
    struct store_parts parts = {.items = items, .count = COUNT_OF(items), .done = parts_done};
    read_bytes = 0;
    store_parts_read(f->logs[0], &parts);
    log_fixture_turns(f, 5);
    for (size_t i = 0; i < COUNT_OF(items); i++)
        assert_int_equal(be64_get(bases[i]), items[i].offset);
    assert_in_range(read_bytes, 1, COUNT_OF(offsets) * 8192);
    log_fixture_free(f);
}

static void a_damaged_or_missing_file_only_costs_reads(void **state)
{
    struct log_fixture *f = fixture();
    char path[LOG_PATH_SIZE];
    segment_path(f->logs[0], 0, ".index", path);
    for (unsigned at = 0; at < 16000; at += 13)
        assert_int_equal(os_fake_flip(f->fake, path, at, at % 7), 0);
    read_some(f);
    assert_int_equal(f->os->ops->unlink(f->os, path), 0);
    assert_in_range(read_some(f), 1, 2 << 20);
    assert_true(list_empty(&f->store->damages));
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(written_and_loaded_indexes_are_thinned),
        cmocka_unit_test(a_part_is_found_through_the_file),
        cmocka_unit_test(the_parts_of_a_batch_share_one_search),
        cmocka_unit_test(a_damaged_or_missing_file_only_costs_reads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
