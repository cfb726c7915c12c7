// Metadata: nodes, topics, partitions; makes topics that are asked for when that is allowed.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_metadata.h"

#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/listing.h"
#include "kafka/routing.h"
#include "kafka/routing_creation.h"
#include "kafka/topic.h"
#include "lib/base/map.h"
#include "lib/base/shrinkable.h"

/* A request for more of them takes long. */
#define METADATA_TOPICS_AT_ONCE SHRINKABLE("kafka: topics listed without a long task", 256u, 0)

struct metadata_create {
    struct broker_topic_create create;
    struct kafka_request *request;
    size_t index; /* of the topic asked for */
};

/* What became of a topic that was not there. Who asks for one that was just deleted looks whether
 * it is gone: it is unknown to this request, as all topics are to Kafka that a request makes.
 * Others are told at once, which spares first producers up to two seconds. */
struct metadata_made {
    bool is_back;
    enum err err; /* why it could not be made */
};

struct metadata {
    struct kafka_metadata_request asked;
    struct kafka_metadata_response response;
    struct kafka_listing listing;
    bool all;
    bool by_id;
    bool creates;               /* missing topics are created, if the client may do so */
    struct metadata_made *made; /* for each topic asked for */
    struct metadata_create *creations;
    struct kafka_new_topic *awaited; /* in a cluster, one for each creation */
    size_t creation_count;
};

/* --- the listing ------------------------------------------------------------------------------ */

static void topic_fill(struct broker_listing *data, const struct broker_listing_topic *topic,
                       struct kafka_metadata_response_topic *out)
{
    out->name = broker_listing_copy(data, topic->name);
    out->topic_id = topic->id;
    out->is_internal = topic->is_internal;
    out->partitions = broker_listing_alloc(data, topic->partition_count, sizeof(*out->partitions));
    for (uint32_t i = 0; out->partitions && i < topic->partition_count; i++) {
        struct broker_listing_partition partition = broker_listing_partition(data, topic, i);
        out->partitions[out->partitions_count++] = (struct kafka_metadata_response_partition){
            .error_code = kafka_listing_partition_code(&partition),
            .partition_index = (int32_t)i,
            .leader_id = partition.leader,
            .leader_epoch = partition.leader_epoch,
            .replica_nodes = partition.replicas.ids,
            .replica_nodes_count = partition.replicas.count,
            .isr_nodes = partition.in_sync.ids,
            .isr_nodes_count = partition.in_sync.count,
            .offline_replicas = partition.offline.ids,
            .offline_replicas_count = partition.offline.count,
        };
    }
}

static struct kafka_metadata_response_topic *topic_add(struct kafka_metadata_response *response)
{
    struct kafka_metadata_response_topic *out = &response->topics[response->topics_count++];
    kafka_metadata_response_topic_init(out);
    return out;
}

static void fill_all(struct metadata *state)
{
    struct broker_listing *data = &state->listing.data;
    struct broker_listing_topic topic = {0};
    while (!data->has_failed && broker_listing_after(data, topic.name, &topic))
        if (kafka_listing_shows(&state->listing, &topic))
            topic_fill(data, &topic, topic_add(&state->response));
}

/* A refused topic keeps its name until topic_finish(), even if the client has sent only its id. */
static void fill_requested(struct metadata *state, size_t index)
{
    const struct kafka_metadata_request_topic *asked = &state->asked.topics[index];
    struct kafka_metadata_response_topic *out = topic_add(&state->response);
    struct broker_listing *data = &state->listing.data;
    struct broker_listing_topic topic = {.name = asked->name};
    bool exists =
        state->by_id ? broker_listing_find_id(data, &asked->topic_id, &topic) &&
                           kafka_account_has(state->listing.request, SECURITY_ACL_TOPIC, topic.name)
                     : broker_listing_find(data, asked->name, &topic);
    if (state->by_id && !exists)
        out->error_code = KAFKA_UNKNOWN_TOPIC_ID;
    else if (!kafka_listing_may_describe(&state->listing, topic.name))
        out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    else if (!exists || (state->made && state->made[index].is_back))
        out->error_code = kafka_topic_name_fault(asked->name) ? KAFKA_INVALID_TOPIC_EXCEPTION
                                                              : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (!out->error_code) {
        topic_fill(data, &topic, out);
        return;
    }
    out->name = broker_listing_copy(data, topic.name);
    out->topic_id = asked->topic_id;
    out->is_internal = broker_topic_name_is_internal(asked->name);
}

