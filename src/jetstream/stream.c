// Creates streams from topics, keeps them in step with their logs, and closes them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "broker/binding.h"
#include "broker/note.h"
#include "broker/topic_name.h"
#include "interest/interest.h"
#include "jetstream/account.h"
#include "jetstream/admit.h"
#include "jetstream/atomic.h"
#include "jetstream/batch.h"
#include "jetstream/bookmark.h"
#include "jetstream/checkpoint.h"
#include "jetstream/damage.h"
#include "jetstream/drain.h"
#include "jetstream/fast.h"
#include "jetstream/inlet.h"
#include "jetstream/limits.h"
#include "jetstream/load.h"
#include "jetstream/memo.h"
#include "jetstream/outlet.h"
#include "jetstream/prune.h"
#include "jetstream/publish.h"
#include "jetstream/read.h"
#include "jetstream/release.h"
#include "jetstream/reopen.h"
#include "jetstream/republish.h"
#include "jetstream/reserved.h"
#include "jetstream/schedules.h"

#define KEEP_RETRY_NS UINT64_C(50000000)

static struct jetstream_stream *stream_at(struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct jetstream_stream, node) : NULL;
}

struct jetstream_stream *jetstream_stream_find(const struct jetstream_account *account,
                                               struct slice name)
{
    struct jetstream_stream key = {.name = name};
    return stream_at(tree_find(&account->streams, &key.node));
}

struct jetstream_stream *jetstream_stream_after(const struct jetstream_account *account,
                                                struct slice name)
{
    struct jetstream_stream key = {.name = name};
    struct tree_node *node =
        name.data ? tree_at_least(&account->streams, &key.node) : tree_first(&account->streams);
    if (node && name.data && slice_equal(stream_at(node)->name, name))
        node = tree_next(node);
    return stream_at(node);
}

struct jetstream_stream *jetstream_stream_ref(struct jetstream_stream *stream)
{
    stream->refs++;
    return stream;
}

void jetstream_stream_unref(struct jetstream_stream *stream)
{
    if (--stream->refs > 0)
        return;
    jetstream_publish_deinit(stream);
    jetstream_repeats_deinit(&stream->repeats);
    jetstream_index_free(stream->index);
    interest_free(stream->concerns);
    jetstream_stream_config_free(stream->config);
    broker_topic_unref(stream->topic);
    budget_overhead_set(&stream->overhead, 0);
    free(stream->subjects);
    free(stream);
}

/* --- indexing messages ------------------------------------------------------------------------ */

/* Performs the rollup that the message requests. Its subject may contain wildcards, which clients
 * use to clear several keys of a bucket at once. */
static void roll_up(struct jetstream_stream *stream, const struct jetstream_news *news)
{
    bool is_all = slice_equal_text(news->asked->rollup, "all");
    jetstream_prune_roll_up(stream, is_all ? SLICE_NULL : news->subject, news->seq);
}

static enum err add_special(struct jetstream_stream *stream, const struct jetstream_news *news)
{
    const struct jetstream_asked *asked = news->asked;
    if (!stream->config->allow_ttl || asked->is_ttl_invalid)
        return ERR_OK;
    if (asked->ttl_s == JETSTREAM_TTL_NEVER)
        return jetstream_limits_set_special(stream, news->seq, JETSTREAM_SPECIAL_ETERNAL);
    enum err err = ERR_OK;
    if (asked->is_marker)
        err = jetstream_limits_set_special(stream, news->seq, JETSTREAM_SPECIAL_MARKER);
    if (!err && asked->ttl_s > 0)
        err = jetstream_limits_add_ttl(stream, news->seq,
                                       jetstream_limits_ttl_end(news->time_ms, asked->ttl_s));
    return err;
}

uint32_t jetstream_stream_size(const struct jetstream_stream *stream, size_t subject_size,
                               size_t header_size, size_t payload_size)
{
    return stream->config->storage == JETSTREAM_STORAGE_MEMORY
               ? jetstream_index_size_memory(subject_size, header_size, payload_size)
               : jetstream_index_size(subject_size, header_size, payload_size);
}

bool jetstream_stream_keeps(const struct jetstream_stream *stream, struct slice subject)
{
    return stream->config->retention != JETSTREAM_RETENTION_INTEREST || stream->is_suspended ||
           jetstream_outlet_is_wanted(stream, subject);
}

