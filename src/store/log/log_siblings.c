// Lets a small commit wait briefly for the clients of the previous one.
// SPDX-License-Identifier: Apache-2.0
//
// Clients that each wait for an acknowledgement split into two sets under plain group commit: one
// is being committed while the other is queued. If the next commit waits for the clients that were
// just acknowledged, the sets merge and need fewer syncs. The wait is no longer than the previous
// commit, for which those clients would otherwise queue (ADR 22).
#include "store/log/log.h"

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct log_core *home = CONTAINER_OF(timer, struct log_core, siblings.timer);
    core_task_post_end(core, &home->flush_task, 0);
}

void log_siblings_init(struct log_core *home)
{
    core_timer_init(&home->siblings.timer, timer_run);
}

void log_siblings_add(struct store_log *log, uint64_t count)
{
    /* A replica's clients also wait for other nodes. With async, clients do not wait. */
    bool is_replica = log->retention.high != INT64_MAX;
    if (!is_replica && !log->config->async)
        log->home->siblings.queued_count += count;
}

bool log_siblings_wait(struct log_core *home)
{
    struct log_siblings *self = &home->siblings;
    uint64_t now_ns = core_now_ns(home->core);
    bool is_small = home->queue_bytes < LOG_SIBLINGS_BYTES_MAX;
    bool is_partial = self->queued_count > 0 && self->queued_count < self->expected_count;
    if (is_small && is_partial && now_ns < self->until_ns && !home->is_draining) {
        if (self->first_count == 0) {
            self->first_count = self->queued_count;
            core_timer_set(home->core, &self->timer, self->until_ns);
        }
        CHECK(core_timer_is_set(&self->timer));
        return true;
    }
    core_timer_cancel(home->core, &self->timer);
    self->has_gained = self->first_count > 0 && self->queued_count > self->first_count;
    self->is_small = is_small;
    self->commit_count = self->queued_count;
    self->begin_ns = now_ns;
    self->queued_count = self->expected_count = self->first_count = 0;
    return false;
}

void log_siblings_committed(struct log_core *home)
{
    struct log_siblings *self = &home->siblings;
    if (self->commit_count == 0 || journal_pending(home->journal) > 0)
        return;
    uint64_t now_ns = core_now_ns(home->core);
    uint64_t count = self->commit_count + self->queued_count;
    /* A client that sends one request at a time fulfils neither condition, so it never waits. */
    bool is_concurrent = self->queued_count > 0 || self->has_gained;
    if (is_concurrent && self->is_small && count >= LOG_SIBLINGS_COUNT_MIN)
        self->expected_count = count;
    self->until_ns = now_ns + MIN(now_ns - self->begin_ns, LOG_SIBLINGS_WAIT_NS_MAX);
    self->commit_count = 0;
}
