// Assembles a stream from the parts of its rooms, opens it, reconfigures it and closes it.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/lifecycle.h"

#include <stdlib.h>

#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/copy/copy.h"
#include "jetstream/copy/source_consumer.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/lifecycle/load.h"
#include "jetstream/lifecycle/reopen.h"
#include "jetstream/publish/atomic_batch.h"
#include "jetstream/publish/fast_batch.h"
#include "jetstream/publish/markers.h"
#include "jetstream/publish/publish.h"
#include "jetstream/publish/republish.h"
#include "jetstream/publish/scheduler.h"
#include "jetstream/publish/state.h"
#include "jetstream/retention/expiry.h"
#include "jetstream/retention/flush.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/retention/ttl_scan.h"
#include "jetstream/source/source.h"
#include "jetstream/source/source_position.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/claims.h"
#include "jetstream/stream/damage.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/schedules.h"
#include "jetstream/stream/stream.h"
#include "lib/base/units.h"
#include "lib/interest/interest.h"

#define HOOK_RETRY_NS UINT64_C(50000000)
#define FLUSH_POLL_NS UINT64_C(2000000)

/* The parts share one allocation, so that they live as long as the stream. */
struct whole {
    struct jetstream_stream stream;
    struct jetstream_publishing publishing;
    struct jetstream_limits limits;
    struct jetstream_dispatchers dispatchers;
    struct jetstream_sources sources;
    struct jetstream_lifecycle lifecycle;
};

/* --- opening ---------------------------------------------------------------------------------- */

static enum err begin_serving(struct jetstream_stream *stream)
{
    stream->limits->is_recovering = jetstream_limits_are_deferred(stream);
    stream->stage = JETSTREAM_STAGE_OPEN;
    stream->next_seq = MAX(stream->next_seq, (uint64_t)stream->hook_set.next + 1);
    stream->durable_seq = stream->next_seq - 1;
    stream->dispatchers->notified_seq = stream->durable_seq;
    jetstream_index_skip_to(stream->index, stream->next_seq);
    if (!stream->limits->is_recovering)
        jetstream_prune_limits(stream);
    else if (!jetstream_prune_is_busy(stream)) /* a removal in progress does this at its end */
        jetstream_expiry_watch(stream);
    enum err err = jetstream_dispatcher_record_restore(stream);
    if (!err && stream->store->restored)
        stream->store->restored(stream);
    return err;
}