bool jetstream_stream_only_counts(const struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    return !stream->has_republish && !config->allow_schedules &&
           config->retention != JETSTREAM_RETENTION_INTEREST && config->max_msgs_per_subject <= 0;
}

/* A message in the log must be indexed, even over budget. An open stream admits no new messages
 * while the budget is full; a loading one may use half of the spare memory for the messages that it
 * admitted last. */
static bool may_overdraw(const struct jetstream_stream *stream)
{
    const struct budget *budget = stream->js->budget;
    return stream->stage == JETSTREAM_STAGE_OPEN ||
           budget_used(budget) < budget->size_max - budget->spare_size / 2;
}

enum err jetstream_stream_add(struct jetstream_stream *stream, const struct jetstream_news *news)
{
    struct jetstream_message message = {
        .seq = news->seq,
        .time_ms = news->time_ms,
        .size = jetstream_stream_size(stream, news->subject.size, news->header.size,
                                      news->payload.size),
        .subject = news->subject,
    };
    if (stream->has_republish && stream->stage == JETSTREAM_STAGE_OPEN &&
        jetstream_stream_keeps(stream, news->subject))
        jetstream_republish_add(stream, news);
    enum err err = add_special(stream, news);
    if (!err)
        err = jetstream_schedules_take(stream, news);
    if (!err)
        err = jetstream_index_add(stream->index, &message);
    if (err == ERR_NO_MEMORY && may_overdraw(stream))
        err = jetstream_index_add_always(stream->index, &message);
    if (err) {
        jetstream_schedules_forget(stream, news->seq);
        if (stream->stage == JETSTREAM_STAGE_OPEN) /* a failed load logs its own error */
            log_error(core_logger(stream->js->core), "jetstream",
                      "out of memory for a message; it is not delivered until a restart "
                      "stream=%.*s seq=%llu",
                      (int)stream->name.size, (const char *)stream->name.data,
                      (unsigned long long)news->seq);
        jetstream_index_skip_to(stream->index, news->seq + 1);
        return err;
    }
    if (stream->stage == JETSTREAM_STAGE_OPEN && !jetstream_stream_keeps(stream, news->subject))
        (void)jetstream_limits_remove(stream, news->seq);
    else
        jetstream_limits_apply(stream, news->subject);
    if (news->asked->rollup.size > 0 && stream->config->allow_rollup)
        roll_up(stream, news);
    if (stream->stage == JETSTREAM_STAGE_OPEN &&
        (stream->config->max_age_ns > 0 || news->asked->ttl_s > 0))
        jetstream_limits_watch_new(stream, news->time_ms, news->asked->ttl_s);
    return ERR_OK;
}

enum err jetstream_stream_take(struct jetstream_stream *stream, const struct jetstream_walk *walk,
                               const struct record *record)
{
    struct jetstream *js = stream->js;
    struct jetstream_parts parts;
    struct jetstream_asked asked;
    bool is_ours = walk->header.attributes & BATCH_DELIVERED;
    enum err err = jetstream_record_read(&stream->place, is_ours, record, &js->scratch, &parts);
    if (err)
        return err;
    jetstream_asked_read(parts.header, &asked);
    struct jetstream_news news = {
        .seq = (uint64_t)jetstream_walk_offset(walk, record) + 1,
        .time_ms = jetstream_walk_time_ms(walk, record),
        .subject = parts.subject,
        .header = parts.header,
        .payload = parts.payload,
        .asked = &asked,
    };
    int64_t window_ms = stream->config->duplicate_window_ns / JETSTREAM_NS_PER_MS;
    bool is_recent = news.time_ms >= core_wall_ms(js->core) - window_ms;
    err = jetstream_repeats_add(&stream->repeats, is_recent ? asked.id : SLICE_LITERAL(""),
                                news.seq, news.time_ms);
    stream->next_seq = news.seq + 1;
    if (asked.has_source && is_ours)
        jetstream_bookmark_seen(stream, news.seq, parts.header);
    /* If there is no memory for its id, the message is still indexed, but a duplicate goes
     * undetected. */
    return err && !may_overdraw(stream) ? err : jetstream_stream_add(stream, &news);
}

/* --- the partition hook ----------------------------------------------------------------------- */

static struct jetstream_stream *stream_of(struct broker_keeper *keeper)
{
    return CONTAINER_OF(keeper, struct jetstream_stream, keeper);
}

