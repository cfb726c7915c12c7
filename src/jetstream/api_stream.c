// Handles the stream requests: create, update, list, purge and delete.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/subject.h"
#include "broker/binding.h"
#include "broker/note.h"
#include "broker/topic_name.h"
#include "jetstream/account.h"
#include "jetstream/adopt.h"
#include "jetstream/advisory.h"
#include "jetstream/api.h"
#include "jetstream/drain.h"
#include "jetstream/filter.h"
#include "jetstream/info.h"
#include "jetstream/json.h"
#include "jetstream/limits.h"
#include "jetstream/listing.h"
#include "jetstream/maker.h"
#include "jetstream/overlap.h"
#include "jetstream/purge.h"
#include "jetstream/request.h"
#include "jetstream/reserved.h"
#include "jetstream/stream.h"

#define NAMES_MAX     1024
#define LIST_MAX      256
#define SEGMENT_BYTES "67108864"
#define BATCH_MORE    (1 << 20) /* max.message.bytes is the maximum payload plus this */
#define SETTINGS_MAX  8

/* --- the stream's topic ----------------------------------------------------------------------- */

/* State of a pending creation or update of a stream's topic. */
struct making {
    struct jetstream_request *request;
    struct jetstream_stream_config *config;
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

static void making_free(struct making *making)
{
    jetstream_stream_config_free(making->config);
    text_deinit(&making->topic);
    text_deinit(&making->subjects);
    text_deinit(&making->note);
    free(making);
}

static void set(struct making *making, const char *name, struct slice value)
{
    CHECK(making->count < SETTINGS_MAX);
    making->pairs[making->count] = (struct broker_setting_pair){slice_text(name), value};
    making->changes[making->count++] =
        (struct broker_setting_change){.name = slice_text(name), .value = value};
}

static struct slice number(char *text, int64_t value)
{
    int size = snprintf(text, 24, "%" PRId64, value);
    return slice_make(text, (size_t)size);
}

/* Maps options that have a Kafka equivalent to topic settings. The rest is stored as JSON in the
 * nats.stream setting. */
static bool add_settings(struct making *making)
{
    const struct jetstream_stream_config *config = making->config;
    struct jetstream_stream_config rest = *config;
    int64_t age_ms =
        config->max_age_ns > 0 ? MAX(config->max_age_ns / JETSTREAM_NS_PER_MS, INT64_C(1)) : -1;
    bool is_hidden = broker_topic_name_is_hidden(text_slice(&making->topic));
    if (!is_hidden && jetstream_reserved_bind(config, &making->subjects))
        rest.subject_count = 0;
    rest.mandate = making->request->mandate;
    jetstream_stream_config_write(&rest, JETSTREAM_METADATA_OWN, &making->note);
    set(making, BROKER_NOTE_NAME, text_slice(&making->note));
    set(making, BROKER_BINDING_NAME, text_slice(&making->subjects));
    set(making, "retention.ms", number(making->numbers[0], age_ms));
    set(making, "retention.bytes",
        number(making->numbers[1], config->max_bytes > 0 ? config->max_bytes : -1));
    set(making, "max.message.bytes",
        number(making->numbers[2], making->request->js->options.payload_size_max + BATCH_MORE));
    set(making, "message.timestamp.type", SLICE_LITERAL("LogAppendTime"));
    set(making, "segment.bytes", SLICE_LITERAL(SEGMENT_BYTES));
    set(making, "leat.durability",
        config->storage == JETSTREAM_STORAGE_MEMORY || config->persist == JETSTREAM_PERSIST_ASYNC
            ? SLICE_LITERAL("async")
            : SLICE_LITERAL("fsync"));
    return !making->subjects.failed && !making->note.failed;
}

/* Takes ownership of the configuration. On error, rejects the request and returns NULL. */
static struct making *making_new(struct jetstream_request *request,
                                 struct jetstream_stream_config *take_config)
{
    struct making *making = calloc(1, sizeof(*making));
    if (!making) {
        jetstream_stream_config_free(take_config);
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return NULL;
    }
    making->request = request;
    making->config = take_config;
    text_init(&making->topic);
    text_init(&making->subjects);
    text_init(&making->note);
    if (!jetstream_account_topic(request->account, take_config->name, &making->topic)) {
        making_free(making);
        struct jetstream_fault fault;
        jetstream_fault_format(&fault, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                               "stream name is too long for this account");
        jetstream_api_refuse(request, &fault);
        return NULL;
    }
    if (add_settings(making))
        return making;
    making_free(making);
    jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    return NULL;
}

static void making_done(struct making *making, const struct broker_call *call,
                        enum jetstream_error error)
{
    struct jetstream_request *request = making->request;
    struct jetstream *js = request->js;
    struct jetstream_fault fault;
    if (!call->err) {
        request->is_done = true;
        request->is_settled = false; /* new limits may have removed more messages */
        making_free(making);
        jetstream_stream_request_retry(request);
        jetstream_drain_release(js);
        return;
    }
    if (strstr(call->diag.text, "overlap"))
        jetstream_fault_set(&fault, JETSTREAM_ERROR_STREAM_SUBJECT_OVERLAP);
    else
        jetstream_fault_format(&fault, error, "%s",
                               call->diag.text[0] ? call->diag.text : err_text(call->err));
    making_free(making);
    jetstream_api_refuse(request, &fault);
    jetstream_drain_release(js);
}

static void topic_created(struct broker_call *call)
{
    making_done(CONTAINER_OF(call, struct making, create.call), call,
                JETSTREAM_ERROR_STREAM_CREATE);
}

static void topic_altered(struct broker_call *call)
{
    making_done(CONTAINER_OF(call, struct making, alter.call), call, JETSTREAM_ERROR_STREAM_UPDATE);
}

static void topic_create(struct making *making)
{
    making->create = (struct broker_topic_create){
        .call.done = topic_created,
        .name = text_slice(&making->topic),
        .partition_count = 1,
        .replication_factor = -1,
        .settings = making->pairs,
        .setting_count = making->count,
        .is_kept = true,
    };
    jetstream_drain_hold(making->request->js);
    broker_topic_create(making->request->js->core, &making->create);
}

static void topic_alter(struct making *making, const struct broker_topic *topic)
{
    making->alter = (struct broker_settings_alter){
        .call.done = topic_altered,
        .topic_id = topic->id,
        .changes = making->changes,
        .change_count = making->count,
        .is_kept = true,
    };
    jetstream_drain_hold(making->request->js);
    broker_settings_alter(making->request->js->core, &making->alter);
}

static void adoption_checked(void *arg, const struct jetstream_fault *fault)
{
    struct making *making = arg;
    struct jetstream_request *request = making->request;
    struct jetstream *js = request->js;
    const struct broker_topic *topic = broker_topic_find_id(js->core, &making->alter.topic_id);
    if (!fault && topic && !jetstream_stream_find(request->account, making->config->name)) {
        topic_alter(making, topic);
    } else {
        making_free(making);
        if (fault)
            jetstream_api_refuse(request, fault);
        else if (topic) /* another request adopted the topic in the meantime */
            jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_NAME_EXIST);
        else
            jetstream_stream_request_retry(request);
    }
    jetstream_drain_release(js);
}

