// Cuts the power at every disk operation of a journal and looks at what two lives later is there.
// SPDX-License-Identifier: Apache-2.0
#include "store/journal/journal_fixture.h"

#include <errno.h>
#include <stdio.h>

#include "lib/base/poison.h"

/* Appends, waits, checkpoints by the seed, until the rounds are over or the journal is offline. */
static void work(struct fixture *f, struct os_fake_random *random, unsigned rounds)
{
    for (unsigned round = 0; round < rounds && !journal_is_offline(f->journal); round++) {
        unsigned count = (unsigned)os_fake_random_below(random, 4);
        for (unsigned i = 0; i < count; i++) {
            unsigned log = (unsigned)os_fake_random_below(random, FIXTURE_LOG_COUNT);
            size_t size = os_fake_random_below(random, 6000);
            if (os_fake_random_below(random, 12) == 0)
                size *= 9;
            (void)fixture_add(f, log, size, size < 100, NULL);
        }
        fixture_turns(f, 1 + (unsigned)os_fake_random_below(random, 4));
        if (os_fake_random_below(random, 2))
            os_fake_writeback(f->fake, 30);
        unsigned log = (unsigned)os_fake_random_below(random, FIXTURE_LOG_COUNT);
        uint64_t to = f->checkpoint[log];
        while (to < f->lsn_next[log] && f->entries[log][to]->state == FIXTURE_ACKED)
            to++;
        uint64_t behind = os_fake_random_below(random, 6);
        if (to > f->checkpoint[log] + behind)
            fixture_checkpoint(f, log, to - behind);
    }
    fixture_turns(f, 20);
}

struct cut {
    uint64_t at; /* operation; 0: none */
    bool is_after;
};

static struct cut cut_random(struct os_fake_random *random, uint64_t limit)
{
    return (struct cut){1 + os_fake_random_below(random, limit), os_fake_random_below(random, 2)};
}

/* One life: open, work with a cut at an operation, crash, replay. */
static void live(struct fixture *f, struct os_fake_random *random, unsigned rounds, struct cut cut)
{
    if (cut.at > 0)
        os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + cut.at, cut.is_after);
    if (fixture_open(f) == ERR_OK)
        work(f, random, rounds);
    assert_true(!f->journal || journal_pending(f->journal) == 0);
    /* at the latest now: letting go of old pieces must not delete them */
    if (!os_fake_power_is_off(f->fake))
        os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + 1, false);
    fixture_close(f);
    struct os_fake_crash_policy policy = OS_FAKE_CRASH_RANDOM;
    policy.names_in_order = os_fake_random_below(random, 2);
    switch (os_fake_random_below(random, 5)) {
    case 0:
        policy = OS_FAKE_CRASH_LOSE_ALL;
        break;
    case 1:
        policy = OS_FAKE_CRASH_KEEP_ALL;
        break;
    default:
        break;
    }
    os_fake_crash(f->fake, os_fake_random_next(random), policy);
    fixture_core_open(f);
    assert_int_equal(fixture_replay(f), ERR_OK);
    assert_int_equal(f->result.damage_count, 0);
    fixture_check_acked(f);
}

/* The second and third have the pieces of those before beside their own. */
static uint64_t lives(uint64_t seed, unsigned rounds, struct cut cut)
{
    struct os_fake_random random = {seed * 1000003};
    struct fixture *f = fixture_new(seed);
    uint64_t before = os_fake_operation_count(f->fake);
    live(f, &random, rounds, cut);
    uint64_t count = os_fake_operation_count(f->fake) - before;
    random.state ^= cut.at * 7919 + cut.is_after;
    live(f, &random, 14, cut_random(&random, 60));
    live(f, &random, 14, cut_random(&random, 60));
    fixture_free(f);
    return count;
}

/* One thread: ThreadSanitizer has little to find here. Both sanitizers are slow. */
#if defined(__SANITIZE_THREAD__)
#define SEED_COUNT 1
#define CUT_STEP   5
#elif defined(__SANITIZE_ADDRESS__)
#define SEED_COUNT 4
#define CUT_STEP   1
#else
#define SEED_COUNT 16
#define CUT_STEP   1
#endif

static void every_operation(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        uint64_t count = lives(seed, 14, (struct cut){0, false});
        assert_true(count > 20);
        for (uint64_t at = 1; at <= count; at += CUT_STEP) {
            lives(seed, 14, (struct cut){at, false});
            lives(seed, 14, (struct cut){at, true});
        }
    }
}

