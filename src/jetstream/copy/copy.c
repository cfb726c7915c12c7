// Runs mirrors and sources: wakes when an origin stream grows, and copies its durable messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/copy/copy.h"

#include <stdlib.h>
#include <string.h>

#include "broker/run_as.h"
#include "jetstream/copy/source_batch.h"
#include "jetstream/copy/source_consumer.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/distant/distant.h"
#include "jetstream/index/filter.h"
#include "jetstream/publish/publish.h"
#include "jetstream/publish/state.h"
#include "jetstream/remote/remote.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/source/source.h"
#include "jetstream/source/source_position.h"
#include "jetstream/source/source_replaced.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/crowd.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/stream.h"
#include "lib/base/backoff.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define CLOCK_CHECK_EVERY SHRINKABLE("jetstream/copy: messages of a turn", 32u, 1)
#define RETRY_NS          UINT64_C(125000000) /* after the first error */
#define RETRY_NS_MAX      NS_PER_S

static struct jetstream_source *source_at(struct list *node)
{
    return LIST_ENTRY(node, struct jetstream_source, node);
}

static const struct jetstream_source_ops *ops_of(const struct jetstream_source *source)
{
    return jetstream_source_is_foreign(source) ? &jetstream_remote_ops
                                               : source->account->js->feed_ops;
}

/* --- retention in the origin stream ----------------------------------------------------------- */

void jetstream_copy_release(struct jetstream_source *source)
{
    struct jetstream_stream *origin = source->origin;
    uint64_t last = jetstream_source_kept_seq(source);
    if (source->filter && source->config->has_consumer) {
        /* Before a source has begun, its position may still refer to an earlier origin. */
        if (last > source->released_seq && (!source->stream || source->next_seq > 0)) {
            source->released_seq = last;
            jetstream_source_consumer_wake(source);
        }
        return;
    }
    if (!source->filter || origin->config->retention == JETSTREAM_RETENTION_LIMITS)
        return;
    /* The messages before the start were never copied. */
    bool keeps = origin->config->retention == JETSTREAM_RETENTION_WORKQUEUE ||
                 source->released_seq < origin->limits->scan.held_seq;
    uint64_t seq = MAX(source->released_seq + 1, keeps ? jetstream_source_start_seq(source) : 0);
    seq = jetstream_filter_next(source->filter, seq);
    for (; seq > 0 && seq <= last; seq = jetstream_filter_next(source->filter, seq + 1))
        if (!jetstream_dispatcher_any_needs(origin, seq))
            (void)jetstream_limits_remove(origin, seq);
    source->released_seq = MAX(last, source->released_seq);
}

static void kept_report(struct jetstream_source *source)
{
    jetstream_copy_release(source);
    if (source->session ||
        (source->feed && source->next_seq > 0 && (source->is_blocked || source->err)))
        ops_of(source)->report(source);
}

/* --- copying ---------------------------------------------------------------------------------- */

enum err jetstream_copy_describe(const struct jetstream_source *source,
                                 struct jetstream_source_start *out)
{
    const struct jetstream_source_config *config = source->config;
    struct jetstream_index_state state;
    jetstream_index_state(source->origin->index, &state);
    out->first_seq = MAX(jetstream_source_start_seq(source), state.first_seq);
    out->is_restored =
        state.messages > 0 && state.first_ms < source->origin->created_ns / NS_PER_MS_SIGNED;
    jetstream_source_position_identify(source->origin, out->identity);
    return config->has_consumer ? jetstream_source_consumer_describe(source, out) : ERR_OK;
}

/* Whether the stored position belongs to an earlier stream of the same name. A stream restored from
 * a backup has messages older than its creation, and counts as the same stream. */
static bool is_new(const struct jetstream_source_start *start, const char *before)
{
    return before[0] && memcmp(before, start->identity, JETSTREAM_IDENTITY_SIZE) != 0 &&
           !start->is_restored;
}

/* A mirror continues after its last sequence, also with a new origin. Its position records up to
 * which sequence it has skipped the messages of that origin. If the record is lost, the next start
 * finds the origin new again, and only skips more. */
