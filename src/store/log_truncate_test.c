// Tests of appends at given offsets, and of log truncation.
// SPDX-License-Identifier: Apache-2.0
#include "store/log_fixture.h"

#include <errno.h>

#include "store/log/log.h"

static struct log_fixture *opened(void)
{
    struct log_fixture *f = log_fixture_new(1);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    return f;
}

static void again(struct log_fixture *f)
{
    log_fixture_drain(f);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
}

static void put_at(struct log_fixture *f, int64_t offset, int32_t epoch)
{
    struct log_fixture_batch batch = {.count = 2,
                                      .size = 100,
                                      .seed = (uint64_t)offset,
                                      .timestamp_ms = 1000 + offset % INT32_MAX};
    struct log_fixture_place place = {offset, epoch};
    enum err err;
    struct log_fixture_append *a = log_fixture_append_at(f, 0, &batch, &place, &err);
    assert_int_equal(err, ERR_OK);
    for (unsigned i = 0; i < 100 && !a->is_done; i++)
        log_fixture_turns(f, 1);
    assert_true(a->is_done && a->err == ERR_OK);
    assert_int_equal(a->append.base_offset, offset);
    free(a);
}

static enum err refused_at(struct log_fixture *f, int64_t offset, int32_t epoch)
{
    struct log_fixture_batch batch = {.count = 2, .size = 100};
    struct log_fixture_place place = {offset, epoch};
    enum err err;
    assert_null(log_fixture_append_at(f, 0, &batch, &place, &err));
    return err;
}

/* Returns the header of the batch that holds the offset. */
static struct batch_header header_at(struct log_fixture *f, int64_t offset)
{
    struct log_fixture_read r;
    struct batch_header header = {0};
    assert_int_equal(log_fixture_read(f, 0, offset, 1, &r), ERR_OK);
    assert_int_equal(batch_check(slice_make(r.bytes, r.read.size), &header), ERR_OK);
    free(r.bytes);
    return header;
}

static void truncated(void *arg, enum err err)
{
    struct log_fixture *f = arg;
    f->done_count++;
    f->done_err = err;
}

static enum err wait_done(struct log_fixture *f)
{
    for (unsigned i = 0; i < 200 && f->done_count == 0; i++)
        log_fixture_turns(f, 1);
    assert_int_equal(f->done_count, 1);
    f->done_count = 0;
    return f->done_err;
}

static enum err truncate_at(struct log_fixture *f, int64_t offset)
{
    store_log_truncate(f->logs[0], offset, truncated, f);
    return wait_done(f);
}

static void gaps_do_not_change_the_age_of_a_segment(void **state)
{
    struct log_fixture *f = opened();
    f->config.segment_ms = 100;
    put_at(f, 10, 3);
    put_at(f, 20, 3);
    assert_int_equal(f->logs[0]->next.segment_base, 0);
    put_at(f, 200, 3);
    assert_int_equal(f->logs[0]->next.segment_base, 200);
    log_fixture_free(f);
}

static void a_truncated_segment_that_begins_with_a_gap_rolls(void **state)
{
    struct log_fixture *f = opened();
    f->config.segment_ms = 100;
    put_at(f, 10, 3);
    put_at(f, 12, 3);
    assert_int_equal(truncate_at(f, 12), ERR_OK);
    again(f);
    put_at(f, 200, 3);
    assert_int_equal(f->logs[0]->next.segment_base, 200);
    log_fixture_free(f);
}

static void batches_keep_offset_epoch_and_time(void **state)
{
    struct log_fixture *f = opened();
    put_at(f, 0, 3);
    put_at(f, 10, 5);
    for (unsigned life = 0; life < 2; life++) {
        struct batch_header first = header_at(f, 0), gap = header_at(f, 2), last = header_at(f, 11);
        assert_int_equal(first.leader_epoch, 3);
        assert_int_equal(gap.base_offset, 2);
        assert_int_equal(batch_last_offset(&gap), 9);
        assert_int_equal(gap.record_count, 0);
        assert_int_equal(gap.leader_epoch, 3);
        assert_int_equal(last.base_offset, 10);
        assert_int_equal(last.leader_epoch, 5);
        assert_int_equal(last.max_timestamp_ms, 1011);
        assert_int_equal(store_log_epoch_at(f->logs[0], 9), 3);
        assert_int_equal(store_log_epoch_last(f->logs[0]), 5);
        assert_int_equal(store_log_end(f->logs[0]), 12);
        again(f);
    }
    log_fixture_free(f);
}

