// Finds the followers that have missed a tombstone or a marker which their leader has purged.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

struct cluster_replica;
struct cluster_replicas;

/* The report of a leader to a follower that fetches below `end`. */
struct cluster_purged {
    int64_t end;     /* the log may lack tombstones and markers below this offset; 0: none */
    int64_t version; /* changes with each purge and each leadership; never 0 */
};

/* The state of one replica. */
struct cluster_purges {
    int64_t inherited_end; /* the purged end of the logs that it was copied from */
    int64_t storing_end;   /* the next inherited_end, until that is durable */
    store_done_fn on_stored;
    int64_t copied_version; /* all its records come from this version of a leader's log, or 0 */
    int64_t first_version;  /* of its own leadership */
};

/* Loads the catalogue entry if it is the inherited end of one of these replicas. */
void cluster_purges_entry_found(struct cluster_replicas *replicas, struct slice key,
                                struct slice value);
/* Deletes the entry of a replica whose log is gone. */
void cluster_purges_forget(struct cluster_replica *replica);

/* --- On a leader --- */

void cluster_purges_lead(struct cluster_replica *replica);
/* Call after the read whose records the report accompanies. */
struct cluster_purged cluster_purges_report(const struct cluster_replica *replica);
/* Delays purges while a follower copies the compacted part of the log. Call after each Fetch. */
void cluster_purges_delay(struct cluster_replica *replica);

/* --- On a follower --- */

enum cluster_purges_verdict {
    CLUSTER_PURGES_APPEND,
    CLUSTER_PURGES_INHERIT, /* call cluster_purges_inherit(), and fetch the records again */
    CLUSTER_PURGES_REBUILD, /* the log cannot be continued from this leader */
};

/* Decides about the records that the leader has sent for the end of the log, and notes their
 * source. */
enum cluster_purges_verdict cluster_purges_admit(struct cluster_replica *replica,
                                                 struct cluster_purged leader);
/* Stores the leader's purged end. The caller counts the operation in in_flight. done gets the
 * replica, under the rules of cluster_homes_put(). */
void cluster_purges_inherit(struct cluster_replica *replica, int64_t end, store_done_fn done);
