// Looks for new topics in this node's metadata, at growing intervals.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/routing_creation.h"

#include "cluster/create.h"
#include "kafka/error.h"
#include "kafka/listing.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_create_topics.h"

#define PAUSE_NS_MIN (2 * NS_PER_MS)

struct creation {
    struct kafka_listing listing;
    struct core_timer timer;
    uint64_t began_ns;
    struct kafka_new_topic *topics;
    size_t count;
    size_t index; /* of the first topic that is still awaited */
    bool is_automatic;
    void (*done)(struct kafka_request *request);
    void *state; /* the request's state for done */
};

static bool is_awaited(const struct creation *creation, const struct kafka_new_topic *topic)
{
    const struct broker_listing *data = &creation->listing.data;
    struct broker_listing_topic found;
    if (broker_listing_find(data, topic->name, &found))
        return !uuid_is_zero(&topic->id) && !uuid_equal(&topic->id, &found.id);
    return !creation->is_automatic || cluster_create_is_expected(data->cluster, topic->name);
}

static void topics_find(struct kafka_listing *listing)
{
    struct creation *creation = CONTAINER_OF(listing, struct creation, listing);
    for (; creation->index < creation->count; creation->index++) {
        struct kafka_new_topic *topic = &creation->topics[creation->index];
        if (is_awaited(creation, topic))
            return;
        topic->is_back = broker_listing_is_back(&listing->data, topic->name);
    }
}

static void topics_found(struct kafka_request *request)
{
    struct creation *creation = request->state;
    uint64_t now_ns = core_now_ns(request->core), waited_ns = now_ns - creation->began_ns;
    if (creation->index == creation->count || creation->listing.err || !request->conn ||
        waited_ns >= CLUSTER_CREATE_WAIT_NS) {
        request->state = creation->state;
        creation->done(request);
        return;
    }
    broker_hold(request->core); /* so that the request ends at shutdown */
    core_timer_set(request->core, &creation->timer, now_ns + PAUSE_NS_MIN + waited_ns / 8);
}

static void list_again(struct core *core, struct core_timer *timer)
{
    struct creation *creation = CONTAINER_OF(timer, struct creation, timer);
    kafka_listing_run(creation->listing.request, &creation->listing);
    broker_release(core);
}

void kafka_routing_creation_await(struct kafka_request *request, struct kafka_new_topic *topics,
                                  size_t count, void (*done)(struct kafka_request *request))
{
    if (count == 0 || !request->conn) {
        done(request);
        return;
    }
    struct creation *creation = kafka_request_alloc(request, 1, sizeof(*creation));
    if (!creation)
        return;
    *creation = (struct creation){
        .listing = {.fill = topics_find, .done = topics_found, .is_optional = true},
        .began_ns = core_now_ns(request->core),
        .topics = topics,
        .count = count,
        .is_automatic = request->frame.api->key == KAFKA_API_METADATA,
        .done = done,
        .state = request->state,
    };
    request->state = creation;
    core_timer_init(&creation->timer, list_again);
    kafka_listing_run(request, &creation->listing);
}

static void created_answer(struct kafka_request *request)
{
    kafka_request_answer(request, &kafka_create_topics_response_codec, request->state);
}

void kafka_routing_creation_answer(struct kafka_request *request, const struct cluster_call *call,
                                   void *response)
{
    const struct kafka_create_topics_request *asked = call->asked;
    const struct kafka_create_topics_response *created = response;
    if (call->request->key != KAFKA_API_CREATE_TOPICS || asked->validate_only) {
        kafka_request_answer(request, call->response, response);
        return;
    }
    size_t count = 0;
    struct kafka_new_topic *topics =
        kafka_request_alloc(request, created->topics_count, sizeof(*topics));
    if (!topics)
        return;
    for (size_t i = 0; i < created->topics_count; i++) {
        const struct kafka_create_topics_response_topic *each = &created->topics[i];
        /* Another instance of the application may just have created the topic. */
        if (each->error_code == KAFKA_NONE || each->error_code == KAFKA_TOPIC_ALREADY_EXISTS)
            topics[count++] = (struct kafka_new_topic){.name = each->name, .id = each->topic_id};
    }
    request->state = response;
    kafka_routing_creation_await(request, topics, count, created_answer);
}
