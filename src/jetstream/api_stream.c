// Handles the stream requests: create, update, info, purge and delete.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/binding.h"
#include "broker/stream_config.h"
#include "broker/topic_name.h"
#include "jetstream/admit.h"
#include "jetstream/api.h"
#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/config/request.h"
#include "jetstream/guests.h"
#include "jetstream/index/filter.h"
#include "jetstream/lifecycle/admission.h"
#include "jetstream/lifecycle/adopt.h"
#include "jetstream/lifecycle/info.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/lifecycle/purge.h"
#include "jetstream/listing.h"
#include "jetstream/meta/home.h"
#include "jetstream/retention/limits.h"
#include "jetstream/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/reserved.h"
#include "jetstream/stream/stream.h"
#include "lib/base/units.h"

#define SETTINGS_MAX 8

/* --- the stream's topic ----------------------------------------------------------------------- */

/* State of a pending creation or update of a stream's topic. */
struct change {
    struct jetstream_admit_pending pending;
    struct list waiting; /* later requests to create the same stream */
    struct broker_topic_create create;
    struct broker_settings_alter alter;
    struct broker_setting_pair pairs[SETTINGS_MAX];
    struct broker_setting_change changes[SETTINGS_MAX];
    size_t count;
    struct text topic;
    struct text subjects;
    struct text note;
    char numbers[3][24];
};

static void change_free(struct change *change)
{
    struct list *node;
    while ((node = list_pop_front(&change->waiting)))
        jetstream_stream_request_retry(LIST_ENTRY(node, struct jetstream_request, node));
    list_remove(&change->pending.node);
    jetstream_stream_config_free(change->pending.config);
    text_deinit(&change->topic);
    text_deinit(&change->subjects);
    text_deinit(&change->note);
    free(change);
}

static void set(struct change *change, const char *name, struct slice value)
{
    CHECK(change->count < SETTINGS_MAX);
    change->pairs[change->count] = (struct broker_setting_pair){slice_text(name), value};
    change->changes[change->count++] =
        (struct broker_setting_change){.name = slice_text(name), .value = value};
}

static struct slice number(char *text, int64_t value)
{
    int size = snprintf(text, 24, "%" PRId64, value);
    return slice_make(text, (size_t)size);
}

/* Maps options that have a Kafka equivalent to topic settings. The rest is stored as JSON in the
 * nats.stream setting. */
static bool add_settings(struct change *change)
{
    const struct jetstream_stream_config *config = change->pending.config;
    struct jetstream_stream_config rest = *config;
    int64_t age_ms =
        config->max_age_ns > 0 ? MAX(config->max_age_ns / NS_PER_MS_SIGNED, INT64_C(1)) : -1;
    bool is_hidden = broker_topic_name_is_hidden(text_slice(&change->topic));
    if (!is_hidden && jetstream_reserved_bind(config, &change->subjects))
        rest.subject_count = 0;
    rest.run_as = change->pending.request->run_as;
    jetstream_stream_config_write(&rest, JETSTREAM_METADATA_OWN, &change->note);
    set(change, BROKER_STREAM_CONFIG_NAME, text_slice(&change->note));
    set(change, BROKER_BINDING_NAME, text_slice(&change->subjects));
    set(change, "retention.ms", number(change->numbers[0], age_ms));
    set(change, "retention.bytes",
        number(change->numbers[1], config->max_bytes > 0 ? config->max_bytes : -1));
    set(change, "max.message.bytes",
        number(change->numbers[2],
               change->pending.request->js->options.payload_size_max + JETSTREAM_TOPIC_BATCH_MORE));
    set(change, "message.timestamp.type", SLICE_LITERAL("LogAppendTime"));
    set(change, "segment.bytes", SLICE_LITERAL(JETSTREAM_TOPIC_SEGMENT_BYTES));
    set(change, "leat.durability",
        config->storage == JETSTREAM_STORAGE_MEMORY || config->persist == JETSTREAM_PERSIST_ASYNC
            ? SLICE_LITERAL("async")
            : SLICE_LITERAL("fsync"));
    return !change->subjects.failed && !change->note.failed;
}

