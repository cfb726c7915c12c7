// Tests that a log's files follow its live bytes, and that the work for this is bounded.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/compact_run.h"
#include "store/log_fixture.h"

#define MIB              (1u << 20)
#define LARGE            100000u
#define JOB_RECORD_COUNT 8

static struct log_fixture *fixture(uint32_t segment_size)
{
    struct log_fixture *f = log_fixture_new(2);
    f->log_count = 1;
    f->config.segment_size_bytes = segment_size;
    f->options.compaction.backoff_ms = 1000;
    f->options.free_space_min_bytes = 8 * MIB;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    return f;
}

static void restart(struct log_fixture *f)
{
    log_fixture_drain(f);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
}

/* Lets 15 seconds pass. Returns whether any run was seen. */
static bool clean(struct log_fixture *f)
{
    bool has_run = false;
    for (unsigned i = 0; i < 300; i++) {
        os_fake_advance(f->fake, NS_PER_S / 20);
        log_fixture_turns(f, 1);
        has_run |= f->logs[0]->compaction.run != NULL;
    }
    return has_run;
}

static void done(void *arg, enum err err)
{
    assert_int_equal(err, ERR_OK);
}

static void punch(struct log_fixture *f, int64_t offset)
{
    store_log_punch(f->logs[0], &offset, 1, done, NULL);
    log_fixture_turns(f, 5);
}

/* Appends one batch, with a large record and then small ones. Returns its base offset. */
static int64_t job_put(struct log_fixture *f)
{
    static const uint8_t value[LARGE];
    struct build build;
    struct codec_output out;
    build_init(&build, MIB);
    codec_output_init(&out, MIB);
    for (unsigned i = 0; i < JOB_RECORD_COUNT; i++) {
        struct build_record record = {.value = slice_make(value, i == 0 ? LARGE : 4)};
        assert_int_equal(build_add(&build, &record), ERR_OK);
    }
    assert_int_equal(build_finish(&build, &out), ERR_OK);
    struct buf *buf = buf_new(out.size);
    memcpy(buf->data, out.data, out.size);
    struct log_fixture_append a = {
        .append = {.batch = {buf, 0, (uint32_t)out.size}, .done = log_fixture_append_done}};
    assert_int_equal(batch_check(buf_range_slice(a.append.batch), &a.append.header), ERR_OK);
    assert_int_equal(store_log_append(f->logs[0], &a.append), ERR_OK);
    for (unsigned i = 0; i < 100 && !a.is_done; i++)
        log_fixture_turns(f, 1);
    assert_true(a.is_done && a.err == ERR_OK);
    buf_unref(buf);
    build_deinit(&build);
    codec_output_deinit(&out);
    return a.append.base_offset;
}

static void jobs_finish(struct log_fixture *f, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        punch(f, job_put(f));
}

static int32_t record_count(struct log_fixture *f)
{
    int32_t count = 0;
    for (int64_t offset = store_log_start(f->logs[0]); offset < store_log_end(f->logs[0]);) {
        struct log_fixture_read r;
        struct batch_header header;
        assert_int_equal(log_fixture_read(f, 0, offset, 1, &r), ERR_OK);
        assert_int_equal(batch_check(slice_make(r.bytes, r.read.size), &header), ERR_OK);
        count += header.record_count;
        offset = r.read.offset_next;
        free(r.bytes);
    }
    return count;
}

static void few_large_holes_are_freed(void **state)
{
    for (unsigned variant = 0; variant < 4; variant++) {
        struct log_fixture *f = fixture(variant % 2 ? MIB : 64 * MIB);
        jobs_finish(f, 43);
        if (variant >= 2) /* nothing but the cleaner opens the log */
            restart(f);
        clean(f);
        assert_in_range(store_log_size(f->logs[0]), 1, MIB / 2);
        assert_false(clean(f));
        restart(f);
        assert_int_equal(record_count(f), 43 * (JOB_RECORD_COUNT - 1));
        log_fixture_free(f);
    }
}

static void small_holes_cost_one_sample_and_no_rewrite(void **state)
{
    struct log_fixture *f = fixture(MIB);
    for (unsigned i = 0; i < 41; i++)
        punch(f, job_put(f) + 1);
    assert_true(clean(f));
    for (int64_t i = 0; i < 41; i++)
        punch(f, i * JOB_RECORD_COUNT + 2);
    assert_false(clean(f));
    restart(f);
    clean(f);
    assert_false(clean(f));
    assert_int_equal(f->logs[0]->state, LOG_CLOSED);
    assert_int_equal(holes_count(&f->logs[0]->holes, 0, INT64_MAX), 2 * 41);
    log_fixture_free(f);
}

static uint64_t output_bytes;
static int (*rename_real)(struct os *os, const char *from, const char *to);

static int rename_counted(struct os *os, const char *from, const char *to)
{
    struct os_stat stat;
    if (strstr(from, ".cleaned") && os->ops->stat(os, from, &stat) == 0)
        output_bytes += stat.size_bytes;
    return rename_real(os, from, to);
}