static void batches_that_cannot_come_there(void **state)
{
    struct log_fixture *f = opened();
    put_at(f, 5, 2);
    assert_int_equal(refused_at(f, 6, 2), ERR_OUT_OF_RANGE);
    assert_int_equal(refused_at(f, 7, 1), ERR_FENCED);
    assert_int_equal(store_log_end(f->logs[0]), 7);
    log_fixture_free(f);
}

/* One empty batch covers at most 2^31 - 1 offsets, and so does a segment. */
static void gaps_of_any_size(void **state)
{
    struct log_fixture *f = opened();
    put_at(f, 0, 0);
    put_at(f, INT64_C(5000000000), 0);
    again(f);
    int64_t offset = 2;
    unsigned count = 0;
    for (; offset < INT64_C(5000000000); count++) {
        struct batch_header gap = header_at(f, offset);
        assert_int_equal(gap.base_offset, offset);
        assert_int_equal(gap.record_count, 0);
        offset = batch_last_offset(&gap) + 1;
    }
    assert_int_equal(count, 3);
    assert_int_equal(header_at(f, offset).record_count, 2);
    log_fixture_free(f);
}

static void put_many(struct log_fixture *f, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct log_fixture_batch batch = {.count = 2,
                                          .size = 900,
                                          .seed = i,
                                          .timestamp_ms = 1000 + 10 * i,
                                          .producer_id = 9,
                                          .sequence = 2 * (int32_t)i};
        log_fixture_put(f, 0, &batch);
    }
}

struct found {
    struct store_lookup lookup;
    bool is_done;
};

static void found_done(struct store_lookup *lookup)
{
    CONTAINER_OF(lookup, struct found, lookup)->is_done = true;
}

static int64_t find_time(struct log_fixture *f, int64_t timestamp_ms)
{
    struct found found = {.lookup = {.timestamp_ms = timestamp_ms, .done = found_done}};
    store_log_find_time(f->logs[0], &found.lookup);
    for (unsigned i = 0; i < 100 && !found.is_done; i++)
        log_fixture_turns(f, 1);
    assert_true(found.is_done);
    return found.lookup.offset;
}

/* Truncates inside a batch in one of several segments. Only whole batches are removed. */
static void a_log_ends_where_it_is_cut(void **state)
{
    struct log_fixture *f = opened();
    put_many(f, 60);
    assert_int_equal(truncate_at(f, 51), ERR_OK);
    for (unsigned life = 0; life < 2; life++) {
        assert_int_equal(store_log_end(f->logs[0]), 50);
        assert_int_equal(header_at(f, 49).base_offset, 48);
        assert_int_equal(find_time(f, 1240), 48);
        assert_int_equal(find_time(f, 1250), -1);
        again(f);
    }
    /* the producer resumes at its earlier sequence, and the log in a new file */
    struct log_fixture_batch next = {
        .count = 2, .size = 10, .timestamp_ms = 5000, .producer_id = 9, .sequence = 50};
    assert_int_equal(log_fixture_put(f, 0, &next), 50);
    assert_int_equal(find_time(f, 5000), 50);
    again(f);
    assert_int_equal(header_at(f, 51).max_timestamp_ms, 5001);
    log_fixture_free(f);
}

static void appends_wait_for_a_truncation(void **state)
{
    struct log_fixture *f = opened();
    struct log_fixture_batch batch = {.count = 1, .size = 10};
    enum err err;
    put_many(f, 3);
    store_log_truncate(f->logs[0], 2, truncated, f);
    assert_null(log_fixture_append(f, 0, &batch, &err));
    assert_int_equal(err, ERR_BUSY);
    assert_int_equal(wait_done(f), ERR_OK);
    assert_int_equal(log_fixture_put(f, 0, &batch), 2);
    assert_int_equal(truncate_at(f, 3), ERR_OK); /* at the end: nothing to remove */
    assert_int_equal(store_log_end(f->logs[0]), 3);
    log_fixture_free(f);
}

