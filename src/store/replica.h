// The store's operations on logs that are replicas of a cluster's partitions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

/* Sets the high watermark. Records from it on may still be truncated, so compaction and retention
 * neither remove them nor remove older records because of them. The value is not stored. A log
 * without this call has no such bound. */
void store_replica_high_set(struct store_log *log, int64_t offset);
/* Calls fn for each damage of any log, in addition to the function of store_damage_watch(). */
void store_replica_damage_watch(struct store *store, store_damage_fn fn, void *arg);
/* Forgets the damage of a log whose records were replaced, so that new damage at the same offsets
 * is reported. On core 0. */
void store_replica_damage_forget(struct store *store, const struct store_log_key *key);