/* Takes ownership of the configuration. On error, rejects the request and returns NULL. */
static struct change *change_new(struct jetstream_request *request,
                                 struct jetstream_stream_config *take_config)
{
    struct change *change = calloc(1, sizeof(*change));
    if (!change) {
        jetstream_stream_config_free(take_config);
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return NULL;
    }
    change->pending.request = request;
    change->pending.config = take_config;
    list_init(&change->pending.node);
    list_init(&change->waiting);
    list_push_back(&jetstream_state_main(request->js)->changes, &change->pending.node);
    text_init(&change->topic);
    text_init(&change->subjects);
    text_init(&change->note);
    struct jetstream_api_error api_error;
    if (!jetstream_admit_topic(request->account, take_config->name, &change->topic, &api_error)) {
        change_free(change);
        jetstream_api_refuse(request, &api_error);
        return NULL;
    }
    if (add_settings(change))
        return change;
    change_free(change);
    jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    return NULL;
}

static void change_done(struct change *change, const struct broker_call *call,
                        enum jetstream_error error)
{
    struct jetstream_request *request = change->pending.request;
    struct jetstream *js = request->js;
    struct jetstream_api_error api_error;
    if (!call->err) {
        request->is_done = true;
        request->is_settled = false; /* new limits may have removed more messages */
        change_free(change);
        jetstream_stream_request_retry(request);
        jetstream_drain_release(js);
        return;
    }
    const struct jetstream_stream_config *config = change->pending.config;
    if (call->err == ERR_INVALID && change->subjects.size > 0 &&
        broker_binding_overlaps(js->core, &change->alter.topic_id, config->subjects,
                                config->subject_count))
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_STREAM_SUBJECT_OVERLAP);
    else
        jetstream_api_error_format(&api_error, error, "%s",
                                   call->diag.text[0] ? call->diag.text : err_text(call->err));
    change_free(change);
    jetstream_api_refuse(request, &api_error);
    jetstream_drain_release(js);
}

static void topic_created(struct broker_call *call)
{
    change_done(CONTAINER_OF(call, struct change, create.call), call,
                JETSTREAM_ERROR_STREAM_CREATE);
}

static void topic_altered(struct broker_call *call)
{
    change_done(CONTAINER_OF(call, struct change, alter.call), call, JETSTREAM_ERROR_STREAM_UPDATE);
}

static void topic_create(struct change *change)
{
    change->create = (struct broker_topic_create){
        .call.done = topic_created,
        .name = text_slice(&change->topic),
        .partition_count = 1,
        .replication_factor = -1,
        .settings = change->pairs,
        .setting_count = change->count,
        .is_from_hook = true,
    };
    jetstream_drain_hold(change->pending.request->js);
    broker_topic_create(change->pending.request->js->core, &change->create);
}

static void topic_alter(struct change *change, const struct broker_topic *topic)
{
    change->alter = (struct broker_settings_alter){
        .call.done = topic_altered,
        .topic_id = topic->id,
        .changes = change->changes,
        .change_count = change->count,
        .is_from_hook = true,
    };
    jetstream_drain_hold(change->pending.request->js);
    broker_settings_alter(change->pending.request->js->core, &change->alter);
}

static void adoption_checked(void *arg, const struct jetstream_api_error *api_error)
{
    struct change *change = arg;
    struct jetstream_request *request = change->pending.request;
    struct jetstream *js = request->js;
    const struct broker_topic *topic =
        broker_topic_find_id(js->core, BROKER_SCOPE_LOCAL, &change->alter.topic_id);
    if (!api_error && topic &&
        !jetstream_stream_find(request->account, change->pending.config->name)) {
        topic_alter(change, topic);
    } else {
        change_free(change);
        if (api_error)
            jetstream_api_refuse(request, api_error);
        else if (topic) /* another request adopted the topic in the meantime */
            jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_NAME_EXIST);
        else
            jetstream_stream_request_retry(request);
    }
    jetstream_drain_release(js);
}

