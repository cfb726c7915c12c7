// Creates local streams from their topics, and stores their removals.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/local/local_store.h"

#include <stdlib.h>

#include "broker/hook_sync.h"
#include "broker/stream_config.h"
#include "broker/topic_name.h"
#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/checkpoint/removals.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/distant/distant.h"
#include "jetstream/lifecycle/early_acks.h"
#include "jetstream/lifecycle/hook.h"
#include "jetstream/lifecycle/last_time.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/lifecycle/load.h"
#include "jetstream/lifecycle/reopen.h"
#include "jetstream/local/state_topic.h"
#include "jetstream/local/stored_ids.h"
#include "jetstream/publish/ingest.h"
#include "jetstream/publish/publish.h"
#include "jetstream/retention/flush.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/source/source.h"
#include "jetstream/source/source_position.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/damage.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/reserved.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"
#include "lib/base/units.h"

/* The status that makes NATS clients resend their pull requests. */
#define STATUS "409 Leadership Change"

/* --- removals --------------------------------------------------------------------------------- */

/* The first `count` holes are recorded for the next start, so they can be applied to the log. */
static void holes_are_recorded(void *arg, size_t count, enum err err)
{
    if (err)
        jetstream_flush_postpone(arg, count, err);
    jetstream_flush_punch(arg, count > 0 ? ERR_OK : err);
}

static void flush_apply(struct jetstream_flush *flush, enum err err)
{
    jetstream_flush_trim(flush, err);
    if (flush->count > 0 && !err && !jetstream_checkpoint_finish_discard(flush->stream))
        err = ERR_IO; /* the old checkpoint would bring the messages back */
    if (flush->count > 0 && !err)
        jetstream_removals_record(flush, holes_are_recorded, flush);
    else if (flush->has_work)
        jetstream_flush_punch(flush, err);
    jetstream_flush_release(flush);
}

/* On a full disk, only the deletion can make room for the ids. The next flushes store them, which
 * they cannot do if the log is offline until a restart. */
static void ids_are_stored(void *arg, enum err err)
{
    struct jetstream_flush *flush = arg;
    struct jetstream_stream *stream = flush->stream;
    uint64_t total_bytes, free_bytes;
    if (err && stream->stage != JETSTREAM_STAGE_CLOSED) {
        jetstream_flush_schedule(stream);
        broker_space(stream->js->core, &total_bytes, &free_bytes);
        if (err == ERR_DISK_FULL || (err != ERR_OFFLINE && total_bytes > 0 && free_bytes == 0))
            err = ERR_OK;
        if (!err && flush->has_work)
            log_warn(
                core_logger(stream->js->core), "jetstream",
                "for lack of space, messages are deleted before their ids are stored stream=%.*s",
                (int)stream->name.size, (const char *)stream->name.data);
    }
    flush_apply(flush, err);
}

static uint64_t last_deleted(const struct jetstream_flush *flush)
{
    int64_t end = flush->trim.offset;
    for (size_t i = 0; i < flush->count; i++)
        end = MAX(end, flush->offsets[i] + 1);
    return (uint64_t)end;
}

static bool is_async(const struct jetstream_stream *stream)
{
    return stream->config->persist == JETSTREAM_PERSIST_ASYNC;
}

/* Messages that carry the source positions are deleted only if these are stored: invariant 4. */
static void positions_are_stored(void *arg, enum err err)
{
    struct jetstream_flush *flush = arg;
    struct jetstream_stream *stream = flush->stream;
    if (err)
        log_error(core_logger(stream->js->core), "jetstream",
                  "cannot store source positions stream=%.*s error=%s", (int)stream->name.size,
                  (const char *)stream->name.data, err_text(err));
    /* The successor of an async stream has not inherited these positions. */
    if (!err && stream->stage == JETSTREAM_STAGE_CLOSED && is_async(stream))
        err = ERR_CANCELLED;
    /* A mirror's log end is its position, and a stream with memory storage ends with the server. */
    if (err && stream->config->source_count > 0 &&
        stream->config->storage == JETSTREAM_STORAGE_FILE)
        flush_apply(flush, err);
    else
        jetstream_stored_ids_store(stream, last_deleted(flush), ids_are_stored, flush);
}

