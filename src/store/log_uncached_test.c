// Tests of when segments are written past the page cache, and of what a crash leaves then.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "lib/record/batch.h"
#include "store/log/log.h"
#include "store/log/tail_write.h"
#include "store/log_fixture.h"

#define BATCH_SIZE 12000

static struct log_fixture *fixture(uint64_t seed, size_t direct_size_min)
{
    struct log_fixture *f = log_fixture_new(seed);
    f->config.segment_size_bytes = 4 << 20;
    f->options.direct_size_min_bytes = direct_size_min;
    f->options.journal_size_max_bytes = 8 << 20;
    f->options.journal_piece_bytes = 1 << 20;
    return f;
}

static struct segment *active(struct log_fixture *f)
{
    struct store_log *log = f->logs[0];
    return segment_find(log, log->place.segment_base);
}

static void put_many(struct log_fixture *f, unsigned count, uint32_t size)
{
    struct log_fixture_batch batch = {.count = 1, .size = size, .seed = 1};
    for (unsigned i = 0; i < count; i++)
        (void)log_fixture_put(f, 0, &batch);
    log_fixture_turns(f, 20);
}

/* Nobody reads what has left the memory: past the cache. Somebody does: through it. */
static void readers_decide(void **state)
{
    struct log_fixture *f = fixture(1, 1 << 20);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *log = f->logs[0];
    put_many(f, 40, BATCH_SIZE);
    assert_true(active(f)->file->uncached_fd >= 0);
    assert_true(tail_at(&log->tail, log->tail.first)->is_uncached);
    assert_true(log_is_read_from_memory(log));
    tail_cache_pressure(log->home, 1 << 30);
    assert_true(tail_at(&log->tail, log->tail.first)->base_offset > 0);
    struct log_fixture_read read;
    assert_int_equal(log_fixture_read(f, 0, 0, 100, &read), ERR_OK);
    free(read.bytes);
    assert_false(log_is_read_from_memory(log));
    put_many(f, 40, BATCH_SIZE);
    assert_false(tail_at(&log->tail, log->tail.written - 1)->is_uncached);
    os_fake_advance(f->fake, (LOG_BEHIND_S + 1) * NS_PER_S);
    log_fixture_turns(f, 5);
    assert_true(log_is_read_from_memory(log));
    log_fixture_free(f);
}

/* Commits would wait while one sync writes the cached bytes of many logs. */
static void checkpoints_bypass_the_cache(void **state)
{
    struct log_fixture *f = fixture(1, 1 << 20);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *log = f->logs[0];
    put_many(f, 8, BATCH_SIZE);
    assert_in_range(log->tail.unwritten_bytes, UNCACHED_SIZE_MIN, LOG_WRITE_SIZE_MIN - 1);
    checkpoint_queue(log);
    checkpoint_pump(log->home);
    log_fixture_turns(f, 20);
    assert_int_equal(log->tail.unwritten_bytes, 0);
    assert_true(tail_at(&log->tail, log->tail.written - 1)->is_uncached);
    log_fixture_free(f);
}

/* Large batches go straight to the segment; a small one before them is not in their way for long.
 */
static void small_before_large(void **state)
{
    struct log_fixture *f = fixture(1, LOG_DIRECT_BATCH_MIN);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *log = f->logs[0];
    put_many(f, 1, 20000);
    put_many(f, 1, 500);
    uint64_t stuck_max = 0;
    for (unsigned i = 0; i < 100; i++) {
        put_many(f, 1, 20000);
        stuck_max = MAX(stuck_max, log->tail.stuck_blocks);
    }
    assert_true(stuck_max > 0);
    assert_true(stuck_max <= LOG_WRITE_SIZE_MIN / LOG_BLOCK_SIZE + 32);
    assert_true(log->tail.written > log->tail.committed - 20);
    log_fixture_free(f);
}

#define COMMIT_MAX 40

/* Appends batches of these sizes, which become one commit; returns which of them went direct. */
static uint64_t direct_of(struct log_fixture *f, const uint32_t *sizes, unsigned count)
{
    struct log_fixture_append *appends[COMMIT_MAX];
    struct store_log *log = f->logs[0];
    uint64_t first = log->tail.next, direct = 0;
    for (unsigned i = 0; i < count; i++) {
        enum err err;
        struct log_fixture_batch batch = {.count = 1, .size = sizes[i], .seed = i};
        appends[i] = log_fixture_append(f, 0, &batch, &err);
        assert_non_null(appends[i]);
    }
    while (!appends[count - 1]->is_done)
        log_fixture_turns(f, 1);
    for (unsigned i = 0; i < count; i++) {
        direct |= (uint64_t)tail_at(&log->tail, first + i)->is_written << i;
        free(appends[i]);
    }
    return direct;
}