static void topic_adopt(struct change *change, const struct broker_topic *topic)
{
    change->alter.topic_id = topic->id;
    jetstream_drain_hold(change->pending.request->js);
    jetstream_adopt_check(&(struct jetstream_adopt_options){.request = change->pending.request,
                                                            .config = change->pending.config,
                                                            .topic = topic,
                                                            .done = adoption_checked,
                                                            .arg = change});
}

/* --- STREAM.CREATE, STREAM.UPDATE ------------------------------------------------------------- */

/* Returns the topic with the stream's name, even if it is not a stream, or NULL. */
static const struct broker_topic *topic_of(const struct jetstream_account *account,
                                           struct slice stream)
{
    struct text name;
    text_init(&name);
    const struct broker_topic *topic =
        jetstream_account_topic(account, stream, &name) && !name.failed
            ? broker_topic_find(account->js->core, BROKER_SCOPE_LOCAL, text_slice(&name))
            : NULL;
    text_deinit(&name);
    return topic;
}

/* Checks the configuration against permissions, account limits, other streams and topics. */
static bool fits(const struct jetstream_request *request,
                 const struct jetstream_stream_config *config,
                 struct jetstream_api_error *api_error)
{
    const struct broker_topic *topic = topic_of(request->account, config->name);
    if (!jetstream_admit_check(request, config, api_error))
        return false;
    if (topic && topic->partition_count > 1) {
        jetstream_api_error_format(
            api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
            "a topic with this name exists and has %u partitions; a stream needs exactly one",
            topic->partition_count);
        return false;
    }
    return true;
}

static void send_created(struct jetstream_request *request, const struct jetstream_stream *stream,
                         bool is_creation)
{
    struct json_writer *w = jetstream_api_begin(request);
    jetstream_info_stream(w, stream, JETSTREAM_INFO_CREATED, NULL);
    json_flag(w, "did_create", is_creation);
    jetstream_api_send(request);
}

/* Whether an earlier request is creating the stream. This request then runs again after it. */
static bool waits_for_creation(struct jetstream_request *request, struct slice name)
{
    list_for_each (node, &jetstream_state_main(request->js)->changes) {
        struct change *change = LIST_ENTRY(node, struct change, pending.node);
        if (change->pending.request->account == request->account &&
            slice_equal(change->pending.config->name, name)) {
            list_push_back(&change->waiting, &request->node);
            return true;
        }
    }
    return false;
}

/* Whether the request has to wait until an origin is back on core 0, or has been rejected. An
 * origin with interest retention must know its new reader before the response. */
static bool waits_for_origin(struct jetstream_request *request,
                             const struct jetstream_stream_config *config)
{
    const struct jetstream *js = request->js;
    const struct jetstream_source_config *origins =
        config->mirror_count > 0 ? config->mirror : config->sources;
    for (size_t i = 0; js->spread && i < config->mirror_count + config->source_count; i++) {
        bool is_external = origins[i].external_api.size > 0;
        struct jetstream_account *account =
            is_external ? jetstream_account_after(js, NULL) : request->account;
        request->needs_origins = true;
        for (; account; account = is_external ? jetstream_account_after(js, account) : NULL) {
            struct jetstream_stream *origin = jetstream_stream_find(account, origins[i].name);
            if (origin && origin->is_placeholder)
                return !jetstream_lifecycle_enter(origin, request);
        }
    }
    return false;
}

