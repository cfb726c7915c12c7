// Checks the messages in a stream's inbox in order, and collects them in batches.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/publish.h"

#include <string.h>

#include "jetstream/index/memory.h"
#include "jetstream/publish/atomic_batch.h"
#include "jetstream/publish/batch.h"
#include "jetstream/publish/counters.h"
#include "jetstream/publish/fast_batch.h"
#include "jetstream/publish/pending.h"
#include "jetstream/publish/publish_check.h"
#include "jetstream/publish/publish_inbox.h"
#include "jetstream/retention/expiry.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/stream.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"

#define IDS_WAIT_NS_MIN UINT64_C(1000000000)
#define DENIED          "the publisher may not write to the stream"
/* rejections that wait for one batch */
#define REFUSALS_MAX SHRINKABLE("jetstream/publish: rejections of a batch", 1024U, 1)
#define BATCH_SIZE   SHRINKABLE("jetstream/publish: batch", (size_t)JETSTREAM_PUBLISH_BATCH_SIZE, 1)
#define RECORD_MORE  256 /* bytes that a record and its batch need beyond the message */

bool jetstream_publish_is_ready(const struct jetstream_stream *stream)
{
    return stream->stage == JETSTREAM_STAGE_OPEN && !jetstream_prune_is_busy(stream) &&
           !stream->publishing->queued &&
           broker_hook_is_ready(broker_partition_at(stream->topic, 0)) &&
           !jetstream_stream_is_held(stream, JETSTREAM_HOLD_APPENDS | JETSTREAM_HOLD_STALLED);
}

/* Fills item from a publish. item must be zeroed or hold the previous message, because clearing its
 * parsed headers every time would cost more than everything else here. */
static void item_set(struct jetstream_batch_item *item, const struct jetstream_publish *publish)
{
    struct slice payload = buf_range_slice(publish->payload);
    if (item->header_size > 0 || publish->header_size > 0)
        jetstream_publish_headers_read(slice_make(payload.data, publish->header_size),
                                       &item->headers);
    item->subject = publish->subject;
    item->reply = publish->reply;
    item->header_size = publish->header_size;
    item->payload_size = publish->payload.size - publish->header_size;
    item->buf = publish->payload.buf;
    item->content = payload.data;
    item->is_fast = jetstream_fast_batch_is_reply(publish->reply.subject);
    item->is_internal = publish->is_internal;
}

static bool is_atomic(const struct jetstream_batch_item *item)
{
    return item->headers.batch.size > 0 && !item->is_fast;
}

/* Whether a removal can change the outcome of the publish. */
static bool is_conditional(const struct jetstream_stream *stream,
                           const struct jetstream_batch_item *item)
{
    return item->headers.has_expected_seq || item->headers.has_expected_subject_seq ||
           item->headers.batch_commit.data || stream->config->allow_counter ||
           jetstream_limits_may_refuse(stream->config);
}

/* Whether the counter values that the message needs are in memory. */
static bool has_counters(struct jetstream_stream *stream, const struct jetstream_batch_item *item)
{
    if (!stream->config->allow_counter)
        return true;
    return is_atomic(item) ? jetstream_atomic_batch_is_ready(stream, item)
                           : jetstream_counters_fetch(stream, item->subject);
}

/* The PubAck of a duplicate implies that its original is durable. An original in the same batch
 * will be durable by then; if the original is in flight, the duplicate must wait. */
static bool awaits_original(const struct jetstream_stream *stream,
                            const struct jetstream_batch_item *item)
{
    return item->seq > stream->durable_seq && item->seq < stream->next_seq;
}

static void send_batch(struct jetstream_pending *pending)
{
    if (pending->batch)
        jetstream_batch_send(pending->batch);
    pending->batch = NULL;
}

static void report_duplicate(const struct jetstream_stream *stream,
                             struct jetstream_publish *publish)
{
    struct jetstream_api_error api_error;
    if (!publish->trace)
        return;
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED,
                               "msgid is duplicate");
    jetstream_publish_inbox_report(stream, publish, &api_error);
}

/* A counter's value may not be in memory, and a batch's messages depend on each other. */
void jetstream_publish_rehearse(struct jetstream_stream *stream, struct jetstream_publish *publish)
{
    struct jetstream_api_error api_error;
    struct jetstream_batch_item item = {.header_size = 0};
    item_set(&item, publish);
    if (publish->is_denied) {
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED, DENIED);
        jetstream_publish_inbox_report(stream, publish, &api_error);
    } else if (jetstream_publish_is_ready(stream) && !stream->config->allow_counter &&
               !item.is_fast && !is_atomic(&item)) {
        jetstream_batch_find_original(stream, &item);
        if (!jetstream_publish_check(stream, &item, &(struct jetstream_preceding){0}, &api_error))
            jetstream_publish_inbox_report(stream, publish, &api_error);
        else if (item.is_duplicate)
            report_duplicate(stream, publish);
        jetstream_batch_release(&item);
        core_task_post(stream->js->core, &stream->publishing->task); /* settles the check's claim */
    }
    jetstream_publish_inbox_report(stream, publish, NULL);
}

