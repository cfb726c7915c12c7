// Tests of the catalogue: group commit, snapshots, power cuts and damage.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "lib/base/poison.h"
#include "lib/os/fake_random.h"
#include "store/catalogue/catalogue_fixture.h"

/* All that was acknowledged, and of what was not a first part in order. */
static void check_after_crash(struct fixture *f)
{
    uint64_t acked = f->settled;
    for (uint64_t i = f->settled; i < f->put_count; i++) {
        if (f->puts[i]->is_done && f->puts[i]->err == ERR_OK)
            acked = i + 1;
        else
            f->puts[i]->is_done = false;
    }
    uint64_t count = acked;
    while (count <= f->put_count && !is_state_after(f, count))
        count++;
    if (count > f->put_count)
        fail_msg("%u of %u puts were acknowledged; no state fits", (unsigned)acked,
                 (unsigned)f->put_count);
    for (uint64_t i = f->settled; i < f->put_count; i++) {
        f->puts[i]->is_done = true;
        f->puts[i]->err = i < count ? ERR_OK : ERR_CANCELLED;
    }
    f->settled = f->put_count;
}

static void group_offset_commit(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(1);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    struct put *first = put_new(f, 0, 20);
    assert_null(value_of(f, 0).data);
    turns(f, 3);
    assert_true(first->is_done);
    assert_true(is_value(f, 0));
    uint64_t before = os_fake_operation_count(f->fake);
    for (unsigned i = 0; i < 100; i++)
        put_new(f, i % KEY_COUNT, i % 7 ? 100 + i : 0);
    turns(f, 3);
    assert_int_equal(os_fake_operation_count(f->fake) - before,
                     5); /* twice write and sync; the end */
    for (unsigned i = 1; i < 101; i++) {
        assert_int_equal(f->puts[i]->err, ERR_OK);
        assert_int_equal(f->puts[i]->done_at, i + 1);
    }
    assert_true(is_state_after(f, 101));
    reopen(f);
    assert_true(is_state_after(f, 101));
    reopen(f);
    put_new(f, 3, 30);
    turns(f, 3);
    reopen(f);
    assert_true(is_state_after(f, 102));
    fixture_free(f);
}

/* Big values make snapshots come soon. */
static void work(struct fixture *f, struct os_fake_random *random, unsigned rounds)
{
    for (unsigned round = 0; round < rounds && !f->catalogue->is_offline; round++) {
        unsigned count = (unsigned)os_fake_random_below(random, 4);
        for (unsigned i = 0; i < count; i++) {
            unsigned key = (unsigned)os_fake_random_below(random, KEY_COUNT);
            size_t size = os_fake_random_below(random, 5) ? os_fake_random_below(random, 3000) : 0;
            if (os_fake_random_below(random, 6) == 0)
                size = 400000;
            put_new(f, key, size);
        }
        turns(f, 1 + (unsigned)os_fake_random_below(random, 3));
        if (os_fake_random_below(random, 2))
            os_fake_writeback(f->fake, 30);
    }
    turns(f, 30);
}

static void live(struct fixture *f, struct os_fake_random *random, uint64_t cut, bool is_after)
{
    if (cut > 0)
        os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + cut, is_after);
    if (open_it(f, NULL) == ERR_OK) {
        catalogue_repair(f->catalogue);
        work(f, random, 24);
    }
    close_it(f);
    struct os_fake_crash_policy policy = OS_FAKE_CRASH_RANDOM;
    policy.names_in_order = os_fake_random_below(random, 2);
    uint64_t kind = os_fake_random_below(random, 5);
    if (kind < 2)
        policy = kind ? OS_FAKE_CRASH_LOSE_ALL : OS_FAKE_CRASH_KEEP_ALL;
    os_fake_crash(f->fake, os_fake_random_next(random), policy);
    core_reopen(f);
    struct diag diag = {{0}};
    if (open_it(f, &diag) != ERR_OK)
        fail_msg("no start after a crash: %s", diag.text);
    check_after_crash(f);
    close_it(f);
    os_fake_kill(f->fake);
    core_reopen(f);
}

