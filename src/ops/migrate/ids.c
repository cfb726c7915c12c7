// Replaces or removes the producer id in batch headers.
// SPDX-License-Identifier: Apache-2.0
#include "ops/migrate/ids.h"

void migrate_ids_init(struct migrate_ids *ids, uint64_t seed)
{
    map_init(&ids->map, seed);
}

void migrate_ids_deinit(struct migrate_ids *ids)
{
    map_deinit(&ids->map);
}

enum err migrate_ids_add(struct migrate_ids *ids, int64_t old_id, int64_t new_id)
{
    void *value = (void *)(uintptr_t)(new_id + 1);
    return map_put_u64(&ids->map, (uint64_t)old_id, value, NULL) ? ERR_OK : ERR_NO_MEMORY;
}

enum err migrate_ids_replace(const struct migrate_ids *ids, uint8_t *bytes,
                             struct batch_header *header)
{
    struct batch_header out = *header;
    out.leader_epoch = 0;
    if (out.producer_id >= 0 && (out.attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL))) {
        const void *value = map_get_u64(&ids->map, (uint64_t)out.producer_id);
        if (!value)
            return ERR_NOT_FOUND;
        out.producer_id = (int64_t)(uintptr_t)value - 1;
    } else if (out.producer_id >= 0) {
        out.producer_id = -1;
        out.producer_epoch = -1;
        out.base_sequence = -1;
    }
    if (out.producer_id == header->producer_id)
        batch_stamp(bytes, out.base_offset, out.leader_epoch);
    else
        batch_header_write(bytes, &out);
    return batch_header_read(slice_make(bytes, out.size), header);
}
