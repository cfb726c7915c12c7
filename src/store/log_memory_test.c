// Tests of what a log's memory is charged to: queues and tails, until all is given back.
// SPDX-License-Identifier: Apache-2.0
#include <malloc.h>

#include "store/log/log.h"
#include "store/log_fixture.h"

#define APPEND_COUNT    1000
#define CLOSED_COUNT    20000
#define CLOSED_SIZE_MAX 848

/* Small appends that nobody commits until they are refused or enough. */
static unsigned append_many(struct log_fixture *f, struct log_fixture_append **appends)
{
    struct log_fixture_batch batch = {.count = 1, .size = 10, .seed = 1};
    for (unsigned i = 0; i < APPEND_COUNT; i++) {
        enum err err;
        appends[i] = log_fixture_append(f, 0, &batch, &err);
        if (appends[i])
            continue;
        assert_int_equal(err, ERR_BUSY);
        return i;
    }
    return APPEND_COUNT;
}

static void finish(struct log_fixture *f, struct log_fixture_append **appends, unsigned count)
{
    for (unsigned i = 0; i < 100 && !appends[count - 1]->is_done; i++)
        log_fixture_turns(f, 1);
    for (unsigned i = 0; i < count; i++) {
        assert_true(appends[i]->is_done && appends[i]->err == ERR_OK);
        free(appends[i]);
    }
}

static void queues_are_charged(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    struct log_fixture_append **appends = calloc(APPEND_COUNT, sizeof(*appends));
    assert_int_equal(log_fixture_open(f), ERR_OK);
    size_t before = budget_used(&f->budget);
    assert_int_equal(append_many(f, appends), APPEND_COUNT);
    size_t each = sizeof(struct log_entry) + sizeof(struct tail_batch);
    assert_true(budget_used(&f->budget) - before >= APPEND_COUNT * each);
    finish(f, appends, APPEND_COUNT);
    free(appends);
    log_fixture_free(f); /* looks that nothing stays charged */
}

/* Without memory for more the appends wait, and go on when there is some. */
static void queues_end_with_the_budget(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    struct log_fixture_append **appends = calloc(APPEND_COUNT, sizeof(*appends));
    budget_init(&f->budget, 300 << 10);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    unsigned count = append_many(f, appends);
    assert_in_range(count, 10, APPEND_COUNT - 1);
    finish(f, appends, count);
    struct log_fixture_batch batch = {.count = 1, .size = 10, .seed = 1};
    assert_int_equal(log_fixture_put(f, 0, &batch), count);
    free(appends);
    log_fixture_free(f);
}

/* Much that waits in several logs is written before any of them alone has enough. */
static void waiting_bytes_are_bounded(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    f->options.cache_size_max_bytes = 20000;
    f->options.journal_size_max_bytes = 8 << 20;
    f->options.journal_piece_bytes = 4 << 20; /* no checkpoint comes */
    f->config.segment_size_bytes = 1 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct log_fixture_batch batch = {.count = 1, .size = 1000, .seed = 1};
    for (unsigned i = 0; i < 300; i++)
        assert_int_equal(log_fixture_put(f, i % 3, &batch), i / 3);
    log_fixture_turns(f, 20);
    uint64_t waiting = 0;
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        waiting += f->logs[i]->tail.unwritten_bytes;
    assert_int_equal(waiting, atomic_load(&f->logs[0]->home->unwritten_bytes));
    assert_true(waiting <= LOG_WAITING_SHARE * 20000 + 3 * LOG_WRITE_SIZE_PRESSED);
    log_fixture_free(f);
}

/* Each arena has one small batch of a quiet log, and is otherwise filled by a log whose batches
 * soon leave the cache, as those of a deleted topic do. */
