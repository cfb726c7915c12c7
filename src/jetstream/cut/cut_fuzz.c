// Fuzzes the parts and records of a cut; a cut that parses must survive being written again.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/cut/cut.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void rewrite(struct jetstream_cut cut, struct text *out)
{
    struct jetstream_cut_list ranges = {.out = out}, ids = {.out = out};
    jetstream_cut_write_head(out, &cut.head);
    if (cut.config.version > 0)
        jetstream_cut_write_config(out, &cut.config);
    for (struct jetstream_cut_range range; jetstream_cut_next_range(&cut.ranges, &range);)
        jetstream_cut_list_add_range(&ranges, range);
    jetstream_cut_list_end(&ranges);
    for (struct jetstream_cut_id id; jetstream_cut_next_id(&cut.ids, &id);)
        jetstream_cut_list_add_id(&ids, &id);
    jetstream_cut_list_end(&ids);
    for (struct jetstream_cut_state state; jetstream_cut_next_state(&cut.states, &state);)
        jetstream_cut_write_state(out, &state);
}

/* A cut is valid in two parts exactly if it is valid in one. */
static void check_halves(const uint8_t *data, size_t size)
{
    const struct slice halves[] = {slice_make(data, size / 2),
                                   slice_make(data + size / 2, size - size / 2)};
    struct jetstream_cut_parts parts = {.next.number = 0};
    struct jetstream_cut cut;
    uint8_t key[JETSTREAM_CUT_KEY_SIZE];
    for (uint32_t i = 0; i < 2; i++) {
        jetstream_cut_write_key(&(struct jetstream_cut_part){1, i, 2}, key);
        CHECK(jetstream_cut_parts_add(&parts, slice_make(key, sizeof(key)), halves[i]) ==
              (i ? ERR_OK : ERR_AGAIN));
    }
    bool is_valid = jetstream_cut_parse(slice_make(data, size), &cut) == ERR_OK;
    CHECK(is_valid == (jetstream_cut_parts_parse(&parts, &cut) == ERR_OK));
    jetstream_cut_parts_deinit(&parts);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct jetstream_cut_parts parts = {.next.number = 0};
    struct jetstream_cut cut;
    struct text first, second;
    for (size_t at = 0; at < size; at += JETSTREAM_CUT_KEY_SIZE) {
        struct slice key = slice_make(data + at, MIN(size - at, (size_t)JETSTREAM_CUT_KEY_SIZE));
        if (jetstream_cut_parts_add(&parts, key, SLICE_LITERAL("x")) == ERR_OK)
            CHECK(parts.body.size == parts.next.count);
    }
    text_deinit(&parts.body);
    if (size > 0)
        check_halves(data, size);
    if (jetstream_cut_parse(slice_make(data, size), &cut) != ERR_OK)
        return 0;
    text_init(&first);
    text_init(&second);
    rewrite(cut, &first);
    CHECK(jetstream_cut_parse(text_slice(&first), &cut) == ERR_OK);
    rewrite(cut, &second);
    CHECK(slice_equal(text_slice(&first), text_slice(&second)));
    text_deinit(&first);
    text_deinit(&second);
    return 0;
}