/* The disk has shown to take so many bytes a second. */
static void speed_set(struct log_fixture *f, uint64_t bytes_per_s)
{
    struct disk_speed shown = {bytes_per_s / 4, 250000000};
    for (unsigned i = 0; i < 20; i++)
        journal_speed_add(f->logs[0]->home->journal, &shown);
}

/* What a commit brings of large batches decides; small ones stay in the journal. */
static void sizes_decide(void **state)
{
    static const struct {
        uint32_t sizes[COMMIT_MAX];
        unsigned count;
        uint64_t direct;
    } cases[] = {
        {{65000}, 1, 1},                      /* "64 KiB" */
        {{48000}, 1, 0},                      /* less than 48 KiB */
        {{33000, 33000}, 2, 3},               /* together more */
        {{33000, 1000, 33000}, 3, 5},         /* the small one does not */
        {{65000, 16000}, 2, 1},               /* 16 KiB do not pay, */
        {{65000, 65000, 65000, 9000}, 4, 15}, /* but with 192 KiB they do, */
        {{65000, 65000, 65000, 7000}, 4, 7},  /* and less than 8 KiB never */
        {{16000, 16000, 16000, 16000, 16000, 16000}, 6, 0},
        {{16000, 16000, 16000, 16000, 16000, 16000, 16000, 16000, 16000, 16000, 16000, 16000,
          16000},
         13,
         0x1fff},
    };
    struct log_fixture *f = fixture(1, 0);
    f->options.cache_size_max_bytes = 4 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    speed_set(f, 100000000);
    uint32_t large = 65000;
    assert_int_equal(direct_of(f, &large, 1), 0); /* its segment is to be opened first */
    log_fixture_turns(f, 50);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        speed_set(f, 100000000);
        assert_int_equal(direct_of(f, cases[i].sizes, cases[i].count), cases[i].direct);
        log_fixture_turns(f, 50);
    }
    log_fixture_free(f);
}

/* A quick disk takes the bytes sooner than another sync. */
static void speed_decides(void **state)
{
    uint32_t sizes[16];
    for (size_t i = 0; i < COUNT_OF(sizes); i++)
        sizes[i] = 65000;
    struct log_fixture *f = fixture(1, 0);
    f->options.cache_size_max_bytes = 8 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    speed_set(f, 2000000000);
    assert_int_equal(direct_of(f, sizes, 16), 0); /* its segment is to be opened first */
    log_fixture_turns(f, 50);
    speed_set(f, 2000000000);
    assert_int_equal(direct_of(f, sizes, 4), 0);
    assert_int_equal(direct_of(f, sizes, 16), 0xffff);
    speed_set(f, 500000000);
    assert_int_equal(direct_of(f, sizes, 4), 0xf);
    log_fixture_free(f);
}

/* A direct write that follows on one is a single write of whole blocks; the file is longer than the
 * log then, until its segment is sealed. */
static void whole_blocks(void **state)
{
    struct log_fixture *f = fixture(1, LOG_DIRECT_BATCH_MIN);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct store_log *log = f->logs[0];
    put_many(f, 3, 20000);
    struct segment *segment = active(f);
    struct os_stat stat;
    for (unsigned i = 0; i < 10; i++) {
        struct os_fake_fault fault = {
            .kind = OS_FAKE_WRITE, .path_part = ".log", .skip = 1, .error = EIO};
        os_fake_fault_add(f->fake, &fault);
        put_many(f, 1, 20000);
        os_fake_fault_clear(f->fake);
        assert_int_equal(log->refuses, ERR_OK);
        assert_int_equal(f->os->ops->fstat(f->os, segment->file->file.fd, &stat), 0);
        assert_int_equal(stat.size_bytes % LOG_BLOCK_SIZE, 0);
        assert_true(stat.size_bytes - log->place.size < LOG_BLOCK_SIZE);
    }
    while (active(f) == segment)
        put_many(f, 1, 20000);
    log_fixture_turns(f, 100);
    put_many(f, 40, BATCH_SIZE);
    assert_true(segment->is_cut);
    if (segment->file) {
        assert_int_equal(f->os->ops->fstat(f->os, segment->file->file.fd, &stat), 0);
        assert_int_equal(stat.size_bytes, segment->size);
    }
    log_fixture_free(f);
}

