// Fuzzes metadata records and the image; each input record is preceded by a two-byte size.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/metadata/image.h"

#define ARENA_SIZE_MAX ((size_t)64 << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A decoded record must survive an encode and decode round trip. */
static void encode_and_decode(struct slice value)
{
    struct arena arena;
    struct cluster_record record, again;
    struct wire_writer once, twice;
    arena_init(&arena, ARENA_SIZE_MAX);
    if (cluster_record_decode(value, &arena, &record, NULL) == ERR_OK) {
        wire_writer_init_growing(&once);
        wire_writer_init_growing(&twice);
        cluster_record_encode(&record, &once);
        CHECK(once.error == ERR_OK);
        CHECK(cluster_record_decode(wire_writer_output(&once), &arena, &again, NULL) == ERR_OK);
        cluster_record_encode(&again, &twice);
        CHECK(slice_equal(wire_writer_output(&once), wire_writer_output(&twice)));
        wire_writer_deinit(&once);
        wire_writer_deinit(&twice);
    }
    arena_deinit(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct budget budget;
    struct diag diag;
    budget_init(&budget, (size_t)256 << 20);
    struct cluster_image *image = cluster_image_new(&budget);
    CHECK(image);
    while (size >= 2) {
        size_t record_size = MIN((size_t)be16_get(data), size - 2);
        struct slice value = slice_make(data + 2, record_size);
        encode_and_decode(value);
        (void)cluster_image_apply(image, value, &diag);
        data += 2 + record_size;
        size -= 2 + record_size;
    }
    cluster_image_free(image);
    CHECK(budget_used(&budget) == 0);
    return 0;
}