static void topic_adopt(struct making *making, const struct broker_topic *topic)
{
    making->alter.topic_id = topic->id;
    jetstream_drain_hold(making->request->js);
    jetstream_adopt_check(&(struct jetstream_adopt_options){.request = making->request,
                                                            .config = making->config,
                                                            .topic = topic,
                                                            .done = adoption_checked,
                                                            .arg = making});
}

/* --- STREAM.CREATE, STREAM.UPDATE ------------------------------------------------------------- */

/* Whether the existing consumers satisfy the stream's changed consumer limits. */
static bool suits_consumers(const struct jetstream_stream *stream,
                            const struct jetstream_stream_config *config,
                            struct jetstream_fault *fault)
{
    const struct jetstream_stream_config *before = stream->config;
    int64_t inactive_ns = config->consumer_inactive_ns;
    int64_t ack_pending = config->consumer_max_ack_pending;
    const struct jetstream_outlet *outlet = jetstream_outlet_after(stream, SLICE_NULL);
    struct text names;
    if ((inactive_ns <= 0 || inactive_ns == before->consumer_inactive_ns) &&
        (ack_pending <= 0 || ack_pending == before->consumer_max_ack_pending))
        return true;
    text_init(&names);
    for (; outlet; outlet = jetstream_outlet_after(stream, outlet->name)) {
        const struct jetstream_consumer_config *consumer =
            jetstream_consumer_config_of(outlet->consumer);
        if ((inactive_ns <= 0 || consumer->inactive_ns <= inactive_ns) &&
            (ack_pending <= 0 || consumer->max_ack_pending <= ack_pending))
            continue;
        text_add_text(&names, names.size > 0 ? ", " : "");
        text_add(&names, outlet->name);
    }
    bool is_fine = names.size == 0 && !names.failed;
    if (!is_fine)
        jetstream_fault_format(fault, JETSTREAM_ERROR_STREAM_UPDATE,
                               "change to limits violates consumers: %.*s",
                               (int)MIN(names.size, (size_t)200), (const char *)names.data);
    text_deinit(&names);
    return is_fine;
}

