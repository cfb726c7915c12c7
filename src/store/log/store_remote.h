// The store's operations on logs whose old records are in a bucket.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

/* Returns the first offset on this node's disk. Records from store_log_start() up to it are only in
 * the bucket: a read or lookup that times out while waiting for them ends with ERR_LOADING, and
 * should be retried. */
int64_t store_remote_local_start(const struct store_log *log);
/* Returns an offset below which the bucket is known to have all of the log's records, or -1 if
 * the log is not tiered. */
int64_t store_remote_copied(const struct store_log *log);
/* Among replicas, only the leader writes to the bucket. An unreplicated log always writes. */
void store_remote_lead_set(struct store_log *log, bool is_leader);

/* While this is set, any log may lack records that the bucket has, even if it is in sync. */
void store_remote_behind_set(struct store *store, bool is_behind);
bool store_remote_is_behind(const struct store_log *log);

/* Unless err is ERR_OK, appends to tiered logs fail with it. */
void store_remote_refusal_set(struct store *store, enum err err);

/* The records [start, end) that a leader reports to be in the bucket. */
struct store_remote_range {
    int64_t start;
    int64_t end;
    int32_t epoch; /* of the record before end */
};
/* For a follower that is behind its leader's local start: loads the epochs and producers at the
 * end of the range. Returns ERR_AGAIN until they, or those of an earlier call, have arrived. Any
 * other error means that the attempt has failed, and ERR_UNSUPPORTED that there is no bucket. */
enum err store_remote_prepare(struct store_log *log, const struct store_remote_range *range);
/* The same for a replica that is about to lead in this epoch, and may lack records that the bucket
 * has. Returns ERR_NOT_FOUND if it lacks none. After ERR_AGAIN or ERR_UNSUPPORTED it must not lead
 * yet; failed attempts are reported and repeated. After ERR_EPOCH_STALE it needs a later epoch. */
enum err store_remote_prepare_lead(struct store_log *log, int32_t leader_epoch);
/* Call directly after either function has succeeded. As store_log_restart(), but the empty
 * log continues the range in the bucket. */
void store_remote_resume(struct store_log *log, store_done_fn done, void *arg);

/* Lets an unreplicated log resume after the records that the bucket has for its key. */
struct store_remote_restore {
    void (*done)(struct store_remote_restore *restore); /* possibly synchronously */
    enum err err;
    struct diag diag;   /* the reason for err */
    bool is_changed;    /* false if the bucket had no later records */
    uint64_t gap_count; /* ranges between start and end that no object has */
    struct diag gaps;   /* the first of them, as text */
};
void store_remote_restore(struct store_log *log, struct store_remote_restore *restore);
