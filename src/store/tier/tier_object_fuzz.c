// Parses arbitrary bytes as the name of an object, and after a line end as its parts.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/crc32c.h"
#include "lib/base/endian.h"
#include "store/tier/tier_object.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
    struct tier_object object;
    struct tier_index index;
    struct epochs epochs = {0};
    struct slice producers;
    struct text part = {0};
    uint8_t crc[sizeof(uint32_t)];
    if (!end || !tier_object_parse(slice_make(data, (size_t)(end - data)), &object))
        return 0;
    struct slice rest = slice_make(end + 1, size - (size_t)(end - data) - 1);
    le32_put(crc, crc32c(0, rest.data, rest.size));
    text_add(&part, rest);
    text_add(&part, slice_make(crc, sizeof(crc)));
    if (tier_object_index_parse(&object, text_slice(&part), &index)) {
        struct tier_block block =
            tier_object_block_at(&index, tier_object_block_find(&index, object.end - 1));
        CHECK(block.position + block.size == object.data_size);
        for (uint32_t i = 0; i < index.aborted_count; i++)
            (void)tier_object_aborted_at(&index, i);
    }
    (void)tier_object_block_check(&(struct tier_block){.base = object.base, .end = object.end},
                                  rest);
    (void)!tier_object_state_parse(text_slice(&part), &epochs, &producers);
    epochs_deinit(&epochs);
    text_deinit(&part);
    return 0;
}