static void epochs_go_back(void **state)
{
    struct log_fixture *f = opened();
    put_at(f, 0, 1);
    put_at(f, 2, 4);
    put_at(f, 4, 7);
    assert_int_equal(truncate_at(f, 4), ERR_OK);
    assert_int_equal(store_log_epoch_last(f->logs[0]), 4);
    assert_int_equal(truncate_at(f, 2), ERR_OK);
    again(f);
    assert_int_equal(store_log_epoch_last(f->logs[0]), 1);
    put_at(f, 2, 2);
    assert_int_equal(store_log_epoch_at(f->logs[0], 3), 2);
    log_fixture_free(f);
}

/* The transaction starts several segments before the cut and ends after it, so it is open again. */
static void transactions_are_open_again(void **state)
{
    struct log_fixture *f = opened();
    struct log_fixture_batch batch = {
        .count = 1, .size = 10, .producer_id = 5, .is_transactional = true};
    struct log_fixture_batch other = {.count = 1, .size = 4000};
    assert_int_equal(log_fixture_put(f, 0, &batch), 0);
    for (unsigned i = 0; i < 20; i++)
        log_fixture_put(f, 0, &other);
    batch.marker = FIXTURE_COMMIT;
    batch.sequence = -1;
    assert_int_equal(log_fixture_put(f, 0, &batch), 21);
    assert_int_equal(store_log_stable(f->logs[0]), 22);
    again(f);
    assert_int_equal(truncate_at(f, 20), ERR_OK);
    for (unsigned life = 0; life < 2; life++) {
        assert_int_equal(store_log_stable(f->logs[0]), 0);
        again(f);
    }
    assert_int_equal(log_fixture_put(f, 0, &batch), 20);
    assert_int_equal(store_log_stable(f->logs[0]), 21);
    log_fixture_free(f);
}

static void a_log_begins_anywhere(void **state)
{
    struct log_fixture *f = opened();
    put_many(f, 30);
    store_log_restart(f->logs[0], 1000, truncated, f);
    assert_int_equal(wait_done(f), ERR_OK);
    for (unsigned life = 0; life < 2; life++) {
        assert_int_equal(store_log_start(f->logs[0]), 1000);
        assert_int_equal(store_log_end(f->logs[0]), 1000);
        again(f);
    }
    put_at(f, 1000, 0);
    assert_int_equal(header_at(f, 1000).record_count, 2);
    store_log_restart(f->logs[0], 7, truncated, f); /* backwards too */
    assert_int_equal(wait_done(f), ERR_OK);
    put_at(f, 7, 0);
    again(f);
    assert_int_equal(header_at(f, 8).record_count, 2);
    assert_int_equal(store_log_start(f->logs[0]), 7);
    log_fixture_free(f);
}

/* Records that are deleted while only the journal has them never get a directory. */
static void a_log_without_a_directory_begins_anywhere(void **state)
{
    struct log_fixture *f = opened();
    put_at(f, 0, 0);
    store_log_start_set(f->logs[0], 2, truncated, f);
    assert_int_equal(wait_done(f), ERR_OK);
    log_fixture_close(f);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    store_log_restart(f->logs[0], 1000, truncated, f);
    assert_int_equal(wait_done(f), ERR_OK);
    put_at(f, 1000, 0);
    again(f);
    assert_int_equal(header_at(f, 1000).record_count, 2);
    log_fixture_free(f);
}