/* The time is not worth a deletion that fails or waits, as it would on a full disk. */
static void last_time_is_stored(void *arg, enum err err)
{
    struct jetstream_flush *flush = arg;
    if (flush->stream->stage == JETSTREAM_STAGE_CLOSED)
        flush_apply(flush, ERR_CANCELLED);
    else
        jetstream_source_position_store(flush->stream, positions_are_stored, flush);
}

static void messages_are_stored(struct jetstream_flush *flush, enum err err)
{
    struct jetstream_stream *stream = flush->stream;
    if (!err && (stream->stage == JETSTREAM_STAGE_CLOSED || !stream->lifecycle->has_hook))
        err = ERR_CANCELLED;
    /* Invariant 20. */
    DCHECK(err ||
           broker_hook_visible(jetstream_stream_partition(stream)) >= (int64_t)flush->last_seq);
    if (err) {
        flush_apply(flush, err);
        return;
    }
    struct jetstream_undo_mark *stored = &stream->limits->undoable.stored;
    stored->seq = MAX(stored->seq, flush->last_seq);
    if (stream->config->storage == JETSTREAM_STORAGE_FILE && flush->last_ms > 0 &&
        last_deleted(flush) == flush->last_seq)
        jetstream_last_time_store(stream, flush->last_seq, flush->last_ms, last_time_is_stored,
                                  flush);
    else
        last_time_is_stored(flush, ERR_OK);
}

struct flush_sync {
    struct store_sync sync;
    struct core_task task; /* the sync's callback must not call the log */
    struct jetstream_flush *flush;
    enum err err;
};

static void flush_sync_end(struct core *core, struct core_task *task)
{
    struct flush_sync *wait = CONTAINER_OF(task, struct flush_sync, task);
    messages_are_stored(wait->flush, wait->err);
    free(wait);
}

static void flush_synced(struct store_sync *sync, enum err err)
{
    struct flush_sync *wait = CONTAINER_OF(sync, struct flush_sync, sync);
    wait->err = err;
    core_task_post(wait->flush->stream->js->core, &wait->task);
}

/* Any message in the index may have replaced a removed one, so the flush waits until all are on
 * disk: invariant 20. Returns ERR_AGAIN if messages_are_stored() will be called. */
static enum err flush_sync_start(struct jetstream_flush *flush)
{
    struct jetstream_stream *stream = flush->stream;
    struct broker_partition *partition = jetstream_stream_partition(stream);
    int64_t end = (int64_t)flush->last_seq;
    if (jetstream_stream_is_offline(stream))
        return ERR_OFFLINE;
    if (!stream->lifecycle->has_hook || broker_hook_end(partition) < end)
        return ERR_CANCELLED; /* the topic is deleted, or a failed write has lost messages */
    struct flush_sync *wait = malloc(sizeof(*wait));
    if (!wait)
        return ERR_NO_MEMORY;
    *wait = (struct flush_sync){.sync = {.end = end, .done = flush_synced}, .flush = flush};
    core_task_init(&wait->task, flush_sync_end);
    enum err err = broker_hook_sync(partition, &wait->sync);
    if (err != ERR_AGAIN)
        free(wait);
    return err;
}

/* Sends the removals of durable messages to the log. They include those of the deletions and purges
 * up to `request`. */
static void flush_start(struct jetstream_stream *stream, uint64_t request,
                        jetstream_state_done_fn done, void *arg)
{
    const struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    jetstream_account_count(stream); /* other streams may use the room */
    /* Otherwise only new messages start a checkpoint, and none starts during a flush. */
    if (stream->stage == JETSTREAM_STAGE_OPEN && jetstream_removals_are_many(stream))
        jetstream_checkpoint_start_if_due(stream);
    uint64_t first_seq = MIN(state.first_seq, stream->durable_seq + 1);
    struct jetstream_flush *flush =
        jetstream_flush_new(stream, deletes->count, first_seq, done, arg);
    if (!flush)
        return;
    flush->last_ms = jetstream_last_time_ms(stream, &state);
    bool is_partial = deletes->count > 0 || first_seq < state.first_seq;
    flush->request = is_partial ? request : stream->limits->undoable.latest.request;
    if (is_partial)
        jetstream_flush_schedule(stream);
    if (!flush->has_work) {
        jetstream_stored_ids_store(stream, 0, ids_are_stored, flush);
        return;
    }
    enum err err = flush_sync_start(flush);
    if (err != ERR_AGAIN)
        messages_are_stored(flush, err);
}