static uint64_t lives(uint64_t seed, uint64_t cut, bool is_after)
{
    struct os_fake_random random = {seed * 1000003};
    struct fixture *f = fixture_new(seed);
    live(f, &random, cut, is_after);
    uint64_t count = os_fake_operation_count(f->fake);
    random.state ^= cut * 7919 + is_after;
    live(f, &random, 1 + os_fake_random_below(&random, 60), os_fake_random_below(&random, 2));
    live(f, &random, 1 + os_fake_random_below(&random, 60), os_fake_random_below(&random, 2));
    fixture_free(f);
    return count;
}

/* One thread: ThreadSanitizer has little to find here. Both sanitizers are slow. */
#if defined(__SANITIZE_THREAD__)
#define SEED_COUNT 1
#define CUT_STEP   9
#elif defined(__SANITIZE_ADDRESS__)
#define SEED_COUNT 1
#define CUT_STEP   2
#else
#define SEED_COUNT 3
#define CUT_STEP   1
#endif

static void every_operation(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        uint64_t count = lives(seed, 0, false);
        assert_true(count > 20);
        for (uint64_t cut = 1; cut <= count; cut += CUT_STEP) {
            lives(seed, cut, false);
            lives(seed, cut, true);
        }
    }
}

static void count_snapshot(void *arg, const char *name, bool is_directory)
{
    unsigned *counts = arg;
    counts[0] += catalogue_number(name, "snapshot") > 0;
    counts[1] += catalogue_number(name, "changes") > 0;
    counts[2]++;
}

/* Changes while a snapshot is written in many slices; the one before is kept. */
static void snapshots_in_slices(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(2);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    for (unsigned i = 0; i < 600; i++) {
        put_new(f, i * 7 % KEY_COUNT, i % 11 ? 60000 : 0);
        turns(f, i % 3 + 1);
    }
    turns(f, 60);
    unsigned counts[3] = {0};
    assert_int_equal(f->os->ops->list(f->os, "/catalogue", count_snapshot, counts), 0);
    assert_int_equal(counts[0], 2);
    assert_in_range(counts[1], 2, 4);
    assert_int_equal(2 * (counts[0] + counts[1]), counts[2]);
    assert_true(f->catalogue->snapshot_number > 4);
    assert_true(is_state_after(f, 600));
    uint64_t newest = f->catalogue->snapshot_number;
    reopen(f);
    assert_true(is_state_after(f, 600));
    assert_int_equal(f->catalogue->snapshot_number, newest);
    /* the newest is damaged: its copy is used, and without that the snapshot before */
    for (enum catalogue_role role = 0; role < CATALOGUE_ROLE_COUNT; role++) {
        char *path = catalogue_path("/catalogue", catalogue_pair_kind(true, role), newest);
        assert_int_equal(os_fake_flip(f->fake, path, 300000, 1), 0);
        free(path);
        reopen(f);
        assert_int_equal(f->catalogue->snapshot_number == newest, role == CATALOGUE_ORIGINAL);
        assert_true(is_state_after(f, 600));
    }
    fixture_free(f);
}

/* --- the second copy --- */

#define ORIGINAL_1 "/catalogue/changes-0000000000000001"
#define COPY_1     "/catalogue/copy-of-changes-0000000000000001"
#define ORIGINAL_2 "/catalogue/changes-0000000000000002"
#define COPY_2     "/catalogue/copy-of-changes-0000000000000002"
#define FILE_SIZE  (11 * JOURNAL_GROUP_BLOCK)