static enum err admit(struct broker_keeper *keeper, struct broker_append *append)
{
    return jetstream_admit(stream_of(keeper), append);
}

/* Indexes a batch from a Kafka producer or a mirror by parsing its records, as when loading the
 * log. */
static void take_batch(struct jetstream_stream *stream, const struct broker_append *append)
{
    struct store_chunk chunk = {.bytes = append->store.batch, .size = append->store.batch.size};
    struct broker_read read = {.store = {.chunks = &chunk, .chunk_count = 1, .size = chunk.size}};
    struct jetstream_walk walk;
    struct record record;
    if (jetstream_walk_start(&walk, &read) != ERR_OK)
        return;
    while (jetstream_walk_next(&walk, &record) == ERR_OK)
        if (jetstream_stream_take(stream, &walk, &record) != ERR_OK)
            break;
    jetstream_walk_end(&walk);
}

static void appended(struct broker_keeper *keeper, const struct broker_append *append)
{
    struct jetstream_stream *stream = stream_of(keeper);
    uint64_t seq = (uint64_t)append->store.base_offset + 1;
    if (stream->stage != JETSTREAM_STAGE_OPEN || seq < stream->next_seq)
        return; /* a duplicate of a producer's batch */
    if (append->is_kept && !append->is_placed)
        jetstream_batch_appended(stream, append);
    else
        take_batch(stream, append);
    stream->next_seq = (uint64_t)batch_last_offset(&append->store.header) + 2;
    jetstream_index_skip_to(stream->index, stream->next_seq);
}

static void visible(struct broker_keeper *keeper, int64_t next)
{
    struct jetstream_stream *stream = stream_of(keeper);
    stream->durable_seq = (uint64_t)next;
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    const struct broker_partition *partition = broker_partition_at(stream->topic, 0);
    if ((uint64_t)broker_keeper_end(partition) + 1 < stream->next_seq &&
        !broker_partition_is_offline(partition)) {
        jetstream_reopen_soon(stream);
        return;
    }
    jetstream_read_durable(stream);
    jetstream_republish_send(stream);
    jetstream_outlet_news(stream);
    jetstream_inlet_news(stream);
    jetstream_publish_resume(stream);
    jetstream_checkpoint_news(stream);
}

/* The log start advanced, through Kafka's DeleteRecords or JetStream's own trim. */
static void trimmed(struct broker_keeper *keeper, int64_t start)
{
    struct jetstream_stream *stream = stream_of(keeper);
    struct jetstream_index_state state;
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    jetstream_index_state(stream->index, &state);
    if ((uint64_t)start + 1 > state.first_seq)
        (void)jetstream_limits_trim(stream, (uint64_t)start + 1);
}

static void closed(struct broker_keeper *keeper)
{
    stream_of(keeper)->is_kept = false;
}

static const struct broker_keeper_ops keeper_ops = {
    .admit = admit,
    .appended = appended,
    .visible = visible,
    .trimmed = trimmed,
    .closed = closed,
};

/* --- opening ---------------------------------------------------------------------------------- */

static void answer_waiting(struct jetstream_stream *stream)
{
    struct list *node;
    while ((node = list_pop_front(&stream->waiting)))
        list_push_back(&stream->js->requests, node);
    core_task_post(stream->js->core, &stream->js->request_task);
}

