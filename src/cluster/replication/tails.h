// Copies the records that a follower is about to truncate, if they may have been acknowledged.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/homes.h"

/* Returns true if the log may be truncated at this offset now. Otherwise a copy of the records from
 * there on has begun, unless memory ran out, and the caller asks again later. The replica must have
 * no I/O in flight. name is for log messages. */
bool cluster_tails_secure(struct cluster_home *home, struct cluster_replica *replica,
                          int64_t offset, const struct diag *name);
/* Copies the whole log to a directory that does not expire, and whose name has this time. The
 * replica must have no I/O in flight. done gets the replica. Returns false if out of memory. */
bool cluster_tails_keep(struct cluster_home *home, struct cluster_replica *replica, int64_t time_ms,
                        const struct diag *name, store_done_fn done);
/* Lets that directory expire like a stray replica. It stays if that fails. */
void cluster_tails_release(struct cluster_home *home, const struct cluster_replica *replica,
                           int64_t time_ms);