static void small_batches_do_not_keep_old_arenas(void **state)
{
    enum { ROUNDS = 100, CACHE_SIZE = 4 * LOG_ARENA_SIZE };
    struct log_fixture *f = log_fixture_new(1);
    f->options.cache_size_max_bytes = CACHE_SIZE;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct log_fixture_batch small = {.count = 1, .size = 10, .seed = 1};
    struct log_fixture_batch large = {.count = 1, .size = LOG_ARENA_SIZE / 20, .seed = 1};
    const struct tail *tail = &f->logs[0]->tail;
    uint64_t arenas_max = 0;
    for (unsigned i = 0; i < ROUNDS; i++) {
        assert_int_equal(log_fixture_put(f, 0, &small), i);
        for (unsigned j = 0; j < 20; j++) {
            assert_int_equal(log_fixture_put(f, 1, &large), 20 * i + j);
            tail_forget(f->logs[1], INT64_MAX);
        }
        arenas_max = MAX(arenas_max, tail->written - tail->first);
    }
    assert_in_range(arenas_max, 1, 3 * CACHE_SIZE / LOG_ARENA_SIZE);
    log_fixture_free(f);
}

/* Appends a request whose buffer has 16 batches: one for log 0, and `count` for log 1. Returns the
 * buffer. */
static struct buf *request_put(struct log_fixture *f, unsigned count)
{
    enum { BATCH_COUNT = 16 };
    struct log_fixture_append appends[BATCH_COUNT] = {0};
    uint32_t size;
    struct buf *batch =
        log_fixture_batch(&(struct log_fixture_batch){.count = 1, .size = 17000}, &size);
    struct buf *request = buf_new((size_t)BATCH_COUNT * size);
    for (unsigned i = 0; i <= count; i++) {
        struct store_append *append = &appends[i].append;
        memcpy(request->data + (size_t)i * size, batch->data, size);
        append->batch = (struct buf_range){request, i * size, size};
        append->done = log_fixture_append_done;
        assert_int_equal(batch_check(buf_range_slice(append->batch), &append->header), ERR_OK);
        assert_int_equal(store_log_append(f->logs[i > 0], append), ERR_OK);
    }
    log_fixture_turns(f, 20);
    assert_true(appends[0].is_done && appends[count].is_done);
    buf_unref(batch);
    return request;
}

static struct log_fixture *fixture_without_checkpoints(void)
{
    struct log_fixture *f = log_fixture_new(1);
    f->options.journal_size_max_bytes = 64 << 20;
    f->options.journal_piece_bytes = 16 << 20;
    f->config.segment_size_bytes = 64 << 20;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    return f;
}

/* Log 0 would otherwise keep all these buffers until it has enough bytes for a write. */
static void requests_are_not_copied_and_do_not_stay(void **state)
{
    struct log_fixture *f = fixture_without_checkpoints();
    struct buf *requests[15];
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        requests[i] = request_put(f, 15);
        assert_false(buf_is_exclusive(requests[i]));
    }
    assert_true(buf_is_exclusive(requests[0]));
    for (size_t i = 0; i < COUNT_OF(requests); i++)
        buf_unref(requests[i]);
    log_fixture_free(f);
}

static void a_small_part_of_a_request_is_copied(void **state)
{
    struct log_fixture *f = fixture_without_checkpoints();
    buf_unref(request_put(f, 1));
    struct buf *request = request_put(f, 1);
    assert_true(buf_is_exclusive(request));
    buf_unref(request);
    log_fixture_free(f);
}

/* A log that is not in use: nothing of it is elsewhere than in the budget. */
static void closed_logs_are_small(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    struct store_log **logs = calloc(CLOSED_COUNT, sizeof(struct store_log *));
    assert_int_equal(log_fixture_open(f), ERR_OK);
    size_t before = budget_used(&f->budget);
    size_t heap_before = mallinfo2().uordblks;
    for (unsigned i = 0; i < CLOSED_COUNT; i++)
        assert_int_equal(
            store_log_new(f->store, f->core, log_fixture_key(1000 + i), &f->config, &logs[i]),
            ERR_OK);
    size_t each = (budget_used(&f->budget) - before) / CLOSED_COUNT;
    assert_in_range(each, 1, CLOSED_SIZE_MAX);
    /* of sanitizers' heaps it is 0 */
    assert_true((mallinfo2().uordblks - heap_before) / CLOSED_COUNT <= each + 16);
    for (unsigned i = 0; i < CLOSED_COUNT; i++)
        store_log_free(logs[i]);
    assert_int_equal(budget_used(&f->budget), before);
    free(logs);
    log_fixture_free(f);
}

