// The store's operations on logs that are replicas of a cluster's partitions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* The partition number in the key of a stream's side log, which is no partition of its topic. */
#define STORE_REPLICA_SIDE_PARTITION (UINT32_C(1) << 30)

/* Ends the name of a directory among the strays that has committed records and never expires. */
#define STORE_REPLICA_KEPT_SUFFIX ".kept"

/* Sets the high watermark. Records at or above it may still be truncated, so compaction and
 * retention neither remove them nor remove older records because of them. The value is not stored.
 * Without this call, a log has no such bound. */
void store_replica_high_watermark_set(struct store_log *log, int64_t offset);

/* A purge is the removal of an expired tombstone or transaction marker by compaction. */
struct store_replica_purges {
    int64_t end;     /* this log has purged nothing at or above this offset */
    int64_t end_max; /* nor will its next compaction */
    uint32_t count;  /* grows when readers begin to see a purge; not stored */
};
struct store_replica_purges store_replica_purges(const struct store_log *log);
/* No compaction that begins before this core_now_ns() purges anything. Replaces an earlier call. */
void store_replica_purges_delay(struct store_log *log, uint64_t until_ns);
/* Whether the log has neither a local record nor an open transaction. */
bool store_replica_is_empty(struct store_log *log);

/* Like store_damage_watch(), beside it. An empty range is an offset at which a read has failed. */
void store_replica_damage_watch(struct store *store, store_damage_fn fn, void *arg);
/* Clears the recorded damage of a log whose records were replaced, so that new damage at the same
 * offsets is reported. Core 0 only. */
void store_replica_damage_forget(struct store *store, const struct store_log_key *key);
