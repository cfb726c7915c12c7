// Tests the format of cuts.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/cut/cut.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* These bytes are stored in side logs, so they must never change. */
static const char sample[] = "\1\1\0\0\0\11\1\x14\3\xe8\7\16\x46"
                             "id"
                             "\2\1\0\0\0\4\2\11{}"
                             "\3\1\0\0\0\4\5\2\14\0"
                             "\4\1\0\0\0\12\4\xd0\17\1a\x10\1\2id"
                             "\5\1\0\0\0\5\1Cabc"
                             "\5\1\0\0\0\2\1D";

static void a_cut_has_the_documented_bytes(void **state)
{
    struct text out;
    struct jetstream_cut_list ranges = {.out = &out}, ids = {.out = &out}, none = {.out = &out};
    text_init(&out);
    jetstream_cut_write_head(
        &out, &(struct jetstream_cut_head){true, 20, 3, 1000, 14, 70, SLICE_LITERAL("id")});
    jetstream_cut_write_config(&out, &(struct jetstream_cut_config){2, 9, SLICE_LITERAL("{}")});
    jetstream_cut_list_add_range(&ranges, (struct jetstream_cut_range){5, 8});
    jetstream_cut_list_add_range(&ranges, (struct jetstream_cut_range){20, 21});
    jetstream_cut_list_end(&ranges);
    jetstream_cut_list_add_id(&ids, &(struct jetstream_cut_id){4, 1000, SLICE_LITERAL("a")});
    jetstream_cut_list_add_id(&ids, &(struct jetstream_cut_id){20, 999, SLICE_LITERAL("id")});
    jetstream_cut_list_end(&ids);
    jetstream_cut_list_end(&none);
    jetstream_cut_write_state(
        &out, &(struct jetstream_cut_state){SLICE_LITERAL("C"), SLICE_LITERAL("abc")});
    jetstream_cut_write_state(&out, &(struct jetstream_cut_state){SLICE_LITERAL("D"), SLICE_NULL});
    assert_int_equal(out.size, sizeof(sample) - 1);
    assert_memory_equal(out.data, sample, out.size);
    text_deinit(&out);
}

static void a_cut_is_parsed(void **state)
{
    struct jetstream_cut cut;
    struct jetstream_cut_range range;
    struct jetstream_cut_id id;
    struct jetstream_cut_state record;
    assert_int_equal(jetstream_cut_parse(slice_make(sample, sizeof(sample) - 1), &cut), ERR_OK);
    assert_true(cut.head.is_full && cut.head.last_seq == 20 && cut.head.first_seq == 3);
    assert_true(cut.head.last_ms == 1000 && cut.head.messages == 14 && cut.head.bytes == 70);
    assert_true(slice_equal_text(cut.head.last_id, "id"));
    assert_true(cut.config.version == 2 && cut.config.created_ns == 9);
    assert_true(jetstream_cut_next_range(&cut.ranges, &range) && range.first == 5 &&
                range.next == 8);
    assert_true(jetstream_cut_next_range(&cut.ranges, &range) && range.first == 20);
    assert_false(jetstream_cut_next_range(&cut.ranges, &range));
    assert_true(jetstream_cut_next_id(&cut.ids, &id) && id.seq == 4 && id.time_ms == 1000);
    assert_true(jetstream_cut_next_id(&cut.ids, &id) && id.seq == 20 && id.time_ms == 999);
    assert_false(jetstream_cut_next_id(&cut.ids, &id));
    assert_true(jetstream_cut_next_state(&cut.states, &record));
    assert_true(slice_equal_text(record.name, "C") && slice_equal_text(record.value, "abc"));
    assert_true(jetstream_cut_next_state(&cut.states, &record) && !record.value.data);
    assert_false(jetstream_cut_next_state(&cut.states, &record));
}

static enum err parse_with(size_t at, char byte)
{
    char bytes[sizeof(sample)];
    struct jetstream_cut cut;
    memcpy(bytes, sample, sizeof(sample));
    bytes[at] = byte;
    return jetstream_cut_parse(slice_make(bytes, sizeof(sample) - 1), &cut);
}