static void metadata_fill(struct kafka_listing *listing)
{
    struct metadata *state = CONTAINER_OF(listing, struct metadata, listing);
    struct kafka_metadata_response *response = &state->response;
    struct broker_listing *data = &listing->data;
    size_t count = state->all ? broker_listing_topic_count(data) : state->asked.topics_count;
    kafka_metadata_response_init(response);
    response->cluster_id = data->cluster_id;
    response->controller_id = data->controller_id;
    response->brokers = broker_listing_alloc(data, data->node_count, sizeof(*response->brokers));
    response->topics = broker_listing_alloc(data, count, sizeof(*response->topics));
    if (!response->brokers || !response->topics)
        return;
    /* librdkafka forgets the brokers that a response omits, and never connects again after an empty
     * list. So the fenced ones are listed while none is alive. */
    bool lists_fenced = data->controller_id < 0;
    for (size_t i = 0; i < data->node_count; i++) {
        const struct broker_listing_node *node = &data->nodes[i];
        if (lists_fenced ? node->host.data != nullptr : broker_listing_is_alive(node))
            response->brokers[response->brokers_count++] = (struct kafka_metadata_response_broker){
                .node_id = node->id, .host = node->host, .port = node->port, .rack = node->rack};
    }
    if (state->all)
        fill_all(state);
    for (size_t i = 0; i < state->asked.topics_count && !data->has_failed; i++)
        fill_requested(state, i);
}

/* --- the answer ------------------------------------------------------------------------------- */

