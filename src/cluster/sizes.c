// Sends DescribeLogDirs to partition leaders.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/sizes.h"

#include "cluster/state.h"
#include "lib/base/shrinkable.h"
#include "lib/wire/kafka_describe_log_dirs.h"

#define REQUEST_TIMEOUT_MS 5000
#define REQUEST_ITEMS_MAX  SHRINKABLE("cluster: sizes in a request", 1000u, 1)
#define VERSION_MIN        1

CLUSTER_RPC_OPERATION(size, cluster_size)

/* Consecutive lookups for the same topic share one topic entry in the request. */
static void sizes_fill(void *message, struct arena *arena, struct list *waiting,
                       struct list *in_flight)
{
    struct kafka_describe_log_dirs_request *request = message;
    struct kafka_describe_log_dirs_request_topic *topic = NULL;
    size_t count = 0, taken = 0;
    list_for_each (node, waiting)
        count++;
    count = MIN(count, (size_t)REQUEST_ITEMS_MAX);
    request->topics = arena_alloc_array(arena, count, sizeof(*request->topics));
    int32_t *partitions = arena_alloc_array(arena, count, sizeof(*partitions));
    if (!request->topics || !partitions)
        return;
    for (; taken < count; taken++) {
        struct list *node = list_pop_front(waiting);
        const struct cluster_size *size = size_of(node);
        if (!topic || !slice_equal(topic->topic, size->name)) {
            topic = &request->topics[request->topics_count++];
            *topic = (struct kafka_describe_log_dirs_request_topic){
                .topic = size->name, .partitions = &partitions[taken]};
        }
        partitions[taken] = size->partition;
        topic->partitions_count++;
        list_push_back(in_flight, node);
    }
}

static void partition_take(struct list *in_flight, struct slice topic,
                           const struct kafka_describe_log_dirs_response_partition *partition)
{
    list_for_each_safe (node, following, in_flight) {
        struct cluster_size *size = size_of(node);
        if (size->partition != partition->partition_index || !slice_equal(size->name, topic))
            continue;
        size->size_bytes = partition->partition_size;
        cluster_rpc_operation_end(node);
    }
}

/* A partition that is moving between a broker's disks is listed twice; skip the future replica. */
static void sizes_take(const void *message, struct list *in_flight)
{
    const struct kafka_describe_log_dirs_response *response = message;
    for (size_t i = 0; i < response->results_count; i++)
        for (size_t t = 0; t < response->results[i].topics_count; t++) {
            const struct kafka_describe_log_dirs_response_topic *topic =
                &response->results[i].topics[t];
            for (size_t p = 0; p < topic->partitions_count; p++)
                if (!topic->partitions[p].is_future_key)
                    partition_take(in_flight, topic->name, &topic->partitions[p]);
        }
}

static const struct cluster_batch_ops sizes_ops = {
    CLUSTER_RPC_BATCH(describe_log_dirs),
    .version_min = VERSION_MIN,
    .timeout_ms = REQUEST_TIMEOUT_MS,
    .fill = sizes_fill,
    .take = sizes_take,
};

void cluster_sizes_get(struct cluster *cluster, struct cluster_size *size)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    size->size_bytes = -1;
    cluster_rpc_operation_init(&size->operation, cluster, size_return);
    if (!image || !cluster_image_topic_name(image, &size->topic, &size->name) ||
        size->name.size > sizeof(size->name_bytes)) {
        cluster_rpc_operation_end(&size->operation.node);
        return;
    }
    memcpy(size->name_bytes, size->name.data, size->name.size);
    size->name.data = size->name_bytes;
    cluster_rpc_operation_add(&size->operation,
                              cluster_routing_to_leader(&size->topic, size->partition), &sizes_ops);
}

uint64_t cluster_sizes_throttled(const struct cluster *cluster, bool as_leader)
{
    return as_leader ? cluster->throttles.leader.bytes : cluster->throttles.follower.bytes;
}