/* A flush that waits for the removed messages to become durable, because the log cannot delete them
 * before that. */
struct early_flush {
    struct jetstream_wait wait;
    struct jetstream_stream *stream; /* closing the stream ends the wait */
    uint64_t seq;
    uint64_t request;
    jetstream_state_done_fn done;
    void *arg;
};

static void early_flush_ready(struct jetstream_wait *wait)
{
    struct early_flush *early = CONTAINER_OF(wait, struct early_flush, wait);
    struct jetstream_stream *stream = early->stream;
    if (stream->stage != JETSTREAM_STAGE_OPEN) {
        early->done(early->arg, ERR_CANCELLED);
    } else if (stream->durable_seq >= early->seq) {
        flush_start(stream, early->request, early->done, early->arg);
    } else if (jetstream_stream_is_offline(stream)) {
        early->done(early->arg, ERR_OFFLINE);
    } else {
        list_push_back(&stream->early, &wait->node);
        return;
    }
    free(early);
}

/* Returns the newest removed message that is not durable yet, or 0. */
static uint64_t last_early_removal(const struct jetstream_stream *stream)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    uint64_t seq = state.first_seq - 1;
    for (size_t i = 0; i < stream->limits->deletes.count; i++)
        seq = MAX(seq, (uint64_t)stream->limits->deletes.holes[i] + 1);
    return seq > stream->durable_seq ? seq : 0;
}

static void flush_now(struct jetstream_stream *stream, jetstream_state_done_fn done, void *arg)
{
    uint64_t seq = done ? last_early_removal(stream) : 0;
    if (seq == 0) {
        flush_start(stream, 0, done, arg);
        return;
    }
    struct early_flush *early = malloc(sizeof(*early));
    if (!early) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *early = (struct early_flush){.wait.ready = early_flush_ready,
                                  .stream = stream,
                                  .seq = seq,
                                  .request = stream->limits->undoable.latest.request,
                                  .done = done,
                                  .arg = arg};
    list_init(&early->wait.node);
    early_flush_ready(&early->wait);
}

struct deferred_flush {
    struct core_task task;
    struct jetstream_stream *stream; /* a reference */
    jetstream_state_done_fn done;
    void *arg;
};

static void deferred_flush_run(struct core *core, struct core_task *task)
{
    struct deferred_flush *deferred = CONTAINER_OF(task, struct deferred_flush, task);
    struct jetstream_stream *stream = deferred->stream;
    struct jetstream *js = stream->js;
    if (stream->stage == JETSTREAM_STAGE_OPEN)
        flush_now(stream, deferred->done, deferred->arg);
    else
        deferred->done(deferred->arg, ERR_CANCELLED);
    free(deferred);
    jetstream_stream_unref(stream);
    jetstream_drain_release(js);
}

/* While a flush is in flight, the next ones begin after the other requests of this turn. The first
 * of them then takes the removals of all, which share one record and one write of holes. */
static void flush_all(struct jetstream_stream *stream, jetstream_state_done_fn done, void *arg)
{
    bool may_share =
        done && stream->stage == JETSTREAM_STAGE_OPEN && stream->limits->deletes.flushes > 0;
    struct deferred_flush *deferred = may_share ? malloc(sizeof(*deferred)) : NULL;
    if (!deferred) {
        flush_now(stream, done, arg);
        return;
    }
    *deferred =
        (struct deferred_flush){.stream = jetstream_stream_ref(stream), .done = done, .arg = arg};
    jetstream_drain_hold(stream->js);
    core_task_init(&deferred->task, deferred_flush_run);
    core_task_post(stream->js->core, &deferred->task);
}

