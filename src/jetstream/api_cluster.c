// The meta leader's handlers that create, update and delete the streams of a cluster.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>
#include <stdlib.h>

#include "broker/binding.h"
#include "broker/stream_config.h"
#include "broker/topic_name.h"
#include "cluster/metadata/image.h"
#include "jetstream/admit.h"
#include "jetstream/api_call.h"
#include "jetstream/gocompat/json_read.h"
#include "jetstream/lifecycle/adopt.h"
#include "jetstream/meta/home.h"
#include "jetstream/meta/local.h"
#include "jetstream/meta/orphans.h"
#include "jetstream/meta/placement.h"
#include "jetstream/restore.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/reserved.h"
#include "jetstream/topic_limits.h"
#include "lib/bus/peers.h"

#define CONFLICT_MS 2000
#define CLEANUP_NS                                                                                 \
    UINT64_C(3000000000) /* how long a restore waits for a failed one to be deleted */

/* --- checks ----------------------------------------------------------------------------------- */

/* Returns the stored form of call->config in the request's arena, or null after setting the error.
 * The limits are those of the topic settings in which a single node stores a stream. */
static struct slice encode_config(struct jetstream_call *call, struct slice topic)
{
    struct jetstream_request *request = call->request;
    struct broker_binding *binding = NULL;
    struct text json = {0}, subjects = {0};
    struct diag diag = {""};
    call->config->run_as = request->run_as;
    jetstream_stream_config_write(call->config, JETSTREAM_METADATA_OWN, &json);
    if (!broker_topic_name_is_hidden(topic))
        (void)jetstream_reserved_bind(call->config, &subjects);
    struct broker_setting_change change = {.value = slice_or_empty(text_slice(&subjects))};
    enum err err = broker_binding_change(&binding, &change, &diag);
    /* The stream's own topic may already have these subjects, if the stream is joining the cluster
     * or is created from that topic. */
    const struct broker_topic *own = broker_topic_find(
        request->js->core, request->question ? BROKER_SCOPE_LOCAL : BROKER_SCOPE_CLUSTER, topic);
    const struct uuid id = own ? own->id : (struct uuid){{0}};
    if (!err)
        err = broker_binding_check(request->js->core, &id, binding, &diag);
    if (!err && json.size > BROKER_STREAM_CONFIG_SIZE_MAX + subjects.size) {
        diag_set(&diag, "the configuration of the stream is longer than %d bytes",
                 BROKER_STREAM_CONFIG_SIZE_MAX);
        err = ERR_TOO_LARGE;
    }
    struct slice copy =
        err || json.failed ? SLICE_NULL : arena_copy(&request->arena, text_slice(&json));
    if (err == ERR_INVALID && binding &&
        broker_binding_overlaps(request->js->core, &id, binding->filters, binding->count))
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_STREAM_SUBJECT_OVERLAP);
    else if (!copy.data)
        jetstream_api_error_format(&call->error, call->failure, "%s",
                                   diag.text[0] ? diag.text : err_text(ERR_NO_MEMORY));
    broker_binding_unref(binding);
    text_deinit(&json);
    text_deinit(&subjects);
    return copy;
}

/* Parses the request again, because a decision may be repeated after other streams have changed.
 * Returns false after rejecting the call. */
static bool read_config(struct jetstream_call *call, enum jetstream_stream_action action)
{
    jetstream_stream_config_free(call->config);
    call->config =
        jetstream_admit_read(call->request, call->request->body, call->name, action, &call->error);
    if (!call->config)
        jetstream_api_call_refuse(call);
    return call->config != NULL;
}

static void refuse_or_wait(struct jetstream_call *call)
{
    if (call->error.error != JETSTREAM_ADMIT_NOT_YET) {
        jetstream_api_call_refuse(call);
        return;
    }
    call->error.error = JETSTREAM_ERROR_NONE;
    jetstream_api_call_wait(call, jetstream_api_call_decide_again);
}

static void conflict_answered(struct jetstream_poll *poll, const struct jetstream_answer *answer)
{
    struct jetstream_call *call = CONTAINER_OF(poll, struct jetstream_call, poll);
    if (answer->err == ERR_BUSY)
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_STREAM_SUBJECT_OVERLAP);
    else if (answer->err == ERR_EXISTS && call->failure == JETSTREAM_ERROR_STREAM_CREATE)
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_STREAM_NAME_EXIST);
}