void jetstream_api_stream_create(struct jetstream_request *request, struct slice rest)
{
    struct jetstream *js = request->js;
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    struct jetstream_api_error api_error;
    if (request->is_restored && !stream) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_NOT_FOUND);
        return;
    }
    if ((request->is_done || request->is_restored) && stream) {
        if (jetstream_lifecycle_enter(stream, request)) {
            if (!request->is_restored)
                jetstream_advisory_stream(stream, JETSTREAM_ADVISORY_CREATED);
            send_created(request, stream, true);
        }
        return;
    }
    if (!stream && waits_for_creation(request, rest))
        return;
    struct jetstream_stream_config *config =
        jetstream_admit_read(request, request->body, rest, JETSTREAM_STREAM_CREATE, &api_error);
    if (!config) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    if (stream) {
        bool is_equal = jetstream_stream_config_equal(stream->config, config);
        jetstream_stream_config_free(config);
        if (!is_equal)
            jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_NAME_EXIST);
        else if (jetstream_lifecycle_enter(stream, request))
            send_created(request, stream, true);
        return;
    }
    if (!fits(request, config, &api_error)) {
        jetstream_stream_config_free(config);
        jetstream_api_refuse(request, &api_error);
        return;
    }
    if (waits_for_origin(request, config)) {
        jetstream_stream_config_free(config);
        return;
    }
    struct change *change = change_new(request, config);
    const struct broker_topic *topic =
        change ? broker_topic_find(js->core, BROKER_SCOPE_LOCAL, text_slice(&change->topic)) : NULL;
    if (change && topic)
        topic_adopt(change, topic);
    else if (change)
        topic_create(change);
}

void jetstream_api_stream_create_topic(struct jetstream_request *request, struct slice name,
                                       struct slice json)
{
    struct jetstream_api_error api_error;
    struct jetstream_stream_config *config =
        jetstream_admit_read(request, json, name, JETSTREAM_STREAM_RESTORE, &api_error);
    if (!config || !fits(request, config, &api_error)) {
        jetstream_stream_config_free(config);
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct change *change = change_new(request, config);
    if (change)
        topic_create(change);
}

/* Only core 0 changes topics. It also runs all mirrors and sources, so a guest cannot get one. */
static void update_return(struct jetstream_request *request, const struct jetstream_stream *stream,
                          struct jetstream_stream_config *take_config)
{
    bool has_origins = take_config->mirror_count + take_config->source_count > 0;
    jetstream_stream_config_free(take_config);
    request->is_checked = true;
    request->checked_seq = stream->durable_seq;
    if (has_origins)
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_OFFLINE);
    else
        jetstream_guests_return(request);
}

void jetstream_api_stream_update(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    struct jetstream_api_error api_error;
    bool is_away = stream && stream->is_placeholder && request->is_checked && !request->is_done;
    /* Startup repeats only the removals that follow from the newest configuration, so those made
     * under the old one must be durable before it is replaced. */
    if (stream && !is_away &&
        (!jetstream_lifecycle_enter(stream, request) ||
         !jetstream_limits_settle(stream, request, JETSTREAM_ERROR_STREAM_UPDATE)))
        return;
    if (request->is_done && stream) {
        jetstream_advisory_stream(stream, JETSTREAM_ADVISORY_UPDATED);
        send_created(request, stream, false);
        return;
    }
    struct jetstream_stream_config *config =
        jetstream_admit_read(request, request->body, rest, JETSTREAM_STREAM_UPDATE, &api_error);
    if (!config) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    bool is_ok = stream != NULL;
    if (!stream)
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_STREAM_NOT_FOUND);
    if (!is_ok || !jetstream_stream_config_may_change(stream->config, config, &api_error) ||
        !jetstream_admission_suits_consumers(stream, config, &api_error) ||
        (!request->is_lent && !fits(request, config, &api_error))) {
        jetstream_stream_config_free(config);
        jetstream_api_refuse(request, &api_error);
        return;
    }
    if (request->is_lent) {
        update_return(request, stream, config);
        return;
    }
    if (waits_for_origin(request, config)) {
        jetstream_stream_config_free(config);
        return;
    }
    uint64_t seq = is_away ? request->checked_seq : stream->durable_seq;
    if (config->allow_rollup)
        config->rollup_after_seq =
            stream->config->allow_rollup ? stream->config->rollup_after_seq : seq;
    if (config->allow_ttl)
        config->ttl_after_seq = stream->config->allow_ttl ? stream->config->ttl_after_seq : seq;
    struct change *change = change_new(request, config);
    if (change)
        topic_alter(change, stream->topic);
}