/* Whether the subjects overlap those of another stream of the account or, in $G, of a topic. */
static bool is_taken(const struct jetstream_account *account,
                     const struct jetstream_stream_config *config)
{
    struct core *core = account->js->core;
    const struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    for (; stream; stream = jetstream_stream_after(account, stream->name))
        if (!slice_equal(stream->name, config->name) &&
            jetstream_overlap_between(config->subjects, config->subject_count,
                                      stream->config->subjects, stream->config->subject_count))
            return true;
    const struct broker_topic *topic =
        account == account->js->global ? broker_topic_after(core, SLICE_NULL) : NULL;
    for (; topic; topic = broker_topic_after(core, topic->name))
        if (topic->binding && !slice_equal(topic->name, config->name) &&
            jetstream_overlap_between(config->subjects, config->subject_count,
                                      topic->binding->filters, topic->binding->count))
            return true;
    return false;
}

/* Returns the topic with the stream's name, even if it is not a stream, or NULL. */
static const struct broker_topic *topic_of(const struct jetstream_account *account,
                                           struct slice stream)
{
    struct text name;
    text_init(&name);
    const struct broker_topic *topic =
        jetstream_account_topic(account, stream, &name) && !name.failed
            ? broker_topic_find(account->js->core, text_slice(&name))
            : NULL;
    text_deinit(&name);
    return topic;
}

/* Checks the configuration against permissions, account limits, other streams and topics. */
static bool fits(const struct jetstream_request *request,
                 const struct jetstream_stream_config *config, struct jetstream_fault *fault)
{
    const struct jetstream_account *account = request->account;
    const struct broker_topic *topic = topic_of(account, config->name);
    bool is_new = !jetstream_stream_find(account, config->name);
    int64_t max = account->limits.streams_max;
    if (!jetstream_reserved_check(request, config, fault) ||
        !jetstream_reserved_fits(account, config, fault))
        return false;
    if (!jetstream_maker_copies(request, config)) {
        jetstream_fault_format(fault, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                               "a mirror or a source requires the ACL operation WRITE on the "
                               "stream that receives the messages");
        return false;
    }
    if (is_taken(account, config)) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_STREAM_SUBJECT_OVERLAP);
        return false;
    }
    if (is_new && max >= 0 && account->streams.count >= (size_t)max) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_MAXIMUM_STREAMS_LIMIT);
        return false;
    }
    if (topic && topic->partition_count > 1) {
        jetstream_fault_format(
            fault, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
            "a topic with this name exists and has %u partitions; a stream needs exactly one",
            topic->partition_count);
        return false;
    }
    return true;
}

static void answer_made(struct jetstream_request *request, const struct jetstream_stream *stream,
                        bool is_creation)
{
    jetstream_api_begin(request);
    text_add_text(&request->out, ",");
    jetstream_info_stream(stream, JETSTREAM_INFO_CREATED, NULL, &request->out);
    text_add_text(&request->out, is_creation ? ",\"did_create\":true}" : "}");
    jetstream_api_send(request);
}

static struct jetstream_stream_limits limits_of(const struct jetstream_account *account)
{
    return (struct jetstream_stream_limits){
        .duplicate_window_ns =
            account->js->options.limits.duplicate_window_ms_max * JETSTREAM_NS_PER_MS,
        .bytes_max = {[JETSTREAM_STORAGE_FILE] = account->limits.storage_stream_max,
                      [JETSTREAM_STORAGE_MEMORY] = account->limits.memory_stream_max},
        .needs_bytes_max = account->limits.needs_stream_max,
    };
}

static struct jetstream_stream_config *read_config(struct jetstream_request *request,
                                                   struct slice name,
                                                   enum jetstream_stream_action action,
                                                   struct jetstream_fault *fault)
{
    struct jetstream_stream_limits limits = limits_of(request->account);
    struct jetstream_stream_config *config =
        jetstream_stream_config_read(request->body, name, action, &limits, fault);
    if (!config || jetstream_origin_fit(request->account, config, fault))
        return config;
    jetstream_stream_config_free(config);
    return NULL;
}