void jetstream_stream_opened(struct jetstream_stream *stream, enum err err)
{
    struct jetstream *js = stream->js;
    if (stream->stage != JETSTREAM_STAGE_LOADING)
        return;
    if (err) {
        jetstream_reopen_later(stream, err);
        jetstream_publish_resume(stream);
        answer_waiting(stream);
        jetstream_stream_load_next(js);
        return;
    }
    if (stream->failures > 0)
        log_info(core_logger(js->core), "jetstream", "stream is online again stream=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data);
    stream->failures = 0;
    stream->stage = JETSTREAM_STAGE_OPEN;
    stream->next_seq = MAX(stream->next_seq, (uint64_t)stream->keeping.next + 1);
    stream->durable_seq = stream->next_seq - 1;
    stream->told_seq = stream->durable_seq;
    jetstream_index_skip_to(stream->index, stream->next_seq);
    jetstream_prune_limits(stream);
    jetstream_schedules_watch(stream);
    jetstream_publish_expire(stream);
    jetstream_memo_restore(stream);
    jetstream_damage_check(stream);
    jetstream_release_open(stream);
    jetstream_publish_resume(stream);
    jetstream_inlet_opened(stream);
    jetstream_checkpoint_news(stream);
    jetstream_stream_load_next(js);
}

void jetstream_stream_released(struct jetstream_stream *stream)
{
    struct jetstream_outlet *outlet = jetstream_outlet_after(stream, SLICE_NULL);
    for (; outlet; outlet = jetstream_outlet_after(stream, outlet->name))
        jetstream_outlet_wake(outlet);
    answer_waiting(stream);
}

void jetstream_stream_read(struct jetstream_stream *stream)
{
    struct jetstream_index_options options = {
        .budget = stream->js->budget,
        .first_seq = (uint64_t)stream->keeping.start + 1,
    };
    stream->next_seq = options.first_seq;
    stream->index = jetstream_index_new(&options);
    if (!stream->index)
        jetstream_stream_opened(stream, ERR_NO_MEMORY);
    else
        jetstream_load_start(stream, stream->keeping.start);
}

void jetstream_stream_load(struct jetstream_stream *stream)
{
    stream->next_seq = (uint64_t)stream->keeping.start + 1;
    if (stream->js->upcalls->restore_take(stream))
        return;
    jetstream_bookmark_load(stream);
    if (!jetstream_checkpoint_load(stream))
        jetstream_stream_read(stream);
}

static void kept(struct broker_call *call)
{
    struct jetstream_stream *stream = CONTAINER_OF(call, struct jetstream_stream, keeping.call);
    struct core *core = stream->js->core;
    stream->is_kept = call->err == ERR_OK;
    if (stream->stage == JETSTREAM_STAGE_LOADING && call->err == ERR_BUSY)
        core_timer_set(core, &stream->keep_timer, core_now_ns(core) + KEEP_RETRY_NS);
    else if (stream->stage == JETSTREAM_STAGE_LOADING && call->err)
        jetstream_stream_opened(stream, call->err);
    else if (stream->stage == JETSTREAM_STAGE_LOADING)
        jetstream_stream_load(stream);
    else if (stream->is_kept)
        broker_keeper_unset(core, broker_partition_at(stream->topic, 0));
    struct jetstream *js = stream->js;
    jetstream_stream_unref(stream);
    jetstream_drain_release(js);
}

static void keep(struct jetstream_stream *stream)
{
    jetstream_stream_ref(stream);
    jetstream_drain_hold(stream->js);
    int64_t begin = MAX((int64_t)stream->config->first_seq, INT64_C(1)) - 1;
    begin = MAX(begin, stream->js->upcalls->restore_start(stream));
    stream->keeping =
        (struct broker_keeper_set){.call.done = kept, .keeper = &stream->keeper, .begin = begin};
    broker_keeper_set(stream->js->core, broker_partition_at(stream->topic, 0), &stream->keeping);
}

static void keep_again(struct core *core, struct core_timer *timer)
{
    keep(CONTAINER_OF(timer, struct jetstream_stream, keep_timer));
}

void jetstream_stream_want(struct jetstream_stream *stream)
{
    if (stream->stage != JETSTREAM_STAGE_COLD || !stream->js->is_ready)
        return;
    stream->stage = JETSTREAM_STAGE_LOADING;
    keep(stream);
}

void jetstream_stream_load_next(struct jetstream *js)
{
    struct jetstream_stream *cold = NULL;
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account; account = jetstream_account_after(js, account)) {
        struct tree_node *node = tree_first(&account->streams);
        for (; node; node = tree_next(node)) {
            if (stream_at(node)->stage == JETSTREAM_STAGE_LOADING)
                return;
            if (!cold && stream_at(node)->stage == JETSTREAM_STAGE_COLD)
                cold = stream_at(node);
        }
    }
    if (cold)
        jetstream_stream_want(cold);
}

bool jetstream_stream_is_free(const struct jetstream_stream *stream)
{
    return stream->stage == JETSTREAM_STAGE_OPEN && stream->release.gate == 0 &&
           !jetstream_prune_is_busy(stream);
}

