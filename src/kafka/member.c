// Serves requests in a cluster: from the metadata, through a controller, or by redirecting.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/member.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include "broker/cluster.h"
#include "cluster/call.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/guard.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "wire/kafka_alter_configs.h"
#include "wire/kafka_codecs.h"
#include "wire/kafka_describe_configs.h"
#include "wire/kafka_describe_log_dirs.h"
#include "wire/kafka_describe_topic_partitions.h"
#include "wire/kafka_find_coordinator.h"
#include "wire/kafka_incremental_alter_configs.h"
#include "wire/kafka_init_producer_id.h"
#include "wire/kafka_metadata.h"

struct member {
    struct cluster_call call;
    struct kafka_request *request;
    void *asked;
    int16_t code; /* error code from member.def */
};

static const struct kafka_codec *codec_of(const struct kafka_request *request, bool is_response)
{
    for (size_t i = 0; i < kafka_codecs_count; i++)
        if (kafka_codecs[i]->key == request->frame.api->key &&
            kafka_codecs[i]->is_response == is_response)
            return kafka_codecs[i];
    CHECK(false); /* every API has both codecs */
    return NULL;
}

/* --- the caller ------------------------------------------------------------------------------- */

static struct slice address_of(struct kafka_request *request)
{
    const struct sockaddr_storage *peer = conn_peer_address(kafka_conn_conn(request->conn));
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)peer;
    struct slice bytes = slice_make(&((const struct sockaddr_in *)peer)->sin_addr, 4);
    if (peer->ss_family == AF_INET6)
        bytes = IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr) ? slice_make(v6->sin6_addr.s6_addr + 12, 4)
                                                     : slice_make(v6->sin6_addr.s6_addr, 16);
    return arena_copy(&request->arena, bytes);
}

/* Omits an unauthorized topic from a listing of all topics. A request that names the topic gets an
 * authorization error instead. */
static bool member_hides(const struct cluster_call *call, const struct core *core,
                         struct slice topic)
{
    const struct kafka_request *request = CONTAINER_OF(call, const struct member, call)->request;
    return request->caller.principal &&
           !broker_guard_allows(core, &request->caller, SECURITY_ACL_TOPIC, SECURITY_ACL_DESCRIBE,
                                topic);
}

/* Copies the caller's identity, since the connection may close while the call is in flight. Returns
 * NULL if the request was rejected. */
static struct member *member_new(struct kafka_request *request)
{
    const struct security_principal *principal = kafka_conn_principal(request->conn);
    struct member *member = kafka_request_alloc(request, 1, sizeof(*member));
    if (!member)
        return NULL;
    member->request = request;
    member->call = (struct cluster_call){
        .request = codec_of(request, false),
        .response = codec_of(request, true),
        .version = request->version,
        .arena = &request->arena,
        .listener = kafka_conn_listener(request->conn)->name,
        .bytes = request->bytes,
        .client_id = request->frame.header.client_id,
        .user = arena_copy(&request->arena, principal->name),
        .has_token = principal->login == SECURITY_LOGIN_DELEGATION_TOKEN,
        .address = address_of(request),
        .hides = member_hides,
    };
    return member;
}

/* Returns NULL if the request was rejected. */
static struct member *member_decode(struct kafka_request *request)
{
    struct member *member = member_new(request);
    if (!member)
        return NULL;
    member->asked = kafka_request_alloc(request, 1, member->call.request->size);
    member->call.asked = member->asked;
    return member->asked && kafka_request_decode(request, member->call.request, member->asked)
               ? member
               : NULL;
}

/* Closes the connection, so that the client tries another node. */
static void member_fail(struct member *member)
{
    kafka_request_reject(member->request, member->call.err,
                         member->call.err == ERR_LOADING ? "the cluster metadata is not loaded yet"
                                                         : "no controller responded");
}

static struct cluster *cluster_of(const struct kafka_request *request)
{
    return kafka_core(request->core)->kafka->cluster;
}

/* Disk space is not in the metadata, so this node fills it in. */
static void log_dirs_finish(const struct member *member)
{
    const struct kafka_describe_log_dirs_response *response = member->call.answer;
    uint64_t total_bytes, free_bytes;
    broker_space(member->request->core, &total_bytes, &free_bytes);
    if (response->results_count == 0 || total_bytes == OS_SPACE_UNKNOWN)
        return;
    response->results[0].total_bytes = (int64_t)MIN(total_bytes, (uint64_t)INT64_MAX);
    response->results[0].usable_bytes = (int64_t)MIN(free_bytes, (uint64_t)INT64_MAX);
}

/* --- served by other nodes -------------------------------------------------------------------- */

static void member_close(struct kafka_request *request, int16_t code)
{
    kafka_request_reject(request, ERR_MOVED, "this node holds no partitions of the cluster");
}