void jetstream_api_stream_create(struct jetstream_request *request, struct slice rest)
{
    struct jetstream *js = request->js;
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    struct jetstream_fault fault;
    if (request->is_restored && !stream) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_NOT_FOUND);
        return;
    }
    if ((request->is_done || request->is_restored) && stream) {
        if (jetstream_stream_enter(stream, request)) {
            if (!request->is_restored)
                jetstream_advisory_stream(stream, JETSTREAM_ADVISORY_CREATED);
            answer_made(request, stream, true);
        }
        return;
    }
    struct jetstream_stream_config *config =
        read_config(request, rest, JETSTREAM_STREAM_CREATE, &fault);
    if (!config) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    if (stream) {
        bool is_equal = jetstream_stream_config_equal(stream->config, config);
        jetstream_stream_config_free(config);
        if (!is_equal)
            jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_NAME_EXIST);
        else if (jetstream_stream_enter(stream, request))
            answer_made(request, stream, true);
        return;
    }
    if (!fits(request, config, &fault)) {
        jetstream_stream_config_free(config);
        jetstream_api_refuse(request, &fault);
        return;
    }
    struct making *making = making_new(request, config);
    const struct broker_topic *topic =
        making ? broker_topic_find(js->core, text_slice(&making->topic)) : NULL;
    if (making && topic)
        topic_adopt(making, topic);
    else if (making)
        topic_create(making);
}

void jetstream_api_stream_make(struct jetstream_request *request, struct slice name,
                               struct slice json)
{
    struct jetstream_stream_limits limits = limits_of(request->account);
    struct jetstream_fault fault;
    struct jetstream_stream_config *config =
        jetstream_stream_config_read(json, name, JETSTREAM_STREAM_RESTORE, &limits, &fault);
    if (!config || !fits(request, config, &fault)) {
        jetstream_stream_config_free(config);
        jetstream_api_refuse(request, &fault);
        return;
    }
    struct making *making = making_new(request, config);
    if (making)
        topic_create(making);
}

void jetstream_api_stream_update(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    struct jetstream_fault fault;
    /* Startup repeats only the removals that follow from the newest configuration. */
    if (stream && (!jetstream_stream_enter(stream, request) ||
                   !jetstream_limits_settle(stream, request, JETSTREAM_ERROR_STREAM_UPDATE)))
        return;
    if (request->is_done && stream) {
        jetstream_advisory_stream(stream, JETSTREAM_ADVISORY_UPDATED);
        answer_made(request, stream, false);
        return;
    }
    struct jetstream_stream_config *config =
        read_config(request, rest, JETSTREAM_STREAM_UPDATE, &fault);
    if (!config) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    bool is_fine = stream != NULL;
    if (!stream)
        jetstream_fault_set(&fault, JETSTREAM_ERROR_STREAM_NOT_FOUND);
    if (!is_fine || !jetstream_stream_config_may_change(stream->config, config, &fault) ||
        !suits_consumers(stream, config, &fault) || !fits(request, config, &fault)) {
        jetstream_stream_config_free(config);
        jetstream_api_refuse(request, &fault);
        return;
    }
    struct making *making = making_new(request, config);
    if (making)
        topic_alter(making, stream->topic);
}

/* --- STREAM.NAMES, STREAM.LIST, STREAM.INFO --------------------------------------------------- */

static bool is_listed(const struct jetstream_request *request,
                      const struct jetstream_stream *stream, struct slice filter)
{
    const struct jetstream_stream_config *config = stream->config;
    if (!jetstream_maker_sees(request, stream))
        return false;
    if (filter.size == 0)
        return true;
    for (size_t i = 0; i < config->subject_count; i++)
        if (subject_collide(config->subjects[i], filter))
            return true;
    return false;
}

static uint64_t count_listed(const struct jetstream_request *request, struct slice filter)
{
    const struct jetstream_account *account = request->account;
    uint64_t count = 0;
    const struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    for (; stream; stream = jetstream_stream_after(account, stream->name))
        count += is_listed(request, stream, filter);
    return count;
}