static enum err begin_mirror(struct jetstream_source *source,
                             const struct jetstream_source_start *start)
{
    struct jetstream_stream *stream = source->stream;
    struct jetstream_source_position *position =
        jetstream_source_position_get(stream, SLICE_LITERAL(JETSTREAM_SOURCE_POSITION_MIRROR));
    if (!position)
        return ERR_NO_MEMORY;
    if (is_new(start, position->identity)) {
        position->seq = position->kept_seq = stream->next_seq - 1;
        position->seen = (struct jetstream_source_seen){0};
    }
    if (memcmp(position->identity, start->identity, sizeof(start->identity)) != 0) {
        memcpy(position->identity, start->identity, sizeof(start->identity));
        stream->sources->positions_version++;
        jetstream_source_position_save(stream);
    }
    source->skipped_seq = position->seq;
    bool must_skip = stream->next_seq == 1 && start->first_seq > 1;
    enum err err = must_skip ? jetstream_source_batch_skip_to(stream, start->first_seq) : ERR_OK;
    source->next_seq = err ? 0 : must_skip ? start->first_seq : stream->next_seq;
    return err;
}

static enum err begin(struct jetstream_source *source)
{
    struct jetstream_source_start start;
    enum err err = jetstream_source_is_remote(source) ? ops_of(source)->start(source, &start)
                                                      : jetstream_copy_describe(source, &start);
    if (err || source->is_mirror)
        return err ? err : begin_mirror(source, &start);
    struct jetstream_source_position *position =
        jetstream_source_position_get(source->stream, text_slice(&source->key));
    if (!position)
        return ERR_NO_MEMORY;
    source->position = position;
    if (is_new(&start, position->identity)) {
        log_info(
            core_logger(source->stream->js->core), "jetstream",
            "the source stream was recreated; copying it from the start source=%.*s stream=%.*s",
            (int)source->config->name.size, (const char *)source->config->name.data,
            (int)source->stream->name.size, (const char *)source->stream->name.data);
        source->is_recreated = true;
        position->seq = 0;
        position->copy_count = 0;
        position->seen = (struct jetstream_source_seen){0};
    }
    memcpy(position->identity, start.identity, sizeof(start.identity));
    if (position->seq == 0)
        position->seq = position->kept_seq = start.first_seq - 1;
    err = jetstream_source_replaced_begin(source, start.first_seq);
    source->next_seq = err ? 0 : position->seq + 1;
    return err;
}

static bool has_room(const struct jetstream_source *source)
{
    const struct jetstream_stream *stream = source->stream;
    /* The position must have room for the open batch and the next one. */
    if (source->position && source->position->copy_count + 2 > JETSTREAM_COPIES_MAX)
        return false;
    return stream->stage != JETSTREAM_STAGE_STALE && !stream->publishing->queued &&
           !jetstream_stream_is_held(stream, JETSTREAM_HOLD_APPENDS) &&
           stream->in_flight_size <= JETSTREAM_PUBLISH_FULL_SIZE &&
           broker_hook_is_ready(broker_partition_at(stream->topic, 0)) && !stream->js->is_draining;
}

static enum err send_batch(struct jetstream_source *source, struct jetstream_source_batch **batch)
{
    enum err err = *batch ? jetstream_source_batch_send(*batch) : ERR_OK;
    *batch = NULL;
    if (err)
        source->next_seq = 0; /* recomputed from the log by the next run */
    return err;
}

/* Checks the message against the destination's limits. Returns ERR_AGAIN if other messages must be
 * removed first. */
static enum err admit(struct jetstream_source *source, uint64_t seq,
                      const struct jetstream_read_result *found)
{
    struct jetstream_stream *stream = source->stream;
    const struct jetstream_stream_config *config = stream->config;
    const struct jetstream_parts *parts = &found->parts;
    size_t size = parts->header.size + parts->payload.size;
    if (config->max_msg_size > 0 && size > (uint64_t)config->max_msg_size)
        return ERR_TOO_LARGE;
    if (!budget_admits_write(stream->js->budget))
        return ERR_NO_MEMORY;
    size_t header_size =
        parts->header.size + jetstream_source_batch_header_size(source, seq, parts);
    uint32_t share =
        jetstream_stream_size(stream, parts->subject.size, header_size, parts->payload.size);
    if (jetstream_account_claim(stream, size, stream->claimed + share) != JETSTREAM_ERROR_NONE)
        return ERR_DISK_FULL;
    bool is_full = config->sealed || jetstream_limits_refuse(stream, parts->subject, share, false,
                                                             &(struct jetstream_staged){0}) != NULL;
    source->is_blocked |= is_full;
    source->is_full = is_full;
    return is_full ? ERR_AGAIN : ERR_OK;
}

