// Runs mirrors and sources: wakes when an origin stream grows, and copies its durable messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/inlet.h"

#include <stdlib.h>

#include "base/subject.h"
#include "broker/mandate.h"
#include "jetstream/account.h"
#include "jetstream/bookmark.h"
#include "jetstream/filter.h"
#include "jetstream/haul.h"
#include "jetstream/limits.h"
#include "jetstream/maker.h"
#include "jetstream/outlet.h"
#include "jetstream/publish.h"
#include "jetstream/release.h"
#include "jetstream/stream.h"
#include "jetstream/time.h"

#define LOOK_EVERY          32                  /* messages between clock checks */
#define RETRY_NS            UINT64_C(125000000) /* after the first error */
#define RETRY_DOUBLINGS_MAX 3U

static struct jetstream_inlet *inlet_at(struct list *node)
{
    return LIST_ENTRY(node, struct jetstream_inlet, node);
}

static struct jetstream_inlet *follower_at(const struct list *node)
{
    return LIST_ENTRY((struct list *)(uintptr_t)node, struct jetstream_inlet, following);
}

/* --- retention in the origin stream ----------------------------------------------------------- */

/* Returns the last origin sequence that the destination has stored durably. */
static uint64_t kept_seq(const struct jetstream_inlet *inlet)
{
    if (inlet->stream->stage != JETSTREAM_STAGE_OPEN)
        return 0;
    if (jetstream_inlet_is_mirror(inlet))
        return inlet->stream->durable_seq;
    return inlet->bookmark ? inlet->bookmark->kept_seq : 0;
}

static bool wants(const struct jetstream_inlet *inlet, struct slice subject)
{
    const struct jetstream_origin *config = inlet->config;
    if (config->filter.size > 0)
        return subject_matches(subject, config->filter);
    for (size_t i = 0; i < config->mapping_count; i++)
        if (config->mappings[i].source.size == 0 ||
            subject_matches(subject, config->mappings[i].source))
            return true;
    return config->mapping_count == 0;
}

bool jetstream_inlet_wants(const struct jetstream_stream *stream, struct slice subject)
{
    for (const struct list *node = stream->followers.next; node != &stream->followers;
         node = node->next)
        if (wants(follower_at(node), subject))
            return true;
    return false;
}

bool jetstream_inlet_needs(const struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    for (const struct list *node = stream->followers.next; node != &stream->followers;
         node = node->next)
        if (seq > kept_seq(follower_at(node)) &&
            jetstream_index_get(stream->index, seq, &message) &&
            wants(follower_at(node), message.subject))
            return true;
    return false;
}

/* Removes durably copied messages from an interest or work-queue origin, unless they are still
 * needed there. */
static void release(struct jetstream_inlet *inlet)
{
    struct jetstream_stream *origin = inlet->origin;
    uint64_t last = kept_seq(inlet);
    if (!inlet->filter || origin->config->retention == JETSTREAM_RETENTION_LIMITS)
        return;
    uint64_t seq = jetstream_filter_next(inlet->filter, inlet->released_seq + 1);
    for (; seq > 0 && seq <= last; seq = jetstream_filter_next(inlet->filter, seq + 1))
        if (!jetstream_outlet_is_needed(origin, seq))
            (void)jetstream_limits_remove(origin, seq);
    inlet->released_seq = MAX(last, inlet->released_seq);
}

/* --- copying ---------------------------------------------------------------------------------- */

static void wake(struct jetstream_inlet *inlet)
{
    /* If a read is pending, its completion wakes the source. */
    if (inlet->filter && list_empty(&inlet->wait.node) && !core_timer_is_set(&inlet->retry))
        core_task_post(inlet->stream->js->core, &inlet->task);
}

/* Returns the origin sequence to start from when nothing has been copied yet. */
static uint64_t first_seq(const struct jetstream_inlet *inlet)
{
    const struct jetstream_origin *config = inlet->config;
    struct jetstream_index_state state;
    jetstream_index_state(inlet->origin->index, &state);
    uint64_t seq = config->start_seq;
    if (seq == 0 && config->has_start) {
        seq = jetstream_index_at_time(inlet->origin->index,
                                      jetstream_time_start_ms(config->start_ns));
        seq = seq > 0 ? seq : state.last_seq + 1;
    }
    return MAX(seq, state.first_seq);
}