/* Asks the nodes about their local streams. A node that does not answer cannot object. */
static void check_local_streams(struct jetstream_call *call, jetstream_call_fn next)
{
    struct text body = {0};
    jetstream_local_question(call->account, call->config, &body);
    struct jetstream_ask ask = {.name = JETSTREAM_LOCAL_CONFLICT,
                                .node = JETSTREAM_ASK_ALL_NODES,
                                .body = text_slice(&body),
                                .timeout_ms = CONFLICT_MS};
    call->is_checked = true;
    jetstream_api_call_ask(call, &ask, conflict_answered, next);
    text_deinit(&body);
}

/* --- the response ----------------------------------------------------------------------------- */

static void send_info(struct jetstream_call *call)
{
    if (call->err) {
        jetstream_api_call_wait(call, jetstream_api_cluster_send_info);
        return;
    }
    bool is_creation = call->failure == JETSTREAM_ERROR_STREAM_CREATE;
    struct jetstream_request *request = jetstream_api_call_end(call);
    struct json_writer *w = jetstream_api_begin(request);
    json_raw(w, NULL, text_slice(&call->answer));
    json_flag(w, "did_create", is_creation);
    jetstream_api_send(request);
}

/* The stream's leader answers once it has committed the new configuration. */
void jetstream_api_cluster_send_info(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    char version[24];
    if (!row || row->stream.entry->state != JETSTREAM_ENTRY_READY) {
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_STREAM_NOT_FOUND);
        return;
    }
    (void)snprintf(version, sizeof(version), "%llu", (unsigned long long)call->version);
    struct jetstream_ask ask = jetstream_home_ask(row, JETSTREAM_HOME_INFO, slice_text(version));
    jetstream_api_call_ask(call, &ask, NULL, send_info);
}

/* --- STREAM.CREATE ---------------------------------------------------------------------------- */

static void await_ready(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    if (row && row->stream.entry->state == JETSTREAM_ENTRY_CREATING)
        jetstream_api_call_wait(call, await_ready);
    else
        jetstream_api_call_sync(call, jetstream_api_cluster_send_info);
}

bool jetstream_api_cluster_awaits_node(const struct jetstream_meta *meta)
{
    struct bus_peers *peers = meta->js->bus->peers;
    const struct bus_peer *peer;
    struct arena arena;
    bool is_missing = !jetstream_directory_node(meta->directory, jetstream_node_id(meta->js));
    arena_init(&arena, 0);
    for (size_t at = 0; !is_missing && (peer = peers->ops->next(peers, &at));) {
        struct kafka_register_broker_record broker;
        is_missing =
            peer->has_jetstream && !jetstream_directory_node(meta->directory, peer->node_id) &&
            cluster_image_broker(jetstream_state_image(meta->js), peer->node_id, &arena, &broker) &&
            !broker.fenced;
    }
    arena_deinit(&arena);
    return is_missing;
}

static const char *find_obstacle(const struct jetstream_call *call,
                                 const struct broker_topic *topic,
                                 const struct jetstream_members *members)
{
    if (topic->partition_count != 1 || !members)
        return "has more than one partition; a stream needs exactly one";
    if (strstr(topic->config->cleanup_policy, "compact"))
        return "is compacted; cleanup.policy of a stream must be delete";
    if (members->is_moving)
        return "is being reassigned";
    if ((int64_t)members->count > call->config->replicas)
        return "has more replicas than num_replicas, which must cover them to adopt it";
    for (size_t i = 0; i < members->count; i++)
        if (!jetstream_directory_node(call->meta->directory, members->items[i].id))
            return "has a replica on a broker without JetStream";
    return NULL;
}