enum err jetstream_copy_read(struct jetstream_source *source, uint64_t seq, uint64_t *out_seq,
                             struct jetstream_read_result *out)
{
    uint64_t from_seq = seq;
    enum err err = ERR_OK;
    if (source->config->has_consumer)
        err = jetstream_source_consumer_next(source, &seq);
    else
        seq = jetstream_filter_next(source->filter, seq);
    if (err || seq == 0 || seq > source->origin->durable_seq)
        return err ? err : ERR_AGAIN;
    CHECK(seq >= from_seq); /* invariant 4 */
    *out_seq = seq;
    err = jetstream_read_get(source->origin, seq, true, &source->wait, out);
    if (err == ERR_NOT_FOUND && source->config->has_consumer) /* nothing would acknowledge it */
        source->origin->store->unreadable(source->origin, seq);
    return err;
}

/* Returns ERR_AGAIN if nothing more can be copied now. */
static enum err copy_one(struct jetstream_source *source, struct jetstream_source_batch **batch)
{
    struct jetstream_read_result found;
    /* With discard: new, each message must be appended before the next one is checked. */
    enum err err = source->stream->config->discard == JETSTREAM_DISCARD_NEW
                       ? send_batch(source, batch)
                       : ERR_OK;
    if (err)
        return err;
    if (!has_room(source)) {
        source->is_blocked = true;
        return ERR_AGAIN;
    }
    uint64_t seq = 0;
    err = jetstream_source_is_remote(source)
              ? ops_of(source)->next(source, &seq, &found)
              : jetstream_copy_read(source, source->next_seq, &seq, &found);
    if (err == ERR_FENCED) {
        (void)send_batch(source, batch);
        source->next_seq = 0;
        return begin(source);
    }
    source->is_full = false;
    if (!err)
        err = admit(source, seq, &found);
    bool is_first = !*batch;
    if (!err && is_first && !(*batch = jetstream_source_batch_new(source)))
        err = ERR_NO_MEMORY;
    if (!err)
        err = jetstream_source_batch_add(*batch, seq, &found);
    if (err == ERR_TOO_LARGE && !is_first)
        return send_batch(source, batch);          /* the message is read again afterwards */
    if (err && (err != ERR_NOT_FOUND || seq == 0)) /* a deleted or damaged message is skipped */
        return err;
    source->next_seq = seq + 1;
    return ERR_OK;
}

/* The stream's creator must still be allowed to read the origin and to write to the stream. For an
 * origin in another account, the export is the permission to read. A foreign origin needs the right
 * with which a client receives its deliveries. */
static bool may_copy(const struct jetstream_source *source)
{
    struct jetstream_stream *stream = source->stream;
    struct slice run_as = stream->config->run_as;
    struct slice origin = source->config->name;
    const struct jetstream_account *account =
        source->distant_account ? source->distant_account : source->origin_account;
    if (((account && account != source->account) ||
         jetstream_creator_may_read_stream(stream, origin)) &&
        (run_as.size == 0 || jetstream_creator_is_authorized(stream, run_as, &stream->creator)) &&
        (run_as.size == 0 || broker_run_as_may_write(stream->js->core, run_as,
                                                     stream->account->name, stream->topic->name)))
        return true;
    struct slice creator = jetstream_creator_name(run_as);
    if (source->err != ERR_ACCESS)
        log_warn(core_logger(stream->js->core), "jetstream",
                 "copying has stopped: the stream's creator may not read the origin or write to "
                 "the stream stream=%.*s origin=%.*s maker=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data, (int)origin.size,
                 (const char *)origin.data, (int)creator.size, (const char *)creator.data);
    return false;
}

/* The delay grows with each consecutive error. Only the first error is logged. A successful poll
 * of the origin restarts the count, also while the destination keeps refusing. */
static void retry_later(struct jetstream_source *source, enum err err)
{
    const struct jetstream_stream *stream = source->stream;
    struct core *core = stream->js->core;
    struct jetstream_api_error reason;
    bool is_new = source->failures == 0 && err != source->logged;
    if (is_new && err != ERR_ACCESS && err != ERR_NOT_FOUND && err != ERR_MOVED) {
        source->logged = err;
        log_warn(core_logger(core), "jetstream",
                 "cannot copy messages from an origin stream, will retry stream=%.*s origin=%.*s "
                 "error=%s",
                 (int)stream->name.size, (const char *)stream->name.data,
                 (int)source->config->name.size, (const char *)source->config->name.data,
                 jetstream_source_consumer_explain(source, &reason)
                     ? jetstream_api_error_description(&reason)
                 : err == ERR_LIMIT ? "too few replicas are in sync"
                                    : err_text(err));
    }
    uint64_t pause_ns = backoff_delay(RETRY_NS, RETRY_NS_MAX, source->failures);
    source->failures++;
    core_task_cancel(&source->task);
    core_timer_set(core, &source->retry, core_now_ns(core) + pause_ns);
}