/* Only the log makes a removal durable, and the next start deletes a stream with memory storage. */
static void commit(struct jetstream_stream *stream, jetstream_state_done_fn done, void *arg)
{
    if (stream->config->storage == JETSTREAM_STORAGE_FILE)
        flush_all(stream, done, arg);
    else
        done(arg, ERR_OK);
}

static void removed(struct jetstream_stream *stream, bool is_queued)
{
    jetstream_flush_schedule(stream);
}

static bool is_settled(const struct jetstream_stream *stream)
{
    const struct jetstream_pending_deletes *deletes = &stream->limits->deletes;
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    return deletes->count == 0 && deletes->flushes == 0 &&
           state.first_seq <= MAX(deletes->trimmed_seq, UINT64_C(1));
}

/* --- opening ---------------------------------------------------------------------------------- */

static struct broker_partition *partition_of(const struct jetstream_stream *stream)
{
    return broker_partition_at(stream->topic, 0);
}

static enum err subscribe(struct jetstream_stream *stream)
{
    struct bus *bus = stream->js->bus;
    const struct jetstream_stream_config *config = stream->config;
    enum err err = ERR_OK;
    if (stream->account->number == UINT32_MAX)
        return ERR_OK; /* subscribed later, when the account is configured */
    if (stream->js->spread_ops)
        return stream->js->spread_ops->bind(stream);
    stream->lifecycle->subjects =
        calloc(MAX(config->subject_count, (size_t)1), sizeof(*stream->lifecycle->subjects));
    if (!stream->lifecycle->subjects)
        return ERR_NO_MEMORY;
    for (; stream->lifecycle->subject_count < config->subject_count && !err;
         stream->lifecycle->subject_count++) {
        struct jetstream_subject_service *subject =
            &stream->lifecycle->subjects[stream->lifecycle->subject_count];
        subject->stream = stream;
        subject->service.account = stream->account->number;
        subject->service.receive = jetstream_publish_receive;
        subject->service.may_receive = jetstream_publish_may_receive;
        subject->service.handles_trace = subject->service.is_stream = true;
        jetstream_distant_expose(stream->js, &subject->service);
        err = bus->ops->subscribe(bus, config->subjects[stream->lifecycle->subject_count],
                                  &subject->service);
    }
    return err;
}

static void load(struct jetstream_stream *stream)
{
    jetstream_lifecycle_load_index(stream, false);
}

static void log_loaded(struct jetstream_stream *stream, enum err err)
{
    if (err || jetstream_checkpoint_matches_log(stream))
        jetstream_lifecycle_opened(stream, err ? err : jetstream_stored_ids_load(stream));
    else
        jetstream_lifecycle_read(stream);
}

static void read_from(struct jetstream_stream *stream, int64_t offset)
{
    const struct jetstream_load_options options = {
        .from = offset, .end = INT64_MAX, .add = jetstream_ingest_record, .done = log_loaded};
    jetstream_load_start(stream, &options);
}

static void unindexed(struct jetstream_stream *stream, uint64_t seq)
{
    jetstream_index_skip_to(stream->index, seq + 1);
}

/* A reopened stream needs the records that remain. Obsolete records of removals are also erased. */
static bool is_spent(struct jetstream_stream *stream, struct slice name)
{
    if (jetstream_stream_config_is_name(name) || jetstream_state_store_changes_owner(name).data)
        return false; /* a damaged consumer */
    if (jetstream_removals_keep_or_erase(stream, name))
        return false;
    if (slice_equal_text(name, JETSTREAM_SOURCE_POSITION_RECORD))
        return !is_async(stream);
    return !slice_equal_text(name, JETSTREAM_DAMAGE_RECORD) &&
           !slice_equal_text(name, JETSTREAM_LAST_TIME_RECORD) &&
           !slice_equal_text(name, JETSTREAM_RETENTION_SCAN_RECORD);
}

static void restored(struct jetstream_stream *stream)
{
    jetstream_state_store_drop(stream, is_spent);
}

static void closed(struct jetstream_stream *stream)
{
    jetstream_early_acks_release(stream);
    jetstream_stored_ids_close(stream);
    if (stream->is_deleted)
        jetstream_last_time_erase(stream);
}