/* Long enough for pieces to be recycled many times. */
static void long_lives(void **state)
{
    (void)state;
    for (uint64_t seed = 101; seed <= 104; seed++) {
        uint64_t count = lives(seed, 150, (struct cut){0, false});
        assert_true(count > 300);
        for (uint64_t at = 100; at <= count; at += UINT64_C(3) * CUT_STEP)
            lives(seed, 150, (struct cut){at, at & 1});
    }
}

/* A failed sync may leave the group in the page cache as if it were on the disk: the next start
 * must not find it there. */
static void refused_group_does_not_come_back(void **state)
{
    (void)state;
    for (unsigned turn = 0; turn < 4; turn++) {
        bool is_name = turn == 3; /* the sync of the piece's name fails, not that of the group */
        unsigned before = is_name ? 0 : turn;
        struct fixture *f = fixture_new(60 + turn);
        assert_int_equal(fixture_open(f), ERR_OK);
        for (unsigned i = 0; i < before; i++) {
            fixture_add(f, 0, 100, false, NULL);
            fixture_turns(f, 20);
        }
        os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_SYNC,
                                                           .skip = is_name,
                                                           .count = 1,
                                                           .error = EIO,
                                                           .forget = !is_name});
        struct fixture_entry *refused = fixture_add(f, 0, 100, false, NULL);
        fixture_turns(f, 3);
        assert_int_equal(refused->err, ERR_OFFLINE);
        fixture_close(f);
        os_fake_kill(f->fake);
        fixture_core_open(f);
        assert_int_equal(fixture_replay(f), ERR_OK);
        assert_int_equal(refused->found, 0);
        assert_int_equal(f->result.entry_count, before);
        assert_int_equal(f->result.damage_count, 0);
        fixture_free(f);
    }
}

/* The first piece of a run has its group on the disk, its name is refused there, and even to make
 * the group void fails. What the next start finds stays found. */
static void a_name_is_durable_before_its_piece_is_believed(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(70);
    assert_int_equal(fixture_open(f), ERR_OK);
    os_fake_fault_add(f->fake, &(struct os_fake_fault){
                                   .kind = OS_FAKE_SYNC, .skip = 1, .count = 1, .error = EIO});
    os_fake_fault_add(f->fake, &(struct os_fake_fault){
                                   .kind = OS_FAKE_WRITE, .skip = 1, .count = 1, .error = EIO});
    struct fixture_entry *refused = fixture_add(f, 0, 100, false, NULL);
    fixture_turns(f, 3);
    assert_int_equal(refused->err, ERR_OFFLINE);
    fixture_close(f);
    os_fake_kill(f->fake);
    fixture_core_open(f);
    assert_int_equal(fixture_replay(f), ERR_OK);
    assert_int_equal(refused->found, 1);
    fixture_close(f);
    os_fake_crash(f->fake, 1, OS_FAKE_CRASH_LOSE_ALL);
    fixture_core_open(f);
    assert_int_equal(fixture_replay(f), ERR_OK);
    assert_int_equal(refused->found, 1);
    fixture_free(f);
}

/* The sync of the second start succeeds without writing the group, whose pages count as clean. */
static void a_group_that_a_start_failed_to_sync_is_not_replayed(void **state)
{
    struct fixture *f = fixture_new(71);
    assert_int_equal(fixture_open(f), ERR_OK);
    /* These faults leave the group in the page cache, as a kill before its sync does. */
    struct os_fake_fault sync = {.kind = OS_FAKE_SYNC, .count = 1, .error = EIO};
    struct os_fake_fault write = {.kind = OS_FAKE_WRITE, .skip = 1, .count = 1, .error = EIO};
    os_fake_fault_add(f->fake, &sync);
    os_fake_fault_add(f->fake, &write);
    struct fixture_entry *unsynced = fixture_add(f, 0, 100, false, NULL);
    fixture_turns(f, 3);
    assert_int_equal(unsynced->err, ERR_OFFLINE);
    fixture_close(f);
    os_fake_kill(f->fake);

    sync.path_part = ".jnl";
    sync.forget = true;
    os_fake_fault_add(f->fake, &sync);
    fixture_core_open(f);
    assert_int_equal(fixture_replay(f), ERR_IO);
    fixture_close(f);
    os_fake_kill(f->fake);
    fixture_core_open(f);
    assert_int_equal(fixture_replay(f), ERR_OK);
    assert_int_equal(unsynced->found, 0);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_operation),
        cmocka_unit_test(long_lives),
        cmocka_unit_test(refused_group_does_not_come_back),
        cmocka_unit_test(a_name_is_durable_before_its_piece_is_believed),
        cmocka_unit_test(a_group_that_a_start_failed_to_sync_is_not_replayed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