/* Takes the id and the replicas of an existing topic. Returns false after setting the error. */
static bool take_topic(struct jetstream_call *call, const struct broker_topic *topic,
                       struct jetstream_entry *entry)
{
    struct jetstream_members *members = NULL;
    enum err err =
        jetstream_nodes_members(jetstream_state_image(call->meta->js), &topic->id, &members);
    const char *obstacle = err ? "cannot be read" : find_obstacle(call, topic, members);
    entry->topic_id = topic->id;
    entry->origin = jetstream_nodes_of_members(members, true);
    free(members);
    if (obstacle)
        jetstream_api_error_format(&call->error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                                   "a topic with this name exists and %s; choose another name",
                                   obstacle);
    return !obstacle;
}

static void adoption_checked(void *arg, const struct jetstream_api_error *api_error)
{
    struct jetstream_call *call = arg;
    if (api_error) {
        call->error = *api_error;
        jetstream_api_call_refuse(call);
        return;
    }
    jetstream_api_call_extend(call);
    jetstream_api_call_wait(call, jetstream_api_call_decide_again);
}

static void commit_creation(struct jetstream_call *call, struct jetstream_entry *entry)
{
    struct jetstream *js = call->meta->js;
    const struct broker_topic *topic =
        broker_topic_find(js->core, BROKER_SCOPE_CLUSTER, entry->topic);
    if (topic && !take_topic(call, topic, entry)) {
        jetstream_api_call_refuse(call);
        return;
    }
    if (topic && !uuid_equal(&topic->id, &call->topic_id)) {
        call->topic_id = topic->id;
        jetstream_adopt_check(&(struct jetstream_adopt_options){.request = call->request,
                                                                .config = call->config,
                                                                .topic = topic,
                                                                .done = adoption_checked,
                                                                .arg = call});
        return;
    }
    struct jetstream_placement placement = {.config = call->config, .nodes = entry->origin};
    if (!jetstream_placement_fill(call->meta->directory, &placement, &call->error)) {
        jetstream_api_call_refuse(call);
        return;
    }
    if (placement.nodes.count > entry->origin.count)
        entry->desired = placement.nodes;
    else
        entry->origin.count = 0;
    jetstream_api_call_write(call, entry, await_ready);
}

/* Fills in the entry of a new stream. Returns false after setting the error. */
static bool admit_creation(struct jetstream_call *call, struct jetstream_entry *entry)
{
    struct jetstream_request *request = call->request;
    struct text topic = {0};
    bool is_named = jetstream_admit_topic(request->account, call->name, &topic, &call->error);
    *entry = (struct jetstream_entry){
        .account = call->account,
        .name = call->name,
        .topic = is_named ? arena_copy(&request->arena, text_slice(&topic)) : SLICE_NULL,
        .created_ns = jetstream_state_now_ns(request->js),
        .version = 1,
    };
    text_deinit(&topic);
    if (!is_named)
        return false;
    if (!entry->topic.data || !budget_admits(request->js->budget))
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    else if (jetstream_orphans_is_too_new(call->meta, call->account, call->name))
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_STREAM_NAME_EXIST);
    else if (jetstream_admit_check(request, call->config, &call->error))
        entry->config_json = encode_config(call, entry->topic);
    return !call->error.error;
}

static void decide_creation(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    struct jetstream_entry entry;
    if (!read_config(call, JETSTREAM_STREAM_CREATE))
        return;
    if (row ? row->stream.entry->state == JETSTREAM_ENTRY_DELETING
            : jetstream_api_cluster_awaits_node(call->meta))
        jetstream_api_call_wait(call, jetstream_api_call_decide_again);
    else if (row && (row->stream.entry->restore_seq > 0 ||
                     !jetstream_stream_config_equal(row->stream.entry->config, call->config)))
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_STREAM_NAME_EXIST);
    else if (row)
        await_ready(call);
    else if (!admit_creation(call, &entry))
        refuse_or_wait(call);
    else if (!call->is_checked)
        check_local_streams(call, jetstream_api_call_decide_again);
    else
        commit_creation(call, &entry);
}

void jetstream_api_cluster_create(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, rest);
    if (!call)
        return;
    call->failure = JETSTREAM_ERROR_STREAM_CREATE;
    jetstream_api_call_decide(call, decide_creation);
}

/* --- STREAM.RESTORE --------------------------------------------------------------------------- */

static void start_upload(struct jetstream_call *call);

