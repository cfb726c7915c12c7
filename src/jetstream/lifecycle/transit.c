// Moves the timers, tasks and watches of a stream from one core to another.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/transit.h"

#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/publish/atomic_batch.h"
#include "jetstream/publish/fast_batch.h"
#include "jetstream/publish/publish.h"
#include "jetstream/retention/limits.h"
#include "jetstream/source/source.h"
#include "jetstream/stream/claims.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/state_store.h"

struct timer_note {
    struct core_timer *timer;
    uint64_t deadline_ns;
};

struct task_note {
    struct core_task *task;
};

bool jetstream_transit_is_possible(const struct jetstream_stream *stream)
{
    return stream->config->mirror_count + stream->config->source_count == 0 &&
           list_empty(&stream->sources->copiers) && stream->pins == 0;
}

/* Each batch, flush and job of a checkpoint holds a reference, as does each dispatcher. */
bool jetstream_transit_is_quiet(const struct jetstream_stream *stream)
{
    if (!jetstream_stream_is_available(stream) || !jetstream_transit_is_possible(stream) ||
        stream->refs != 2 + jetstream_dispatcher_count(stream) || !list_empty(&stream->waiting) ||
        stream->publishing->inbox_count > 0 || !jetstream_read_is_idle(stream))
        return false;
    const struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_next(dispatcher))
        if (dispatcher->write || !list_empty(&dispatcher->acked))
            return false;
    return true;
}

static void note_timer(void *arg, struct core_timer *timer)
{
    struct jetstream_transit *transit = arg;
    const struct timer_note note = {timer, timer->node.key};
    if (core_timer_is_set(timer))
        text_add(&transit->timers, slice_make(&note, sizeof(note)));
}

static void note_task(struct jetstream_transit *transit, struct core_task *task)
{
    const struct task_note note = {task};
    if (!list_empty(&task->node))
        text_add(&transit->tasks, slice_make(&note, sizeof(note)));
}

/* The two timers of the lifecycle are set only in a stream that is not open. */
static void note_all(struct jetstream_stream *stream, struct jetstream_transit *transit)
{
    struct jetstream_limits *limits = stream->limits;
    note_task(transit, &stream->publishing->task);
    note_task(transit, &limits->scan.task);
    note_task(transit, &limits->prune_task);
    note_task(transit, &limits->ttl_scan.task);
    note_timer(transit, &stream->publishing->ids_timer);
    note_timer(transit, &stream->publishing->schedule_timer);
    note_timer(transit, &limits->deletes.timer);
    note_timer(transit, &limits->ttl_scan.retry);
    note_timer(transit, &limits->expiry);
    jetstream_atomic_batch_timers(stream, note_timer, transit);
    jetstream_fast_batch_timers(stream, note_timer, transit);
    jetstream_checkpoint_timers(stream, note_timer, transit);
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_next(dispatcher)) {
        note_task(transit, &dispatcher->task);
        note_task(transit, &dispatcher->interest_task);
        note_task(transit, &dispatcher->write_task);
        note_timer(transit, &dispatcher->timer);
        note_timer(transit, &dispatcher->write_timer);
    }
}

static void set_scheduled(struct core *core, const struct jetstream_transit *transit, bool is_on)
{
    struct timer_note timer;
    struct task_note task;
    for (size_t at = 0; at < transit->timers.size; at += sizeof(timer)) {
        memcpy(&timer, transit->timers.data + at, sizeof(timer));
        if (is_on)
            core_timer_set(core, timer.timer, timer.deadline_ns);
        else
            core_timer_cancel(core, timer.timer);
    }
    for (size_t at = 0; at < transit->tasks.size; at += sizeof(task)) {
        memcpy(&task, transit->tasks.data + at, sizeof(task));
        if (is_on)
            core_task_post(core, task.task);
        else
            core_task_cancel(task.task);
    }
}

static void transit_deinit(struct jetstream_transit *transit)
{
    text_deinit(&transit->timers);
    text_deinit(&transit->tasks);
}

bool jetstream_transit_begin(struct jetstream_stream *stream, struct jetstream_transit *out)
{
    struct jetstream *js = stream->js;
    struct jetstream_transit transit = {.records = NULL};
    CHECK(stream->appends_in_flight == 0 && stream->limits->deletes.flushes == 0);
    note_all(stream, &transit);
    if (transit.timers.failed || transit.tasks.failed) {
        transit_deinit(&transit);
        return false;
    }
    set_scheduled(js->core, &transit, false);
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_next(dispatcher)) {
        js->bus->ops->unwatch(js->bus, &dispatcher->watch);
        jetstream_permit_drop(dispatcher);
    }
    js->ack_dispatcher = NULL;
    jetstream_read_forget(stream);
    transit.records = jetstream_state_store_take(stream);
    jetstream_claims_suspend(stream);
    list_remove(&stream->lifecycle->unread);
    tree_remove(&stream->account->streams, &stream->node);
    stream->is_listed = false;
    if (stream->cached)
        *stream->cached = NULL;
    stream->cached = NULL;
    *out = transit;
    return true;
}

void jetstream_transit_end(struct jetstream_stream *stream, struct jetstream_account *account,
                           struct jetstream_transit *transit)
{
    struct jetstream *js = account->js;
    stream->js = js;
    stream->account = account;
    stream->creator = (struct jetstream_creator_cache){.until_ms = 0}; /* by the old core's count */
    jetstream_claims_add(stream);
    jetstream_checkpoint_moved(stream);
    if (!jetstream_state_store_give(stream, transit->records))
        log_error(core_logger(js->core), "jetstream",
                  "out of memory for the records of a stream that has moved stream=%.*s",
                  (int)stream->name.size, (const char *)stream->name.data);
    set_scheduled(js->core, transit, true);
    transit_deinit(transit);
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_next(dispatcher))
        jetstream_dispatcher_moved(dispatcher);
}

void jetstream_transit_resume(struct jetstream_stream *stream)
{
    stream->is_leaving = false;
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    jetstream_dispatcher_resume(stream);
    jetstream_checkpoint_poll(stream);
}