/* --- STREAM.INFO ------------------------------------------------------------------------------ */

void jetstream_api_stream_info(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_request_info params;
    struct jetstream_api_error api_error;
    if (!jetstream_request_info(request->body, &request->arena, &params, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    bool lists = params.subjects_filter.size > 0;
    enum err err = lists ? jetstream_listing_find(stream, request, &params) : ERR_OK;
    if (err == ERR_AGAIN) {
        jetstream_stream_request_retry(request);
        return;
    }
    if (err) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    uint64_t total = lists ? request->listing->total : 0;
    if (lists)
        params.subjects = text_slice(&request->listing->text);
    struct json_writer *w = jetstream_api_begin(request);
    jetstream_api_page(w, total, total > 0 ? params.offset : 0,
                       total > 0 ? JETSTREAM_LISTING_MAX : 0);
    jetstream_info_stream(w, stream, JETSTREAM_INFO_REQUESTED, &params);
    if (request->js->role == JETSTREAM_ROLE_HOME)
        jetstream_home_write_alternates(w, stream);
    jetstream_api_send(request);
}

/* --- STREAM.DELETE, STREAM.PURGE -------------------------------------------------------------- */

struct deletion {
    struct broker_topic_delete delete;
    struct jetstream_request *request;
};

static void topic_deleted(struct broker_call *call)
{
    struct deletion *deletion = CONTAINER_OF(call, struct deletion, delete.call);
    struct jetstream_request *request = deletion->request;
    struct jetstream *js = request->js;
    struct jetstream_api_error api_error;
    enum err err = call->err;
    if (err)
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_DELETE, "%s",
                                   call->diag.text[0] ? call->diag.text : err_text(err));
    free(deletion);
    if (err)
        jetstream_api_refuse(request, &api_error);
    else
        jetstream_api_succeed(request);
    jetstream_drain_release(js);
}

void jetstream_api_stream_delete(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    struct deletion *deletion = stream ? calloc(1, sizeof(*deletion)) : NULL;
    if (!deletion) {
        jetstream_api_refuse_with(request, stream ? JETSTREAM_ERROR_INSUFFICIENT_RESOURCES
                                                  : JETSTREAM_ERROR_STREAM_NOT_FOUND);
        return;
    }
    jetstream_advisory_stream(stream, JETSTREAM_ADVISORY_DELETED);
    deletion->request = request;
    deletion->delete =
        (struct broker_topic_delete){.call.done = topic_deleted, .id = stream->topic->id};
    jetstream_drain_hold(request->js);
    broker_topic_delete(request->js->core, &deletion->delete);
}

static void purge_durable(void *arg, enum err err)
{
    struct jetstream_request *request = arg;
    struct jetstream_api_error api_error;
    if (err) {
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_PURGE_FAILED, "%s",
                                   err_text(err));
        jetstream_api_refuse(request, &api_error);
        return;
    }
    jetstream_api_send(request);
}

void jetstream_api_stream_purge(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_request_purge params;
    struct jetstream_api_error api_error;
    uint64_t count = 0;
    if (!jetstream_request_purge(request->body, &request->arena, &params, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    if (stream->config->sealed) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_SEALED);
        return;
    }
    if (stream->config->deny_purge) {
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_PURGE_FAILED,
                                   "stream purge not permitted");
        jetstream_api_refuse(request, &api_error);
        return;
    }
    /* The first step never waits, so that short purges keep their order and their speed. */
    if (request->purge && jetstream_checkpoint_delays_purge(stream)) {
        list_push_back(&stream->waiting, &request->node);
        return;
    }
    enum err err = jetstream_purge(stream, request, &params, &count);
    if (err == ERR_AGAIN) {
        jetstream_stream_request_retry(request);
        return;
    }
    if (err) {
        purge_durable(request, err);
        return;
    }
    struct json_writer *w = jetstream_api_begin(request);
    json_bool(w, "success", true);
    json_uint(w, "purged", count);
    jetstream_limits_flush(stream, purge_durable, request);
}
