// Tests of the recording and the replay of removals, without an index or a log.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/checkpoint/removals.h"

#include "jetstream/checkpoint/removals_fixture.h"

/* The index would get such a message from the log, and count it after its deletion. */
static void a_message_after_the_checkpoint_stays_in_the_log(void **state)
{
    struct jetstream_checkpoint checkpoint = {.seq = 10};
    struct jetstream_stream stream = {.checkpoint = &checkpoint};
    jetstream_removals_apply(&stream);
    assert_int_equal(first_kept, 3);
    assert_int_equal(deleted, 1 << 4 | 1 << 5 | 1 << 9);
    assert_int_equal(checkpoint.removals_next, 1);
}

static void put(struct jetstream_stream *stream, const struct jetstream_state_record *record,
                jetstream_state_done_fn done, void *arg)
{
    assert_true(slice_equal(record->state, jetstream_state_store_get(stream, record->name)));
    assert_true(slice_equal_text(record->config, "3"));
    assert_true(record->is_for_opening);
    done(arg, ERR_OK);
}

static void recorded(void *arg, size_t count, enum err err)
{
    assert_int_equal(err, ERR_OK);
    *(size_t *)arg = count;
}

/* After a failed write, a stream loads its checkpoint again, and needs the record from memory. */
static void a_record_has_the_offsets_of_the_checkpoint_and_stays_in_memory(void **state)
{
    static const struct jetstream_store_ops ops = {.put = put};
    int64_t offsets[] = {3, 8, 10, 9, 4};
    struct jetstream_checkpoint checkpoint = {.seq = 11};
    struct jetstream_stream stream = {.checkpoint = &checkpoint, .store = &ops};
    size_t count = 0;
    const struct jetstream_flush flush = {
        .stream = &stream, .offsets = offsets, .count = COUNT_OF(offsets), .first_seq = 3};
    jetstream_removals_record(&flush, recorded, &count);
    assert_int_equal(count, COUNT_OF(offsets));
    assert_int_equal(checkpoint.removals_next, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_message_after_the_checkpoint_stays_in_the_log),
        cmocka_unit_test(a_record_has_the_offsets_of_the_checkpoint_and_stays_in_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