/* The stream's leader has responded to the client; this response only reaches the audit. */
static void upload_started(struct jetstream_call *call)
{
    if (call->err) {
        jetstream_api_call_wait(call, start_upload);
        return;
    }
    struct jetstream_request *request = jetstream_api_call_end(call);
    request->reply = SLICE_NULL;
    json_raw(jetstream_api_begin(request), NULL, text_slice(&call->answer));
    jetstream_api_send(request);
}

static void start_upload(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    struct text body = {0};
    if (!row || row->stream.entry->restore_seq == 0) {
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_STREAM_NOT_FOUND);
        return;
    }
    jetstream_restore_cluster_question(call->request, &body);
    struct jetstream_ask ask = jetstream_home_ask(row, JETSTREAM_RESTORE_BEGIN, text_slice(&body));
    jetstream_api_call_ask(call, &ask, NULL, upload_started);
    text_deinit(&body);
}

/* The configuration of a joining stream comes from its node, and keeps its stored members. */
static bool read_restored_config(struct jetstream_call *call)
{
    struct jetstream_request *request = call->request;
    struct slice json = jetstream_json_member(request->body, "config");
    jetstream_stream_config_free(call->config);
    call->config = NULL;
    if (!request->question &&
        !jetstream_restore_is_allowed(call->name, request->body, &call->error))
        return false;
    if (json.data)
        call->config = request->question
                           ? jetstream_stream_config_restore(json)
                           : jetstream_admit_read(request, json, call->name,
                                                  JETSTREAM_STREAM_RESTORE, &call->error);
    if (call->config && request->question)
        request->run_as = arena_copy(&request->arena, call->config->run_as);
    if (!call->config && !call->error.error)
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_BAD_REQUEST);
    return call->config != NULL;
}

static void commit_restore(struct jetstream_call *call, struct jetstream_entry *entry)
{
    const struct jetstream_request *request = call->request;
    struct jetstream_placement placement = {.config = call->config};
    if (broker_topic_find(request->js->core, BROKER_SCOPE_CLUSTER, entry->topic))
        jetstream_api_error_format(&call->error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                                   "a topic with this name exists");
    if (call->error.error ||
        !jetstream_placement_fill(call->meta->directory, &placement, &call->error)) {
        jetstream_api_call_refuse(call);
        return;
    }
    entry->desired = placement.nodes;
    entry->restore_seq = MAX(jetstream_restore_state_seq(request->body, "first_seq"), UINT64_C(1));
    if (request->question)
        entry->created_ns = (int64_t)jetstream_json_number(request->body, "created");
    jetstream_api_call_write(call, entry, start_upload);
}

static void decide_restore(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    bool may_vanish = row && row->stream.entry->state != JETSTREAM_ENTRY_READY &&
                      core_now_ns(call->meta->js->core) < call->started_ns + CLEANUP_NS;
    struct jetstream_entry entry;
    if (row ? may_vanish : jetstream_api_cluster_awaits_node(call->meta))
        jetstream_api_call_wait(call, jetstream_api_call_decide_again);
    else if (row)
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_STREAM_NAME_EXIST_RESTORE_FAILED);
    else if (!read_restored_config(call) || !admit_creation(call, &entry))
        refuse_or_wait(call);
    else if (!call->is_checked && !call->request->question)
        check_local_streams(call, jetstream_api_call_decide_again);
    else
        commit_restore(call, &entry);
}

void jetstream_api_cluster_restore(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, rest);
    if (!call)
        return;
    call->failure = JETSTREAM_ERROR_STREAM_CREATE;
    call->started_ns = core_now_ns(request->js->core);
    jetstream_api_call_decide(call, decide_restore);
}

/* --- STREAM.UPDATE, STREAM.CANCEL_MOVE -------------------------------------------------------- */

static bool has_same_placement(const struct jetstream_stream_config *a,
                               const struct jetstream_stream_config *b)
{
    bool is_same =
        a->placement_tag_count == b->placement_tag_count &&
        slice_equal(slice_or_empty(a->placement_cluster), slice_or_empty(b->placement_cluster));
    for (size_t i = 0; is_same && i < a->placement_tag_count; i++)
        is_same = slice_equal(a->placement_tags[i], b->placement_tags[i]);
    return is_same;
}

