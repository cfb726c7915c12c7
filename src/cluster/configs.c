// Serves DescribeConfigs at a cost to the controller that does not grow with the number of topics.
// SPDX-License-Identifier: Apache-2.0
//
// A controller needs almost a millisecond to describe a topic, and tools ask for all topics. A call
// therefore has these steps:
//   1. It gets the high watermark of the metadata log, and waits until the image has reached it.
//      The client may just have made a change through another node.
//   2. It describes each topic from the image. Defaults, types and documentation depend on the
//      controller's version and configuration file, so they come from the controller's description
//      of a sample topic. A further sample is needed only for a default that all others override.
//   3. The controller describes the remaining resources, which are all of them if step 1 fails.
#include "cluster/configs.h"

#include "cluster/configs_topic.h"
#include "cluster/control/observer_watermark.h"
#include "cluster/state.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define STEP_RESOURCES SHRINKABLE("cluster: resources described in a turn", 256u, 1)
#define CATCH_UP_MS    2000
#define SAMPLES_MAX    64 /* more than a topic has settings; only failed samples reach it */

struct description {
    struct cluster_call *call;
    const struct kafka_describe_configs_request *asked;
    struct cluster_rpc rpc;
    struct list node; /* in cluster.descriptions while the timer is set */
    struct core_timer timer;
    int64_t offset; /* that the image must have reached; -1 if it is unknown */
    struct cluster_configs_defaults defaults;
    unsigned sample_count;
    size_t index;    /* of the next resource */
    bool is_sampled; /* the controller has described that resource */
    struct kafka_describe_configs_request rest;
    struct kafka_describe_configs_response response; /* results for `rest` have the type 0 */
};

static const struct cluster_rpc_api describe_api = {CLUSTER_RPC_CODECS(describe_configs),
                                                    .is_read = true};

static void resume_after(struct description *description, unsigned wait_ms)
{
    struct cluster *cluster = description->call->cluster;
    list_push_back(&cluster->descriptions, &description->node);
    core_timer_set(cluster->core, &description->timer,
                   core_now_ns(cluster->core) + wait_ms * NS_PER_MS);
}

/* Returns NULL if the image lacks changes that the client may know of. */
static const struct cluster_image *image_current(const struct description *description)
{
    const struct cluster *cluster = description->call->cluster;
    const struct cluster_image *image = cluster_state_image(cluster);
    bool is_current = image && description->offset >= 0 &&
                      cluster_observer_offset(cluster->observer) >= description->offset;
    return is_current ? image : NULL;
}

/* Returns a copy of the response's results, or NULL if it has failed the call. */
static struct kafka_describe_configs_response_result *
results_take(struct description *description, const void *response, size_t count)
{
    struct cluster_call *call = description->call;
    enum err err = response ? cluster_call_keep(call, response) : description->rpc.err;
    const struct kafka_describe_configs_response *kept = call->answer;
    if (!err && kept->results_count == count)
        return kept->results;
    cluster_call_finish(call, err ? err : ERR_INVALID);
    return NULL;
}

static void finish(struct description *description)
{
    description->call->answer = &description->response;
    cluster_call_finish(description->call, ERR_OK);
}

static void rest_done(struct cluster_rpc *rpc, const void *response)
{
    struct description *description = CONTAINER_OF(rpc, struct description, rpc);
    const struct kafka_describe_configs_response_result *results =
        results_take(description, response, description->rest.resources_count);
    size_t count = 0;
    if (!results)
        return;
    for (size_t i = 0; i < description->response.results_count; i++)
        if (description->response.results[i].resource_type == 0)
            description->response.results[i] = results[count++];
    CHECK(count == description->rest.resources_count);
    finish(description);
}

static void sample_done(struct cluster_rpc *rpc, const void *response)
{
    struct description *description = CONTAINER_OF(rpc, struct description, rpc);
    struct kafka_describe_configs_response_result *sample = results_take(description, response, 1);
    if (!sample)
        return;
    if (sample->error_code == KAFKA_NONE && sample->resource_type == CLUSTER_RESOURCE_TOPIC)
        cluster_configs_defaults_add(&description->defaults, sample);
    resume_after(description, 0);
}

static void sample_send(struct description *description, struct slice topic)
{
    struct cluster_rpc *rpc = &description->rpc;
    description->is_sampled = true;
    description->sample_count++;
    cluster_rpc_init(rpc, description->call->cluster, &describe_api, sample_done);
    void *resource =
        CLUSTER_RPC_NEW(rpc, kafka_describe_configs_request_resource,
                        .resource_type = CLUSTER_RESOURCE_TOPIC, .resource_name = topic);
    cluster_rpc_send(rpc, cluster_routing_to_controller(),
                     CLUSTER_RPC_NEW(rpc, kafka_describe_configs_request, resource, 1,
                                     description->asked->include_synonyms,
                                     description->asked->include_documentation));
}