static void source_run(struct core *core, struct core_task *task)
{
    struct jetstream_source *source = CONTAINER_OF(task, struct jetstream_source, task);
    struct jetstream_source_batch *batch = NULL;
    if (jetstream_crowd_yield(source->account->js, task, &source->has_yielded))
        return;
    list_remove(&source->wait.node);
    source->is_blocked = !has_room(source);
    if (!jetstream_source_is_attached(source) || source->is_blocked)
        return;
    enum err err = may_copy(source) ? ERR_OK : ERR_ACCESS;
    if (!err && source->next_seq == 0)
        err = begin(source);
    uint64_t first_seq = source->next_seq;
    for (unsigned i = 1; !err; i++) {
        err = copy_one(source, &batch);
        if (!err && i % CLOCK_CHECK_EVERY == 0 && core_time_is_up(core)) {
            core_task_post(core, task);
            break;
        }
    }
    bool has_batch = batch != NULL;
    enum err sent = send_batch(source, &batch);
    if (!err || err == ERR_AGAIN)
        err = sent;
    if (has_batch && !err)
        source->logged = ERR_OK;
    /* The error of a remote origin stays visible until the origin responds again. A creator whose
     * rights are back may first copy messages that were fetched earlier. */
    bool is_allowed_again = source->err == ERR_ACCESS && source->next_seq > first_seq;
    if (err || !source->feed || source->failures == 0 || is_allowed_again)
        source->err = err == ERR_BUSY ? ERR_OK : err;
    if (err == ERR_BUSY || err == ERR_TOO_LARGE)
        source->is_blocked = true; /* until the log or the configuration changes */
    else if (err)
        retry_later(source, err);
    else if (list_empty(&source->wait.node) && !source->feed) /* otherwise a read is pending */
        source->failures = 0;
    kept_report(source);
    jetstream_publish_settle(source->stream);
    if (!jetstream_source_is_remote(source))
        source->polled_ns = jetstream_state_now_ns(source->stream->js);
}

static void message_ready(struct jetstream_wait *wait)
{
    struct jetstream_source *source = CONTAINER_OF(wait, struct jetstream_source, wait);
    core_task_post(source->account->js->core, &source->task);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

/* Starts copying if both streams are open. */
static void attach(struct jetstream_source *source)
{
    const struct jetstream_source_config *config = source->config;
    struct jetstream_stream *origin = source->origin;
    struct slice filters[1] = {config->filter};
    size_t count = config->filter.size > 0;
    if (jetstream_source_is_remote(source))
        jetstream_source_wake(source);
    if (!origin || source->filter || origin->stage != JETSTREAM_STAGE_OPEN ||
        (source->stream && source->stream->stage != JETSTREAM_STAGE_OPEN))
        return;
    struct slice *patterns = filters;
    if (config->mapping_count > 0 && !config->has_consumer) {
        patterns = arena_alloc_array(&source->arena, config->mapping_count, sizeof(*patterns));
        count = patterns ? config->mapping_count : 0;
    }
    for (size_t i = 0; i < config->mapping_count && i < count; i++)
        patterns[i] =
            config->mappings[i].source.size > 0 ? config->mappings[i].source : SLICE_LITERAL(">");
    bool has_memory = patterns && !FAULT_POINT("jetstream: a source finds no memory");
    source->filter = has_memory ? jetstream_filter_new(origin->index, patterns, count) : NULL;
    if (!source->filter) {
        log_error(core_logger(origin->js->core), "jetstream",
                  "out of memory for copying a stream from=%.*s", (int)origin->name.size,
                  (const char *)origin->name.data);
        struct core *core = source->account->js->core;
        core_timer_set(core, &source->retry, core_now_ns(core) + RETRY_NS_MAX);
        return;
    }
    source->polled_ns = jetstream_state_now_ns(origin->js);
    jetstream_source_wake(source);
}

static void retry_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_source *source = CONTAINER_OF(timer, struct jetstream_source, retry);
    attach(source);
    jetstream_source_wake(source);
}

uint64_t jetstream_copy_count(const struct jetstream_source *source, uint64_t seq)
{
    return source->config->has_consumer ? jetstream_source_consumer_lag(source, seq)
                                        : jetstream_filter_count(source->filter, seq);
}

