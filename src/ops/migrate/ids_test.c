// Tests how ops/migrate/ids.c rewrites the producer fields of a batch.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ops/migrate/ids.h"

static struct batch_header make(uint8_t *bytes, uint16_t attributes, int64_t producer_id)
{
    struct batch_header header = {.base_offset = 7,
                                  .size = BATCH_HEADER_SIZE,
                                  .leader_epoch = 9,
                                  .attributes = attributes,
                                  .producer_id = producer_id,
                                  .producer_epoch = 3,
                                  .base_sequence = 5};
    batch_header_write(bytes, &header);
    return header;
}

static void test_ids(void **state)
{
    uint8_t bytes[BATCH_HEADER_SIZE];
    struct migrate_ids ids;
    struct batch_header found, header;
    migrate_ids_init(&ids, 1);

    /* An idempotent producer's id is removed. */
    header = make(bytes, 0, 4);
    assert_int_equal(migrate_ids_replace(&ids, bytes, &header), ERR_OK);
    assert_int_equal(batch_check(slice_make(bytes, sizeof(bytes)), &found), ERR_OK);
    assert_int_equal(found.producer_id, -1);
    assert_int_equal(found.producer_epoch, -1);
    assert_int_equal(found.base_sequence, -1);
    assert_int_equal(found.leader_epoch, 0);
    assert_int_equal(found.base_offset, 7);

    /* A transactional producer gets a new id; its other fields are kept. */
    header = make(bytes, BATCH_TRANSACTIONAL, 0);
    assert_int_equal(migrate_ids_replace(&ids, bytes, &header), ERR_NOT_FOUND);
    assert_int_equal(header.leader_epoch, 9);
    assert_int_equal(migrate_ids_add(&ids, 0, 5000), ERR_OK);
    assert_int_equal(migrate_ids_replace(&ids, bytes, &header), ERR_OK);
    assert_int_equal(batch_check(slice_make(bytes, sizeof(bytes)), &found), ERR_OK);
    assert_int_equal(found.producer_id, 5000);
    assert_int_equal(found.producer_epoch, 3);
    assert_int_equal(found.base_sequence, 5);
    assert_int_equal(header.producer_id, 5000);
    migrate_ids_deinit(&ids);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ids)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
