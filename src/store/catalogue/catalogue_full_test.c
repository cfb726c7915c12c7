// Tests of the catalogue on a full disk.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "store/catalogue/catalogue_fixture.h"

static void full_disk(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(5);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    put_new(f, 0, 20);
    turns(f, 3);
    os_fake_capacity_set(f->fake, 4096); /* less than there is: nothing is free any more */
    unsigned count = 0;
    for (; count < 2000; count++) {
        struct put *put = put_new(f, count % KEY_COUNT, 50);
        turns(f, 3);
        if (put->err != ERR_OK) {
            assert_int_equal(put->err, ERR_DISK_FULL);
            break;
        }
    }
    /* the reserve is good for a while, and its end is no catastrophe */
    assert_in_range(count, 256, 1999);
    assert_false(f->catalogue->is_offline);
    os_fake_capacity_set(f->fake, 1 << 30);
    struct put *again = put_new(f, 7, 50);
    turns(f, 3);
    assert_int_equal(again->err, ERR_OK);
    assert_true(is_state_after(f, f->put_count));
    reopen(f);
    assert_true(is_state_after(f, f->put_count));
    fixture_free(f);
}

/* A snapshot that finds no space is written later. */
static void snapshot_waits_for_space(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(6);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_WRITE,
                                                       .path_part = "snapshot.tmp",
                                                       .error = ENOSPC});
    for (unsigned i = 0; i < 60; i++) {
        put_new(f, i % KEY_COUNT, 60000);
        turns(f, 3);
    }
    assert_int_equal(f->catalogue->snapshot_number, 0);
    os_fake_fault_clear(f->fake);
    os_fake_advance(f->fake, CATALOGUE_RETRY_NS + 1);
    for (unsigned i = 0; i < 4; i++) {
        put_new(f, i, 600);
        turns(f, 30);
    }
    assert_true(f->catalogue->snapshot_number > 0);
    assert_true(is_state_after(f, f->put_count));
    reopen(f);
    assert_true(is_state_after(f, f->put_count));
    fixture_free(f);
}

/* A snapshot is due, so the next group begins a new file of changes. */
static struct fixture *fixture_before_new_file(void)
{
    struct fixture *f = fixture_new(7);
    assert_int_equal(open_it(f, NULL), ERR_OK);
    while (f->catalogue->snap.state != CATALOGUE_SNAP_WANTED) {
        put_new(f, 1, 60000);
        turns(f, 3);
    }
    return f;
}

/* The disk has no space for a new file. The old one takes the head and the body of the group, but
 * not all of its padding. */
static enum err put_fail_in_padding(struct fixture *f, unsigned failure_count)
{
    os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_OPEN, .error = ENOSPC});
    os_fake_fault_add(
        f->fake, &(struct os_fake_fault){.kind = OS_FAKE_WRITE, .count = 1, .short_bytes = 6000});
    os_fake_fault_add(
        f->fake, &(struct os_fake_fault){
                     .kind = OS_FAKE_WRITE, .skip = 1, .count = failure_count, .error = ENOSPC});
    const struct put *refused = put_new(f, 2, 5000);
    turns(f, 3);
    return refused->err;
}

/* The next group has the failed one's sequence number, in another file. No snapshot replaces
 * the two files before the restart. */
static void group_fail(bool stays_valid)
{
    struct fixture *f = fixture_before_new_file();
    const uint64_t number = f->catalogue->file.number;
    assert_int_equal(put_fail_in_padding(f, 1), ERR_DISK_FULL);
    os_fake_fault_clear(f->fake);
    if (stays_valid) {
        uint8_t head[JOURNAL_HEAD_SIZE];
        const struct catalogue *c = f->catalogue;
        journal_head_put(head, &c->commit.head);
        assert_int_equal(c->os->ops->pwritev(c->os, c->file.fds[CATALOGUE_ORIGINAL],
                                             &(struct iovec){head, sizeof(head)}, 1, c->file.used),
                         sizeof(head));
    }
    os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_WRITE,
                                                       .path_part = "snapshot.tmp",
                                                       .error = ENOSPC});
    const struct put *next = put_new(f, 3, 50);
    turns(f, 3);
    assert_true(next->is_done && next->err == ERR_OK);
    assert_true(f->catalogue->file.number > number);
    reopen(f);
    assert_true(is_state_after(f, f->put_count));
    fixture_free(f);
}

static void failed_group_is_not_loaded(void **state)
{
    group_fail(false);
    group_fail(true); /* as releases before 0.6 left it */
}

static void failed_group_that_stays_valid_is_final(void **state)
{
    struct fixture *f = fixture_before_new_file();
    os_fake_fault_add(f->fake, &(struct os_fake_fault){.kind = OS_FAKE_SYNC, .error = EIO});
    assert_int_equal(put_fail_in_padding(f, 1), ERR_OFFLINE);
    os_fake_fault_clear(f->fake);
    const struct put *next = put_new(f, 3, 50);
    turns(f, 3);
    assert_int_equal(next->err, ERR_OFFLINE);
    reopen(f);
    assert_true(is_state_after(f, f->put_count));
    fixture_free(f);
}

/* As on a full copy-on-write file system, not even the group's head can be overwritten. */
static void whole_group_that_cannot_be_invalidated_succeeds(void **state)
{
    struct fixture *f = fixture_before_new_file();
    assert_int_equal(put_fail_in_padding(f, 2), ERR_OK);
    os_fake_fault_clear(f->fake);
    const struct put *next = put_new(f, 3, 50);
    turns(f, 3);
    assert_true(next->is_done && next->err == ERR_OK);
    reopen(f);
    assert_true(is_state_after(f, f->put_count));
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(full_disk),
        cmocka_unit_test(snapshot_waits_for_space),
        cmocka_unit_test(failed_group_is_not_loaded),
        cmocka_unit_test(whole_group_that_cannot_be_invalidated_succeeds),
        cmocka_unit_test(failed_group_that_stays_valid_is_final),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
