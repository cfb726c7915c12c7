// Resolves the topic ids of a DeleteTopics, and answers for the unknown ones.
// SPDX-License-Identifier: Apache-2.0
//
// The ids are looked up in a listing, because a member without partitions has no table of the
// cluster's topics.
#include "kafka/routing_deletion.h"

#include "kafka/error.h"
#include "kafka/listing.h"
#include "kafka/routing_topics.h"
#include "lib/base/units.h"

/* A topic that has just been created may not be in this node's metadata yet. */
#define WAIT_NS  (2000 * NS_PER_MS)
#define CHECK_NS (20 * NS_PER_MS)

struct deletion {
    struct kafka_listing listing;
    struct core_timer timer;
    uint64_t deadline_ns;
    struct cluster_call *call;
    void (*done)(struct cluster_call *call);
    const struct kafka_delete_topics_request *asked;
    struct slice *names; /* for each element of the request; null until its id is found */
    struct kafka_delete_topics_request kept;
    struct kafka_delete_topics_response *unknown;
};

/* The controller refuses an element that has both a name and an id. */
static bool is_by_id(const struct kafka_delete_topics_request_topic *topic)
{
    return !topic->name.data && !uuid_is_zero(&topic->topic_id);
}

static void names_fill(struct kafka_listing *listing)
{
    struct deletion *deletion = CONTAINER_OF(listing, struct deletion, listing);
    const struct kafka_delete_topics_request *asked = deletion->asked;
    struct slice name;
    for (size_t i = 0; i < asked->topics_count; i++)
        if (is_by_id(&asked->topics[i]) && !deletion->names[i].data &&
            broker_listing_name(&listing->data, &asked->topics[i].topic_id, &name))
            deletion->names[i] = broker_listing_copy(&listing->data, name);
}

/* Divides the elements between `kept` and `unknown`, and refuses a forbidden one. */
static void divide(struct kafka_request *request, struct deletion *deletion)
{
    const struct kafka_delete_topics_request *asked = deletion->asked;
    struct kafka_delete_topics_response *unknown = deletion->unknown;
    deletion->kept.topics_count = unknown->responses_count = 0;
    for (size_t i = 0; i < asked->topics_count; i++) {
        struct slice name = deletion->names[i];
        if (name.data && !kafka_routing_topics_may_delete(request, name))
            request->refusal = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (name.data || !is_by_id(&asked->topics[i]))
            deletion->kept.topics[deletion->kept.topics_count++] = asked->topics[i];
        else
            unknown->responses[unknown->responses_count++] =
                (struct kafka_delete_topics_response_topic){
                    .topic_id = asked->topics[i].topic_id,
                    .error_code = KAFKA_UNKNOWN_TOPIC_ID,
                    .error_message = SLICE_LITERAL("This server does not host this topic ID.")};
    }
}

static void names_filled(struct kafka_request *request)
{
    struct deletion *deletion = request->state;
    struct cluster_call *call = deletion->call;
    uint64_t now_ns = core_now_ns(request->core);
    divide(request, deletion);
    if (request->refusal || deletion->unknown->responses_count == 0) {
        deletion->done(call);
    } else if (now_ns < deletion->deadline_ns) {
        broker_hold(request->core); /* so that the request ends at shutdown */
        core_timer_set(request->core, &deletion->timer, now_ns + CHECK_NS);
    } else if (deletion->kept.topics_count == 0) {
        kafka_request_answer(request, call->response, deletion->unknown);
    } else {
        call->asked = &deletion->kept;
        call->bytes = cluster_call_write(call->request, call->asked, call->version, call->client_id,
                                         call->arena);
        if (call->bytes.data)
            deletion->done(call);
        else
            kafka_request_reject_memory(request);
    }
}

static void list_again(struct core *core, struct core_timer *timer)
{
    struct deletion *deletion = CONTAINER_OF(timer, struct deletion, timer);
    kafka_listing_run(deletion->listing.request, &deletion->listing);
    broker_release(core);
}

void kafka_routing_deletion_check(struct kafka_request *request, struct cluster_call *call,
                                  struct kafka_delete_topics_response *unknown,
                                  void (*done)(struct cluster_call *call))
{
    const struct kafka_delete_topics_request *asked = call->asked;
    size_t count = call->request->key == KAFKA_API_DELETE_TOPICS ? asked->topics_count : 0, at = 0;
    while (at < count && !is_by_id(&asked->topics[at]))
        at++;
    if (at == count) {
        done(call);
        return;
    }
    struct deletion *deletion = kafka_request_alloc(request, 1, sizeof(*deletion));
    if (!deletion)
        return;
    *deletion = (struct deletion){.listing = {.fill = names_fill, .done = names_filled},
                                  .deadline_ns = core_now_ns(request->core) + WAIT_NS,
                                  .call = call,
                                  .done = done,
                                  .asked = asked,
                                  .kept.timeout_ms = asked->timeout_ms,
                                  .unknown = unknown};
    deletion->names = kafka_request_alloc(request, count, sizeof(*deletion->names));
    if (deletion->names)
        deletion->kept.topics = kafka_request_alloc(request, count, sizeof(*asked->topics));
    if (deletion->kept.topics)
        unknown->responses = kafka_request_alloc(request, count, sizeof(*unknown->responses));
    if (!unknown->responses)
        return;
    request->state = deletion;
    core_timer_init(&deletion->timer, list_again);
    kafka_listing_run(request, &deletion->listing);
}

bool kafka_routing_deletion_add_unknown(struct kafka_request *request,
                                        const struct kafka_delete_topics_response *unknown,
                                        void *response)
{
    struct kafka_delete_topics_response *known = response;
    if (unknown->responses_count == 0)
        return true;
    struct kafka_delete_topics_response_topic *all = kafka_request_alloc(
        request, known->responses_count + unknown->responses_count, sizeof(*all));
    if (!all)
        return false;
    for (size_t i = 0; i < known->responses_count; i++)
        all[i] = known->responses[i];
    for (size_t i = 0; i < unknown->responses_count; i++)
        all[known->responses_count++] = unknown->responses[i];
    known->responses = all;
    return true;
}