/* Checks the message and adds it to the pending batch. */
static void add(struct jetstream_stream *stream, size_t at, struct jetstream_batch_item *item,
                struct jetstream_pending *pending, const struct jetstream_preceding *preceding)
{
    struct jetstream_api_error api_error;
    struct jetstream_batch *batch = pending->batch;
    if (!jetstream_publish_check(stream, item, preceding, &api_error)) {
        if (item->is_fast)
            jetstream_fast_batch_refuse(stream, item->reply, &api_error);
        else if (batch && preceding->is_decisive)
            jetstream_batch_add_refused(batch, item, &api_error);
        else
            jetstream_batch_refuse(stream, item->reply, &api_error);
        jetstream_publish_inbox_report(stream, &stream->publishing->inbox[at], &api_error);
        return;
    }
    if (!batch) {
        size_t count =
            MIN(stream->publishing->inbox_count - at, (size_t)JETSTREAM_PUBLISH_BATCH_COUNT);
        batch =
            jetstream_batch_new(stream, (size_t)stream->topic->config->max_message_bytes, count);
        if (batch)
            jetstream_pending_start(pending, batch);
    }
    enum err err = batch ? jetstream_batch_add(batch, item) : ERR_NO_MEMORY;
    if (err)
        jetstream_batch_fail(stream, item, err);
    else if (item->is_duplicate)
        report_duplicate(stream, &stream->publishing->inbox[at]);
    if (err || item->is_duplicate)
        return;
    bool lacks_value = stream->config->allow_counter &&
                       jetstream_counters_cache(stream, item, stream->next_seq + batch->stored - 1);
    /* A rollup of several subjects takes several turns, for which later messages must wait. */
    if (lacks_value || (item->headers.rollup.size > 0 && subject_has_wildcard(item->subject)))
        send_batch(pending);
}

static void deny(struct jetstream_stream *stream, size_t at, const char *why)
{
    struct jetstream_api_error api_error;
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED, "%s", why);
    jetstream_batch_refuse(stream, stream->publishing->inbox[at].reply, &api_error);
    jetstream_publish_inbox_report(stream, &stream->publishing->inbox[at], &api_error);
}

static bool has_room(const struct jetstream_batch *batch, const struct jetstream_batch_item *item)
{
    size_t size = batch->build.records.size + item->header_size + item->payload_size;
    return batch->stored < JETSTREAM_PUBLISH_BATCH_COUNT && batch->refusal_count < REFUSALS_MAX &&
           size <= BATCH_SIZE &&
           size + item->subject.size + RECORD_MORE <= batch->build.records.size_max &&
           !FAULT_POINT("jetstream: a batch ends early");
}

/* Whether the message can be handled before the pending batch is appended. */
static bool may_follow(struct jetstream_pending *pending, const struct jetstream_batch_item *item,
                       struct jetstream_preceding *out)
{
    if (is_atomic(item)) /* its commit appends a batch of its own */
        return !item->headers.batch_commit.data;
    /* The rejection of a message may end its fast batch, so it cannot wait for the outcome. */
    return has_room(pending->batch, item) && jetstream_pending_predict(pending, item, out) &&
           !(item->is_fast && out->is_decisive);
}

/* Adds the message to the pending batch, which it may send first. Returns false if the message has
 * to wait. The stream may capture its own replies and advisories, which can reallocate the inbox.
 */
static bool take(struct jetstream_stream *stream, size_t at, struct jetstream_batch_item *item,
                 struct jetstream_pending *pending)
{
    struct jetstream_preceding preceding;
    item_set(item, &stream->publishing->inbox[at]);
    if (!pending->batch || !may_follow(pending, item, &preceding)) {
        send_batch(pending);
        preceding = (struct jetstream_preceding){.count = 0};
        if (!jetstream_publish_is_ready(stream))
            return false;
    }
    if (budget_is_full(stream->js->budget) && stream->events->lacks_memory(stream))
        return false;
    if (stream->publishing->inbox[at].is_denied) {
        deny(stream, at, DENIED);
        return true;
    }
    if (stream->store->admits_conditional && is_conditional(stream, item) &&
        !stream->store->admits_conditional(stream))
        return false;
    jetstream_batch_find_original(stream, item);
    if (awaits_original(stream, item)) {
        if (!broker_partition_is_offline(broker_partition_at(stream->topic, 0)))
            return false;
        deny(stream, at, err_text(ERR_OFFLINE));
        return true;
    }
    if (!has_counters(stream, item)) {
        jetstream_counters_fetch_ahead(stream, at);
        return false;
    }
    if (is_atomic(item)) {
        jetstream_atomic_batch_receive(stream, item,
                                       buf_range_slice(stream->publishing->inbox[at].payload));
        return true;
    }
    if (item->is_fast && !jetstream_fast_batch_receive(stream, item))
        return true;
    add(stream, at, item, pending, &preceding);
    jetstream_batch_release(item);
    return true;
}