static void opened(struct jetstream_stream *stream)
{
    jetstream_early_acks_release(stream);
    if (stream->js->spread_ops)
        stream->js->spread_ops->review(stream);
}

static void close_dispatchers(struct jetstream_stream *stream)
{
    struct jetstream_dispatcher *dispatcher;
    uint64_t kept_seq = stream->lifecycle->has_hook
                            ? (uint64_t)broker_hook_end(partition_of(stream))
                            : stream->next_seq - 1;
    const struct jetstream_undo_mark kept = {kept_seq, stream->limits->undoable.stored.request};
    while ((dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL))) {
        jetstream_undo_apply(dispatcher->consumer, kept);
        jetstream_consumer_truncated(dispatcher->consumer, kept_seq, stream->next_seq - 1);
        if (!jetstream_dispatcher_record_stash(dispatcher))
            log_error(core_logger(stream->js->core), "jetstream",
                      "out of memory; the consumer is unavailable until a restart stream=%.*s "
                      "consumer=%.*s",
                      (int)stream->name.size, (const char *)stream->name.data,
                      (int)dispatcher->name.size, (const char *)dispatcher->name.data);
        /* Invariant 19: only a position that the client has chosen is beyond the log. */
        DCHECK(jetstream_consumer_next_seq(dispatcher->consumer) <= kept_seq + 1 ||
               jetstream_consumer_next_seq(dispatcher->consumer) > stream->next_seq ||
               jetstream_consumer_config_of(dispatcher->consumer)->deliver ==
                   JETSTREAM_DELIVER_BY_START_SEQUENCE);
        jetstream_dispatcher_close(dispatcher, STATUS);
    }
}

/* The log no longer has the positions of deleted copies, and their record is read only at startup.
 * A stream that has never opened still has that record. The positions of an async stream may cover
 * copies that the failed write has lost, so it keeps its last durable record instead. Returns false
 * if out of memory. */
static bool positions_stash(struct jetstream_stream *stream)
{
    struct text value = {0};
    bool has_opened =
        stream->stage == JETSTREAM_STAGE_OPEN || stream->stage == JETSTREAM_STAGE_STALE;
    if (!has_opened || is_async(stream) || list_empty(&stream->sources->positions))
        return true;
    jetstream_source_position_durable(stream);
    jetstream_state_store_encode_head(0, SLICE_LITERAL("{}"), &value);
    jetstream_source_position_write(stream, &value);
    bool is_kept = !value.failed && jetstream_state_store_remember(
                                        stream, SLICE_LITERAL(JETSTREAM_SOURCE_POSITION_RECORD),
                                        text_slice(&value), 0) == ERR_OK;
    text_deinit(&value);
    return is_kept;
}

/* Publishes and requests wait meanwhile, and clients resend their pending pull requests. */
static void restart(struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    const struct broker_topic *topic = broker_topic_ref(stream->topic);
    (void)jetstream_stream_ref(stream);
    bool is_kept = positions_stash(stream);
    close_dispatchers(stream);
    jetstream_lifecycle_close(stream);
    jetstream_local_store_start(js, topic);
    struct jetstream_stream *again = jetstream_stream_find(stream->account, stream->name);
    if (again) {
        jetstream_publish_move(stream->publishing, again->publishing);
        again->is_new = stream->is_new;
        jetstream_reopen_inherit(again, stream);
        is_kept &= jetstream_stored_ids_inherit(again, stream);
    }
    if (!is_kept)
        log_error(core_logger(js->core), "jetstream",
                  "out of memory; deleted messages may be stored again stream=%.*s",
                  (int)stream->name.size, (const char *)stream->name.data);
    jetstream_stream_unref(stream);
    broker_topic_unref(topic);
}

static const struct broker_hook_ops hook_ops = {
    .admit = jetstream_hook_admit,
    .appended = jetstream_hook_appended,
    .visible = jetstream_hook_visible,
    .trimmed = jetstream_hook_trimmed,
    .closed = jetstream_hook_closed,
};