/* Sets the entry's desired replicas if the update scales or moves the stream. Returns false after
 * setting the error. */
static bool plan_replicas(struct jetstream_call *call, const struct jetstream_row *row,
                          struct jetstream_entry *entry)
{
    const struct jetstream_stream_config *before = entry->config, *config = call->config;
    bool is_move = config->has_placement && !has_same_placement(before, config);
    bool is_scaling = config->replicas != before->replicas;
    struct jetstream_entry_nodes now = jetstream_nodes_of_members(row->members, false);
    struct jetstream_placement placement = {.config = config, .row = row};
    if (!is_move && !is_scaling) {
        placement.nodes = jetstream_placement_of(row);
        return jetstream_placement_may_grow(call->meta->directory, &placement, &call->error);
    }
    if (is_move && is_scaling)
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_STREAM_MOVE_AND_SCALE);
    else if (is_move && entry->desired.count > 0)
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_STREAM_MOVE_IN_PROGRESS);
    for (size_t i = 0; i < now.count; i++) {
        const struct broker_registry_node *node =
            jetstream_directory_node(call->meta->directory, now.ids[i]);
        if (!is_move || (node && jetstream_placement_matches(node, config)))
            placement.nodes.ids[placement.nodes.count++] = now.ids[i];
    }
    bool stays = is_move && placement.nodes.count == now.count;
    if (call->error.error ||
        !jetstream_placement_fill(call->meta->directory, &placement, &call->error))
        return false;
    if (stays)
        return true;
    entry->desired = placement.nodes;
    entry->origin = now;
    entry->origin_json = entry->config_json;
    return true;
}

static void updated(struct jetstream_call *call)
{
    jetstream_advisory_stream_named(jetstream_account_find(call->meta->js, call->account),
                                    call->name, JETSTREAM_ADVISORY_UPDATED);
    jetstream_api_call_sync(call, jetstream_api_cluster_send_info);
}

static void commit_update(struct jetstream_call *call, struct jetstream_entry *entry)
{
    call->version = ++entry->version;
    jetstream_api_call_write(call, entry, updated);
}

static void consumers_checked(struct jetstream_call *call)
{
    if (call->err) {
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_CLUSTER_NOT_AVAIL);
    } else if (call->answer.size > 0) {
        jetstream_api_error_format(&call->error, JETSTREAM_ERROR_STREAM_UPDATE, "%s",
                                   call->answer.data);
        jetstream_api_call_refuse(call);
    } else {
        jetstream_api_call_decide_again(call);
    }
}

/* Only the stream's leader knows the consumers, which must satisfy new consumer limits. */
static void check_consumers(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    const struct jetstream_stream_config *before = row ? row->stream.entry->config : NULL;
    struct text body = {0};
    if (!before || (before->consumer_inactive_ns == call->config->consumer_inactive_ns &&
                    before->consumer_max_ack_pending == call->config->consumer_max_ack_pending)) {
        jetstream_api_call_decide_again(call);
        return;
    }
    jetstream_stream_config_write(call->config, JETSTREAM_METADATA_OWN, &body);
    struct jetstream_ask ask = jetstream_home_ask(row, JETSTREAM_HOME_SUITS, text_slice(&body));
    jetstream_api_call_ask(call, &ask, NULL, consumers_checked);
    text_deinit(&body);
}

static void decide_update(struct jetstream_call *call)
{
    bool is_of_topic = call->request->question != NULL;
    const struct jetstream_row *row = is_of_topic || read_config(call, JETSTREAM_STREAM_UPDATE)
                                          ? jetstream_api_call_ready_row(call)
                                          : NULL;
    if (!row)
        return;
    struct jetstream_entry entry = *row->stream.entry;
    if (row->stream.leader < 0)
        jetstream_api_error_set(&call->error, JETSTREAM_ERROR_STREAM_OFFLINE);
    else if ((!is_of_topic || jetstream_topic_limits_read(call, &entry)) &&
             jetstream_stream_config_may_change(entry.config, call->config, &call->error) &&
             jetstream_admit_check(call->request, call->config, &call->error) &&
             plan_replicas(call, row, &entry))
        entry.config_json = encode_config(call, entry.topic);
    if (call->error.error)
        refuse_or_wait(call);
    else if (!call->is_checked && !is_of_topic)
        check_local_streams(call, check_consumers);
    else
        commit_update(call, &entry);
}