void jetstream_publish_expire(struct jetstream_stream *stream)
{
    int64_t window_ms = stream->config->duplicate_window_ns / NS_PER_MS_SIGNED;
    jetstream_dedup_limit_time(&stream->dedup,
                               core_wall_ms(stream->js->core) + BROKER_HOOK_SKEW_MS);
    bool is_done = jetstream_dedup_expire_some(
        &stream->dedup, window_ms > 0 ? core_wall_ms(stream->js->core) - window_ms : INT64_MAX);
    /* The ids of an idle stream must not hold memory that other streams need. */
    struct core *core = stream->js->core;
    uint64_t wait_ns = MAX((uint64_t)stream->config->duplicate_window_ns / 4, IDS_WAIT_NS_MIN);
    if (!is_done)
        core_timer_set(core, &stream->publishing->ids_timer, core_now_ns(core));
    else if (stream->dedup.size > 0 && !core_timer_is_set(&stream->publishing->ids_timer))
        core_timer_set(core, &stream->publishing->ids_timer, core_now_ns(core) + wait_ns);
    if (stream->publishing->inbox_count == 0) /* a waiting atomic batch needs all its values */
        jetstream_counters_trim(stream);
}

static void expire_ids(struct core *core, struct core_timer *timer)
{
    struct jetstream_stream *stream =
        CONTAINER_OF(timer, struct jetstream_publishing, ids_timer)->stream;
    if (jetstream_stream_is_running(stream))
        jetstream_publish_expire(stream);
}

void jetstream_publish_settle(struct jetstream_stream *stream)
{
    if (stream->publishing->queued)
        jetstream_account_count(stream);
    else
        jetstream_account_settle(stream);
}

static void publish_run(struct core *core, struct core_task *task)
{
    struct jetstream_stream *stream = CONTAINER_OF(task, struct jetstream_publishing, task)->stream;
    struct jetstream_pending pending; /* large, and initialized when it is needed */
    pending.batch = NULL;
    struct jetstream_batch_item item = {.header_size = 0};
    size_t at = 0;
    if (stream->stage == JETSTREAM_STAGE_BROKEN) {
        struct jetstream_api_error api_error;
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_OFFLINE_REASON, "%s",
                                   jetstream_stream_error_text(stream, stream->failure));
        jetstream_publish_refuse_all(stream, &api_error);
        return;
    }
    core_wall_refresh(core);
    /* Delete markers take turns with publishes at a log that accepts one batch at a time. */
    if (stream->limits->is_expiry_postponed && !stream->publishing->markers.were_last &&
        core_timer_is_set(&stream->limits->expiry))
        jetstream_expiry_apply(stream);
    jetstream_publish_expire(stream);
    while (at < stream->publishing->inbox_count && take(stream, at, &item, &pending)) {
        jetstream_publish_inbox_report(stream, &stream->publishing->inbox[at], NULL);
        stream->publishing->inbox_size -= stream->publishing->inbox[at].payload.size;
        jetstream_publish_inbox_release(&stream->publishing->inbox[at++]);
    }
    send_batch(&pending);
    if (stream->dedup.size > 0 && !core_timer_is_set(&stream->publishing->ids_timer))
        jetstream_publish_expire(stream);
    jetstream_publish_settle(stream);
    stream->publishing->inbox_count -= at;
    if (stream->publishing->inbox_count == 0) {
        jetstream_publish_inbox_trim(stream);
        jetstream_counters_trim(stream);
        jetstream_batch_rewrites_clear(&stream->publishing->rewrites);
        return;
    }
    memmove(stream->publishing->inbox, stream->publishing->inbox + at,
            stream->publishing->inbox_count * sizeof(*stream->publishing->inbox));
}

void jetstream_publish_init(struct jetstream_stream *stream)
{
    core_task_init(&stream->publishing->task, publish_run);
    core_timer_init(&stream->publishing->ids_timer, expire_ids);
    list_init(&stream->publishing->atomic_batches);
    list_init(&stream->publishing->copies);
    map_init(&stream->publishing->fast_batches, core_random(stream->js->core));
    jetstream_counters_init(stream);
}

void jetstream_publish_deinit(struct jetstream_stream *stream)
{
    struct jetstream_api_error gone;
    jetstream_api_error_set(&gone, JETSTREAM_ERROR_STREAM_NOT_FOUND);
    for (size_t i = 0; i < stream->publishing->inbox_count; i++) {
        jetstream_publish_inbox_report(stream, &stream->publishing->inbox[i], &gone);
        jetstream_publish_inbox_release(&stream->publishing->inbox[i]);
    }
    core_task_cancel(&stream->publishing->task);
    core_timer_cancel(stream->js->core, &stream->publishing->ids_timer);
    jetstream_atomic_batch_close(stream);
    jetstream_fast_batch_close(stream);
    map_deinit(&stream->publishing->fast_batches);
    jetstream_counters_deinit(stream);
    jetstream_batch_rewrites_clear(&stream->publishing->rewrites);
    (void)jetstream_memory_resize(
        stream->js->budget, stream->publishing->inbox,
        stream->publishing->inbox_capacity * sizeof(*stream->publishing->inbox), 0);
    stream->publishing->inbox_count = stream->publishing->inbox_capacity = 0;
    stream->publishing->inbox = NULL;
}
