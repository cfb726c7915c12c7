// The part of a log that is only in a bucket, and the calls to the room that serves it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "store/index/epochs.h"
#include "store/log/store_remote.h"

struct tier_log;

struct log_tier {
    int64_t depth; /* durable: this many offsets before log->start are in the bucket */
    /* Durable, and only for an unreplicated log: it has written no object that ends after this
     * offset. Such an object shows that the data directory is older than the bucket. */
    int64_t claimed;
    struct tier_log *state; /* NULL unless the log uses the bucket */
};

/* The state with which an empty log resumes after the records in the bucket. */
struct log_tier_base {
    int64_t first;
    int64_t end;
    int64_t claimed;
    struct epochs epochs;
    struct text producers; /* from producers_encode() */
};

/* Implemented by store/tier. Except for notice, they are called only for a log with a state. */
struct log_tier_ops {
    /* The log has a new home, new settings or a new segment. It may need a state now. */
    void (*notice)(struct store_log *log);
    /* The log leaves its core, is truncated or is freed: drops the state. */
    void (*forget)(struct store_log *log);
    int64_t (*copied)(const struct store_log *log);
    /* As store_log_read() and store_log_find_time(), for offsets below log->start. */
    enum err (*read)(struct store_log *log, struct store_read *read);
    void (*find)(struct store_log *log, struct store_lookup *lookup, bool want_max);
    enum err (*prepare)(struct store_log *log, const struct store_remote_range *range);
    enum err (*prepare_lead)(struct store_log *log, int32_t leader_epoch);
    void (*resume)(struct store_log *log, store_done_fn done, void *arg);
    void (*restore)(struct store_log *log, struct store_remote_restore *restore);
};

/* Returns the start of the whole log. */
int64_t log_tier_first(const struct store_log *log);
void log_tier_notice(struct store_log *log);
void log_tier_forget(struct store_log *log);
/* Applies a durable journal entry LOG_START. `more` is the part of its body after the head. */
void log_tier_start_apply(struct store_log *log, int64_t start, struct slice more);
/* Drops the epochs of records that could not be stored. */
void log_tier_epochs_rollback(struct store_log *log);
void log_tier_base_deinit(struct log_tier_base *base);

/* --- log_retain.c --- */
/* Moves only the local start, and raises the claim; 0 leaves either unchanged. done is called when
 * that is durable, possibly synchronously. */
void log_retain_local_set(struct store_log *log, int64_t start, int64_t claimed, store_done_fn done,
                          void *arg);
/* Returns the local start that the local limits or a full disk require, at most `limit`. The log
 * must be open. It may start to load indexes, after which the result can be greater. */
int64_t log_retain_local_wanted(struct store_log *log, int64_t limit);

/* --- log_truncate.c --- */
/* As store_log_restart(). It takes the contents of the base. */
void log_truncate_resume(struct store_log *log, struct log_tier_base *take_base, store_done_fn done,
                         void *arg);
/* Removes nothing, but durably begins an epoch at the end of the log, and raises the claim. */
void log_truncate_epoch_begin(struct store_log *log, int32_t epoch, int64_t claimed,
                              store_done_fn done, void *arg);

/* --- log_find.c --- */
/* Searches the records on this node's disk. */
void log_find_local(struct store_log *log, struct store_lookup *lookup, bool want_max);
/* Only loads the indexes, and verifies each that has no time after the lookup's. */
void log_find_indexes(struct store_log *log, struct store_lookup *lookup);