/* Describes the next resource or leaves it to the controller. Returns false if the call waits for
 * a sample or has failed. */
static bool resource_describe(struct description *description, const struct cluster_image *image)
{
    const struct kafka_describe_configs_request_resource *resource =
        &description->asked->resources[description->index];
    enum err err = image ? cluster_configs_topic(&description->defaults, image, resource,
                                                 &description->response.results[description->index])
                         : ERR_UNSUPPORTED;
    if (err == ERR_NO_MEMORY) {
        cluster_call_finish(description->call, err);
        return false;
    }
    if (err == ERR_AGAIN && !description->is_sampled && description->sample_count < SAMPLES_MAX) {
        sample_send(description, resource->resource_name);
        return false;
    }
    if (err)
        description->rest.resources[description->rest.resources_count++] = *resource;
    description->index++;
    description->is_sampled = false;
    return true;
}

static void resources_describe(struct core *core, struct core_timer *timer)
{
    struct description *description = CONTAINER_OF(timer, struct description, timer);
    const struct cluster_image *image = image_current(description);
    size_t end = description->index + STEP_RESOURCES;
    list_remove(&description->node);
    while (description->index < MIN(end, description->asked->resources_count))
        if (!resource_describe(description, image))
            return;
    if (description->index < description->asked->resources_count) {
        resume_after(description, 0);
    } else if (description->rest.resources_count == 0) {
        finish(description);
    } else {
        cluster_rpc_init(&description->rpc, description->call->cluster, &describe_api, rest_done);
        cluster_rpc_send(&description->rpc, cluster_routing_to_controller(), &description->rest);
    }
}

static void watermark_done(struct cluster_rpc *rpc, const void *response)
{
    struct description *description = CONTAINER_OF(rpc, struct description, rpc);
    if (!response) {
        cluster_call_finish(description->call, rpc->err);
        return;
    }
    description->offset = cluster_observer_watermark_of(response);
    bool is_behind = description->offset >= 0 && !image_current(description);
    resume_after(description, is_behind ? CATCH_UP_MS : 0);
}

/* Returns NULL if out of memory. */
static struct description *description_new(struct cluster_call *call)
{
    const struct kafka_describe_configs_request *asked = call->asked;
    struct description *description = arena_alloc(call->arena, sizeof(*description));
    size_t count = asked->resources_count;
    if (!description)
        return NULL;
    *description = (struct description){
        .call = call,
        .asked = asked,
        .defaults = {.arena = call->arena, .has_synonyms = asked->include_synonyms},
        .rest = {.resources = arena_alloc_array(call->arena, count, sizeof(*asked->resources)),
                 .include_synonyms = asked->include_synonyms,
                 .include_documentation = asked->include_documentation},
        .response.results =
            arena_alloc_array(call->arena, count, sizeof(*description->response.results)),
        .response.results_count = count,
    };
    core_timer_init(&description->timer, resources_describe);
    return description->rest.resources && description->response.results ? description : NULL;
}

static void describe_serve(struct cluster_call *call)
{
    static const struct cluster_rpc_api api = {
        CLUSTER_RPC_CODECS(fetch), .version_min = CLUSTER_OBSERVER_FETCH_VERSION, .is_read = true};
    struct description *description = description_new(call);
    const void *fetch = cluster_observer_watermark_fetch(call->cluster->observer, call->arena);
    if (!description || !fetch) {
        cluster_call_finish(call, ERR_NO_MEMORY);
    } else if (!cluster_state_image(call->cluster)) {
        description->offset = -1;
        resume_after(description, 0);
    } else {
        cluster_rpc_init(&description->rpc, call->cluster, &api, watermark_done);
        cluster_rpc_send(&description->rpc, cluster_routing_to_controller(), fetch);
    }
}

void cluster_configs_describe(struct cluster *cluster, struct core *core, struct cluster_call *call)
{
    const struct kafka_describe_configs_request *asked = call->asked;
    bool has_topic = false;
    for (size_t i = 0; i < asked->resources_count; i++)
        has_topic |= asked->resources[i].resource_type == CLUSTER_RESOURCE_TOPIC;
    if (has_topic)
        cluster_call_send(cluster, core, call, describe_serve);
    else
        cluster_call_relay(cluster, core, call);
}

void cluster_configs_wake(struct cluster *cluster)
{
    list_for_each (node, &cluster->descriptions) {
        struct description *description = LIST_ENTRY(node, struct description, node);
        if (image_current(description))
            core_timer_set(cluster->core, &description->timer, core_now_ns(cluster->core));
    }
}

void cluster_configs_close(struct cluster *cluster)
{
    struct list *node;
    while ((node = list_pop_front(&cluster->descriptions))) {
        struct description *description = LIST_ENTRY(node, struct description, node);
        core_timer_cancel(cluster->core, &description->timer);
        if (!cluster->is_closed)
            cluster_call_finish(description->call, ERR_CANCELLED);
    }
}