static void member_refuse(struct kafka_request *request, int16_t code)
{
    struct member *member = member_decode(request);
    if (!member)
        return;
    kafka_guard_refuse(request, code, member->call.response, member->asked);
}

/* --- served by this node as leader or coordinator --------------------------------------------- */

static void member_lead(struct kafka_request *request, int16_t code)
{
    kafka_handlers_find(request->frame.api->key)->handle(request);
}

static void member_coordinate(struct kafka_request *request, int16_t code)
{
    if (broker_cluster_is_on(request->core))
        member_lead(request, code);
    else
        member_refuse(request, code);
}

static void member_offsets(struct kafka_request *request, int16_t code)
{
    if (broker_cluster_is_on(request->core))
        member_lead(request, code);
    else
        member_close(request, code);
}

/* --- served from the metadata ----------------------------------------------------------------- */

static void metadata_refuse(const struct member *member, struct kafka_metadata_response *response)
{
    const struct kafka_metadata_request *asked = member->asked;
    for (size_t i = 0; i < response->topics_count && i < asked->topics_count; i++) {
        struct kafka_metadata_response_topic *topic = &response->topics[i];
        struct slice name = topic->name;
        int16_t refused = name.data
                              ? kafka_guard_topic(member->request, SECURITY_ACL_DESCRIBE, name)
                              : KAFKA_NONE;
        if (!refused)
            continue;
        kafka_metadata_response_topic_init(topic);
        topic->error_code = refused;
        topic->topic_id = asked->topics[i].topic_id;
        topic->name = uuid_is_zero(&topic->topic_id) ? name : SLICE_NULL;
    }
}

static void metadata_finish(struct member *member)
{
    const struct kafka_metadata_request *asked = member->asked;
    struct kafka_metadata_response *response = member->call.answer;
    metadata_refuse(member, response);
    for (size_t i = 0; i < response->topics_count; i++) {
        struct kafka_metadata_response_topic *topic = &response->topics[i];
        if (topic->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
            kafka_topic_name_fault(topic->name))
            topic->error_code = KAFKA_INVALID_TOPIC_EXCEPTION;
        if (!topic->error_code && asked->include_topic_authorized_operations)
            topic->topic_authorized_operations =
                kafka_guard_topic_operations(member->request, topic->name);
    }
    if (asked->include_cluster_authorized_operations)
        response->cluster_authorized_operations = kafka_guard_cluster_operations(member->request);
}

static void topics_finish(struct member *member)
{
    struct kafka_describe_topic_partitions_response *response = member->call.answer;
    for (size_t i = 0; i < response->topics_count; i++) {
        struct kafka_describe_topic_partitions_response_topic *topic = &response->topics[i];
        struct slice name = topic->name;
        int16_t refused = kafka_guard_topic(member->request, SECURITY_ACL_DESCRIBE, name);
        if (refused) {
            kafka_describe_topic_partitions_response_topic_init(topic);
            topic->name = name;
            topic->error_code = refused;
        } else {
            topic->topic_authorized_operations =
                kafka_guard_topic_operations(member->request, name);
        }
    }
}