uint64_t jetstream_copy_lag(const struct jetstream_source *source)
{
    return source->filter && source->next_seq > 0 ? jetstream_copy_count(source, source->next_seq)
                                                  : source->lag;
}

static void detach(struct jetstream_source *source)
{
    source->lag = jetstream_copy_lag(source);
    jetstream_source_consumer_wake(source);
    list_remove(&source->wait.node);
    core_task_cancel(&source->task);
    core_timer_cancel(source->account->js->core, &source->retry);
    if (source->session || (source->feed && source->stream))
        ops_of(source)->stop(source);
    jetstream_filter_free(source->filter);
    source->filter = NULL;
    source->next_seq = 0;
    source->released_seq = source->kept_seq = source->skipped_seq = 0;
}

void jetstream_copy_restart(struct jetstream_source *source)
{
    detach(source);
    attach(source);
}

static void set_origin(struct jetstream_source *source, struct jetstream_stream *origin)
{
    list_remove(&source->copier);
    if (!jetstream_source_is_remote(source))
        list_push_back(origin ? &origin->sources->copiers : &source->account->js->orphans,
                       &source->copier);
    source->origin = origin;
    if (origin && origin->is_placeholder)
        origin->js->spread_ops->review(origin);
    jetstream_source_consumer_wake(source);
    attach(source);
}

static void origin_find(struct jetstream_source *source)
{
    bool is_here = source->origin_account && !jetstream_source_is_remote(source);
    set_origin(source, is_here ? jetstream_stream_find(source->origin_account, source->config->name)
                               : NULL);
}

/* An origin in another region is read like one in another domain, through a consumer. */
static void origin_locate(struct jetstream_source *source, bool is_new)
{
    struct jetstream_account *account = jetstream_source_account_of(source);
    bool is_distant =
        account && source->stream && jetstream_distant_find(account, source->config->name);
    struct jetstream_account *near = is_distant ? NULL : account;
    struct jetstream_account *distant = is_distant ? account : NULL;
    if (!is_new && near == source->origin_account && distant == source->distant_account)
        return;
    if (!is_new)
        detach(source);
    source->origin_account = near;
    source->distant_account = distant;
    source->err = source->err == ERR_NOT_FOUND ? ERR_OK : source->err;
    origin_find(source);
}

void jetstream_copy_accounts_changed(struct jetstream *js)
{
    list_for_each (node, &js->externals)
        origin_locate(LIST_ENTRY(node, struct jetstream_source, external), false);
}

static bool build_transforms(struct jetstream_source *source)
{
    const struct jetstream_source_config *config = source->config;
    source->transforms =
        arena_alloc_array(&source->arena, config->mapping_count, sizeof(*source->transforms));
    for (size_t i = 0; source->transforms && i < config->mapping_count; i++) {
        const struct jetstream_transform *mapping = &config->mappings[i];
        struct slice pattern = mapping->source.size > 0 ? mapping->source : SLICE_LITERAL(">");
        if (mapping->target.size > 0 &&
            subject_transform_make(&source->arena, pattern, mapping->target,
                                   &source->transforms[i]))
            return false;
    }
    return source->transforms != NULL;
}

void jetstream_copy_free(struct jetstream_source *source, bool is_deleted)
{
    struct jetstream_stream *origin = source->origin;
    if (is_deleted && jetstream_source_is_foreign(source))
        jetstream_remote_removed(source);
    detach(source);
    list_remove(&source->node);
    list_remove(&source->copier);
    list_remove(&source->external);
    text_deinit(&source->key);
    arena_deinit(&source->arena);
    free(source);
    if (is_deleted && origin && origin->stage == JETSTREAM_STAGE_OPEN &&
        origin->config->retention == JETSTREAM_RETENTION_INTEREST)
        jetstream_retention_scan_start(origin);
}

/* Completes a source whose account, stream, config and is_mirror are set. */
static struct jetstream_source *source_create(const struct jetstream_source *wanted,
                                              void (*run)(struct core *, struct core_task *))
{
    struct jetstream_source *source = malloc(sizeof(*source));
    if (!source)
        return NULL;
    *source = *wanted;
    source->wait.ready = message_ready;
    list_init(&source->node);
    list_init(&source->wait.node);
    list_init(&source->copier);
    list_init(&source->external);
    text_init(&source->key);
    arena_init(&source->arena, 0);
    core_task_init(&source->task, run);
    core_timer_init(&source->retry, retry_run);
    jetstream_source_config_key(source->config, &source->key);
    if (source->key.failed || !build_transforms(source)) {
        jetstream_copy_free(source, false);
        return NULL;
    }
    if (source->config->external_api.size > 0 || source->account->js->distant)
        list_push_back(&source->account->js->externals, &source->external);
    origin_locate(source, true);
    return source;
}

