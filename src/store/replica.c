// Tracks the high watermark, the purges and the damaged ranges of replica logs.
// SPDX-License-Identifier: Apache-2.0
#include "store/replica.h"

#include <stdlib.h>

#include "store/log/log.h"

void store_replica_high_watermark_set(struct store_log *log, int64_t offset)
{
    log->retention.high = offset;
}

struct store_replica_purges store_replica_purges(const struct store_log *log)
{
    return (struct store_replica_purges){.end = log->compaction.purged_end,
                                         .end_max = log->compaction.clean_end,
                                         .count = log->compaction.purge_count};
}

void store_replica_purges_delay(struct store_log *log, uint64_t until_ns)
{
    log->compaction.purges_from_ns = until_ns;
}

bool store_replica_is_empty(struct store_log *log)
{
    log_decode(log);
    return log->start == log->end && (!log->transactions || log->transactions->open_count == 0);
}

void store_replica_damage_watch(struct store *store, store_damage_fn fn, void *arg)
{
    store->replica_damage_fn = fn;
    store->replica_damage_arg = arg;
}

void store_replica_damage_forget(struct store *store, const struct store_log_key *key)
{
    list_for_each_safe (node, following, &store->damages) {
        struct store_damage *damage = LIST_ENTRY(node, struct store_damage, node);
        if (memcmp(&damage->key, key, sizeof(*key)) != 0)
            continue;
        list_remove(node);
        free(damage);
    }
}