void jetstream_api_cluster_update(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, rest);
    if (!call)
        return;
    call->failure = JETSTREAM_ERROR_STREAM_UPDATE;
    jetstream_api_call_decide(call, decide_update);
}

/* Returns the stream to the replicas and the placement from before the move. */
static void decide_cancellation(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_ready_row(call);
    struct text json = {0};
    if (!row)
        return;
    struct jetstream_entry entry = *row->stream.entry;
    if (entry.origin.count == 0 || !entry.origin_json.data) {
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_STREAM_RECONFIGURE_NOT_IN_PROGRESS);
        return;
    }
    struct jetstream_stream_config config = *entry.config;
    call->config = jetstream_stream_config_restore(entry.origin_json);
    if (call->config) {
        config.replicas = (int64_t)entry.origin.count;
        config.has_placement = call->config->has_placement;
        config.placement_cluster = call->config->placement_cluster;
        config.placement_tags = call->config->placement_tags;
        config.placement_tag_count = call->config->placement_tag_count;
        jetstream_stream_config_write(&config, JETSTREAM_METADATA_OWN, &json);
    }
    entry.desired = entry.origin;
    entry.config_json = text_slice(&json);
    if (call->config && !json.failed)
        commit_update(call, &entry);
    else
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    text_deinit(&json);
}

void jetstream_api_cluster_cancel_move(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, rest);
    if (call)
        jetstream_api_call_decide(call, decide_cancellation);
}

void jetstream_api_cluster_cancel_account_move(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new_in_account(request, rest);
    if (call)
        jetstream_api_call_decide(call, decide_cancellation);
}

/* --- STREAM.DELETE, ACCOUNT.PURGE ------------------------------------------------------------- */

static void await_removal(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    if (row && uuid_equal(&row->stream.entry->topic_id, &call->topic_id))
        jetstream_api_call_wait(call, await_removal);
    else
        jetstream_api_call_sync(call, call->then);
}

/* A creation is not overtaken until its topic is known, because the topic would be left behind. */
static void decide_deletion(struct jetstream_call *call)
{
    const struct jetstream_row *row = jetstream_api_call_row(call);
    if (!row && call->then == jetstream_api_call_succeed) {
        (void)jetstream_api_call_ready_row(call);
    } else if (!row) {
        call->then(call);
    } else if (uuid_is_zero(&row->stream.entry->topic_id)) {
        jetstream_api_call_wait(call, jetstream_api_call_decide_again);
    } else {
        struct jetstream_entry entry = *row->stream.entry;
        entry.state = JETSTREAM_ENTRY_DELETING;
        call->topic_id = entry.topic_id;
        call->failure = JETSTREAM_ERROR_STREAM_DELETE;
        jetstream_api_call_write(call, &entry, await_removal);
    }
}

void jetstream_api_cluster_delete(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, rest);
    if (!call)
        return;
    call->then = jetstream_api_call_succeed;
    jetstream_api_call_decide(call, decide_deletion);
}

static void purge_next(struct jetstream_call *call)
{
    const struct jetstream_directory_stream *first =
        jetstream_directory_first(call->meta->directory, call->account);
    if (!first) {
        struct jetstream_request *request = jetstream_api_call_end(call);
        json_bool(jetstream_api_begin(request), "initiated", true);
        jetstream_api_send(request);
        return;
    }
    call->name = arena_copy(&call->request->arena, first->entry->name);
    jetstream_api_call_extend(call);
    if (call->name.data)
        jetstream_api_call_decide(call, decide_deletion);
    else
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
}

void jetstream_api_cluster_purge_account(struct jetstream_request *request, struct slice name)
{
    struct jetstream_call *call = jetstream_api_call_new(request, SLICE_NULL);
    if (!call)
        return;
    log_info(core_logger(request->js->core), "jetstream",
             "deleting all streams of an account account=%.*s", (int)name.size,
             (const char *)name.data);
    call->account = name;
    call->then = purge_next;
    purge_next(call);
}
