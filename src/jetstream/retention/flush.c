// Deletes removed messages from a stream's log, as holes and by a new log start.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/retention/flush.h"

#include <stdlib.h>

#include "jetstream/retention/limits.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"

#define FLUSH_DELAY_NS UINT64_C(250000000)
/* the largest capacity that stays allocated after a flush */
#define HOLES_KEPT SHRINKABLE("jetstream/retention: kept queue of holes", 65536U, 1)

void jetstream_flush_schedule(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    struct core_timer *timer = &stream->limits->deletes.timer;
    if (FAULT_POINT("jetstream: removals are flushed early"))
        core_timer_set(core, timer, core_now_ns(core) + 1);
    else if (!core_timer_is_set(timer))
        core_timer_set(core, timer, core_now_ns(core) + FLUSH_DELAY_NS);
}

/* Completes one part of a flush. An error also fails the flushes already waiting, but no later
 * ones. */
static void flush_end(struct jetstream_flush *flush, enum err err)
{
    while (flush) {
        struct jetstream_stream *stream = flush->stream;
        struct jetstream_flush *next = flush->next;
        err = flush->err = flush->err ? flush->err : err;
        if (--flush->left > 0)
            return;
        if (err || stream->limits->deletes.newest == flush)
            stream->limits->deletes.newest = NULL;
        struct jetstream_undo_mark *stored = &stream->limits->undoable.stored;
        if (!err)
            stored->request = MAX(stored->request, flush->request);
        if (flush->done)
            flush->done(flush->arg, err);
        free(flush->offsets);
        free(flush);
        stream->limits->deletes.flushes--;
        struct jetstream *js = stream->js;
        jetstream_stream_unref(stream);
        jetstream_drain_release(js);
        flush = next;
    }
}

static void requeue(struct jetstream_flush *flush, size_t start, enum err err)
{
    struct jetstream_stream *stream = flush->stream;
    for (size_t i = start; i < flush->count && stream->stage != JETSTREAM_STAGE_CLOSED; i++) {
        jetstream_limits_queue_delete(stream, (uint64_t)flush->offsets[i] + 1);
        stream->limits->deletes.is_unordered = true;
    }
    flush->count = MIN(flush->count, start);
    flush->err = flush->err ? flush->err : err;
}

/* The later flushes return their holes at once, so that every new flush has all of them. */
void jetstream_flush_postpone(struct jetstream_flush *flush, size_t start, enum err err)
{
    CHECK(err);
    bool is_later = list_empty(&flush->node);
    requeue(flush, start, err);
    list_for_each (node, &flush->stream->limits->deletes.unsent) {
        if (is_later)
            requeue(LIST_ENTRY(node, struct jetstream_flush, node), 0, err);
        is_later |= node == &flush->node;
    }
}

static void trim_end(struct jetstream_flush *flush, enum err err)
{
    if (err && flush->stream->stage != JETSTREAM_STAGE_CLOSED) {
        flush->stream->limits->deletes.trimmed_seq = 0; /* the next flush retries */
        jetstream_flush_schedule(flush->stream);
    }
    if (err) /* holes that have been sent get a result of their own */
        jetstream_flush_postpone(flush, list_empty(&flush->node) ? flush->count : 0, err);
    flush_end(flush, err);
}

static void trim_done(struct broker_call *call)
{
    trim_end(CONTAINER_OF(call, struct jetstream_flush, trim.call), call->err);
}

static void punch_done(struct broker_call *call)
{
    struct jetstream_flush *flush = CONTAINER_OF(call, struct jetstream_flush, punch.call);
    if (call->err)
        jetstream_flush_postpone(flush, 0, call->err);
    flush_end(flush, call->err);
}

/* Invariant 22. The log keeps the order of its entries, so a flush need not wait for the results of
 * the earlier ones. */
static void send_ready(struct jetstream_stream *stream)
{
    struct list *node;
    jetstream_stream_ref(stream);
    while ((node = list_first(&stream->limits->deletes.unsent))) {
        struct jetstream_flush *flush = LIST_ENTRY(node, struct jetstream_flush, node);
        if (!flush->is_ready)
            break;
        list_remove(node);
        flush->punch = (struct broker_punch){
            .call.done = punch_done, .offsets = flush->offsets, .count = flush->count};
        if (flush->count > 0)
            broker_punch(stream->js->core, jetstream_stream_partition(stream), &flush->punch);
        else
            flush_end(flush, ERR_OK);
    }
    jetstream_stream_unref(stream);
}

static int compare_offsets(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return left < right ? -1 : left > right;
}

void jetstream_flush_sort(int64_t *holes, size_t count)
{
    qsort(holes, count, sizeof(*holes), compare_offsets);
}

