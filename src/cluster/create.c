// Sends CreateTopics to the active controller and logs failures.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/create.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/query_nodes.h"
#include "cluster/state.h"
#include "lib/wire/kafka_create_topics.h"

#define VERSION          7
#define AS_THE_CLUSTER   (-1)
#define CREATE_MS        30000
#define INTERNAL_CONFIGS 5
#define INTERNAL_SEGMENT "104857600" /* small, since a coordinator reads it at each start */
#define NAME_SIZE_MAX    249
#define MAP_ENTRY_SIZE   96 /* with its share of the free slots */

/* A creation for which no caller waits. */
struct background {
    struct cluster_create_request wanted;
    char in_sync_min[8];
    uint8_t name[];
};

/* --- topics that are expected in the metadata ------------------------------------------------- */

struct expected {
    struct list node;
    uint64_t until_ns;
    size_t name_size;
    uint8_t name[] COUNTED_BY(name_size);
};

static size_t expected_charge(struct slice name)
{
    return sizeof(struct expected) + name.size + MAP_ENTRY_SIZE;
}

static void expected_free(struct cluster *cluster, struct expected *expected)
{
    struct slice name = slice_make(expected->name, expected->name_size);
    (void)map_remove(&cluster->expected_by_name, name);
    budget_release(reactor_budget(core_reactor(cluster->core)), expected_charge(name));
    list_remove(&expected->node);
    free(expected);
}

static void expected_expire(struct cluster *cluster, uint64_t now_ns)
{
    list_for_each_safe (node, following, &cluster->expected) {
        struct expected *expected = LIST_ENTRY(node, struct expected, node);
        if (expected->until_ns > now_ns) {
            core_timer_set(cluster->core, &cluster->expected_timer, expected->until_ns);
            return;
        }
        expected_free(cluster, expected);
    }
}

static void expected_timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster *cluster = CONTAINER_OF(timer, struct cluster, expected_timer);
    expected_expire(cluster, core_now_ns(core));
    map_shrink(&cluster->expected_by_name);
}

static void expected_remove(struct cluster *cluster, struct slice name)
{
    struct expected *expected = map_get(&cluster->expected_by_name, name);
    if (expected)
        expected_free(cluster, expected);
}

/* Without memory, the clients do not wait for the topic. */
static void expected_add(struct cluster *cluster, struct slice name)
{
    struct budget *budget = reactor_budget(core_reactor(cluster->core));
    expected_remove(cluster, name);
    struct expected *expected = malloc(sizeof(*expected) + name.size);
    if (!expected || !budget_charge_passing(budget, expected_charge(name))) {
        free(expected);
        return;
    }
    expected->until_ns = core_now_ns(cluster->core) + CLUSTER_CREATE_WAIT_NS;
    expected->name_size = name.size;
    (void)slice_put(expected->name, name);
    list_push_back(&cluster->expected, &expected->node);
    if (!map_put(&cluster->expected_by_name, slice_make(expected->name, name.size), expected, NULL))
        expected_free(cluster, expected);
    else if (!core_timer_is_set(&cluster->expected_timer))
        core_timer_set(cluster->core, &cluster->expected_timer, expected->until_ns);
}

bool cluster_create_is_expected(struct cluster *cluster, struct slice name)
{
    const struct expected *expected = map_get(&cluster->expected_by_name, name);
    return expected && expected->until_ns > core_now_ns(cluster->core);
}

/* --- completion ------------------------------------------------------------------------------- */

