// Sends the parts of a request that other brokers serve, and adds their results to the response.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/relay.h"

#include "broker/cluster.h"
#include "cluster/rpc.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/group.h"
#include "kafka/internal.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_consumer_group_describe.h"
#include "lib/wire/kafka_delete_groups.h"
#include "lib/wire/kafka_delete_records.h"
#include "lib/wire/kafka_describe_groups.h"
#include "lib/wire/kafka_share_group_describe.h"
#include "lib/wire/kafka_streams_group_describe.h"

/* A leader waits this long for its followers, so that it responds before the request times out. */
#define TRIM_WAIT_MS 4000

struct part;

struct relayed_api {
    struct cluster_rpc_api codecs;
    /* Sends a part for each element of the response that refers the client to another broker. */
    void (*send)(const struct relayed_api *api, struct kafka_request *request, void *asked);
    /* Copies the other broker's results into the part's elements. */
    void (*take)(struct part *part, const void *response);
};

/* One request to another broker. Its elements keep an error code unless that broker responds. */
struct part {
    struct cluster_rpc rpc;
    const struct relayed_api *api;
    struct kafka_request *request;
    void *message;
    void *out; /* the element of the response: a topic or a group */
};

static struct cluster *cluster_of(const struct kafka_request *request)
{
    return kafka_core(request->core)->kafka->cluster;
}

static void part_done(struct cluster_rpc *rpc, const void *response)
{
    struct part *part = CONTAINER_OF(rpc, struct part, rpc);
    if (response)
        part->api->take(part, response);
    kafka_request_call_end(part->request);
}

/* Returns NULL if out of memory. */
static struct part *part_new(const struct relayed_api *api, struct kafka_request *request,
                             void *out)
{
    struct part *part = arena_alloc(&request->arena, sizeof(*part));
    void *message = arena_alloc(&request->arena, api->codecs.request->size);
    if (!part || !message)
        return NULL;
    api->codecs.request->init(message);
    *part = (struct part){.api = api, .request = request, .message = message, .out = out};
    return part;
}

static void part_send(struct part *part, struct cluster_target target)
{
    kafka_request_call_begin(part->request);
    cluster_rpc_init(&part->rpc, cluster_of(part->request), &part->api->codecs, part_done);
    cluster_rpc_send(&part->rpc, target, part->message);
}

/* --- partitions ------------------------------------------------------------------------------- */

static void delete_records_take(struct part *part, const void *message)
{
    const struct kafka_delete_records_response *response = message;
    const struct kafka_delete_records_request *sent = part->message;
    struct kafka_delete_records_response_partition **outs = part->out;
    for (size_t t = 0; t < response->topics_count; t++)
        for (size_t p = 0; p < response->topics[t].partitions_count; p++)
            for (size_t i = 0; i < sent->topics->partitions_count; i++)
                if (outs[i]->partition_index == response->topics[t].partitions[p].partition_index)
                    *outs[i] = response->topics[t].partitions[p];
}

/* Sends the partitions from `first` on that have the same leader. leaders has -1 for a partition
 * that needs no request, and gets -1 for each partition that is sent. */
static void leader_send(struct part *part, const struct kafka_delete_records_request_topic *asked,
                        struct kafka_delete_records_response_topic *topic, int32_t *leaders,
                        size_t first)
{
    struct arena *arena = &part->request->arena;
    struct kafka_delete_records_request *message = part->message;
    int32_t leader = leaders[first];
    size_t count = 0;
    for (size_t i = first; i < asked->partitions_count; i++)
        count += leaders[i] == leader;
    struct kafka_delete_records_request_topic *sent = arena_alloc_array(arena, 1, sizeof(*sent));
    struct kafka_delete_records_request_partition *partitions =
        arena_alloc_array(arena, count, sizeof(*partitions));
    struct kafka_delete_records_response_partition **outs =
        arena_alloc_array(arena, count, sizeof(void *));
    if (!sent || !partitions || !outs)
        return;
    *sent = (struct kafka_delete_records_request_topic){asked->name, partitions, 0};
    for (size_t i = first; i < asked->partitions_count; i++) {
        if (leaders[i] != leader)
            continue;
        leaders[i] = -1;
        topic->partitions[i].error_code = KAFKA_REQUEST_TIMED_OUT;
        outs[sent->partitions_count] = &topic->partitions[i];
        partitions[sent->partitions_count++] = asked->partitions[i];
    }
    *message = (struct kafka_delete_records_request){sent, 1, TRIM_WAIT_MS};
    part->out = outs;
    part_send(part, cluster_routing_to_broker(leader));
}

