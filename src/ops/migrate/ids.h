// Rewrites producer ids in copied records, since the cluster may have issued the same ids.
// SPDX-License-Identifier: Apache-2.0
//
// A producer id that the node issued may belong to another producer in the cluster, whose records
// would then be treated as duplicates. Consumers need ids only for transactions. Transactional
// batches therefore get new ids from the cluster, and all other batches lose their id.
#pragma once

#include "lib/base/map.h"
#include "lib/record/batch.h"

struct migrate_ids {
    struct map map; /* old id -> new id + 1 */
};

void migrate_ids_init(struct migrate_ids *ids, uint64_t seed);
void migrate_ids_deinit(struct migrate_ids *ids);
enum err migrate_ids_add(struct migrate_ids *ids, int64_t old_id, int64_t new_id);
/* Rewrites a batch for the cluster: its producer id, and leader epoch 0 as in a new partition.
 * bytes is the whole batch and header its parsed header. Returns ERR_NOT_FOUND, without changing
 * anything, if the producer id has no replacement yet. */
enum err migrate_ids_replace(const struct migrate_ids *ids, uint8_t *bytes,
                             struct batch_header *header);