static int16_t coordinator_refusal(const struct kafka_request *request, int8_t type,
                                   struct slice key)
{
    bool is_group = type == 0;
    if (type == 2)
        return kafka_guard_allows_cluster(request, SECURITY_ACL_CLUSTER_ACTION)
                   ? KAFKA_NONE
                   : KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (kafka_guard_allows(request, is_group ? SECURITY_ACL_GROUP : SECURITY_ACL_TRANSACTIONAL_ID,
                           SECURITY_ACL_DESCRIBE, key))
        return KAFKA_NONE;
    return is_group ? KAFKA_GROUP_AUTHORIZATION_FAILED
                    : KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

static void coordinator_finish(const struct member *member)
{
    const struct kafka_find_coordinator_request *asked = member->asked;
    struct kafka_find_coordinator_response *response = member->call.answer;
    int16_t refused = KAFKA_NONE;
    for (size_t i = 0; i < response->coordinators_count; i++) {
        struct kafka_find_coordinator_response_coordinator *one = &response->coordinators[i];
        refused = coordinator_refusal(member->request, asked->key_type, one->key);
        if (!refused)
            continue;
        one->error_code = refused;
        one->node_id = one->port = -1;
        one->host = slice_text("");
    }
    if (member->call.version >= 4 || !refused)
        return;
    response->error_code = refused;
    response->node_id = response->port = -1;
    response->host = slice_text("");
}

/* The controller was queried with this node's identity, so the client is authorized here. */
static void configs_finish(const struct member *member)
{
    struct kafka_describe_configs_response *response = member->call.answer;
    for (size_t i = 0; i < response->results_count; i++) {
        struct kafka_describe_configs_response_result *one = &response->results[i];
        int16_t refused = kafka_configs_refusal(member->request, one->resource_type,
                                                one->resource_name, SECURITY_ACL_DESCRIBE_CONFIGS);
        if (!refused)
            continue;
        one->error_code = refused;
        one->error_message = SLICE_LITERAL("Authorization failed.");
        one->configs_count = 0;
    }
}

static void answered(struct cluster_call *call)
{
    struct member *member = CONTAINER_OF(call, struct member, call);
    if (call->err) {
        member_fail(member);
        return;
    }
    switch (call->request->key) {
    case KAFKA_API_METADATA:
        metadata_finish(member);
        break;
    case KAFKA_API_DESCRIBE_TOPIC_PARTITIONS:
        topics_finish(member);
        break;
    case KAFKA_API_DESCRIBE_LOG_DIRS:
        log_dirs_finish(member);
        break;
    case KAFKA_API_FIND_COORDINATOR:
        coordinator_finish(member);
        break;
    case KAFKA_API_DESCRIBE_CONFIGS:
        configs_finish(member);
        break;
    default:
        break;
    }
    kafka_request_answer(member->request, call->response, call->answer);
}

static void member_answer(struct kafka_request *request, int16_t code)
{
    struct member *member = member_decode(request);
    if (!member)
        return;
    if (request->frame.api->key == KAFKA_API_METADATA) {
        struct kafka_metadata_request *asked = member->asked;
        asked->allow_auto_topic_creation &=
            broker_settings_now(request->core)->auto_create_topics_enable;
    }
    if (request->frame.api->key == KAFKA_API_INIT_PRODUCER_ID) {
        const struct kafka_init_producer_id_request *asked = member->asked;
        if (asked->transactional_id.data) {
            member_coordinate(request, code);
            return;
        }
        if (!kafka_guard_allows_cluster(request, SECURITY_ACL_IDEMPOTENT_WRITE) &&
            !broker_guard_allows_any(request->core, &request->caller, SECURITY_ACL_TOPIC,
                                     SECURITY_ACL_WRITE)) {
            kafka_guard_refuse(request, KAFKA_CLUSTER_AUTHORIZATION_FAILED, member->call.response,
                               asked);
            return;
        }
    }
    member->call.done = answered;
    cluster_call_answer(cluster_of(request), request->core, &member->call);
}

/* --- served by the active controller ---------------------------------------------------------- */

/* If the controller does not support the version, the connection is closed, which makes the client
 * negotiate versions again. */
static void forwarded(struct cluster_call *call)
{
    struct member *member = CONTAINER_OF(call, struct member, call);
    if (call->err)
        member_fail(member);
    else if (!call->output.data)
        kafka_request_reject(member->request, ERR_UNSUPPORTED,
                             "the controller does not support this API version");
    else
        kafka_request_answer_bytes(member->request, call->output);
}

static void member_forward(struct kafka_request *request, int16_t code)
{
    struct member *member = member_new(request);
    if (!member)
        return;
    member->call.done = forwarded;
    cluster_call_forward(cluster_of(request), request->core, &member->call);
}

/* Counts the resources that are local to this node and the resources that belong to the cluster. */
struct split {
    size_t here;
    size_t elsewhere;
};

static void split_add(const struct kafka_request *request, int8_t type, struct slice name,
                      struct split *split)
{
    bool is_here = type == KAFKA_RESOURCE_LOGGER ||
                   (type == KAFKA_RESOURCE_BROKER && kafka_configs_is_node(request->core, name));
    split->here += is_here;
    split->elsewhere += !is_here;
}

static struct split split_of(const struct member *member)
{
    const struct kafka_request *request = member->request;
    const struct kafka_alter_configs_request *alter = member->asked;
    const struct kafka_incremental_alter_configs_request *change = member->asked;
    const struct kafka_describe_configs_request *describe = member->asked;
    struct split split = {0};
    int16_t key = request->frame.api->key;
    if (key == KAFKA_API_ALTER_CONFIGS)
        for (size_t i = 0; i < alter->resources_count; i++)
            split_add(request, alter->resources[i].resource_type, alter->resources[i].resource_name,
                      &split);
    else if (key == KAFKA_API_INCREMENTAL_ALTER_CONFIGS)
        for (size_t i = 0; i < change->resources_count; i++)
            split_add(request, change->resources[i].resource_type,
                      change->resources[i].resource_name, &split);
    else
        for (size_t i = 0; i < describe->resources_count; i++)
            split_add(request, describe->resources[i].resource_type,
                      describe->resources[i].resource_name, &split);
    return split;
}

/* Returns true if the request was handled here. Clients query each broker's own settings in a
 * separate request. */
static bool is_of_node(struct member *member)
{
    struct split split = split_of(member);
    if (split.here == 0)
        return false;
    if (split.elsewhere == 0)
        kafka_handlers_find(member->request->frame.api->key)->handle(member->request);
    else
        kafka_request_reject(member->request, ERR_INVALID,
                             "the request mixes settings of this node and of the cluster");
    return true;
}

static void member_settings(struct kafka_request *request, int16_t code)
{
    struct member *member = member_decode(request);
    if (!member || is_of_node(member))
        return;
    member->call.done = forwarded;
    cluster_call_forward(cluster_of(request), request->core, &member->call);
}

static void member_relay(struct kafka_request *request, int16_t code)
{
    struct member *member = member_decode(request);
    if (!member || (request->frame.api->key == KAFKA_API_DESCRIBE_CONFIGS && is_of_node(member)))
        return;
    member->call.done = answered;
    cluster_call_relay(cluster_of(request), request->core, &member->call);
}

static void member_hide(struct kafka_request *request, int16_t code)
{
    kafka_request_reject(request, ERR_UNSUPPORTED, "this API is not supported in a cluster");
}

/* --- features --------------------------------------------------------------------------------- */

/* ApiVersions is answered even before the metadata is loaded, but without finalized features. */
static void features_known(struct cluster_call *call)
{
    struct member *member = CONTAINER_OF(call, struct member, call);
    struct kafka_request *request = member->request;
    if (!call->answer || call->err) {
        call->answer = kafka_request_alloc(request, 1, call->response->size);
        if (!call->answer)
            return;
        call->response->init(call->answer);
    }
    request->state = call->answer;
    if (request->conn)
        kafka_conn_run(request, kafka_api_versions_handle);
    else
        kafka_request_answer_none(request);
}

static void member_api_versions(struct kafka_request *request, int16_t code)
{
    struct member *member = member_new(request);
    if (!member)
        return;
    member->call.done = features_known;
    cluster_call_answer(cluster_of(request), request->core, &member->call);
}

const struct kafka_api_versions_response *kafka_member_features(const struct kafka_request *request)
{
    return cluster_of(request) ? request->state : NULL;
}

/* --- the table -------------------------------------------------------------------------------- */

#define member_ANSWER     member_answer
#define member_FORWARD    member_forward
#define member_RELAY      member_relay
#define member_REFUSE     member_refuse
#define member_COORDINATE member_coordinate
#define member_OFFSETS    member_offsets
#define member_CLOSE      member_close
#define member_LEAD       member_lead
#define member_HIDE       member_hide
#define member_SETTINGS   member_settings

#define KAFKA_MEMBER(api, way, code)                                                               \
    static void way_##api(struct kafka_request *request)                                           \
    {                                                                                              \
        member_##way(request, KAFKA_##code);                                                       \
    }
#include "kafka/member.def"
#undef KAFKA_MEMBER

static void way_API_VERSIONS(struct kafka_request *request)
{
    member_api_versions(request, KAFKA_NONE);
}

static const struct {
    int16_t key;
    bool is_hidden;
    kafka_handler_fn handle;
} ways[] = {
    {KAFKA_API_API_VERSIONS, false, way_API_VERSIONS},
#define KAFKA_MEMBER(api, way, code) {KAFKA_API_##api, member_##way == member_hide, way_##api},
#include "kafka/member.def"
#undef KAFKA_MEMBER
};

static void way_alone(struct kafka_request *request)
{
    kafka_request_reject(request, ERR_UNSUPPORTED, "this node is not in a cluster");
}

/* All requests are rejected until the cluster's ACLs are loaded. */
static void way_closed(struct kafka_request *request)
{
    kafka_request_reject(request, ERR_LOADING, "the cluster's ACLs are not loaded yet");
}

/* Whether the API is used only between the brokers of a cluster. */
static bool is_between_brokers(int16_t key)
{
    return key >= KAFKA_API_INITIALIZE_SHARE_GROUP_STATE &&
           key <= KAFKA_API_READ_SHARE_GROUP_STATE_SUMMARY;
}

kafka_handler_fn kafka_member_way(const struct kafka_request *request, kafka_handler_fn handler)
{
    if (!cluster_of(request) && is_between_brokers(request->frame.api->key))
        return way_alone;
    for (size_t i = 0; cluster_of(request) && i < COUNT_OF(ways); i++)
        if (ways[i].key == request->frame.api->key)
            return i == 0 || !broker_guard_is_on(request->core) ||
                           broker_guard_is_adopted(request->core)
                       ? ways[i].handle
                       : way_closed;
    return handler;
}

bool kafka_member_tells(const struct kafka_request *request, int16_t key)
{
    for (size_t i = 0; cluster_of(request) && i < COUNT_OF(ways); i++)
        if (ways[i].key == key)
            return !ways[i].is_hidden;
    return cluster_of(request) || !is_between_brokers(key);
}