static void topic_send(const struct relayed_api *api, struct kafka_request *request,
                       const struct kafka_delete_records_request_topic *asked,
                       struct kafka_delete_records_response_topic *out)
{
    const struct broker_topic *topic = kafka_topic_find(request, asked->name);
    int32_t *leaders = arena_alloc_array(&request->arena, out->partitions_count, sizeof(*leaders));
    for (size_t i = 0; leaders && i < out->partitions_count; i++) {
        struct kafka_delete_records_response_partition *partition = &out->partitions[i];
        leaders[i] = -1;
        if (partition->error_code != KAFKA_NOT_LEADER_OR_FOLLOWER)
            continue;
        partition->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (!topic || (uint32_t)partition->partition_index >= topic->partition_count)
            continue;
        partition->error_code = KAFKA_LEADER_NOT_AVAILABLE;
        leaders[i] =
            cluster_routing_leader(cluster_of(request), &topic->id, partition->partition_index);
    }
    for (size_t i = 0; leaders && i < out->partitions_count; i++) {
        struct part *part = leaders[i] >= 0 ? part_new(api, request, NULL) : NULL;
        if (part)
            leader_send(part, asked, out, leaders, i);
    }
}

static void delete_records_send(const struct relayed_api *api, struct kafka_request *request,
                                void *message)
{
    const struct kafka_delete_records_request *asked = message;
    struct kafka_delete_records_response *response = request->response;
    for (size_t i = 0; i < response->topics_count; i++)
        topic_send(api, request, &asked->topics[i], &response->topics[i]);
}

/* --- groups ----------------------------------------------------------------------------------- */

/* Defines the function that sends each group to its coordinator. */
#define GROUPS_SEND(name, ids, results)                                                            \
    static void name##_send(const struct relayed_api *api, struct kafka_request *request,          \
                            void *message)                                                         \
    {                                                                                              \
        const struct kafka_##name##_request *asked = message;                                      \
        struct kafka_##name##_response *response = request->response;                              \
        for (size_t i = 0; i < response->results##_count; i++) {                                   \
            if (response->results[i].error_code != KAFKA_NOT_COORDINATOR)                          \
                continue;                                                                          \
            response->results[i].error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;                     \
            struct part *part = part_new(api, request, &response->results[i]);                     \
            if (!part)                                                                             \
                continue;                                                                          \
            struct kafka_##name##_request *sent = part->message;                                   \
            *sent = *asked;                                                                        \
            sent->ids = &asked->ids[i];                                                            \
            sent->ids##_count = 1;                                                                 \
            part_send(part,                                                                        \
                      cluster_routing_to_coordinator(CLUSTER_ROUTING_GROUPS, asked->ids[i]));      \
        }                                                                                          \
    }

GROUPS_SEND(delete_groups, groups_names, results)
GROUPS_SEND(describe_groups, groups, groups)
GROUPS_SEND(consumer_group_describe, group_ids, groups)
GROUPS_SEND(share_group_describe, group_ids, groups)
GROUPS_SEND(streams_group_describe, group_ids, groups)

static void delete_groups_take(struct part *part, const void *message)
{
    const struct kafka_delete_groups_response *response = message;
    struct kafka_delete_groups_response_result *out = part->out;
    if (response->results_count != 1)
        return;
    out->error_code = response->results->error_code;
    if (response->results->error_message.data)
        out->error_message = arena_copy(&part->request->arena, response->results->error_message);
}

/* --- descriptions ----------------------------------------------------------------------------- */

/* The coordinator has checked only this node's right to describe the group's topics. The following
 * functions check the user's, as the local handlers do. */

static bool describe_groups_is_visible(const struct kafka_request *request, const void *group)
{
    return true; /* the server does not interpret the assignments of a classic group */
}

static bool
assignment_is_visible(const struct kafka_request *request,
                      const struct kafka_consumer_group_describe_response_assignment *assignment)
{
    bool is_visible = true;
    for (size_t i = 0; is_visible && i < assignment->topic_partitions_count; i++)
        is_visible =
            kafka_group_topics_are_visible(request, &assignment->topic_partitions[i].topic_name, 1);
    return is_visible;
}

static bool
consumer_group_describe_is_visible(const struct kafka_request *request,
                                   const struct kafka_consumer_group_describe_response_group *group)
{
    bool is_visible = true;
    for (size_t i = 0; is_visible && i < group->members_count; i++) {
        const struct kafka_consumer_group_describe_response_member *member = &group->members[i];
        is_visible = kafka_group_topics_are_visible(request, member->subscribed_topic_names,
                                                    member->subscribed_topic_names_count) &&
                     assignment_is_visible(request, &member->assignment) &&
                     assignment_is_visible(request, &member->target_assignment);
    }
    return is_visible;
}

static bool
share_group_describe_is_visible(const struct kafka_request *request,
                                const struct kafka_share_group_describe_response_group *group)
{
    bool is_visible = true;
    for (size_t i = 0; is_visible && i < group->members_count; i++) {
        const struct kafka_share_group_describe_response_member *member = &group->members[i];
        is_visible = kafka_group_topics_are_visible(request, member->subscribed_topic_names,
                                                    member->subscribed_topic_names_count);
        for (size_t t = 0; is_visible && t < member->assignment.topic_partitions_count; t++)
            is_visible = kafka_group_topics_are_visible(
                request, &member->assignment.topic_partitions[t].topic_name, 1);
    }
    return is_visible;
}

