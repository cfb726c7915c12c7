// Tests of a group whose write finds the disk full.
// SPDX-License-Identifier: Apache-2.0
#include "store/journal/journal_fixture.h"

#include <errno.h>

#include "lib/base/crc32c.h"
#include "store/journal/journal_state.h"

/* Makes a failed group of two entries valid again, as releases before 0.6 left it. */
static void head_restore(struct os *os, int fd, uint64_t start, struct journal_head *head)
{
    uint8_t bytes[JOURNAL_HEAD_SIZE], body[20000];
    assert_int_equal(head->entry_count, 2);
    assert_int_equal(os->ops->pread(os, fd, body, head->body_size, start + JOURNAL_HEAD_SIZE),
                     head->body_size);
    head->crc = crc32c(0, body, head->body_size);
    journal_head_put(bytes, head);
    assert_int_equal(os->ops->pwritev(os, fd, &(struct iovec){bytes, sizeof(bytes)}, 1, start),
                     sizeof(bytes));
}

enum failure { FAILURE_PLAIN, FAILURE_NO_OVERWRITE, FAILURE_LEFT_VALID };

/* A group that found no space is written again in the reserve. Its remains are no damage. */
static void group_give_up(size_t written_size, enum failure failure)
{
    struct fixture *f = fixture_new(16);
    assert_int_equal(fixture_open(f), ERR_OK);
    fixture_add(f, 0, 100, false, NULL);
    fixture_turns(f, 20);
    fixture_add(f, 0, 100, false, NULL);
    fixture_turns(f, 20);
    /* no new spares; the current piece is filled, the next one too, and has to grow */
    os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_OPEN, .error = EMFILE});
    while (f->journal->spare_count > 1 ||
           journal_current(f->journal)->used + JOURNAL_BLOCK_SIZE < 32768) {
        assert_non_null(fixture_add(f, 0, 3000, false, NULL));
        fixture_turns(f, 3);
    }
    struct journal_piece *grown = journal_current(f->journal);
    os_fake_fault_add(f->fake, &(struct os_fake_fault){
                                   .kind = OS_FAKE_WRITE, .count = 1, .short_bytes = written_size});
    os_fake_fault_add(f->fake,
                      &(struct os_fake_fault){.kind = OS_FAKE_WRITE,
                                              .skip = 1,
                                              .count = 1 + (failure == FAILURE_NO_OVERWRITE),
                                              .error = ENOSPC});
    struct fixture_entry *append = fixture_add(f, 0, 9000, false, NULL);
    struct fixture_entry *control = fixture_add(f, 1, 9000, true, NULL);
    const uint64_t start = grown->used;
    struct journal_head failed = {0};
    for (unsigned i = 0; i < 4; i++) {
        fixture_turns(f, 1);
        if (f->journal->commit.piece == grown)
            failed = f->journal->commit.head;
    }
    bool is_kept = failure == FAILURE_NO_OVERWRITE && written_size > 2 * 9000;
    assert_int_equal(append->err, is_kept ? ERR_OK : ERR_DISK_FULL);
    assert_int_equal(control->state, FIXTURE_ACKED);
    assert_int_equal(control->piece == grown, is_kept);
    if (failure == FAILURE_LEFT_VALID)
        head_restore(f->journal->os, grown->file.fd, start, &failed);
    control = fixture_add(f, 1, 20, true, NULL);
    fixture_turns(f, 4);
    assert_int_equal(control->state, FIXTURE_ACKED);
    os_fake_fault_clear(f->fake);
    os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + 1, false);
    fixture_close(f);
    os_fake_crash(f->fake, 1, OS_FAKE_CRASH_KEEP_ALL);
    fixture_core_open(f);
    assert_int_equal(fixture_replay(f), ERR_OK);
    assert_int_equal(f->result.damage_count, 0);
    fixture_check_acked(f);
    fixture_free(f);
}

static void given_up_group_is_no_damage(void **state)
{
    group_give_up(4096, FAILURE_PLAIN);  /* the disk takes only the first block of the group */
    group_give_up(20000, FAILURE_PLAIN); /* only its padding is missing */
    group_give_up(20000, FAILURE_NO_OVERWRITE);
    group_give_up(20000, FAILURE_LEFT_VALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(given_up_group_is_no_damage)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
