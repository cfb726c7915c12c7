// Reads any bytes as metadata and as manifests. Accepted metadata must survive being written.
// SPDX-License-Identifier: Apache-2.0
#include "lib/iceberg/manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice bytes = slice_make(data, size);
    struct iceberg_snapshot snapshot = {.id = 1, .sequence = 2};
    struct iceberg_metadata metadata = {.snapshots = &snapshot, .snapshot_count = 1}, again;
    const struct iceberg_manifest_change change = {.metadata = &metadata,
                                                   .file = &(struct iceberg_file){.sequence = 2}};
    struct arena arena = {0};
    struct text text = {0};
    (void)!iceberg_manifest_add(&change, bytes, &text);
    (void)!iceberg_manifest_add_list(&change, bytes, &text);
    text_clear(&text);
    if (iceberg_metadata_parse(bytes, &arena, &metadata) == ERR_OK) {
        iceberg_metadata_add(&metadata, &text);
        CHECK(iceberg_metadata_parse(text_slice(&text), &arena, &again) == ERR_OK);
        CHECK(again.sequence == metadata.sequence && again.file_id == metadata.file_id);
    }
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
