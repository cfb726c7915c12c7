// Fuzzes the relocation of a control batch: a second one must change nothing.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/relocate.h"

#define OUTPUT_SIZE_MAX ((size_t)16 << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct server_node node = {
        .id = 1,
        .voters = {{.id = CLUSTER_VOTERS_ID_BASE + 2, .address = {.host = "moved", .port = 6223}}},
        .voter_count = 1};
    struct codec_output input, first, second;
    if (size < BATCH_HEADER_SIZE || size > OUTPUT_SIZE_MAX)
        return 0;
    codec_output_init(&input, OUTPUT_SIZE_MAX);
    codec_output_init(&first, OUTPUT_SIZE_MAX);
    codec_output_init(&second, OUTPUT_SIZE_MAX);
    CHECK(codec_output_add(&input, slice_make(data, size)) == ERR_OK);
    batch_seal(input.data, size);
    if (server_relocate_batch(slice_make(input.data, size), &node, &first) == ERR_OK) {
        struct slice once = slice_make(first.data, first.size);
        CHECK(server_relocate_batch(once, &node, &second) == ERR_OK);
        CHECK(slice_equal(once, slice_make(second.data, second.size)));
    }
    codec_output_deinit(&input);
    codec_output_deinit(&first);
    codec_output_deinit(&second);
    return 0;
}