/* The buffer's size of the next write-behind while groups have so many batches. */
static uint32_t piece_size_of(struct log_fixture *f, unsigned count)
{
    struct store_log *log = f->logs[0];
    struct log_fixture_batch batch = {.count = 1, .size = BATCH_SIZE, .seed = 1};
    uint32_t size = 0;
    log_fixture_turns(f, 100);
    assert_null(log->job);
    for (unsigned round = 0; round < 200 && size == 0; round++) {
        struct log_fixture_append *appends[20];
        enum err err;
        for (unsigned i = 0; i < count; i++)
            appends[i] = log_fixture_append(f, 0, &batch, &err);
        for (unsigned k = 0; k < 50 && !appends[count - 1]->is_done; k++) {
            log_fixture_turns(f, 1);
            const struct tail_write *write =
                log->job ? CONTAINER_OF(log->job, struct tail_write, job) : NULL;
            if (write && write->buffer)
                size = write->piece;
        }
        for (unsigned i = 0; i < count; i++)
            free(appends[i]);
    }
    return size;
}

/* Who commits little at a time does not wait behind much. */
static void small_pieces_for_small_groups(void **state)
{
    struct log_fixture *f = fixture(1, 1 << 20);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_int_equal(piece_size_of(f, 1), UNCACHED_CALM_SIZE);
    assert_int_equal(piece_size_of(f, 20), UNCACHED_BUFFER_SIZE);
    assert_int_equal(piece_size_of(f, 1), UNCACHED_CALM_SIZE);
    log_fixture_free(f);
}

/* All batches are there, one record each, and right. */
static int64_t count_good(struct log_fixture *f)
{
    int64_t offset = 0;
    while (offset < store_log_durable(f->logs[0])) {
        struct log_fixture_read r;
        struct batch_header header;
        assert_int_equal(log_fixture_read(f, 0, offset, 100000, &r), ERR_OK);
        for (size_t at = 0; at < r.read.size; at += header.size, offset++) {
            struct slice rest = slice_make(r.bytes + at, r.read.size - at);
            assert_int_equal(batch_check(rest, &header), ERR_OK);
            assert_int_equal(header.base_offset, offset);
        }
        assert_int_equal(offset, r.read.offset_next);
        free(r.bytes);
    }
    return offset;
}

/* The power goes at one of the operations of write-behind and direct writes; what was acknowledged
 * is there afterwards. Returns how many. */
static int64_t crash_round(struct log_fixture *f, unsigned round, int64_t acked)
{
    static const uint32_t sizes[] = {BATCH_SIZE, 20000, 700, 65000};
    uint64_t at = os_fake_operation_count(f->fake) + 150 + round * 37 % 180;
    os_fake_cut_power(f->fake, at, round % 2);
    for (unsigned i = 0; i < 200 && !os_fake_power_is_off(f->fake); i++) {
        struct log_fixture_batch batch = {
            .count = 1, .size = sizes[(i / 8 + round) % COUNT_OF(sizes)], .seed = i};
        enum err err;
        struct log_fixture_append *a = log_fixture_append(f, 0, &batch, &err);
        for (unsigned k = 0; a && k < 50 && !a->is_done; k++)
            log_fixture_turns(f, 1);
        if (a && a->is_done && a->err == ERR_OK)
            acked = a->append.base_offset + 1;
        if (a && a->is_done)
            free(a);
        if (!a)
            break;
    }
    log_fixture_close(f);
    os_fake_cut_power(f->fake, 0, false);
    os_fake_crash(f->fake, round, OS_FAKE_CRASH_RANDOM);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    assert_true(count_good(f) >= acked);
    return store_log_durable(f->logs[0]);
}

/* One thread: ThreadSanitizer has little to find here and is slow. */
#ifdef __SANITIZE_THREAD__
#define ROUNDS 4
#else
#define ROUNDS 12
#endif

static void crashes(void **state)
{
    for (unsigned variant = 0; variant < 2; variant++) {
        struct log_fixture *f = fixture(4 + variant, variant ? LOG_DIRECT_BATCH_MIN : 1 << 20);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        int64_t acked = 0;
        for (unsigned round = 0; round < ROUNDS; round++)
            acked = crash_round(f, round, acked);
        assert_true(acked > 8 * ROUNDS);
        log_fixture_free(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(readers_decide),
        cmocka_unit_test(checkpoints_bypass_the_cache),
        cmocka_unit_test(small_before_large),
        cmocka_unit_test(sizes_decide),
        cmocka_unit_test(speed_decides),
        cmocka_unit_test(whole_blocks),
        cmocka_unit_test(small_pieces_for_small_groups),
        cmocka_unit_test(crashes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