/* Returns the code of a topic that the client may describe, but that does not exist. */
static int16_t metadata_code(const struct kafka_request *request, size_t index)
{
    const struct metadata *state = request->state;
    enum err err = state->made ? state->made[index].err : ERR_OK;
    if (err == ERR_INVALID)
        return KAFKA_INVALID_TOPIC_EXCEPTION; /* collides with another name */
    if (err)
        return kafka_error_of_change(err);
    return state->creates && !kafka_authorizer_may_create(request, state->asked.topics[index].name)
               ? KAFKA_TOPIC_AUTHORIZATION_FAILED
               : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static void topic_finish(const struct kafka_request *request, size_t index,
                         struct kafka_metadata_response_topic *out)
{
    const struct metadata *state = request->state;
    if (out->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        kafka_authorizer_note_describe(request, out->name);
    if (out->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        out->error_code = metadata_code(request, index);
    if (out->error_code && state->by_id)
        out->name = SLICE_NULL;
    else if (state->asked.include_topic_authorized_operations &&
             out->error_code != KAFKA_TOPIC_AUTHORIZATION_FAILED)
        out->topic_authorized_operations = kafka_authorizer_topic_operations(request, out->name);
}

static void metadata_answer(struct kafka_request *request)
{
    struct metadata *state = request->state;
    struct kafka_metadata_response *response = &state->response;
    if (state->asked.include_cluster_authorized_operations)
        response->cluster_authorized_operations = kafka_authorizer_cluster_operations(request);
    for (size_t i = 0; i < response->topics_count; i++)
        topic_finish(request, i, &response->topics[i]);
    kafka_request_answer(request, &kafka_metadata_response_codec, response);
}

static void metadata_list(struct kafka_request *request)
{
    struct metadata *state = request->state;
    kafka_listing_run(request, &state->listing);
}

/* --- topics to make --------------------------------------------------------------------------- */

static void metadata_created(struct broker_call *call)
{
    struct metadata_create *made = CONTAINER_OF(call, struct metadata_create, create.call);
    struct metadata *state = made->request->state;
    state->made[made->index] = (struct metadata_made){made->create.out_is_back, call->err};
    kafka_request_call_end(made->request);
}

static void metadata_awaited(struct kafka_request *request)
{
    struct metadata *state = request->state;
    for (size_t i = 0; i < state->creation_count; i++)
        state->made[state->creations[i].index].is_back = state->awaited[i].is_back;
    metadata_list(request);
}

static void metadata_started(struct kafka_request *request, void *response)
{
    struct metadata *state = request->state;
    state->awaited = kafka_request_alloc(request, state->creation_count, sizeof(*state->awaited));
    if (!state->awaited)
        return;
    for (size_t i = 0; i < state->creation_count; i++)
        state->awaited[i].name = state->asked.topics[state->creations[i].index].name;
    kafka_routing_creation_await(request, state->awaited, state->creation_count, metadata_awaited);
}

static bool may_create(const struct kafka_request *request,
                       const struct kafka_metadata_response_topic *topic)
{
    return topic->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !topic->is_internal &&
           kafka_authorizer_may_create(request, topic->name);
}

/* Creates the count topics that may_create() accepts, and then lists the topics again. */
static void metadata_create(struct kafka_request *request, size_t count)
{
    struct metadata *state = request->state;
    const struct kafka_metadata_response *response = &state->response;
    struct metadata_create *creates = kafka_request_alloc(request, count, sizeof(*creates));
    struct slice *names = creates ? kafka_request_alloc(request, count, sizeof(*names)) : NULL;
    state->made =
        names ? kafka_request_alloc(request, response->topics_count, sizeof(*state->made)) : NULL;
    if (!state->made)
        return;
    for (size_t i = 0, at = 0; i < response->topics_count && at < count; i++) {
        if (!may_create(request, &response->topics[i]))
            continue;
        creates[at].index = i;
        names[at++] = response->topics[i].name;
    }
    state->listing.done = metadata_answer;
    state->creations = creates;
    state->creation_count = count;
    if (kafka_routing_create(request, names, count, metadata_started))
        return;
    for (size_t i = 0; i < count; i++) {
        creates[i].request = request;
        creates[i].create = (struct broker_topic_create){.call.done = metadata_created,
                                                         .name = names[i],
                                                         .partition_count = -1,
                                                         .replication_factor = -1};
        kafka_request_call_begin(request);
        broker_topic_create(request->core, &creates[i].create);
    }
    kafka_request_after_calls(request, metadata_list);
}

static void metadata_listed(struct kafka_request *request)
{
    const struct metadata *state = request->state;
    size_t count = 0;
    for (size_t i = 0; state->creates && request->conn && i < state->response.topics_count; i++)
        count += may_create(request, &state->response.topics[i]);
    if (count > 0)
        metadata_create(request, count);
    else
        metadata_answer(request);
}

/* --- the request ------------------------------------------------------------------------------ */

/* Keeps the first of topics that are asked for more than once. False: out of memory. */
static bool metadata_unique(struct kafka_request *request, struct metadata *state)
{
    struct map seen;
    bool ok = true;
    size_t kept = 0;
    map_init(&seen, core_random(request->core));
    for (size_t i = 0; ok && i < state->asked.topics_count; i++) {
        struct kafka_metadata_request_topic *topic = &state->asked.topics[i];
        struct slice key = state->by_id ? slice_make(topic->topic_id.bytes, 16) : topic->name;
        if (map_get(&seen, key) || (state->by_id && uuid_is_zero(&topic->topic_id)))
            continue;
        state->asked.topics[kept] = *topic;
        topic = &state->asked.topics[kept++];
        key = state->by_id ? slice_make(topic->topic_id.bytes, 16) : topic->name;
        ok = map_put(&seen, key, topic, NULL);
    }
    state->asked.topics_count = kept;
    map_deinit(&seen);
    return ok;
}

/* Names may be null and ids may be used from version 12 on. */
static bool metadata_is_legal(const struct kafka_request *request, const struct metadata *state)
{
    for (size_t i = 0; request->version < 12 && i < state->asked.topics_count; i++)
        if (!state->asked.topics[i].name.data || !uuid_is_zero(&state->asked.topics[i].topic_id))
            return false;
    for (size_t i = 0; !state->by_id && i < state->asked.topics_count; i++)
        if (!state->asked.topics[i].name.data)
            return false;
    return true;
}

static void metadata_refuse(struct kafka_request *request)
{
    const struct metadata *state = request->state;
    struct kafka_metadata_response response;
    kafka_metadata_response_init(&response);
    response.topics =
        kafka_request_alloc(request, state->asked.topics_count, sizeof(*response.topics));
    if (!response.topics)
        return;
    response.topics_count = state->asked.topics_count;
    response.error_code = KAFKA_INVALID_REQUEST;
    for (size_t i = 0; i < response.topics_count; i++) {
        kafka_metadata_response_topic_init(&response.topics[i]);
        struct slice name = state->asked.topics[i].name;
        response.topics[i].error_code = KAFKA_INVALID_REQUEST;
        response.topics[i].name = slice_or_empty(name);
        response.topics[i].topic_id = state->asked.topics[i].topic_id;
    }
    kafka_request_answer(request, &kafka_metadata_response_codec, &response);
}

void kafka_metadata_handle(struct kafka_request *request)
{
    struct metadata *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state || !kafka_request_decode(request, &kafka_metadata_request_codec, &state->asked))
        return;
    state->all = request->version == 0 ? state->asked.topics_count == 0 : !state->asked.topics;
    for (size_t i = 0; i < state->asked.topics_count; i++)
        state->by_id |= !uuid_is_zero(&state->asked.topics[i].topic_id);
    if (!metadata_is_legal(request, state)) {
        metadata_refuse(request);
        return;
    }
    if (!metadata_unique(request, state)) {
        kafka_request_reject_memory(request);
        return;
    }
    state->creates = state->asked.allow_auto_topic_creation && !state->by_id && !state->all &&
                     broker_settings_now(request->core)->auto_create_topics_enable;
    state->listing = (struct kafka_listing){.fill = metadata_fill, .done = metadata_listed};
    if (state->all || state->asked.topics_count > METADATA_TOPICS_AT_ONCE)
        kafka_request_later(request, metadata_list);
    else
        metadata_list(request);
}