/* Moves the holes of durable messages among the first `end` to out. Holes of messages that are not
 * durable yet stay queued; those before the offset first are dropped. */
static size_t take_holes(struct jetstream_stream *stream, size_t end, int64_t first, int64_t *out)
{
    struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    size_t taken = 0;
    size_t kept = 0;
    for (size_t i = 0; i < deletes->count; i++) {
        if (i >= end || deletes->holes[i] >= (int64_t)stream->durable_seq)
            deletes->holes[kept++] = deletes->holes[i];
        else if (deletes->holes[i] >= first)
            out[taken++] = deletes->holes[i];
    }
    /* A crash may leave only the first holes, so a message must precede its replacement. */
    if (deletes->is_unordered)
        jetstream_flush_sort(out, taken);
    deletes->is_unordered &= kept > 0;
    deletes->count = kept;
    if (kept == 0 && deletes->capacity > HOLES_KEPT) {
        free(deletes->holes);
        deletes->holes = NULL;
        deletes->capacity = 0;
        jetstream_limits_count_overhead(stream);
    }
    return taken;
}

struct jetstream_flush *jetstream_flush_new(struct jetstream_stream *stream, size_t hole_count,
                                            uint64_t first_seq, jetstream_state_done_fn done,
                                            void *arg)
{
    struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    CHECK(hole_count <= deletes->count); /* invariant 12: the store counts the same holes */
    struct jetstream_flush *flush = calloc(1, sizeof(*flush));
    int64_t *offsets = malloc(MAX(deletes->count, (size_t)1) * sizeof(*offsets));
    if (!flush || !offsets) {
        free(flush);
        free(offsets);
        jetstream_flush_schedule(stream);
        if (done)
            done(arg, ERR_NO_MEMORY);
        return NULL;
    }
    *flush = (struct jetstream_flush){.stream = jetstream_stream_ref(stream),
                                      .offsets = offsets,
                                      .first_seq = first_seq,
                                      .last_seq = stream->next_seq - 1,
                                      .done = done,
                                      .arg = arg,
                                      .left = 1};
    jetstream_drain_hold(stream->js);
    deletes->flushes++;
    list_init(&flush->node);
    flush->count = take_holes(stream, hole_count, (int64_t)first_seq - 1, offsets);
    if (first_seq > deletes->trimmed_seq) {
        deletes->trimmed_seq = first_seq;
        flush->left++;
        flush->trim = (struct broker_trim){
            .call.done = trim_done, .offset = (int64_t)first_seq - 1, .is_from_hook = true};
    }
    flush->has_work = flush->trim.call.done || flush->count > 0;
    if (flush->has_work) {
        flush->left++;
        list_push_back(&deletes->unsent, &flush->node);
    }
    if (deletes->newest) { /* an earlier flush may carry the removals that the caller waits for */
        deletes->newest->next = flush;
        flush->left++;
    }
    deletes->newest = flush;
    return flush;
}

void jetstream_flush_trim(struct jetstream_flush *flush, enum err err)
{
    struct jetstream_stream *stream = flush->stream;
    if (!flush->trim.call.done)
        return;
    if (err)
        trim_end(flush, err);
    else
        broker_trim(stream->js->core, jetstream_stream_partition(stream), &flush->trim);
}

void jetstream_flush_punch(struct jetstream_flush *flush, enum err err)
{
    CHECK(flush->has_work && !flush->is_ready);
    if (err)
        jetstream_flush_postpone(flush, 0, err);
    flush->is_ready = true;
    send_ready(flush->stream);
}

void jetstream_flush_release(struct jetstream_flush *flush)
{
    flush_end(flush, ERR_OK);
}

static void deletes_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_stream *stream =
        CONTAINER_OF(timer, struct jetstream_limits, deletes.timer)->stream;
    if (stream->is_leaving)
        jetstream_flush_schedule(stream);
    else if (jetstream_stream_is_running(stream) && !jetstream_stream_is_offline(stream))
        jetstream_limits_flush(stream, NULL, NULL);
}

void jetstream_flush_init(struct jetstream_stream *stream)
{
    core_timer_init(&stream->limits->deletes.timer, deletes_run);
    list_init(&stream->limits->deletes.unsent);
    stream->limits->overhead.budget = stream->js->budget;
}

void jetstream_flush_deinit(struct jetstream_stream *stream)
{
    struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    core_timer_cancel(stream->js->core, &deletes->timer);
    free(deletes->holes);
    budget_overhead_set(&stream->limits->overhead, 0);
    /* Flushes may still be in flight, and a replica's next stream waits for them. */
    *deletes =
        (struct jetstream_pending_deletes){.flushes = deletes->flushes, .unsent = deletes->unsent};
}