void jetstream_lifecycle_opened(struct jetstream_stream *stream, enum err err)
{
    struct jetstream *js = stream->js;
    if (stream->stage != JETSTREAM_STAGE_LOADING)
        return;
    if (!err)
        err = begin_serving(stream);
    if (err) {
        jetstream_reopen_later(stream, err);
        jetstream_publish_resume(stream);
        jetstream_stream_requeue(stream);
        jetstream_lifecycle_load_next(js);
        return;
    }
    if (stream->lifecycle->failures > 0)
        log_info(core_logger(js->core), "jetstream", "stream is online again stream=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data);
    stream->lifecycle->failures = 0;
    jetstream_account_count(stream);
    jetstream_scheduler_watch(stream);
    jetstream_publish_expire(stream);
    jetstream_damage_check(stream);
    jetstream_retention_scan_open(stream);
    jetstream_publish_resume(stream);
    jetstream_copy_opened(stream);
    jetstream_checkpoint_poll(stream);
    if (stream->lifecycle->is_inherited)
        budget_excuse(js->budget);
    stream->lifecycle->is_inherited = false;
    jetstream_lifecycle_load_next(js);
    if (stream->store->opened)
        stream->store->opened(stream);
    if (stream->stage == JETSTREAM_STAGE_OPEN && core_timer_is_set(&stream->limits->expiry))
        jetstream_expiry_apply(stream); /* before the waiting requests see expired messages */
    jetstream_retention_scan_apply_limits(stream);
    jetstream_ttl_scan_start(stream);
}

void jetstream_lifecycle_withhold(struct jetstream_stream *stream, enum err err)
{
    stream->stage = JETSTREAM_STAGE_BROKEN;
    stream->failure = err;
    jetstream_publish_resume(stream);
    jetstream_dispatcher_resume(stream);
    jetstream_stream_requeue(stream);
    jetstream_lifecycle_load_next(stream->js);
}

void jetstream_lifecycle_read(struct jetstream_stream *stream)
{
    struct jetstream_index_options options = {
        .budget = stream->js->budget,
        .first_seq = (uint64_t)stream->hook_set.start + 1,
    };
    stream->next_seq = options.first_seq;
    stream->index = jetstream_index_new(&options);
    if (!stream->index)
        jetstream_lifecycle_opened(stream, ERR_NO_MEMORY);
    else
        stream->store->read_from(stream, stream->hook_set.start);
}

static void checkpoint_loaded(struct jetstream_stream *stream, int64_t from)
{
    if (from < 0)
        jetstream_lifecycle_read(stream);
    else
        stream->store->read_from(stream, from);
}

void jetstream_lifecycle_load_index(struct jetstream_stream *stream, bool ignores_checkpoint)
{
    stream->next_seq = (uint64_t)stream->hook_set.start + 1;
    if (!jetstream_checkpoint_load(stream, ignores_checkpoint, checkpoint_loaded))
        jetstream_lifecycle_read(stream);
}

void jetstream_lifecycle_load(struct jetstream_stream *stream)
{
    stream->next_seq = MAX(stream->next_seq, (uint64_t)stream->hook_set.start + 1);
    if (stream->js->upcalls->restore_attach(stream))
        return;
    jetstream_source_position_load(stream);
    stream->store->load(stream);
}

static void hook_installed(struct broker_call *call)
{
    struct jetstream_stream *stream = CONTAINER_OF(call, struct jetstream_stream, hook_set.call);
    struct core *core = stream->js->core;
    stream->lifecycle->has_hook = call->err == ERR_OK;
    if (stream->stage == JETSTREAM_STAGE_LOADING && call->err == ERR_BUSY)
        core_timer_set(core, &stream->lifecycle->hook_timer, core_now_ns(core) + HOOK_RETRY_NS);
    else if (stream->stage == JETSTREAM_STAGE_LOADING && call->err)
        jetstream_lifecycle_opened(stream, call->err);
    else if (stream->stage == JETSTREAM_STAGE_LOADING)
        jetstream_lifecycle_load(stream);
    else if (stream->lifecycle->has_hook)
        broker_hook_unset(core, broker_partition_at(stream->topic, 0));
    struct jetstream *js = stream->js;
    jetstream_stream_unref(stream);
    jetstream_drain_release(js);
}

void jetstream_lifecycle_install_hook(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    if (stream->limits->deletes.flushes > 0) { /* the hook admits Kafka readers */
        core_timer_set(core, &stream->lifecycle->hook_timer, core_now_ns(core) + FLUSH_POLL_NS);
        return;
    }
    jetstream_stream_ref(stream);
    jetstream_drain_hold(stream->js);
    int64_t begin = MAX((int64_t)stream->config->first_seq, INT64_C(1)) - 1;
    begin = MAX(begin, stream->js->upcalls->restore_first_offset(stream));
    stream->hook_set = (struct broker_hook_set){
        .call.done = hook_installed, .hook = &stream->lifecycle->hook, .begin = begin};
    broker_hook_set(core, broker_partition_at(stream->topic, 0), &stream->hook_set);
}

static void retry_hook(struct core *core, struct core_timer *timer)
{
    jetstream_lifecycle_install_hook(
        CONTAINER_OF(timer, struct jetstream_lifecycle, hook_timer)->stream);
}

void jetstream_lifecycle_ensure_loading(struct jetstream_stream *stream)
{
    if (stream->is_placeholder)
        stream->js->spread_ops->review(stream);
    if (stream->stage != JETSTREAM_STAGE_COLD || !stream->js->is_ready || stream->is_placeholder)
        return;
    stream->stage = JETSTREAM_STAGE_LOADING;
    list_remove(&stream->lifecycle->unread);
    list_push_front(&stream->js->unread, &stream->lifecycle->unread);
    jetstream_lifecycle_install_hook(stream);
}

void jetstream_lifecycle_load_next(struct jetstream *js)
{
    for (struct list *node; (node = list_first(&js->unread)); list_remove(node)) {
        struct jetstream_stream *stream =
            LIST_ENTRY(node, struct jetstream_lifecycle, unread)->stream;
        if (stream->stage == JETSTREAM_STAGE_COLD || stream->stage == JETSTREAM_STAGE_LOADING) {
            jetstream_lifecycle_ensure_loading(stream);
            return;
        }
    }
}

bool jetstream_lifecycle_enter(struct jetstream_stream *stream, struct jetstream_request *request)
{
    bool is_stalled = jetstream_stream_is_held(stream, JETSTREAM_HOLD_STALLED);
    if (request->stream)
        jetstream_stream_unref(request->stream);
    request->stream = NULL;
    if (jetstream_stream_is_available(stream) && !is_stalled &&
        !jetstream_stream_is_held(stream, JETSTREAM_HOLD_REQUESTS)) {
        jetstream_loss_settle(stream);
        request->stream = stream->store->barrier ? jetstream_stream_ref(stream) : NULL;
        return true;
    }
    if (stream->stage == JETSTREAM_STAGE_BROKEN || is_stalled) {
        struct jetstream_api_error api_error;
        jetstream_api_error_set(&api_error, is_stalled ? JETSTREAM_ERROR_CLUSTER_NOT_AVAIL
                                                       : JETSTREAM_ERROR_STREAM_OFFLINE);
        request->js->upcalls->api_refuse(request, &api_error);
        return false;
    }
    jetstream_lifecycle_ensure_loading(stream);
    list_push_back(&stream->waiting, &request->node);
    return false;
}

/* --- creating and closing --------------------------------------------------------------------- */

static void unsubscribe(struct jetstream_stream *stream)
{
    struct bus *bus = stream->js->bus;
    for (size_t i = 0; i < stream->lifecycle->subject_count; i++)
        bus->ops->unsubscribe(bus, &stream->lifecycle->subjects[i].service);
    free(stream->lifecycle->subjects);
    stream->lifecycle->subjects = NULL;
    stream->lifecycle->subject_count = 0;
}

static void place_set(struct jetstream_stream *stream)
{
    struct jetstream_stream_config *config = stream->config;
    stream->has_transform =
        config->transform_target.data &&
        !subject_transform_make(&config->arena,
                                config->transform_source.size > 0 ? config->transform_source
                                                                  : SLICE_LITERAL(">"),
                                config->transform_target, &stream->transform);
    stream->publishing->has_republish =
        config->has_republish && config->republish_target.size > 0 &&
        !subject_transform_make(&config->arena, config->republish_source, config->republish_target,
                                &stream->publishing->republish);
    stream->place = (struct jetstream_record_context){
        .topic = stream->topic,
        .view_prefix = stream->js->options.view_prefix,
        .key_prefix = jetstream_record_prefix(stream->name, stream->prefix),
    };
}

static void count_overhead(struct jetstream_stream *stream)
{
    /* The topic and the catalogue hold further copies of the configuration, as JSON. */
    const size_t small_parts_size = 1024;
    budget_overhead_set(&stream->lifecycle->overhead, sizeof(struct whole) + small_parts_size +
                                                          4 * stream->config->arena.size_total);
}

void jetstream_lifecycle_delete_consumer(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_stream *stream = dispatcher->stream;
    jetstream_advisory_consumer(dispatcher->stream, dispatcher->name, JETSTREAM_ADVISORY_DELETED);
    jetstream_source_consumer_deleted(dispatcher);
    stream->store->consumer_erase(dispatcher);
    jetstream_dispatcher_close(dispatcher, "409 Consumer Deleted");
    if (stream->config->retention == JETSTREAM_RETENTION_INTEREST)
        jetstream_retention_scan_start(stream);
}

static void pruned(struct jetstream_stream *stream)
{
    jetstream_publish_resume(stream);
    jetstream_checkpoint_poll(stream);
}

static void released(struct jetstream_stream *stream)
{
    /* Invariant 16. */
    CHECK(stream->stage == JETSTREAM_STAGE_CLOSED && jetstream_dispatcher_count(stream) == 0);
    CHECK(stream->appends_in_flight == 0 && stream->limits->deletes.flushes == 0);
    jetstream_publish_deinit(stream);
    jetstream_dedup_deinit(&stream->dedup);
    jetstream_index_free(stream->index);
    interest_free(stream->dispatchers->matches);
    jetstream_stream_config_free(stream->config);
    broker_topic_unref(stream->topic);
    budget_overhead_set(&stream->lifecycle->overhead, 0);
    free(stream->lifecycle->subjects);
    if (stream->store->released)
        stream->store->released(stream);
    free(CONTAINER_OF(stream, struct whole, stream));
}

static const struct jetstream_event_ops events = {
    .released = released,
    .finished = jetstream_retention_scan_finished,
    .inactive = jetstream_lifecycle_delete_consumer,
    .copying = jetstream_source_consumer_run,
    .last_expired = jetstream_markers_store,
    .pruned = pruned,
    .lacks_memory = jetstream_checkpoint_delays_publishes,
};

/* Returns a stream whose rooms have zeroed state, or NULL if out of memory. */
static struct jetstream_stream *whole_new(void)
{
    struct whole *whole = calloc(1, sizeof(*whole));
    if (!whole)
        return NULL;
    struct jetstream_stream *stream = &whole->stream;
    stream->sources = &whole->sources;
    stream->dispatchers = &whole->dispatchers;
    stream->limits = &whole->limits;
    stream->publishing = &whole->publishing;
    stream->lifecycle = &whole->lifecycle;
    whole->limits.stream = whole->publishing.stream = whole->lifecycle.stream = stream;
    return stream;
}

struct jetstream_stream *jetstream_lifecycle_new(struct jetstream_account *account,
                                                 const struct broker_topic *topic,
                                                 struct jetstream_stream_config *take_config,
                                                 const struct jetstream_store_ops *store)
{
    struct jetstream *js = account->js;
    struct jetstream_stream_config *config = take_config;
    struct jetstream_stream *stream = config ? whole_new() : NULL;
    if (!stream) {
        jetstream_stream_config_free(config);
        return NULL;
    }
    stream->refs = 1;
    stream->store = store;
    stream->events = &events;
    stream->js = js;
    stream->account = account;
    stream->topic = broker_topic_ref(topic);
    stream->config = config;
    stream->creator = (struct jetstream_creator_cache){.until_ms = 0};
    stream->name = config->name;
    stream->created_ns = topic->created_ms * NS_PER_MS_SIGNED;
    stream->lifecycle->hook.ops = store->hook;
    list_init(&stream->waiting);
    list_init(&stream->early);
    jetstream_source_init_all(stream->sources);
    jetstream_dispatcher_init_all(stream->dispatchers);
    core_timer_init(&stream->lifecycle->hook_timer, retry_hook);
    jetstream_dedup_init(&stream->dedup, core_random(js->core), js->budget);
    stream->dedup.has_checkpoints = !store->has_ids && config->storage != JETSTREAM_STORAGE_MEMORY;
    stream->lifecycle->overhead.budget = js->budget;
    jetstream_claims_add(stream);
    count_overhead(stream);
    jetstream_publish_init(stream);
    jetstream_flush_init(stream);
    jetstream_expiry_init(stream);
    jetstream_retention_scan_init(stream);
    jetstream_ttl_scan_init(stream);
    jetstream_reopen_init(stream);
    jetstream_prune_init(stream);
    jetstream_schedules_init(stream);
    jetstream_scheduler_init(stream);
    place_set(stream);
    list_init(&stream->lifecycle->unread);
    return stream;
}

bool jetstream_lifecycle_list(struct jetstream_stream *stream, const struct broker_topic *topic)
{
    const struct broker_topic *old = stream->topic;
    if (tree_insert(&stream->account->streams, &stream->node))
        return false;
    stream->is_listed = true;
    stream->topic = stream->place.topic = broker_topic_ref(topic);
    broker_topic_unref(old);
    jetstream_copy_start(stream);
    return true;
}

void jetstream_lifecycle_reconfigure(struct jetstream_stream *stream,
                                     const struct broker_topic *topic,
                                     struct jetstream_stream_config *take_config)
{
    struct jetstream *js = stream->js;
    struct jetstream_stream_config *config = take_config;
    const struct broker_topic *old = stream->topic;
    struct jetstream_stream_config *before = stream->config;
    unsubscribe(stream);
    jetstream_claims_remove(stream);
    stream->topic = broker_topic_ref(topic);
    stream->config = config;
    stream->creator = (struct jetstream_creator_cache){.until_ms = 0};
    stream->name = config->name;
    jetstream_claims_add(stream);
    count_overhead(stream);
    place_set(stream);
    if (stream->store->bind(stream) != ERR_OK)
        log_error(core_logger(js->core), "jetstream",
                  "cannot subscribe to the stream's subjects stream=%.*s", (int)stream->name.size,
                  (const char *)stream->name.data);
    if (!config->allow_atomic)
        jetstream_atomic_batch_close(stream);
    if (!config->allow_batched)
        jetstream_fast_batch_close(stream);
    jetstream_dispatcher_reconfigured(stream);
    if (stream->stage == JETSTREAM_STAGE_OPEN && before->retention != config->retention)
        jetstream_retention_scan_start(stream); /* removes messages that consumers have finished */
    if (stream->is_listed)
        jetstream_copy_reconfigured(stream);
    jetstream_stream_config_free(before);
    broker_topic_unref(old);
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    jetstream_prune_limits(stream);
    jetstream_ttl_scan_start(stream);
    core_timer_cancel(js->core, &stream->publishing->ids_timer); /* the window may be shorter */
    jetstream_publish_expire(stream);
}

void jetstream_lifecycle_close(struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    struct jetstream_dispatcher *dispatcher;
    bool is_deleted = stream->is_deleted;
    if (stream->stage == JETSTREAM_STAGE_CLOSED)
        return;
    unsubscribe(stream);
    if (stream->cached)
        *stream->cached = NULL;
    while ((dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL))) {
        if (is_deleted)
            stream->store->consumer_erase(dispatcher);
        jetstream_dispatcher_close(dispatcher, is_deleted ? "409 Consumer Deleted" : NULL);
    }
    stream->stage = JETSTREAM_STAGE_CLOSED;
    if (stream->store->closed)
        stream->store->closed(stream);
    core_timer_cancel(js->core, &stream->lifecycle->hook_timer);
    core_timer_cancel(js->core, &stream->lifecycle->reopen_timer);
    jetstream_copy_stop(stream);
    jetstream_source_position_close(stream);
    jetstream_load_stop(stream);
    stream->js->upcalls->restore_detach(stream);
    jetstream_ttl_scan_stop(stream);
    jetstream_read_forget(stream);
    jetstream_retention_scan_stop(stream);
    jetstream_prune_stop(stream);
    jetstream_republish_close(stream);
    jetstream_checkpoint_close(stream);
    jetstream_flush_deinit(stream);
    jetstream_expiry_deinit(stream);
    jetstream_scheduler_stop(stream);
    jetstream_schedules_deinit(stream);
    jetstream_account_settle(stream);
    jetstream_claims_remove(stream);
    list_remove(&stream->lifecycle->unread);
    if (stream->is_listed)
        tree_remove(&stream->account->streams, &stream->node);
    jetstream_stream_requeue(stream);
    if (stream->lifecycle->has_hook)
        broker_hook_unset(js->core, broker_partition_at(stream->topic, 0));
    jetstream_stream_unref(stream);
}