static const struct jetstream_store_ops store_ops = {
    .hook = &hook_ops,
    .partition = partition_of,
    .bind = subscribe,
    .load = load,
    .read_from = read_from,
    .restored = restored,
    .opened = opened,
    .restart = restart,
    .closed = closed,
    .released = jetstream_stored_ids_free,
    .unindexed = unindexed,
    .removed = removed,
    .unreadable = jetstream_limits_drop_unreadable,
    .flush = flush_all,
    .commit = commit,
    .is_settled = is_settled,
    .put = jetstream_state_topic_put,
    .store_positions = jetstream_source_position_store,
    .consumer_init = jetstream_state_topic_init,
    .consumer_deinit = jetstream_state_topic_deinit,
    .consumer_store = jetstream_state_topic_write,
    .consumer_schedule = jetstream_state_topic_schedule,
    .consumer_erase = jetstream_state_topic_erase,
    .records_holes = true,
    .shares_damage = true,
    .moved_text = "the stream is moving into the cluster",
};

/* --- topics ----------------------------------------------------------------------------------- */

/* Returns the topic's current stream configuration. Options with a Kafka equivalent come from the
 * topic settings. */
static struct jetstream_stream_config *config_of(const struct broker_topic *topic)
{
    const struct broker_stream_config *stream_config = topic->stream_config;
    struct jetstream_stream_config *config =
        jetstream_stream_config_restore(slice_make(stream_config->text, stream_config->size));
    if (!config)
        return NULL;
    int64_t age_ms = config->sealed ? 0 : MAX(topic->config->retention_ms, INT64_C(0));
    age_ms = MIN(age_ms, INT64_MAX / NS_PER_MS_SIGNED);
    if (!broker_topic_name_is_hidden(topic->name) &&
        !jetstream_reserved_merge(config, topic->binding)) {
        jetstream_stream_config_free(config);
        return NULL;
    }
    if (config->max_age_ns / NS_PER_MS_SIGNED != age_ms)
        config->max_age_ns = age_ms * NS_PER_MS_SIGNED;
    if (config->max_age_ns > 0)
        config->duplicate_window_ns = MIN(config->duplicate_window_ns, config->max_age_ns);
    config->max_bytes = topic->config->retention_bytes;
    return config;
}

static struct jetstream_account *account_of(struct jetstream *js, const struct broker_topic *topic)
{
    struct text name;
    text_init(&name);
    struct jetstream_account *account = jetstream_account_of_topic(js, topic->name, &name);
    text_deinit(&name);
    return account;
}

void jetstream_local_store_start(struct jetstream *js, const struct broker_topic *topic)
{
    struct jetstream_account *account = account_of(js, topic);
    struct jetstream_stream *stream =
        account ? jetstream_lifecycle_new(account, topic, config_of(topic), &store_ops) : NULL;
    if (!stream) {
        log_error(core_logger(js->core), "jetstream",
                  "cannot read the topic's stream configuration topic=%.*s", (int)topic->name.size,
                  (const char *)topic->name.data);
        return;
    }
    CHECK(jetstream_lifecycle_list(stream, topic));
    stream->lifecycle->is_inherited = !js->is_ready;
    stream->lifecycle->keeps_early_acks = true;
    list_push_back(&js->unread, &stream->lifecycle->unread);
    enum err err = subscribe(stream);
    if (err)
        log_error(core_logger(js->core), "jetstream",
                  "cannot subscribe to the stream's subjects stream=%.*s error=%s",
                  (int)stream->name.size, (const char *)stream->name.data, err_text(err));
    jetstream_lifecycle_ensure_loading(stream);
}

struct jetstream_stream *jetstream_local_store_placeholder(const struct jetstream_stream *stream)
{
    struct jetstream_stream *placeholder = jetstream_lifecycle_new(
        stream->account, stream->topic, config_of(stream->topic), &store_ops);
    if (placeholder)
        placeholder->is_placeholder = true;
    return placeholder;
}

void jetstream_local_store_changed(struct jetstream_stream *stream,
                                   const struct broker_topic *topic)
{
    struct jetstream_stream_config *config = config_of(topic);
    if (config)
        jetstream_lifecycle_reconfigure(stream, topic, config);
}