static enum err begin_mirror(struct jetstream_inlet *inlet)
{
    inlet->next_seq = inlet->stream->next_seq;
    if (inlet->next_seq > 1)
        return ERR_OK;
    uint64_t first = first_seq(inlet);
    enum err err = first > 1 ? jetstream_haul_skip_to(inlet->stream, first) : ERR_OK;
    inlet->next_seq = err ? 0 : first;
    return err;
}

/* Whether the stored position belongs to an earlier stream of the same name. A stream restored from
 * a backup has messages older than its creation, and counts as the same stream. */
static bool is_new(const struct jetstream_stream *origin, const char *before, const char *now)
{
    struct jetstream_index_state state;
    jetstream_index_state(origin->index, &state);
    return before[0] && memcmp(before, now, JETSTREAM_IDENTITY_SIZE) != 0 &&
           (state.messages == 0 || state.first_ms >= origin->created_ns / JETSTREAM_NS_PER_MS);
}

static enum err begin(struct jetstream_inlet *inlet)
{
    char identity[JETSTREAM_IDENTITY_SIZE];
    if (jetstream_inlet_is_mirror(inlet))
        return begin_mirror(inlet);
    struct jetstream_bookmark *bookmark =
        jetstream_bookmark_get(inlet->stream, text_slice(&inlet->key));
    if (!bookmark)
        return ERR_NO_MEMORY;
    inlet->bookmark = bookmark;
    jetstream_bookmark_identify(inlet->origin, identity);
    if (is_new(inlet->origin, bookmark->identity, identity)) {
        log_info(
            core_logger(inlet->stream->js->core), "jetstream",
            "the source stream was recreated; copying it from the start source=%.*s stream=%.*s",
            (int)inlet->origin->name.size, (const char *)inlet->origin->name.data,
            (int)inlet->stream->name.size, (const char *)inlet->stream->name.data);
        bookmark->seq = 0;
        bookmark->copy_count = 0;
    }
    memcpy(bookmark->identity, identity, sizeof(identity));
    if (bookmark->seq == 0)
        bookmark->seq = bookmark->kept_seq = first_seq(inlet) - 1;
    inlet->next_seq = bookmark->seq + 1;
    return ERR_OK;
}

static bool has_room(const struct jetstream_stream *stream)
{
    return stream->stage != JETSTREAM_STAGE_STALE &&
           stream->out_size <= JETSTREAM_PUBLISH_FULL_SIZE &&
           broker_keeper_is_ready(broker_partition_at(stream->topic, 0)) && !stream->js->drained;
}

static enum err send_haul(struct jetstream_inlet *inlet, struct jetstream_haul **haul)
{
    enum err err = *haul ? jetstream_haul_send(*haul) : ERR_OK;
    *haul = NULL;
    if (err)
        inlet->next_seq = 0; /* recomputed from the log by the next run */
    return err;
}

/* Checks the message against the destination's limits. Returns ERR_AGAIN if other messages must be
 * removed first. */
static enum err admit(struct jetstream_inlet *inlet, const struct jetstream_found *found)
{
    struct jetstream_stream *stream = inlet->stream;
    const struct jetstream_stream_config *config = stream->config;
    const struct jetstream_parts *parts = &found->parts;
    size_t size = parts->header.size + parts->payload.size;
    if (config->max_msg_size > 0 && size > (uint64_t)config->max_msg_size)
        return ERR_TOO_LARGE;
    if (!budget_admits(stream->js->budget))
        return ERR_NO_MEMORY;
    if (!jetstream_account_has_room(stream, size))
        return ERR_DISK_FULL;
    uint32_t share =
        jetstream_stream_size(stream, parts->subject.size, parts->header.size, parts->payload.size);
    bool is_full = config->sealed || jetstream_limits_refuse(stream, parts->subject, share, false,
                                                             &(struct jetstream_staged){0}) != NULL;
    inlet->is_blocked |= is_full;
    return is_full ? ERR_AGAIN : ERR_OK;
}

