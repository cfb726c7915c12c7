// Tests of the recycling of journal pieces, and of the way in which groups are written to them.
// SPDX-License-Identifier: Apache-2.0
#include "store/journal/journal_fixture.h"

#include <errno.h>
#include <stdio.h>

#include "store/disk/sync_dir.h"
#include "store/journal/journal_manifest.h"
#include "store/journal/journal_state.h"

/* A start refuses a journal that lacks the piece with the last durable group. */
static void last_written_piece_stays(void **state)
{
    struct fixture *f = fixture_new(6);
    struct os_stat stat;
    char path[64];
    const struct journal_piece *last;
    assert_int_equal(fixture_open(f), ERR_OK);
    do {
        last = journal_current(f->journal);
        fixture_turns(f, 20);
        fixture_checkpoint(f, 0, f->lsn_next[0]);
        assert_non_null(fixture_add(f, 0, 5000, false, NULL));
        core_run_once(f->core, 0);
    } while (f->lsn_next[0] < 10 || journal_current(f->journal) == last);
    (void)snprintf(path, sizeof(path), "%s", last->path);
    os_fake_fault_add(f->fake,
                      &(struct os_fake_fault){.kind = OS_FAKE_WRITE, .count = 1, .error = EIO});
    journal_piece_maintain(f->journal);
    fixture_turns(f, 20);
    assert_int_equal(journal_current(f->journal)->used, 0);
    assert_int_equal(f->os->ops->stat(f->os, path, &stat), 0);
    fixture_free(f);
}

/* Commits a small group, lets the background work end, and returns the group's piece. */
static const struct journal_piece *commit_small(struct fixture *f)
{
    const struct fixture_entry *e = fixture_add(f, 0, 100, false, NULL);
    fixture_turns(f, 20);
    assert_int_equal(e->state, FIXTURE_ACKED);
    return e->piece;
}

/* Cuts the power, checks that every acknowledged entry is found, and frees the fixture. */
static void crash_and_free(struct fixture *f)
{
    os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + 1, false);
    fixture_close(f);
    os_fake_crash(f->fake, 1, OS_FAKE_CRASH_LOSE_ALL);
    fixture_core_open(f);
    assert_int_equal(fixture_replay(f), ERR_OK);
    assert_int_equal(f->result.entry_count, f->lsn_next[0] - 1);
    fixture_check_acked(f);
    fixture_free(f);
}

/* A failed sync of zeros is noticed at once, so the file was not left to one long sync. */
static void zeros_are_synced_in_steps(void **state)
{
    struct fixture *f = fixture_new(9);
    f->options.piece_bytes = 2 << 20;
    f->options.size_max_bytes = 16 << 20;
    assert_int_equal(fixture_open(f), ERR_OK);
    assert_non_null(fixture_add(f, 0, 100, false, NULL));
    while (f->journal->job.kind != JOURNAL_JOB_ZERO || journal_pending(f->journal) > 0)
        core_run_once(f->core, 0);
    os_fake_fault_add(f->fake,
                      &(struct os_fake_fault){.kind = OS_FAKE_SYNC, .count = 1, .error = EIO});
    core_run_once(f->core, 0);
    assert_true(journal_is_offline(f->journal));
    fixture_free(f);
}

static void small_groups_bypass_the_cache_in_filled_pieces(void **state)
{
    struct fixture *f = fixture_new(7);
    assert_int_equal(fixture_open(f), ERR_OK);
    assert_int_equal(commit_small(f)->uncached_fd, UNCACHED_FD_NONE); /* the first piece grows */
    const struct journal_piece *filled = commit_small(f);
    assert_true(filled->uncached_fd >= 0);
    while (commit_small(f) == filled)
        assert_true(filled->uncached_fd >= 0);
    assert_int_equal(filled->uncached_fd, UNCACHED_FD_NONE);
    assert_int_equal(journal_speed(f->journal)->bytes, 0);
    crash_and_free(f);
}

/* A file system may refuse the descriptor, or only the write. */
static void a_refused_bypass_goes_through_the_cache(void **state)
{
    static const enum os_fake_kind kinds[] = {OS_FAKE_OPEN, OS_FAKE_WRITE};
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        struct fixture *f = fixture_new(8);
        assert_int_equal(fixture_open(f), ERR_OK);
        const struct journal_piece *first = commit_small(f);
        char name[32];
        (void)snprintf(name, sizeof(name), "%016llx", (unsigned long long)first->number + 1);
        struct os_fake_fault fault = {
            .kind = kinds[i], .path_part = name, .count = 1, .error = EINVAL};
        os_fake_fault_add(f->fake, &fault);
        assert_int_equal(commit_small(f)->uncached_fd == UNCACHED_FD_REFUSED,
                         kinds[i] == OS_FAKE_OPEN);
        commit_small(f);
        crash_and_free(f);
    }
}