/* One that was used, and one that a start found, take no more than one that never was. */
static void logs_at_rest_are_small(void **state)
{
    struct log_fixture *f = log_fixture_new(1);
    f->log_count = 1;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct log_fixture_batch batch = {.count = 1, .size = 5000, .seed = 1};
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(log_fixture_put(f, 0, &batch), i);
    struct store_log *log = f->logs[0];
    checkpoint_queue(log);
    log_fixture_turns(f, 20);
    assert_true(log->segments.count > 1);
    log_wake_end(log);
    assert_int_equal(log->state, LOG_CLOSED);
    assert_null(log->segments.items);
    assert_null(log->tail.batches);
    assert_null(log->tail.block);
    log_fixture_drain(f);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log = f->logs[0];
    assert_int_equal(log->state, LOG_CLOSED);
    assert_null(log->segments.items);
    assert_int_equal(budget_used(&f->budget), sizeof(*log));
    log_fixture_free(f);
}

/* No log collects enough for a write of its own. */
static void short_tails_leave_part_of_the_budget(void **state)
{
    enum { LOG_COUNT = 400, MEMORY = 4 << 20 };
    struct log_fixture *f = log_fixture_new(1);
    struct store_log *logs[LOG_COUNT];
    budget_init(&f->budget, MEMORY);
    f->budget.spare_size = MEMORY / 8;
    f->options.cache_size_max_bytes = MEMORY / 32;
    f->options.journal_size_max_bytes = 32 << 20;
    f->options.journal_piece_bytes = 8 << 20; /* no checkpoint comes */
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < LOG_COUNT; i++)
        assert_int_equal(
            store_log_new(f->store, f->core, log_fixture_key(1000 + i), &f->config, &logs[i]),
            ERR_OK);
    for (unsigned i = 0; i < 12 * LOG_COUNT; i++) {
        f->logs[0] = logs[i % LOG_COUNT];
        (void)log_fixture_put(f, 0, &(struct log_fixture_batch){.count = 1, .size = 1000});
        assert_in_range(budget_used(&f->budget), 1, MEMORY / 4 * 3);
    }
    log_fixture_free(f);
}

static void large_checkpoints_take_turns_and_are_counted(void **state)
{
    enum { PRODUCER_COUNT = 4000, ENCODED_SIZE = 50 * PRODUCER_COUNT };
    struct log_fixture *f = log_fixture_new(1);
    budget_init(&f->budget, 8 << 20);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++) {
        (void)log_fixture_put(f, i, &(struct log_fixture_batch){.count = 1, .size = 10});
        for (struct batch_header batch = {0}; batch.producer_id < PRODUCER_COUNT;
             batch.producer_id++)
            assert_int_equal(producers_add(&f->logs[i]->producers, &batch, 0), ERR_OK);
    }
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        checkpoint_queue(f->logs[i]);
    for (unsigned turn = 0; turn < 60; turn++) {
        unsigned encoded_count = 0;
        log_fixture_turns(f, 1);
        for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
            encoded_count += f->logs[i]->checkpoint.publish != NULL;
        assert_in_range(encoded_count, 0, 1);
    }
    for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
        assert_int_equal(f->logs[i]->pieces.count, 0);
    assert_int_equal(f->budget.overhead / ENCODED_SIZE, FIXTURE_LOG_COUNT);
    log_fixture_close(f);
    assert_int_equal(f->budget.overhead, 0);
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(queues_are_charged),
        cmocka_unit_test(queues_end_with_the_budget),
        cmocka_unit_test(waiting_bytes_are_bounded),
        cmocka_unit_test(closed_logs_are_small),
        cmocka_unit_test(logs_at_rest_are_small),
        cmocka_unit_test(small_batches_do_not_keep_old_arenas),
        cmocka_unit_test(requests_are_not_copied_and_do_not_stay),
        cmocka_unit_test(a_small_part_of_a_request_is_copied),
        cmocka_unit_test(short_tails_leave_part_of_the_budget),
        cmocka_unit_test(large_checkpoints_take_turns_and_are_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