/* Returns ERR_AGAIN if nothing more can be copied now. */
static enum err copy_one(struct jetstream_inlet *inlet, struct jetstream_haul **haul)
{
    struct jetstream_found found;
    /* With discard: new, each message must be appended before the next one is checked. */
    enum err err =
        inlet->stream->config->discard == JETSTREAM_DISCARD_NEW ? send_haul(inlet, haul) : ERR_OK;
    if (err)
        return err;
    if (!has_room(inlet->stream)) {
        inlet->is_blocked = true;
        return ERR_AGAIN;
    }
    uint64_t seq = jetstream_filter_next(inlet->filter, inlet->next_seq);
    if (seq == 0 || seq > inlet->origin->durable_seq)
        return ERR_AGAIN;
    err = jetstream_read_get(inlet->origin, seq, true, &inlet->wait, &found);
    if (!err)
        err = admit(inlet, &found);
    bool is_first = !*haul;
    if (!err && is_first && !(*haul = jetstream_haul_new(inlet)))
        err = ERR_NO_MEMORY;
    if (!err)
        err = jetstream_haul_add(*haul, seq, &found);
    if (err == ERR_TOO_LARGE && !is_first)
        return send_haul(inlet, haul); /* the message is read again afterwards */
    if (err && err != ERR_NOT_FOUND)   /* a deleted or damaged message is skipped */
        return err;
    inlet->next_seq = seq + 1;
    return ERR_OK;
}

/* The stream's creator must still be allowed to read the origin and to write to the stream. */
static bool may_copy(const struct jetstream_inlet *inlet)
{
    struct jetstream_stream *stream = inlet->stream;
    struct slice mandate = stream->config->mandate;
    struct slice origin = inlet->origin->topic->name;
    if (jetstream_maker_reads(stream, mandate, origin, &stream->maker) &&
        (mandate.size == 0 || broker_mandate_writes(stream->js->core, mandate,
                                                    stream->account->name, stream->topic->name)))
        return true;
    struct slice maker = jetstream_maker_name(mandate);
    if (inlet->err != ERR_ACCESS)
        log_warn(core_logger(stream->js->core), "jetstream",
                 "copying has stopped: the stream's creator may not read the origin or write to "
                 "the stream stream=%.*s origin=%.*s maker=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data, (int)origin.size,
                 (const char *)origin.data, (int)maker.size, (const char *)maker.data);
    return false;
}

/* The delay grows with each consecutive error. Only the first error is logged. */
static void retry_later(struct jetstream_inlet *inlet, enum err err)
{
    const struct jetstream_stream *stream = inlet->stream;
    struct core *core = stream->js->core;
    if (inlet->failures == 0 && err != ERR_ACCESS)
        log_warn(core_logger(core), "jetstream",
                 "cannot copy messages from an origin stream, will retry stream=%.*s origin=%.*s "
                 "error=%s",
                 (int)stream->name.size, (const char *)stream->name.data,
                 (int)inlet->config->name.size, (const char *)inlet->config->name.data,
                 err_text(err));
    uint64_t pause_ns = RETRY_NS << MIN(inlet->failures, RETRY_DOUBLINGS_MAX);
    inlet->failures++;
    core_task_cancel(&inlet->task);
    core_timer_set(core, &inlet->retry, core_now_ns(core) + pause_ns);
}

static void inlet_run(struct core *core, struct core_task *task)
{
    struct jetstream_inlet *inlet = CONTAINER_OF(task, struct jetstream_inlet, task);
    struct jetstream_haul *haul = NULL;
    list_remove(&inlet->wait.node);
    inlet->is_blocked = !has_room(inlet->stream);
    if (!inlet->filter || inlet->is_blocked)
        return;
    release(inlet);
    enum err err = may_copy(inlet) ? ERR_OK : ERR_ACCESS;
    if (!err && inlet->next_seq == 0)
        err = begin(inlet);
    for (unsigned i = 1; !err; i++) {
        err = copy_one(inlet, &haul);
        if (!err && i % LOOK_EVERY == 0 && core_time_is_up(core)) {
            core_task_post(core, task);
            break;
        }
    }
    enum err sent = send_haul(inlet, &haul);
    if (!err || err == ERR_AGAIN)
        err = sent;
    inlet->err = err == ERR_BUSY ? ERR_OK : err;
    if (err == ERR_BUSY || err == ERR_TOO_LARGE)
        inlet->is_blocked = true; /* until the log or the configuration changes */
    else if (err)
        retry_later(inlet, err);
    else if (list_empty(&inlet->wait.node)) /* otherwise a read is still pending */
        inlet->failures = 0;
    jetstream_account_count(inlet->stream);
    inlet->heard_ns = jetstream_state_now_ns(inlet->stream->js);
}