/* Ten keys in two files, each with five groups of two blocks. */
static struct fixture *two_files(uint64_t seed)
{
    struct fixture *f = fixture_new(seed);
    for (unsigned i = 0; i < 10; i++) {
        if (i % 5 == 0)
            reopen(f);
        put_new(f, i, 5000);
        turns(f, 3);
    }
    assert_int_equal(os_fake_size(f->fake, COPY_2, false),
                     store_crypt_stored_size(f->os, &COPY_2[1], FILE_SIZE));
    return f;
}

static void file_cut(struct fixture *f, const char *path, uint64_t size)
{
    int fd = f->os->ops->open(f->os, path, OS_OPEN_WRITE);
    assert_int_equal(f->os->ops->truncate(f->os, fd, size), 0);
    f->os->ops->close(f->os, fd);
}

static void file_remove(struct fixture *f, const char *path)
{
    assert_int_equal(f->os->ops->unlink(f->os, path), 0);
}

/* The next start has all ten keys, and its repair leaves nothing for the one after it. */
static void assert_repaired(struct fixture *f)
{
    reopen(f);
    assert_true(is_state_after(f, 10));
    catalogue_repair(f->catalogue);
    reopen(f);
    assert_null(f->catalogue->flaws);
    assert_true(is_state_after(f, 10));
}

static void assert_refused(struct fixture *f, const char *words)
{
    struct diag diag = {{0}};
    close_it(f);
    os_fake_kill(f->fake);
    core_reopen(f);
    assert_int_equal(open_it(f, &diag), ERR_CORRUPT);
    assert_non_null(strstr(diag.text, words));
}

static void one_damaged_block_is_repaired(void **state)
{
    static const char *const paths[] = {ORIGINAL_1, COPY_1, ORIGINAL_2, COPY_2};
    struct fixture *f = two_files(3);
    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        for (uint64_t at = 0; at < FILE_SIZE; at += JOURNAL_GROUP_BLOCK) {
            assert_int_equal(os_fake_flip(f->fake, paths[i], at + 20, 5), 0);
            assert_repaired(f);
            file_cut(f, paths[i], at);
            assert_repaired(f);
        }
        file_remove(f, paths[i]);
        assert_repaired(f);
    }
    /* different groups of the two copies */
    assert_int_equal(os_fake_flip(f->fake, ORIGINAL_1, 5000, 5), 0);
    assert_int_equal(os_fake_flip(f->fake, COPY_1, 13000, 5), 0);
    assert_repaired(f);
    fixture_free(f);
}

static void damage_in_both_copies_is_refused(void **state)
{
    static const char *const paths[][2] = {{ORIGINAL_1, COPY_1}, {ORIGINAL_2, COPY_2}};
    for (uint64_t at = JOURNAL_GROUP_BLOCK; at < FILE_SIZE; at += JOURNAL_GROUP_BLOCK) {
        for (size_t i = 0; i < COUNT_OF(paths); i++) {
            struct fixture *f = two_files(at);
            assert_int_equal(os_fake_flip(f->fake, paths[i][0], at + 20, 5), 0);
            assert_int_equal(os_fake_flip(f->fake, paths[i][1], at + 20, 5), 0);
            assert_refused(f, "changes-000000000000000");
            fixture_free(f);
        }
    }
}

static void lost_tail(void **state)
{
    struct fixture *f = two_files(7);
    file_cut(f, ORIGINAL_2, FILE_SIZE - 2 * JOURNAL_GROUP_BLOCK);
    file_cut(f, COPY_2, FILE_SIZE - 2 * JOURNAL_GROUP_BLOCK);
    assert_refused(f, "ends with change 9, but changes-0000000000000002 had change 10");
    file_remove(f, ORIGINAL_2);
    file_remove(f, COPY_2);
    assert_refused(f, "ends with change 5");
    fixture_free(f);
}

