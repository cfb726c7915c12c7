// Looks up partition leaders in the cluster metadata.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/leaders.h"

#include "kafka/conn.h"
#include "kafka/error.h"
#include "kafka/state.h"

bool kafka_leaders_changed(int16_t code)
{
    return code == KAFKA_NOT_LEADER_OR_FOLLOWER || code == KAFKA_FENCED_LEADER_EPOCH;
}

static void node_add(struct kafka_leaders *leaders, const struct kafka_metadata_response *found,
                     int32_t id)
{
    for (size_t i = 0; i < leaders->node_count; i++)
        if (leaders->nodes[i]->node_id == id)
            return;
    for (size_t i = 0; i < found->brokers_count; i++)
        if (found->brokers[i].node_id == id)
            leaders->nodes[leaders->node_count++] = &found->brokers[i];
}

/* If the lookup failed or memory is short, the client gets the error without a leader hint. */
static void found(struct cluster_call *call)
{
    struct kafka_leaders *leaders = CONTAINER_OF(call, struct kafka_leaders, call);
    const struct kafka_metadata_response *response = call->answer;
    if (!call->err)
        leaders->nodes = arena_alloc_array(call->arena, response->brokers_count,
                                           sizeof(const struct kafka_metadata_response_broker *));
    for (size_t i = 0; leaders->nodes && i < leaders->count; i++) {
        struct kafka_leaders_partition *place = &leaders->places[i];
        const struct kafka_metadata_response_topic *topic = &response->topics[place->at];
        if (place->partition < 0 || (size_t)place->partition >= topic->partitions_count)
            continue;
        place->leader = topic->partitions[place->partition].leader_id;
        place->epoch = topic->partitions[place->partition].leader_epoch;
        node_add(leaders, response, place->leader);
    }
    leaders->done(leaders->request);
}

/* Partitions of the same topic are adjacent. */
static bool is_same_topic(const struct kafka_leaders_partition *a,
                          const struct kafka_leaders_partition *b)
{
    return uuid_equal(&a->topic_id, &b->topic_id) && slice_equal(a->topic, b->topic);
}

static bool topics_fill(struct kafka_leaders *leaders, struct arena *arena)
{
    struct kafka_metadata_request *asked = &leaders->asked;
    kafka_metadata_request_init(asked);
    asked->allow_auto_topic_creation = false;
    asked->topics = arena_alloc_array(arena, leaders->count, sizeof(*asked->topics));
    for (size_t i = 0; asked->topics && i < leaders->count; i++) {
        struct kafka_leaders_partition *place = &leaders->places[i];
        place->leader = place->epoch = -1;
        if (i == 0 || !is_same_topic(place, place - 1)) {
            struct kafka_metadata_request_topic *topic = &asked->topics[asked->topics_count++];
            kafka_metadata_request_topic_init(topic);
            topic->topic_id = place->topic_id;
            topic->name = place->topic;
        }
        place->at = asked->topics_count - 1;
    }
    return asked->topics != NULL;
}

struct kafka_leaders *kafka_leaders_new(struct kafka_request *request, size_t count)
{
    struct arena *arena = &request->arena;
    struct kafka_leaders *leaders = kafka_core(request->core)->kafka->cluster
                                        ? arena_alloc_array(arena, 1, sizeof(*leaders))
                                        : NULL;
    if (!leaders)
        return NULL;
    leaders->request = request;
    leaders->places = arena_alloc_array(arena, count, sizeof(*leaders->places));
    return leaders->places ? leaders : NULL;
}

bool kafka_leaders_find(struct kafka_leaders *leaders, void (*done)(struct kafka_request *request))
{
    struct kafka_request *request = leaders->request;
    if (!request->conn || leaders->count == 0 || !topics_fill(leaders, &request->arena))
        return false;
    leaders->done = done;
    leaders->call = (struct cluster_call){
        .done = found,
        .request = &kafka_metadata_request_codec,
        .response = &kafka_metadata_response_codec,
        .version = kafka_metadata_request_codec.version_max,
        .arena = &request->arena,
        .listener = kafka_conn_listener(request->conn)->name,
        .asked = &leaders->asked,
    };
    cluster_call_describe(kafka_core(request->core)->kafka->cluster, request->core, &leaders->call);
    return true;
}