static void random_updates_bound_space_and_writes(void **state)
{
    enum { KEYS = 80, UPDATES = 400 };
    struct log_fixture *f = fixture(64 * MIB);
    struct os *os = os_fake_os(f->fake);
    struct os_ops ops = *os->ops;
    rename_real = ops.rename;
    ops.rename = rename_counted;
    os->ops = &ops;
    struct os_fake_random random = {1};
    int64_t offsets[KEYS];
    for (unsigned i = 0; i < KEYS; i++)
        offsets[i] = job_put(f);
    for (unsigned i = 1; i <= UPDATES; i++) {
        int64_t *offset = &offsets[os_fake_random_below(&random, KEYS)];
        punch(f, *offset);
        *offset = job_put(f);
        if (i % 5 > 0)
            continue;
        clean(f);
        assert_in_range(store_log_size(f->logs[0]), KEYS * LARGE, 2 * KEYS * LARGE);
        assert_in_range(f->logs[0]->segments.count, 1, 20);
    }
    assert_in_range(output_bytes, 1, 2 * UPDATES * LARGE);
    assert_int_equal(record_count(f), (KEYS + UPDATES) * JOB_RECORD_COUNT - UPDATES);
    log_fixture_free(f);
}

static void remainders_are_merged(void **state)
{
    struct log_fixture *f = fixture(64 * MIB);
    for (unsigned i = 0; i < 5; i++) {
        jobs_finish(f, 12);
        clean(f);
        assert_int_equal(f->logs[0]->segments.count, 2);
    }
    log_fixture_free(f);
}

static void a_trimmed_log_has_small_segments(void **state)
{
    struct log_fixture *f = fixture(64 * MIB);
    for (unsigned i = 0; i < 110; i++) {
        store_log_start_set(f->logs[0], job_put(f), done, NULL);
        assert_in_range(store_log_size(f->logs[0]), 1, 5 * MIB);
    }
    assert_int_equal(f->logs[0]->compaction.layout, 0);
    restart(f);
    clean(f);
    assert_in_range(store_log_size(f->logs[0]), LARGE, 2 * LARGE);
    assert_int_equal(record_count(f), JOB_RECORD_COUNT);
    log_fixture_free(f);
}

static void a_full_disk_is_freed(void **state)
{
    struct log_fixture *f = fixture(64 * MIB);
    jobs_finish(f, 40);
    restart(f);
    struct os_space space;
    os_fake_capacity_set(f->fake, 100 * MIB);
    assert_int_equal(f->os->ops->space(f->os, "/data", &space), 0);
    os_fake_capacity_set(f->fake, 102 * MIB - space.free_bytes);
    clean(f);
    assert_true(store_is_full(f->store));
    assert_in_range(store_log_size(f->logs[0]), 1, LARGE);
    log_fixture_free(f);
}

static void a_damaged_segment_is_tried_once(void **state)
{
    struct log_fixture *f = fixture(MIB);
    char path[LOG_PATH_SIZE];
    jobs_finish(f, 41);
    restart(f);
    segment_path(f->logs[0], 0, ".log", path);
    assert_int_equal(os_fake_flip(f->fake, path, LARGE * 3 / 2, 3), 0);
    clean(f);
    assert_in_range(store_log_size(f->logs[0]), 10 * LARGE, 12 * LARGE);
    assert_false(clean(f));
    log_fixture_free(f);
}

static void ignored(void *arg, enum err err)
{
}

/* A seal truncates the file inside a block that no earlier journal entry holds. */
static void a_power_cut_during_a_seal_loses_nothing(void **state)
{
    for (uint64_t seed = 0; seed < 120; seed++) {
        struct log_fixture *f = fixture(MIB);
        log_fixture_put(f, 0, &(struct log_fixture_batch){.count = 3, .size = 500});
        log_fixture_put(f, 0, &(struct log_fixture_batch){.count = 1, .size = 500});
        store_log_truncate(f->logs[0], 3, done, NULL); /* the file stays longer than the log */
        log_fixture_turns(f, 50);
        os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + 1 + seed % 12, true);
        log_retain_seal(f->logs[0], ignored, NULL);
        log_fixture_turns(f, 10);
        checkpoint_queue(f->logs[0]);
        log_fixture_turns(f, 20);
        log_fixture_close(f);
        os_fake_cut_power(f->fake, 0, false);
        os_fake_crash(f->fake, seed, OS_FAKE_CRASH_RANDOM);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        assert_int_equal(record_count(f), 3);
        log_fixture_free(f);
    }
}

/* The second log has new records for every search, and nothing of it stays. */
static void compaction_by_key_leaves_time_for_waste(void **state)
{
    struct log_fixture *f = fixture(MIB);
    f->log_count = 2;
    restart(f);
    struct store_log_config by_key = f->config;
    by_key.compact = true;
    by_key.segment_size_bytes = 4000;
    store_log_config_set(f->logs[1], &by_key);
    jobs_finish(f, 43);
    for (unsigned i = 0; i < 60; i++) {
        for (unsigned j = 0; j < 2; j++)
            log_fixture_put(f, 1, &(struct log_fixture_batch){.count = 1, .size = 3000});
        checkpoint_queue(f->logs[1]);
        log_fixture_turns(f, 50);
        os_fake_advance(f->fake, NS_PER_S);
        log_fixture_turns(f, 50);
    }
    assert_in_range(store_log_size(f->logs[0]), 1, MIB / 2);
    assert_in_range(f->logs[1]->compaction.clean_end, 100, 120);
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(few_large_holes_are_freed),
        cmocka_unit_test(small_holes_cost_one_sample_and_no_rewrite),
        cmocka_unit_test(random_updates_bound_space_and_writes),
        cmocka_unit_test(remainders_are_merged),
        cmocka_unit_test(a_trimmed_log_has_small_segments),
        cmocka_unit_test(a_full_disk_is_freed),
        cmocka_unit_test(a_damaged_segment_is_tried_once),
        cmocka_unit_test(a_power_cut_during_a_seal_loses_nothing),
        cmocka_unit_test(compaction_by_key_leaves_time_for_waste),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