/* The upgrade from a format without copies. */
static void copies_are_made_through_power_cuts(void **state)
{
    bool is_done = false;
    for (uint64_t cut = 2; !is_done; cut++) {
        struct fixture *f = two_files(cut);
        file_remove(f, COPY_1);
        file_remove(f, COPY_2);
        file_remove(f, "/catalogue" CATALOGUE_END_SUFFIX);
        reopen(f);
        os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + cut / 2, cut % 2);
        catalogue_repair(f->catalogue);
        is_done = !os_fake_power_is_off(f->fake);
        close_it(f);
        os_fake_crash(f->fake, cut, OS_FAKE_CRASH_RANDOM);
        core_reopen(f);
        assert_repaired(f);
        file_remove(f, ORIGINAL_1);
        file_remove(f, ORIGINAL_2);
        assert_repaired(f);
        fixture_free(f);
    }
}

/* An earlier release sees neither the copies nor the record of the end. The logs follow its
 * changes, so the stale copy must not win. */
static void earlier_release_continues_a_short_original(void **state)
{
    static const char *const hidden[][2] = {{COPY_2, "/copy"},
                                            {"/catalogue" CATALOGUE_END_SUFFIX, "/end"}};
    for (unsigned kept = 0; kept < 5; kept++) {
        struct fixture *f = two_files(8);
        for (size_t i = 0; i < COUNT_OF(hidden); i++)
            assert_int_equal(f->os->ops->rename(f->os, hidden[i][0], hidden[i][1]), 0);
        if (kept == 0)
            file_remove(f, ORIGINAL_2);
        else
            file_cut(f, ORIGINAL_2, (1 + 2 * (uint64_t)kept) * JOURNAL_GROUP_BLOCK);
        for (unsigned i = 5 + kept; i < 10; i++)
            f->puts[i]->err = ERR_CANCELLED;
        reopen(f);
        put_new(f, 20, 30);
        turns(f, 3);
        for (size_t i = 0; i < COUNT_OF(hidden); i++)
            assert_int_equal(f->os->ops->rename(f->os, hidden[i][1], hidden[i][0]), 0);
        for (unsigned life = 0; life < 2; life++) {
            reopen(f);
            assert_true(is_state_after(f, 11));
            assert_int_equal(f->catalogue->flaws != NULL, life == 0);
            catalogue_repair(f->catalogue);
        }
        fixture_free(f);
    }
}

static void failed_copy_is_replaced(void **state)
{
    struct fixture *f = two_files(9);
    os_fake_fault_add(f->fake,
                      &(struct os_fake_fault){
                          .kind = OS_FAKE_WRITE, .path_part = "copy-of", .count = 1, .error = EIO});
    for (unsigned i = 0; i < 3; i++) {
        struct put *put = put_new(f, 10 + i, 30);
        turns(f, 30);
        assert_true(put->is_done && put->err == ERR_OK);
    }
    assert_int_equal(f->catalogue->snapshot_number, 3);
    assert_false(f->catalogue->is_copy_incomplete);
    file_remove(f, ORIGINAL_2);
    file_remove(f, "/catalogue/snapshot-0000000000000003");
    reopen(f);
    assert_true(is_state_after(f, 13));
    fixture_free(f);
}

/* --- failures of the disk --- */

static void sync_failure_is_final(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(4);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    put_new(f, 0, 20);
    turns(f, 3);
    os_fake_fault_add(f->fake, &(struct os_fake_fault){
                                   .kind = OS_FAKE_SYNC, .count = 1, .error = EIO, .forget = true});
    struct put *lost = put_new(f, 0, 30);
    core_run_once(f->core, 0);
    struct put *queued = put_new(f, 1, 30);
    turns(f, 3);
    assert_int_equal(lost->err, ERR_OFFLINE);
    assert_int_equal(queued->err, ERR_OFFLINE);
    assert_true(is_value(f, 0));
    uint64_t before = os_fake_operation_count(f->fake);
    struct put *late = put_new(f, 2, 30);
    turns(f, 3);
    assert_int_equal(late->err, ERR_OFFLINE);
    assert_int_equal(os_fake_operation_count(f->fake), before);
    fixture_free(f);
}