static void result_take(struct cluster_create_request *wanted,
                        const struct kafka_create_topics_response *response)
{
    struct cluster_rpc *rpc = &wanted->rpc;
    int16_t code = KAFKA_UNKNOWN_SERVER_ERROR;
    wanted->error_text =
        slice_text(rpc->err == ERR_TIMEOUT ? rpc->why : "cannot decode the response");
    if (response && response->topics_count == 1) {
        code = response->topics[0].error_code;
        wanted->error_text = slice_or_empty(response->topics[0].error_message);
    }
    wanted->is_created = code == KAFKA_NONE || code == KAFKA_TOPIC_ALREADY_EXISTS;
    wanted->is_refused = code >= 0 && !wanted->is_created;
    struct diag *error = &rpc->cluster->creation_error;
    struct diag error_before = *error;
    error->text[0] = 0;
    if (!wanted->is_created)
        diag_set(error, "cannot create topic %.*s: error %d: %.*s", (int)wanted->name.size,
                 (const char *)wanted->name.data, code, (int)MIN(wanted->error_text.size, 300),
                 (const char *)wanted->error_text.data);
    /* clients keep retrying, so a repeated error is logged only once */
    if (error->text[0] && strcmp(error->text, error_before.text) != 0)
        log_warn(core_logger(rpc->cluster->core), "cluster", "%s", error->text);
}

static void created(struct cluster_rpc *rpc, const void *response)
{
    struct cluster_create_request *wanted = CONTAINER_OF(rpc, struct cluster_create_request, rpc);
    struct map *creations = &rpc->cluster->creations;
    if (map_get(creations, wanted->name) == wanted) {
        (void)map_remove(creations, wanted->name);
        map_shrink(creations);
    }
    if (response || rpc->err == ERR_TIMEOUT || rpc->err == ERR_INVALID)
        result_take(wanted, response);
    else if (wanted->is_refused)
        wanted->error_text = slice_text(wanted->refusal.text);
    else
        wanted->error_text =
            SLICE_LITERAL("The topic is already being created, or the server is out of memory.");
    if (wanted->is_refused)
        expected_remove(rpc->cluster, wanted->name);
    wanted->done(wanted);
}

static void background_free(struct cluster_create_request *wanted)
{
    free(CONTAINER_OF(wanted, struct background, wanted));
}

void cluster_create_open(struct cluster *cluster)
{
    uint64_t seed = core_random(cluster->core);
    map_init(&cluster->creations, seed);
    map_init(&cluster->expected_by_name, seed);
    list_init(&cluster->expected);
    core_timer_init(&cluster->expected_timer, expected_timer_run);
}

void cluster_create_close(struct cluster *cluster)
{
    struct cluster_create_request *wanted;
    size_t position = 0;
    expected_expire(cluster, UINT64_MAX);
    core_timer_cancel(cluster->core, &cluster->expected_timer);
    map_deinit(&cluster->expected_by_name);
    while ((wanted = map_next(&cluster->creations, &position)))
        if (wanted->done == background_free)
            background_free(wanted);
    map_deinit(&cluster->creations);
}

/* --- sending ---------------------------------------------------------------------------------- */

static int16_t code_of(const void *message)
{
    const struct kafka_create_topics_response *response = message;
    return response->topics_count == 1 ? response->topics[0].error_code : 0;
}

static void creation_init(struct cluster *cluster, struct cluster_create_request *wanted)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(create_topics),
                                               .version_min = VERSION, .code = code_of};
    cluster_rpc_init(&wanted->rpc, cluster, &api, created);
}

/* Returns false if the name is too long, or if the topic is already being created. */
static bool may_begin(const struct cluster *cluster, struct slice name)
{
    return name.size <= NAME_SIZE_MAX && !map_get(&cluster->creations, name);
}

/* Without a user, the topic is created in this node's own name. */
static void creation_send(struct cluster_create_request *wanted,
                          const struct cluster_requester *requester,
                          const struct kafka_create_topics_request_topic *topic)
{
    struct cluster_rpc *rpc = &wanted->rpc;
    void *request = CLUSTER_RPC_NEW(rpc, kafka_create_topics_request,
                                    .topics = cluster_rpc_copy(rpc, topic, sizeof(*topic)),
                                    .topics_count = 1, .timeout_ms = CREATE_MS);
    DCHECK(may_begin(rpc->cluster, wanted->name)); /* invariant 27 */
    if (!map_put(&rpc->cluster->creations, wanted->name, wanted, NULL))
        cluster_rpc_fail(rpc, ERR_NO_MEMORY);
    else if (requester->user.data)
        cluster_rpc_send_as(rpc, requester, request);
    else
        cluster_rpc_send(rpc, cluster_routing_to_controller(), request);
}