/* In the first round, the process ends while the truncation waits. */
static void a_truncation_waits_for_space_in_the_catalogue(void **state)
{
    const struct os_fake_fault full = {
        .kind = OS_FAKE_WRITE, .path_part = "catalogue", .error = ENOSPC};
    struct log_fixture *f = opened();
    put_at(f, 0, 0);
    put_at(f, 2, 0);
    for (unsigned round = 0; round < 2; round++) {
        again(f);
        assert_int_equal(store_log_end(f->logs[0]), 4);
        header_at(f, 0);
        os_fake_fault_add(f->fake, &full);
        store_log_truncate(f->logs[0], 2, truncated, f);
        for (unsigned i = 0; i < 5; i++) {
            log_fixture_turns(f, 20);
            os_fake_advance(f->fake, NS_PER_S);
        }
        assert_int_equal(f->done_count, 0);
        assert_int_equal(refused_at(f, 2, 0), ERR_BUSY);
        if (round == 0)
            log_fixture_close(f);
        os_fake_fault_clear(f->fake);
        if (round == 0)
            assert_int_equal(log_fixture_open(f), ERR_OK);
    }
    assert_int_equal(wait_done(f), ERR_OK);
    put_at(f, 2, 1);
    again(f);
    assert_int_equal(header_at(f, 2).leader_epoch, 1);
    log_fixture_free(f);
}

/* A misdirected write has put a copy of earlier aborted transactions over later ones. */
static void old_batches_in_the_wrong_place(void **state)
{
    struct log_fixture *f = opened();
    uint8_t bytes[1024];
    char path[LOG_PATH_SIZE];
    for (int32_t i = 0; i < 8; i++) {
        struct log_fixture_batch batch = {
            .count = 1, .size = 10, .producer_id = 5, .sequence = i, .is_transactional = true};
        log_fixture_put(f, 0, &batch);
        batch.marker = FIXTURE_ABORT;
        batch.sequence = -1;
        log_fixture_put(f, 0, &batch);
    }
    again(f);
    size_t size = store_log_size(f->logs[0]) / 8; /* of one transaction */
    segment_path(f->logs[0], 0, ".log", path);
    int fd = f->os->ops->open(f->os, path, OS_OPEN_READ | OS_OPEN_WRITE);
    struct iovec part = {bytes, 3 * size};
    assert_int_equal(f->os->ops->pread(f->os, fd, bytes, 3 * size, 0), 3 * size);
    assert_int_equal(f->os->ops->pwritev(f->os, fd, &part, 1, 3 * size), 3 * size);
    f->os->ops->close(f->os, fd);
    assert_int_equal(truncate_at(f, 15), ERR_OK);
    assert_int_equal(store_log_end(f->logs[0]), 15);
    assert_int_equal(store_log_stable(f->logs[0]), 14);
    log_fixture_free(f);
}

static void impossible_offsets_and_sizes_are_refused(void **state)
{
    struct log_fixture *f = opened();
    struct store_append huge = {.batch.size = INT32_MAX - 1};
    assert_int_equal(store_log_append_at(f->logs[0], &huge), ERR_TOO_LARGE);
    store_log_restart(f->logs[0], -5, truncated, f);
    assert_int_equal(wait_done(f), ERR_OUT_OF_RANGE);
    store_log_restart(f->logs[0], INT64_MAX - 10, truncated, f);
    assert_int_equal(wait_done(f), ERR_OK);
    assert_int_equal(refused_at(f, INT64_MAX - 1, 0), ERR_LIMIT);
    put_at(f, INT64_MAX - 3, 0);
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(batches_keep_offset_epoch_and_time),
        cmocka_unit_test(batches_that_cannot_come_there),
        cmocka_unit_test(gaps_of_any_size),
        cmocka_unit_test(a_log_ends_where_it_is_cut),
        cmocka_unit_test(appends_wait_for_a_truncation),
        cmocka_unit_test(epochs_go_back),
        cmocka_unit_test(transactions_are_open_again),
        cmocka_unit_test(gaps_do_not_change_the_age_of_a_segment),
        cmocka_unit_test(a_truncated_segment_that_begins_with_a_gap_rolls),
        cmocka_unit_test(a_log_begins_anywhere),
        cmocka_unit_test(a_log_without_a_directory_begins_anywhere),
        cmocka_unit_test(a_truncation_waits_for_space_in_the_catalogue),
        cmocka_unit_test(old_batches_in_the_wrong_place),
        cmocka_unit_test(impossible_offsets_and_sizes_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