struct jetstream_source *jetstream_copy_new_feed(struct jetstream_account *account,
                                                 const struct jetstream_source_config *config,
                                                 bool is_mirror,
                                                 void (*run)(struct core *, struct core_task *))
{
    return source_create(
        &(struct jetstream_source){.account = account, .config = config, .is_mirror = is_mirror},
        run);
}

static void source_new(struct jetstream_stream *stream,
                       const struct jetstream_source_config *config)
{
    const struct jetstream_source wanted = {.account = stream->account,
                                            .stream = stream,
                                            .config = config,
                                            .is_mirror = stream->config->mirror_count > 0};
    struct jetstream_source *source = source_create(&wanted, source_run);
    if (source)
        list_push_back(&stream->sources->own, &source->node);
    else
        log_error(core_logger(stream->js->core), "jetstream",
                  "out of memory for a mirror or source stream=%.*s", (int)stream->name.size,
                  (const char *)stream->name.data);
}

static struct jetstream_source *source_find(struct list *sources,
                                            const struct jetstream_source_config *config)
{
    struct jetstream_source *found = NULL;
    struct text key;
    text_init(&key);
    jetstream_source_config_key(config, &key);
    list_for_each (node, sources)
        if (slice_equal(text_slice(&source_at(node)->key), text_slice(&key)))
            found = source_at(node);
    text_deinit(&key);
    return found;
}

static void create_sources(struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    if (config->mirror_count > 0)
        source_new(stream, config->mirror);
    for (size_t i = 0; i < config->source_count; i++)
        source_new(stream, &config->sources[i]);
}

void jetstream_copy_start(struct jetstream_stream *stream)
{
    list_for_each_safe (node, following, &stream->js->orphans) {
        struct jetstream_source *source = jetstream_source_copier_at(node);
        if (source->origin_account == stream->account &&
            slice_equal(source->config->name, stream->name))
            set_origin(source, stream);
    }
    create_sources(stream);
}

/* Keeps an existing source running under the new configuration. */
static void source_reconfigure(struct jetstream_source *source,
                               const struct jetstream_source_config *config)
{
    source->config = config;
    source->is_mirror = source->stream->config->mirror_count > 0;
    arena_reset(&source->arena);
    if (!build_transforms(source))
        detach(source);
    list_remove(&source->node);
    list_push_back(&source->stream->sources->own, &source->node);
}

void jetstream_copy_reconfigured(struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    const struct jetstream_source_config *origins =
        config->mirror_count > 0 ? config->mirror : config->sources;
    size_t count = config->mirror_count + config->source_count;
    struct list before;
    struct list *node;
    list_init(&before);
    list_splice_back(&before, &stream->sources->own);
    for (size_t i = 0; i < count; i++) {
        struct jetstream_source *known = source_find(&before, &origins[i]);
        if (known)
            source_reconfigure(known, &origins[i]);
        else
            source_new(stream, &origins[i]);
    }
    while ((node = list_first(&before)))
        jetstream_copy_free(source_at(node), true);
    jetstream_copy_accounts_changed(stream->js); /* a deliver prefix may have changed */
    jetstream_source_resume(stream);             /* the limits may have been raised */
}

void jetstream_copy_stop(struct jetstream_stream *stream)
{
    struct list *node;
    while ((node = list_first(&stream->sources->own)))
        jetstream_copy_free(source_at(node), stream->is_deleted);
    while ((node = list_first(&stream->sources->copiers))) {
        detach(jetstream_source_copier_at(node));
        set_origin(jetstream_source_copier_at(node), NULL);
    }
}

void jetstream_copy_opened(struct jetstream_stream *stream)
{
    list_for_each (node, &stream->sources->own)
        attach(source_at(node));
    list_for_each (node, &stream->sources->copiers)
        attach(jetstream_source_copier_at(node));
}

void jetstream_copy_notify(struct jetstream_stream *stream)
{
    list_for_each (node, &stream->sources->copiers)
        jetstream_source_wake(jetstream_source_copier_at(node));
    jetstream_source_position_durable(stream);
    list_for_each (node, &stream->sources->own)
        kept_report(source_at(node));
}