/* Returns NULL if the creation may not begin, or if out of memory. */
static struct background *background_new(struct cluster *cluster, struct slice name)
{
    struct background *made =
        may_begin(cluster, name) ? calloc(1, sizeof(*made) + name.size) : NULL;
    if (!made)
        return NULL;
    if (name.size > 0)
        memcpy(made->name, name.data, name.size);
    made->wanted.name = slice_make(made->name, name.size);
    made->wanted.done = background_free;
    creation_init(cluster, &made->wanted);
    return made;
}

/* --- internal topics -------------------------------------------------------------------------- */

static void config_add(struct kafka_create_topics_request_topic *topic, const char *name,
                       const char *value)
{
    if (topic->configs)
        topic->configs[topic->configs_count++] =
            (struct kafka_create_topics_request_config){slice_text(name), slice_text(value)};
}

void cluster_create_internal(struct cluster *cluster, struct slice name,
                             const struct cluster_internal_topic *wanted)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    struct uuid id;
    struct background *made =
        image && !cluster_image_topic(image, name, &id) ? background_new(cluster, name) : NULL;
    if (!made)
        return;
    struct kafka_create_topics_request_topic topic = {
        .name = made->wanted.name,
        .num_partitions = wanted->partitions,
        .replication_factor = wanted->replicas,
        .configs = cluster_rpc_alloc(&made->wanted.rpc, INTERNAL_CONFIGS, sizeof(*topic.configs))};
    config_add(&topic, "cleanup.policy", wanted->is_kept_whole ? "delete" : "compact");
    if (wanted->is_kept_whole)
        config_add(&topic, "retention.ms", "-1");
    config_add(&topic, "compression.type", "producer");
    config_add(&topic, "segment.bytes", INTERNAL_SEGMENT);
    if (wanted->in_sync_min > 0) {
        (void)snprintf(made->in_sync_min, sizeof(made->in_sync_min), "%d", wanted->in_sync_min);
        config_add(&topic, "min.insync.replicas", made->in_sync_min);
    }
    creation_send(&made->wanted, &(struct cluster_requester){0}, &topic);
}

/* --- topics requested by clients -------------------------------------------------------------- */

void cluster_create_guard(struct cluster *cluster, cluster_create_holder_fn holder,
                          bool has_local_topics)
{
    cluster->creation_holder = holder;
    if (has_local_topics)
        cluster_lifecycle_announce_local_topics(cluster->lifecycle);
}

/* If it returns true, cluster->creation_error has the reason. */
static bool is_local_somewhere(struct cluster *cluster, struct slice name)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    int32_t holder = image && cluster->creation_holder && name.size <= NAME_SIZE_MAX
                         ? cluster->creation_holder(cluster->core, image, name)
                         : -1;
    struct diag before = cluster->creation_error;
    if (holder < 0)
        return false;
    diag_set(&cluster->creation_error,
             "topic %.*s is not created while broker %d may have a local topic of that name: "
             "run \"leat cluster join\" there",
             (int)name.size, (const char *)name.data, holder);
    if (strcmp(before.text, cluster->creation_error.text) != 0)
        log_warn(core_logger(cluster->core), "cluster", "%s", cluster->creation_error.text);
    return true;
}

void cluster_create_defaults(struct cluster *cluster, cluster_create_partitions_fn partitions,
                             int16_t replication_factor)
{
    cluster->creation_partitions = partitions;
    cluster->creation_replicas = replication_factor;
}

static void defaults_apply(const struct cluster *cluster,
                           struct kafka_create_topics_request_topic *topic)
{
    if (cluster->creation_partitions)
        topic->num_partitions = cluster->creation_partitions(cluster->core);
    if (topic->replication_factor == AS_THE_CLUSTER && cluster->creation_replicas > 0)
        topic->replication_factor = cluster->creation_replicas;
}