/* A failed sync may leave the group in the cache as if it were on the disk. Nothing builds on it.
 */
static void power_cut_after_sync_failure(void **state)
{
    (void)state;
    for (unsigned before = 0; before < 3; before++) {
        struct fixture *f = fixture_new(50 + before);
        assert_int_equal(open_it(f, NULL), ERR_OK);
        for (unsigned i = 0; i < before; i++) {
            put_new(f, i, 20);
            turns(f, 3);
        }
        os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_SYNC,
                                                           .path_part = "changes",
                                                           .error = EIO,
                                                           .forget = true});
        struct put *refused = put_new(f, before, 6000);
        turns(f, 3);
        assert_int_equal(refused->err, ERR_OFFLINE);
        os_fake_fault_clear(f->fake);
        reopen(f);
        assert_null(value_of(f, before).data);
        put_new(f, before + 1, 30);
        turns(f, 3);
        close_it(f);
        os_fake_crash(f->fake, 1, OS_FAKE_CRASH_LOSE_ALL);
        core_reopen(f);
        assert_int_equal(open_it(f, NULL), ERR_OK);
        for (unsigned i = 0; i < before + 2; i++)
            assert_true(i == before || is_value(f, i));
        fixture_free(f);
    }
}

/* The sync of the second start succeeds without writing the change, whose pages count as clean. */
static void a_change_that_a_start_failed_to_sync_is_not_loaded(void **state)
{
    struct fixture *f = fixture_new(53);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    put_new(f, 0, 20);
    turns(f, 3);
    /* These faults leave the change in the page cache, as a kill before its sync does. */
    struct os_fake_fault sync = {
        .kind = OS_FAKE_SYNC, .path_part = "/changes", .count = 1, .error = EIO};
    struct os_fake_fault truncate = {.kind = OS_FAKE_TRUNCATE, .count = 1, .error = EIO};
    os_fake_fault_add(f->fake, &sync);
    os_fake_fault_add(f->fake, &truncate);
    struct put *unsynced = put_new(f, 1, 20);
    turns(f, 3);
    assert_int_equal(unsynced->err, ERR_OFFLINE);
    close_it(f);
    os_fake_kill(f->fake);

    sync.forget = true;
    os_fake_fault_add(f->fake, &sync);
    core_reopen(f);
    assert_int_equal(open_it(f, NULL), ERR_IO);
    reopen(f);
    assert_true(is_value(f, 0));
    assert_null(value_of(f, 1).data);
    fixture_free(f);
}

static void oversized_change_fails_alone(void **state)
{
    struct fixture *f = fixture_new(1);
    struct put huge = {.f = f, .change = {.key = SLICE_LITERAL("huge"), .done = put_done}};
    huge.change.value = slice_make(huge.key_bytes, (size_t)CATALOGUE_BYTES_MAX + 1);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    catalogue_put(f->catalogue, &huge.change);
    const struct put *small = put_new(f, 1, 8);
    turns(f, 10);
    assert_true(huge.is_done && huge.err == ERR_TOO_LARGE);
    assert_true(small->is_done && small->err == ERR_OK);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(group_offset_commit),
        cmocka_unit_test(every_operation),
        cmocka_unit_test(snapshots_in_slices),
        cmocka_unit_test(one_damaged_block_is_repaired),
        cmocka_unit_test(damage_in_both_copies_is_refused),
        cmocka_unit_test(lost_tail),
        cmocka_unit_test(copies_are_made_through_power_cuts),
        cmocka_unit_test(earlier_release_continues_a_short_original),
        cmocka_unit_test(failed_copy_is_replaced),
        cmocka_unit_test(sync_failure_is_final),
        cmocka_unit_test(power_cut_after_sync_failure),
        cmocka_unit_test(a_change_that_a_start_failed_to_sync_is_not_loaded),
        cmocka_unit_test(oversized_change_fails_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
