// Delays the commit of batches that are already acknowledged, so that many share one sync.
// SPDX-License-Identifier: Apache-2.0
//
// No request waits for the sync of an async log. If each of its batches started a commit, the disk
// would sync without pause, and a client that sends one message at a time would pay for it. Such a
// log therefore waits in home->delayed. Every other commit of the core takes the delayed logs
// along, so they are not overtaken by a later entry such as a consumer's position.
#include "lib/base/shrinkable.h"
#include "store/log/log.h"

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct log_core *home = CONTAINER_OF(timer, struct log_core, delay_timer);
    log_delay_end(home);
    core_task_post_end(core, &home->flush_task, 0);
}

void log_delay_init(struct log_core *home)
{
    list_init(&home->delayed);
    core_timer_init(&home->delay_timer, timer_run);
}

static bool may_wait(const struct store_log *log)
{
    const struct store_log_config *config = log->config;
    return config->async && config->flush_ms > 0 && log->state == LOG_OPEN &&
           log->end - log->committed < config->flush_messages &&
           log->home->queue_bytes < SHRINKABLE("store: delayed bytes", LOG_DELAY_BYTES_MAX, 256);
}

void log_delay_or_flush(struct store_log *log)
{
    struct log_core *home = log->home;
    if (!may_wait(log)) {
        log_mark_dirty(log);
        return;
    }
    if (!log->commit.is_dirty)
        list_push_back(&home->delayed, &log->commit.dirty_node);
    log->commit.is_dirty = true;
    uint64_t delay_ms = (uint64_t)MIN(log->config->flush_ms, LOG_DELAY_MS_MAX);
    uint64_t due_ns = core_now_ns(home->core) + delay_ms * NS_PER_MS;
    if (core_timer_is_set(&home->delay_timer) && home->delay_due_ns <= due_ns)
        return;
    home->delay_due_ns = due_ns;
    core_timer_set(home->core, &home->delay_timer, due_ns);
}

void log_delay_end(struct log_core *home)
{
    if (!core_timer_is_set(&home->delay_timer) && list_empty(&home->delayed))
        return;
    core_timer_cancel(home->core, &home->delay_timer);
    list_splice_back(&home->dirty, &home->delayed);
}