void cluster_create_for_client(struct cluster_call *call, struct slice name)
{
    if (is_local_somewhere(call->cluster, name))
        return;
    struct background *made = background_new(call->cluster, name);
    if (!made)
        return;
    struct cluster_requester requester = cluster_call_requester(call);
    struct kafka_create_topics_request_topic topic = {.name = made->wanted.name,
                                                      .num_partitions = AS_THE_CLUSTER,
                                                      .replication_factor = AS_THE_CLUSTER};
    defaults_apply(call->cluster, &topic);
    expected_add(call->cluster, name);
    creation_send(&made->wanted, &requester, &topic);
}

/* The leaders rotate among the live nodes. Nodes that are down get replicas only if too few are
 * live. Returns false if none is live, or if out of memory. */
static bool replicas_assign(struct cluster_rpc *rpc,
                            struct kafka_create_topics_request_topic *topic)
{
    struct arena *arena = &rpc->arena;
    struct cluster_query_nodes nodes;
    if (!cluster_query_nodes_list(rpc->cluster, arena, &nodes) || nodes.live_count == 0)
        return false;
    size_t count = (size_t)topic->num_partitions;
    size_t replica_count = MIN(nodes.count, (size_t)CLUSTER_QUERY_NODES_REPLICAS);
    size_t first = core_random(rpc->cluster->core) % nodes.live_count;
    int32_t *ids = arena_alloc_array(arena, count * replica_count, sizeof(*ids));
    topic->assignments = arena_alloc_array(arena, count, sizeof(*topic->assignments));
    if (!ids || !topic->assignments)
        return false;
    for (size_t i = 0; i < count; i++) {
        topic->assignments[topic->assignments_count++] =
            (struct kafka_create_topics_request_assignment){(int32_t)i, ids, replica_count};
        for (size_t j = 0; j < replica_count; j++)
            *ids++ = nodes.ids[j < nodes.live_count ? (first + i + j) % nodes.live_count : j];
    }
    topic->num_partitions = topic->replication_factor = AS_THE_CLUSTER;
    config_add(topic, "min.insync.replicas", replica_count > 2 ? "2" : "1");
    return true;
}

/* Returns false if the replicas cannot be assigned. */
static bool topic_fill(struct cluster_create_request *wanted,
                       struct kafka_create_topics_request_topic *topic)
{
    struct cluster_rpc *rpc = &wanted->rpc;
    *topic = (struct kafka_create_topics_request_topic){
        .name = wanted->name,
        .num_partitions = wanted->partition_count,
        .replication_factor = wanted->replication_factor,
        .configs = cluster_rpc_alloc(rpc, wanted->setting_count + 1, sizeof(*topic->configs))};
    if (wanted->partition_count == AS_THE_CLUSTER)
        defaults_apply(rpc->cluster, topic);
    for (size_t i = 0; topic->configs && i < wanted->setting_count; i++)
        wanted->setting(wanted, topic->configs_count++, &topic->configs[i].name,
                        &topic->configs[i].value);
    return wanted->user.data || wanted->replication_factor != CLUSTER_CREATE_ON_QUERY_NODES ||
           replicas_assign(rpc, topic);
}

void cluster_create_topic(struct cluster *cluster, struct cluster_create_request *wanted)
{
    struct cluster_requester requester = {.user = wanted->user, .address = wanted->address};
    struct kafka_create_topics_request_topic topic;
    creation_init(cluster, wanted);
    wanted->is_created = false;
    wanted->is_refused = !wanted->is_internal && is_local_somewhere(cluster, wanted->name);
    if (wanted->is_refused)
        wanted->refusal = cluster->creation_error;
    if (!wanted->is_refused && may_begin(cluster, wanted->name) && topic_fill(wanted, &topic))
        creation_send(wanted, &requester, &topic);
    else
        cluster_rpc_fail(&wanted->rpc, ERR_CANCELLED);
}
