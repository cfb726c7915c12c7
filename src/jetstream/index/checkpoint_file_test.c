// Tests that writing or removing a checkpoint fails if any of its syncs fails.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/checkpoint_file.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "lib/os/fake.h"

#define PIECE_SIZE  (1U << 20)
#define PIECE_COUNT 9 /* two steps */
#define SYNC_COUNT  3 /* after the first step, the directory and the header */

/* The sync after `skip` others fails. */
static enum err checkpoint_write(uint64_t skip)
{
    static uint8_t bytes[PIECE_SIZE];
    struct jetstream_index_piece pieces[PIECE_COUNT];
    struct jetstream_index_dirty dirty[PIECE_COUNT];
    for (size_t i = 0; i < PIECE_COUNT; i++) {
        pieces[i] = (struct jetstream_index_piece){.extent.size = PIECE_SIZE};
        dirty[i] = (struct jetstream_index_dirty){i, bytes};
    }
    struct os_fake *fake = os_fake_new(1);
    struct os *os = os_fake_os(fake);
    struct os_fake_fault fault = {.kind = OS_FAKE_SYNC, .skip = skip, .count = 1, .error = EIO};
    os_fake_fault_add(fake, &fault);
    assert_int_equal(os->ops->mkdir(os, "/data"), 0);

    struct jetstream_checkpoint_file file = {0};
    assert_true(jetstream_checkpoint_file_init(&file, os, "/data", &(struct uuid){0}));
    file.is_last = true;
    file.capture = (struct jetstream_index_image){
        .pieces = pieces, .count = PIECE_COUNT, .dirty = dirty, .dirty_count = PIECE_COUNT};
    while (!file.is_over)
        jetstream_checkpoint_file_write(&file);
    enum err err = file.err;
    assert_int_equal(jetstream_checkpoint_file_exists(&file), err == ERR_OK);

    file.capture = (struct jetstream_index_image){0};
    jetstream_checkpoint_file_free(&file);
    os_fake_free(fake);
    return err;
}

/* A later sync would succeed without the lost pieces, and the index would map them from the file.
 */
static void a_failed_sync_discards_the_file(void **state)
{
    assert_int_equal(checkpoint_write(SYNC_COUNT), ERR_OK);
    for (uint64_t skip = 0; skip < SYNC_COUNT; skip++)
        assert_int_equal(checkpoint_write(skip), ERR_IO);
}

static void a_removal_counts_only_after_its_sync(void **state)
{
    struct os_fake *fake = os_fake_new(1);
    struct os *os = os_fake_os(fake);
    struct jetstream_checkpoint_file file, reopened;
    assert_int_equal(os->ops->mkdir(os, "/data"), 0);
    assert_true(jetstream_checkpoint_file_init(&file, os, "/data", &(struct uuid){0}));
    assert_true(jetstream_checkpoint_file_init(&reopened, os, "/data", &(struct uuid){0}));
    jetstream_checkpoint_file_write(&file);
    assert_int_equal(file.err, ERR_OK);

    struct os_fake_fault fault = {.kind = OS_FAKE_SYNC, .count = 2, .error = EIO};
    os_fake_fault_add(fake, &fault);
    jetstream_checkpoint_file_discard(&file);
    assert_true(file.may_return);
    jetstream_checkpoint_file_read(&reopened);
    assert_true(reopened.err && reopened.may_return);
    jetstream_checkpoint_file_remove(&reopened);
    assert_false(reopened.may_return || jetstream_checkpoint_file_exists(&reopened));

    jetstream_checkpoint_file_free(&file);
    jetstream_checkpoint_file_free(&reopened);
    os_fake_free(fake);
}

/* An earlier checkpoint has written the pieces without a mapping, so they still take memory. */
static void an_image_without_dirty_pieces_is_mapped_on_request(void **state)
{
    struct os_fake *fake = os_fake_new(1);
    struct os *os = os_fake_os(fake);
    struct jetstream_checkpoint_file file;
    assert_int_equal(os->ops->mkdir(os, "/data"), 0);
    assert_true(jetstream_checkpoint_file_init(&file, os, "/data", &(struct uuid){0}));
    jetstream_checkpoint_file_write(&file);
    assert_true(file.is_over && !file.err && !file.mapped);

    file.has_fresh = file.wants_map = true;
    jetstream_checkpoint_file_write(&file);
    assert_true(file.is_over && !file.err && file.mapped);

    jetstream_checkpoint_file_free(&file);
    os_fake_free(fake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_sync_discards_the_file),
        cmocka_unit_test(a_removal_counts_only_after_its_sync),
        cmocka_unit_test(an_image_without_dirty_pieces_is_mapped_on_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