bool jetstream_stream_enter(struct jetstream_stream *stream, struct jetstream_request *request)
{
    if (jetstream_stream_is_free(stream))
        return true;
    if (stream->stage == JETSTREAM_STAGE_BROKEN) {
        struct jetstream_fault fault;
        jetstream_fault_set(&fault, JETSTREAM_ERROR_STREAM_OFFLINE);
        request->js->upcalls->api_refuse(request, &fault);
        return false;
    }
    jetstream_stream_want(stream);
    list_push_back(&stream->waiting, &request->node);
    return false;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

static void unsubscribe(struct jetstream_stream *stream)
{
    struct exchange *exchange = stream->js->exchange;
    for (size_t i = 0; i < stream->subject_count; i++)
        exchange->ops->unsubscribe(exchange, &stream->subjects[i].service);
    free(stream->subjects);
    stream->subjects = NULL;
    stream->subject_count = 0;
}

enum err jetstream_stream_subscribe(struct jetstream_stream *stream)
{
    struct exchange *exchange = stream->js->exchange;
    const struct jetstream_stream_config *config = stream->config;
    enum err err = ERR_OK;
    if (stream->account->number == UINT32_MAX)
        return ERR_OK; /* subscribed later, when the account is configured */
    stream->subjects = calloc(MAX(config->subject_count, (size_t)1), sizeof(*stream->subjects));
    if (!stream->subjects)
        return ERR_NO_MEMORY;
    for (; stream->subject_count < config->subject_count && !err; stream->subject_count++) {
        struct jetstream_subject_service *subject = &stream->subjects[stream->subject_count];
        subject->stream = stream;
        subject->service.account = stream->account->number;
        subject->service.receive = jetstream_publish_receive;
        subject->service.tells = true;
        err = exchange->ops->subscribe(exchange, config->subjects[stream->subject_count],
                                       &subject->service);
    }
    return err;
}

/* Returns the topic's current stream configuration. Options with a Kafka equivalent come from the
 * topic settings. */
static struct jetstream_stream_config *config_of(const struct broker_topic *topic)
{
    const struct broker_note *note = topic->note;
    struct jetstream_stream_config *config =
        jetstream_stream_config_restore(slice_make(note->text, note->size));
    if (!config)
        return NULL;
    int64_t age_ms = MAX(topic->config->retention_ms, INT64_C(0));
    if (!broker_topic_name_is_hidden(topic->name) &&
        !jetstream_reserved_merge(config, topic->binding)) {
        jetstream_stream_config_free(config);
        return NULL;
    }
    if (config->max_age_ns / JETSTREAM_NS_PER_MS != age_ms)
        config->max_age_ns = age_ms * JETSTREAM_NS_PER_MS;
    config->max_bytes = topic->config->retention_bytes;
    return config;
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
    stream->has_republish = config->has_republish && config->republish_target.size > 0 &&
                            !subject_transform_make(&config->arena, config->republish_source,
                                                    config->republish_target, &stream->republish);
    stream->place = (struct jetstream_place){
        .topic = stream->topic,
        .view_prefix = stream->js->options.view_prefix,
        .key_prefix = jetstream_record_prefix(stream->name, stream->prefix),
    };
}

static struct jetstream_account *account_of(struct jetstream *js, const struct broker_topic *topic)
{
    struct text name;
    text_init(&name);
    struct jetstream_account *account = jetstream_account_of_topic(js, topic->name, &name);
    text_deinit(&name);
    return account;
}

static void count_overhead(struct jetstream_stream *stream)
{
    /* The topic holds a second copy of the configuration, as JSON. */
    budget_overhead_set(&stream->overhead, sizeof(*stream) + 2 * stream->config->arena.size_total);
}

void jetstream_stream_start(struct jetstream *js, const struct broker_topic *topic)
{
    struct jetstream_stream *stream = calloc(1, sizeof(*stream));
    struct jetstream_stream_config *config = stream ? config_of(topic) : NULL;
    struct jetstream_account *account = config ? account_of(js, topic) : NULL;
    if (!account) {
        log_error(core_logger(js->core), "jetstream",
                  "cannot read the topic's stream configuration topic=%.*s", (int)topic->name.size,
                  (const char *)topic->name.data);
        jetstream_stream_config_free(config);
        free(stream);
        return;
    }
    stream->refs = 1;
    stream->js = js;
    stream->account = account;
    stream->topic = broker_topic_ref(topic);
    stream->config = config;
    stream->maker = (struct jetstream_maker){.until_ms = 0};
    stream->name = config->name;
    stream->created_ns = topic->created_ms * JETSTREAM_NS_PER_MS;
    stream->keeper.ops = &keeper_ops;
    list_init(&stream->waiting);
    list_init(&stream->early);
    list_init(&stream->hungry);
    list_init(&stream->inlets);
    list_init(&stream->followers);
    list_init(&stream->bookmarks);
    list_init(&stream->copies);
    tree_init(&stream->outlets, jetstream_outlet_compare);
    core_timer_init(&stream->keep_timer, keep_again);
    jetstream_repeats_init(&stream->repeats, core_random(js->core), js->budget);
    stream->repeats.has_checkpoints = config->storage != JETSTREAM_STORAGE_MEMORY;
    stream->overhead.budget = js->budget;
    count_overhead(stream);
    jetstream_publish_init(stream);
    jetstream_limits_init(stream);
    jetstream_release_init(stream);
    jetstream_reopen_init(stream);
    jetstream_prune_init(stream);
    jetstream_schedules_init(stream);
    place_set(stream);
    CHECK(!tree_insert(&account->streams, &stream->node));
    enum err err = jetstream_stream_subscribe(stream);
    if (err)
        log_error(core_logger(js->core), "jetstream",
                  "cannot subscribe to the stream's subjects stream=%.*s error=%s",
                  (int)stream->name.size, (const char *)stream->name.data, err_text(err));
    jetstream_inlet_start(stream);
    jetstream_stream_want(stream);
}

void jetstream_stream_changed(struct jetstream_stream *stream, const struct broker_topic *topic)
{
    struct jetstream *js = stream->js;
    struct jetstream_stream_config *config = config_of(topic);
    const struct broker_topic *old = stream->topic;
    if (!config)
        return;
    struct jetstream_stream_config *before = stream->config;
    unsubscribe(stream);
    stream->topic = broker_topic_ref(topic);
    stream->config = config;
    stream->maker = (struct jetstream_maker){.until_ms = 0};
    stream->name = config->name;
    count_overhead(stream);
    place_set(stream);
    if (jetstream_stream_subscribe(stream) != ERR_OK)
        log_error(core_logger(js->core), "jetstream",
                  "cannot subscribe to the stream's subjects stream=%.*s", (int)stream->name.size,
                  (const char *)stream->name.data);
    if (!config->allow_atomic)
        jetstream_atomic_close(stream);
    if (!config->allow_batched)
        jetstream_fast_close(stream);
    jetstream_outlet_reconfigured(stream);
    if (stream->stage == JETSTREAM_STAGE_OPEN && before->retention != config->retention)
        jetstream_release_start(stream); /* removes messages that consumers have finished */
    jetstream_inlet_reconfigured(stream);
    jetstream_stream_config_free(before);
    broker_topic_unref(old);
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    jetstream_prune_limits(stream);
    core_timer_cancel(js->core, &stream->ids_timer); /* the window may be shorter */
    jetstream_publish_expire(stream);
}

void jetstream_stream_close(struct jetstream_stream *stream)
{
    struct jetstream *js = stream->js;
    struct jetstream_outlet *outlet;
    bool is_deleted = stream->is_deleted;
    if (stream->stage == JETSTREAM_STAGE_CLOSED)
        return;
    unsubscribe(stream);
    while ((outlet = jetstream_outlet_after(stream, SLICE_NULL))) {
        if (is_deleted)
            jetstream_memo_erase(outlet);
        jetstream_outlet_close(outlet, is_deleted ? "409 Consumer Deleted" : NULL);
    }
    stream->stage = JETSTREAM_STAGE_CLOSED;
    core_timer_cancel(js->core, &stream->keep_timer);
    core_timer_cancel(js->core, &stream->reopen_timer);
    jetstream_inlet_stop(stream);
    jetstream_bookmark_close(stream);
    jetstream_load_stop(stream);
    stream->js->upcalls->restore_forget(stream);
    jetstream_read_forget(stream);
    jetstream_release_stop(stream);
    jetstream_prune_stop(stream);
    jetstream_republish_close(stream);
    jetstream_checkpoint_close(stream);
    jetstream_limits_deinit(stream);
    jetstream_schedules_deinit(stream);
    jetstream_account_count(stream);
    tree_remove(&stream->account->streams, &stream->node);
    answer_waiting(stream);
    if (stream->is_kept)
        broker_keeper_unset(js->core, broker_partition_at(stream->topic, 0));
    jetstream_stream_unref(stream);
}

void jetstream_stream_request_retry(struct jetstream_request *request)
{
    list_push_back(&request->js->requests, &request->node);
    core_task_post(request->js->core, &request->js->request_task);
}