/* Responds with one page of streams, each written by add(). */
static void add_page(struct jetstream_request *request, const struct jetstream_request_page *page,
                     size_t max, void (*add)(const struct jetstream_stream *, struct text *))
{
    const struct jetstream_account *account = request->account;
    const struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    uint64_t total = count_listed(request, page->subject);
    uint64_t offset = MIN(page->offset, total);
    size_t count = 0;
    uint64_t at = 0;
    jetstream_api_begin(request);
    text_add_format(&request->out,
                    ",\"total\":%" PRIu64 ",\"offset\":%" PRIu64 ",\"limit\":%zu,\"streams\":",
                    total, offset, max);
    for (; stream && count < max; stream = jetstream_stream_after(account, stream->name)) {
        if (!is_listed(request, stream, page->subject) || at++ < offset)
            continue;
        text_add_text(&request->out, count++ > 0 ? "," : "[");
        add(stream, &request->out);
    }
    bool is_null = count == 0 && max == NAMES_MAX;
    text_add_text(&request->out, is_null ? "null}" : count == 0 ? "[]}" : "]}");
    jetstream_api_send(request);
}

static void add_name(const struct jetstream_stream *stream, struct text *out)
{
    jetstream_json_text(out, stream->name);
}

static void add_info(const struct jetstream_stream *stream, struct text *out)
{
    text_add_text(out, "{");
    jetstream_info_stream(stream, JETSTREAM_INFO_LISTED, NULL, out);
    text_add_text(out, "}");
}

void jetstream_api_stream_names(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_request_page page;
    struct jetstream_fault fault;
    if (jetstream_request_streams(request->body, &request->arena, &page, &fault))
        add_page(request, &page, NAMES_MAX, add_name);
    else
        jetstream_api_refuse(request, &fault);
}

/* Every listed stream must be open to report its state. */
void jetstream_api_stream_list(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_request_page page;
    struct jetstream_fault fault;
    struct jetstream_stream *stream = jetstream_stream_after(request->account, SLICE_NULL);
    if (!jetstream_request_streams(request->body, &request->arena, &page, &fault)) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    for (; stream; stream = jetstream_stream_after(request->account, stream->name))
        if (is_listed(request, stream, page.subject) && !jetstream_stream_enter(stream, request))
            return;
    add_page(request, &page, LIST_MAX, add_info);
}

void jetstream_api_stream_info(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    struct jetstream_request_info asked;
    struct jetstream_fault fault;
    if (!stream)
        return;
    if (!jetstream_request_info(request->body, &request->arena, &asked, &fault)) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    bool lists = asked.subjects_filter.size > 0;
    enum err err = lists ? jetstream_listing_find(stream, request, &asked) : ERR_OK;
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
        asked.subjects = text_slice(&request->listing->text);
    jetstream_api_begin(request);
    text_add_format(&request->out, ",\"total\":%" PRIu64 ",\"offset\":%" PRIu64 ",\"limit\":%d,",
                    total, total > 0 ? asked.offset : 0, total > 0 ? JETSTREAM_LISTING_MAX : 0);
    jetstream_info_stream(stream, JETSTREAM_INFO_ASKED, &asked, &request->out);
    text_add_text(&request->out, "}");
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
    struct jetstream_fault fault;
    enum err err = call->err;
    if (err)
        jetstream_fault_format(&fault, JETSTREAM_ERROR_STREAM_DELETE, "%s",
                               call->diag.text[0] ? call->diag.text : err_text(err));
    free(deletion);
    if (err)
        jetstream_api_refuse(request, &fault);
    else
        jetstream_api_succeed(request);
    jetstream_drain_release(js);
}

void jetstream_api_stream_delete(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, rest);
    if (request->body.size > 0 && !slice_equal_text(request->body, "{}")) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_NOT_EMPTY_REQUEST);
        return;
    }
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
    struct jetstream_fault fault;
    if (err) {
        jetstream_fault_format(&fault, JETSTREAM_ERROR_STREAM_PURGE_FAILED, "%s", err_text(err));
        jetstream_api_refuse(request, &fault);
        return;
    }
    jetstream_api_send(request);
}

void jetstream_api_stream_purge(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_request_purge asked;
    struct jetstream_fault fault;
    uint64_t count = 0;
    if (!jetstream_request_purge(request->body, &request->arena, &asked, &fault)) {
        jetstream_api_refuse(request, &fault);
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
        jetstream_fault_format(&fault, JETSTREAM_ERROR_STREAM_PURGE_FAILED,
                               "stream purge not permitted");
        jetstream_api_refuse(request, &fault);
        return;
    }
    enum err err = jetstream_purge(stream, request, &asked, &count);
    if (err == ERR_AGAIN) {
        jetstream_stream_request_retry(request);
        return;
    }
    if (err) {
        purge_durable(request, err);
        return;
    }
    jetstream_api_begin(request);
    text_add_format(&request->out, ",\"success\":true,\"purged\":%" PRIu64 "}", count);
    jetstream_limits_flush(stream, purge_durable, request);
}
