// The interface of a log's remote part.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/store_remote.h"

#include "store/log/log.h"

int64_t store_remote_local_start(const struct store_log *log)
{
    return log->start;
}

int64_t store_remote_copied(const struct store_log *log)
{
    if (!log->config->remote && log->tier.depth == 0)
        return -1;
    return log->tier.state ? MAX(log->start, log->store->tier_ops->copied(log)) : log->start;
}

void store_remote_lead_set(struct store_log *log, bool is_leader)
{
    log->retention.is_leader = is_leader;
    log_tier_forget(log);
    log_tier_notice(log);
}

void store_remote_behind_set(struct store *store, bool is_behind)
{
    atomic_store(&store->is_behind_bucket, is_behind);
}

bool store_remote_is_behind(const struct store_log *log)
{
    return atomic_load(&log->store->is_behind_bucket);
}

void store_remote_refusal_set(struct store *store, enum err err)
{
    atomic_store(&store->tier_refusal, err);
}

enum err store_remote_prepare(struct store_log *log, const struct store_remote_range *range)
{
    return log->tier.state ? log->store->tier_ops->prepare(log, range) : ERR_UNSUPPORTED;
}

enum err store_remote_prepare_lead(struct store_log *log, int32_t leader_epoch)
{
    return log->tier.state ? log->store->tier_ops->prepare_lead(log, leader_epoch)
                           : ERR_UNSUPPORTED;
}

void store_remote_resume(struct store_log *log, store_done_fn done, void *arg)
{
    CHECK(log->tier.state);
    log->store->tier_ops->resume(log, done, arg);
}

void store_remote_restore(struct store_log *log, struct store_remote_restore *restore)
{
    if (log->tier.state) {
        log->store->tier_ops->restore(log, restore);
        return;
    }
    restore->err = ERR_UNSUPPORTED;
    diag_set(&restore->diag, "the topic exists without remote.storage.enable");
    restore->done(restore);
}