static void retry_run(struct core *core, struct core_timer *timer)
{
    wake(CONTAINER_OF(timer, struct jetstream_inlet, retry));
}

static void message_ready(struct jetstream_wait *wait)
{
    struct jetstream_inlet *inlet = CONTAINER_OF(wait, struct jetstream_inlet, wait);
    core_task_post(inlet->stream->js->core, &inlet->task);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

/* Starts copying if both streams are open. */
static void join(struct jetstream_inlet *inlet)
{
    const struct jetstream_origin *config = inlet->config;
    struct jetstream_stream *origin = inlet->origin;
    struct slice filters[1] = {config->filter};
    size_t count = config->filter.size > 0;
    if (!origin || inlet->filter || origin->stage != JETSTREAM_STAGE_OPEN ||
        inlet->stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    struct slice *patterns = filters;
    if (config->mapping_count > 0) {
        patterns = arena_alloc_array(&inlet->arena, config->mapping_count, sizeof(*patterns));
        count = patterns ? config->mapping_count : 0;
    }
    for (size_t i = 0; i < config->mapping_count && i < count; i++)
        patterns[i] =
            config->mappings[i].source.size > 0 ? config->mappings[i].source : SLICE_LITERAL(">");
    inlet->filter = patterns ? jetstream_filter_new(origin->index, patterns, count) : NULL;
    if (!inlet->filter) {
        log_error(core_logger(origin->js->core), "jetstream",
                  "out of memory for copying a stream from=%.*s to=%.*s", (int)origin->name.size,
                  (const char *)origin->name.data, (int)inlet->stream->name.size,
                  (const char *)inlet->stream->name.data);
        return;
    }
    inlet->heard_ns = jetstream_state_now_ns(inlet->stream->js);
    wake(inlet);
}

uint64_t jetstream_inlet_lag(const struct jetstream_inlet *inlet)
{
    return inlet->filter && inlet->next_seq > 0
               ? jetstream_filter_count(inlet->filter, inlet->next_seq)
               : inlet->lag;
}

static void part(struct jetstream_inlet *inlet)
{
    inlet->lag = jetstream_inlet_lag(inlet);
    list_remove(&inlet->wait.node);
    core_task_cancel(&inlet->task);
    core_timer_cancel(inlet->stream->js->core, &inlet->retry);
    jetstream_filter_free(inlet->filter);
    inlet->filter = NULL;
    inlet->next_seq = 0;
    inlet->released_seq = 0;
}

static void set_origin(struct jetstream_inlet *inlet, struct jetstream_stream *origin)
{
    list_remove(&inlet->following);
    list_push_back(origin ? &origin->followers : &inlet->stream->js->orphans, &inlet->following);
    inlet->origin = origin;
    join(inlet);
}

static bool make_transforms(struct jetstream_inlet *inlet)
{
    const struct jetstream_origin *config = inlet->config;
    inlet->transforms =
        arena_alloc_array(&inlet->arena, config->mapping_count, sizeof(*inlet->transforms));
    for (size_t i = 0; inlet->transforms && i < config->mapping_count; i++) {
        const struct jetstream_mapping *mapping = &config->mappings[i];
        struct slice pattern = mapping->source.size > 0 ? mapping->source : SLICE_LITERAL(">");
        if (mapping->target.size > 0 &&
            subject_transform_make(&inlet->arena, pattern, mapping->target, &inlet->transforms[i]))
            return false;
    }
    return inlet->transforms != NULL;
}

static void inlet_free(struct jetstream_inlet *inlet)
{
    part(inlet);
    list_remove(&inlet->node);
    list_remove(&inlet->following);
    text_deinit(&inlet->key);
    arena_deinit(&inlet->arena);
    free(inlet);
}

static void inlet_new(struct jetstream_stream *stream, const struct jetstream_origin *config)
{
    struct jetstream_inlet *inlet = calloc(1, sizeof(*inlet));
    if (inlet) {
        inlet->stream = stream;
        inlet->config = config;
        inlet->wait.ready = message_ready;
        list_init(&inlet->wait.node);
        list_init(&inlet->following);
        text_init(&inlet->key);
        arena_init(&inlet->arena, 0);
        core_task_init(&inlet->task, inlet_run);
        core_timer_init(&inlet->retry, retry_run);
        list_push_back(&stream->inlets, &inlet->node);
        jetstream_origin_key(config, &inlet->key);
        if (!inlet->key.failed && make_transforms(inlet)) {
            set_origin(inlet, jetstream_stream_find(stream->account, config->name));
            return;
        }
        inlet_free(inlet);
    }
    log_error(core_logger(stream->js->core), "jetstream",
              "out of memory for a mirror or source stream=%.*s", (int)stream->name.size,
              (const char *)stream->name.data);
}

static struct jetstream_inlet *inlet_find(struct list *inlets,
                                          const struct jetstream_origin *config)
{
    struct jetstream_inlet *found = NULL;
    struct text key;
    text_init(&key);
    jetstream_origin_key(config, &key);
    list_for_each (node, inlets)
        if (slice_equal(text_slice(&inlet_at(node)->key), text_slice(&key)))
            found = inlet_at(node);
    text_deinit(&key);
    return found;
}

static void make_inlets(struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    if (config->mirror_count > 0)
        inlet_new(stream, config->mirror);
    for (size_t i = 0; i < config->source_count; i++)
        inlet_new(stream, &config->sources[i]);
}

/* Frees the source, and lets the origin remove the messages that only this source needed. */
static void inlet_delete(struct jetstream_inlet *inlet)
{
    struct jetstream_stream *origin = inlet->origin;
    inlet_free(inlet);
    if (origin && origin->stage == JETSTREAM_STAGE_OPEN &&
        origin->config->retention == JETSTREAM_RETENTION_INTEREST)
        jetstream_release_start(origin);
}

void jetstream_inlet_start(struct jetstream_stream *stream)
{
    list_for_each_safe (node, following, &stream->js->orphans) {
        struct jetstream_inlet *inlet = follower_at(node);
        if (inlet->stream->account == stream->account &&
            slice_equal(inlet->config->name, stream->name))
            set_origin(inlet, stream);
    }
    make_inlets(stream);
}

/* Keeps an existing source running under the new configuration. */
static void inlet_adopt(struct jetstream_inlet *inlet, const struct jetstream_origin *config)
{
    inlet->config = config;
    arena_reset(&inlet->arena);
    if (!make_transforms(inlet))
        part(inlet);
    list_remove(&inlet->node);
    list_push_back(&inlet->stream->inlets, &inlet->node);
}

void jetstream_inlet_reconfigured(struct jetstream_stream *stream)
{
    const struct jetstream_stream_config *config = stream->config;
    const struct jetstream_origin *origins =
        config->mirror_count > 0 ? config->mirror : config->sources;
    size_t count = config->mirror_count + config->source_count;
    struct list before;
    struct list *node;
    list_init(&before);
    list_splice_back(&before, &stream->inlets);
    for (size_t i = 0; i < count; i++) {
        struct jetstream_inlet *known = inlet_find(&before, &origins[i]);
        if (known)
            inlet_adopt(known, &origins[i]);
        else
            inlet_new(stream, &origins[i]);
    }
    while ((node = list_first(&before)))
        inlet_delete(inlet_at(node));
    jetstream_inlet_resume(stream); /* the limits may have been raised */
}

void jetstream_inlet_stop(struct jetstream_stream *stream)
{
    struct list *node;
    while ((node = list_first(&stream->inlets))) {
        if (stream->is_deleted)
            inlet_delete(inlet_at(node));
        else
            inlet_free(inlet_at(node));
    }
    while ((node = list_first(&stream->followers))) {
        part(follower_at(node));
        set_origin(follower_at(node), NULL);
    }
}

void jetstream_inlet_opened(struct jetstream_stream *stream)
{
    list_for_each (node, &stream->inlets)
        join(inlet_at(node));
    list_for_each (node, &stream->followers)
        join(follower_at(node));
}

void jetstream_inlet_news(struct jetstream_stream *stream)
{
    list_for_each (node, &stream->followers)
        wake(follower_at(node));
    jetstream_bookmark_durable(stream);
    list_for_each (node, &stream->inlets)
        release(inlet_at(node));
}

void jetstream_inlet_resume(struct jetstream_stream *stream)
{
    list_for_each (node, &stream->inlets)
        if (inlet_at(node)->is_blocked)
            wake(inlet_at(node));
}