static bool infos_are_visible(const struct kafka_request *request,
                              const struct kafka_streams_group_describe_response_topic_info *infos,
                              size_t count)
{
    bool is_visible = true;
    for (size_t i = 0; is_visible && i < count; i++)
        is_visible = kafka_group_topics_are_visible(request, &infos[i].name, 1);
    return is_visible;
}

static bool
streams_group_describe_is_visible(const struct kafka_request *request,
                                  const struct kafka_streams_group_describe_response_group *group)
{
    size_t count = group->topology ? group->topology->subtopologies_count : 0;
    bool is_visible = true;
    for (size_t i = 0; is_visible && i < count; i++) {
        const struct kafka_streams_group_describe_response_subtopology *each =
            &group->topology->subtopologies[i];
        is_visible = kafka_group_topics_are_visible(request, each->source_topics,
                                                    each->source_topics_count) &&
                     kafka_group_topics_are_visible(request, each->repartition_sink_topics,
                                                    each->repartition_sink_topics_count) &&
                     infos_are_visible(request, each->state_changelog_topics,
                                       each->state_changelog_topics_count) &&
                     infos_are_visible(request, each->repartition_source_topics,
                                       each->repartition_source_topics_count);
    }
    return is_visible;
}

/* Copies a response, which is valid only during the callback, into the request's arena. Returns
 * false if out of memory. */
static bool response_copy(const struct part *part, const void *response, void *out)
{
    const struct kafka_codec *codec = part->api->codecs.response;
    struct arena *arena = &part->request->arena;
    struct wire_writer w;
    wire_writer_init_growing(&w);
    codec->encode(response, codec->version_max, &w);
    struct slice bytes = w.error ? SLICE_NULL : arena_copy(arena, wire_writer_output(&w));
    wire_writer_deinit(&w);
    return bytes.data && !wire_kafka_codec_decode(codec, bytes, codec->version_max, arena, out);
}

#define DESCRIPTION_TAKE(name)                                                                     \
    static void name##_take(struct part *part, const void *message)                                \
    {                                                                                              \
        const struct kafka_##name##_request *sent = part->message;                                 \
        struct kafka_##name##_response_group *out = part->out;                                     \
        struct kafka_##name##_response response;                                                   \
        if (!response_copy(part, message, &response) || response.groups_count != 1)                \
            return;                                                                                \
        if (name##_is_visible(part->request, response.groups))                                     \
            *out = *response.groups;                                                               \
        else                                                                                       \
            out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;                                    \
        if (out->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)                                   \
            out->error_message = SLICE_NULL;                                                       \
        if (!out->error_code && sent->include_authorized_operations)                               \
            out->authorized_operations =                                                           \
                kafka_authorizer_group_operations(part->request, out->group_id);                   \
    }

DESCRIPTION_TAKE(describe_groups)
DESCRIPTION_TAKE(consumer_group_describe)
DESCRIPTION_TAKE(share_group_describe)
DESCRIPTION_TAKE(streams_group_describe)

/* --- the request ------------------------------------------------------------------------------ */

static const struct relayed_api apis[] = {
#define API(name)                                                                                  \
    {                                                                                              \
        {CLUSTER_RPC_CODECS(name)}, name##_send, name##_take                                       \
    }
    API(delete_records),          API(delete_groups),        API(describe_groups),
    API(consumer_group_describe), API(share_group_describe), API(streams_group_describe),
#undef API
};

/* Runs when the local parts are done. */
static void parts_send(struct kafka_request *request)
{
    const struct relayed_api *api = apis;
    while (api < apis + COUNT_OF(apis) && api->codecs.response != request->response_codec)
        api++;
    CHECK(api < apis + COUNT_OF(apis));
    /* Decode the request again: the handler's copy may no longer exist. */
    void *asked = kafka_request_alloc(request, 1, api->codecs.request->size);
    if (!asked || !kafka_request_decode(request, api->codecs.request, asked))
        return;
    kafka_request_call_begin(request); /* there may be no part to send */
    kafka_request_answer_after_calls(request, api->codecs.response, request->response);
    api->send(api, request, asked);
    kafka_request_call_end(request);
}

void kafka_relay_answer_after_calls(struct kafka_request *request, const struct kafka_codec *codec,
                                    void *response)
{
    if (!request->conn || !kafka_conn_is_internal(request->conn) ||
        !broker_cluster_is_on(request->core)) {
        kafka_request_answer_after_calls(request, codec, response);
        return;
    }
    CHECK(core_id(request->core) == 0);
    request->response_codec = codec;
    request->response = response;
    kafka_request_after_calls(request, parts_send);
}