/* Otherwise this start would delete the entry's piece, and a later one would require it. */
static void a_slot_that_lacks_only_zeros_counts(void **state)
{
    struct os_fake *fake = os_fake_new(1);
    struct os *os = os_fake_os(fake);
    struct manifest manifest = {0};
    uint8_t last = 1;
    assert_int_equal(journal_manifest_open(&manifest, os, ""), ERR_OK);
    for (uint64_t run = 1; last != 0; run++) {
        journal_manifest_put(os, manifest.fd, 0, &(struct manifest_entry){run, 1, 7, 4096, true});
        assert_int_equal(os->ops->pread(os, manifest.fd, &last, 1, MANIFEST_SLOT_SIZE - 1), 1);
    }
    assert_int_equal(os->ops->truncate(os, manifest.fd, MANIFEST_SLOT_SIZE - 1), 0);
    journal_manifest_close(&manifest, "", false);
    assert_int_equal(journal_manifest_open(&manifest, os, ""), ERR_OK);
    assert_int_equal(manifest.count, 1);
    journal_manifest_close(&manifest, "", false);
    os_fake_free(fake);
}

/* Otherwise a power cut would restore an entry whose piece this start has deleted. */
static void the_manifest_is_durable_after_a_start_whose_sync_failed(void **state)
{
    struct os_fake *fake = os_fake_new(1);
    struct os *os = os_fake_os(fake);
    struct manifest manifest = {0};
    assert_int_equal(journal_manifest_open(&manifest, os, ""), ERR_OK);
    journal_manifest_put(os, manifest.fd, 0, &(struct manifest_entry){1, 1, 7, 4096, true});
    assert_int_equal(os->ops->syncfs(os, manifest.fd), 0);
    journal_manifest_put(os, manifest.fd, 0, &(struct manifest_entry){2, 1, 8, 4096, true});
    journal_manifest_close(&manifest, "", false);

    struct os_fake_fault fault = {.kind = OS_FAKE_SYNC, .count = 1, .error = EIO, .forget = true};
    os_fake_fault_add(fake, &fault);
    assert_int_equal(journal_manifest_open(&manifest, os, ""), ERR_IO);
    journal_manifest_close(&manifest, "", false);
    assert_int_equal(journal_manifest_open(&manifest, os, ""), ERR_OK);
    uint64_t piece = manifest.items[0].piece;
    journal_manifest_close(&manifest, "", false);

    os_fake_crash(fake, 1, OS_FAKE_CRASH_LOSE_ALL);
    assert_int_equal(journal_manifest_open(&manifest, os, ""), ERR_OK);
    assert_int_equal(manifest.count, 1);
    assert_int_equal(manifest.items[0].piece, piece);
    journal_manifest_close(&manifest, "", false);
    os_fake_free(fake);
}

/* A directory without a manifest would count as a backup. */
static void a_power_cut_during_a_start_leaves_a_manifest(void **state)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct os_fake *fake = os_fake_new(1);
        struct os *os = os_fake_os(fake);
        struct manifest manifest = {0};
        assert_int_equal(os->ops->mkdir(os, "/data"), 0);
        assert_int_equal(journal_manifest_open(&manifest, os, "/data"), ERR_OK);
        journal_manifest_close(&manifest, "/data", true);
        assert_int_equal(sync_dir(os, "/"), 0);
        assert_int_equal(sync_dir(os, "/data"), 0);
        assert_int_equal(journal_manifest_open(&manifest, os, "/data"), ERR_OK);
        journal_manifest_close(&manifest, "/data", false);

        os_fake_crash(fake, seed, OS_FAKE_CRASH_RANDOM);
        assert_int_equal(journal_manifest_open(&manifest, os, "/data"), ERR_OK);
        assert_int_not_equal(manifest.stop, MANIFEST_UNKNOWN);
        journal_manifest_close(&manifest, "/data", false);
        os_fake_free(fake);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(last_written_piece_stays),
        cmocka_unit_test(zeros_are_synced_in_steps),

        cmocka_unit_test(a_slot_that_lacks_only_zeros_counts),
        cmocka_unit_test(the_manifest_is_durable_after_a_start_whose_sync_failed),
        cmocka_unit_test(a_power_cut_during_a_start_leaves_a_manifest),
        cmocka_unit_test(small_groups_bypass_the_cache_in_filled_pieces),
        cmocka_unit_test(a_refused_bypass_goes_through_the_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