static void a_record_of_a_newer_release_is_never_skipped(void **state)
{
    const size_t last = sizeof(sample) - 1 - 8;
    assert_int_equal(parse_with(last, 6), ERR_UNSUPPORTED);
    assert_int_equal(parse_with(last + 1, 2), ERR_UNSUPPORTED);
    assert_int_equal(parse_with(last + 5, 3), ERR_CORRUPT);
    assert_int_equal(parse_with(7, 19), ERR_CORRUPT); /* a range ends after last_seq */
}

static enum err add(struct jetstream_cut_parts *parts, uint64_t number, uint32_t index,
                    const char *value)
{
    uint8_t key[JETSTREAM_CUT_KEY_SIZE];
    jetstream_cut_write_key(&(struct jetstream_cut_part){number, index, 3}, key);
    return jetstream_cut_parts_add(parts, slice_make(key, sizeof(key)), slice_text(value));
}

static void a_cut_without_all_its_parts_is_ignored(void **state)
{
    struct jetstream_cut_parts parts = {.next.number = 0};
    assert_int_equal(add(&parts, 7, 0, "a"), ERR_AGAIN);
    assert_int_equal(add(&parts, 7, 2, "c"), ERR_AGAIN);
    assert_int_equal(add(&parts, 7, 1, "b"), ERR_AGAIN);
    assert_int_equal(add(&parts, 7, 2, "c"), ERR_AGAIN);
    assert_int_equal(add(&parts, 7, 0, "x"), ERR_AGAIN);
    assert_int_equal(add(&parts, 7, 1, "y"), ERR_AGAIN);
    assert_int_equal(add(&parts, 7, 2, "z"), ERR_OK);
    assert_true(slice_equal_text(text_slice(&parts.body), "xyz"));
    assert_int_equal(add(&parts, 7, 3, ""), ERR_CORRUPT);
    assert_int_equal(jetstream_cut_parts_add(&parts, SLICE_LITERAL("\2"), SLICE_NULL),
                     ERR_UNSUPPORTED);
    text_deinit(&parts.body);
}

static void ids_leave_the_body_wherever_the_parts_end(void **state)
{
    const size_t size = sizeof(sample) - 1;
    struct jetstream_cut_parts parts = {.next.number = 0};
    for (size_t i = 0; i < size * size; i++) {
        const size_t ends[] = {0, MIN(i / size, i % size), MAX(i / size, i % size), size};
        uint8_t key[JETSTREAM_CUT_KEY_SIZE];
        struct jetstream_cut cut;
        struct jetstream_cut_state record;
        struct jetstream_cut_id id;
        size_t count = 0;
        parts.known_seq = i / size < i % size ? 20 : 3;
        for (uint32_t at = 0; at < 3; at++) {
            struct slice value = slice_make(sample + ends[at], ends[at + 1] - ends[at]);
            jetstream_cut_write_key(&(struct jetstream_cut_part){i, at, 3}, key);
            assert_int_equal(jetstream_cut_parts_add(&parts, slice_make(key, sizeof(key)), value),
                             at < 2 ? ERR_AGAIN : ERR_OK);
        }
        assert_int_equal(jetstream_cut_parts_parse(&parts, &cut), ERR_OK);
        for (; parts.first; jetstream_cut_parts_pop(&parts))
            while (jetstream_cut_next_id(&parts.first->ids, &id))
                assert_true(count++ == 0 ? id.seq == 4 : id.seq == 20 && id.time_ms == 999);
        assert_int_equal(count, parts.known_seq == 20 ? 0 : 2);
        assert_true(jetstream_cut_next_state(&cut.states, &record));
        assert_true(slice_equal_text(record.value, "abc"));
    }
    jetstream_cut_parts_deinit(&parts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cut_has_the_documented_bytes),
        cmocka_unit_test(a_cut_is_parsed),
        cmocka_unit_test(ids_leave_the_body_wherever_the_parts_end),
        cmocka_unit_test(a_record_of_a_newer_release_is_never_skipped),
        cmocka_unit_test(a_cut_without_all_its_parts_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
