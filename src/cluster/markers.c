// Sends WriteTxnMarkers to partition leaders.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/markers.h"

#include "cluster/state.h"
#include "lib/base/shrinkable.h"
#include "lib/wire/kafka_write_txn_markers.h"

#define MARKERS_MAX SHRINKABLE("cluster: markers in a request", 1000u, 1)

CLUSTER_RPC_OPERATION(marker, cluster_marker)

static const struct cluster_rpc_error errors[] = {
    {KAFKA_INVALID_PRODUCER_EPOCH, ERR_FENCED},
    {KAFKA_TRANSACTION_COORDINATOR_FENCED, ERR_COORDINATOR_FENCED},
    {CLUSTER_RPC_OTHER, ERR_MOVED},
};

/* A response may have one entry per producer or one per marker. */
static void response_take(int64_t producer_id,
                          const struct kafka_write_txn_markers_response_topic *topic,
                          struct list *in_flight)
{
    for (size_t i = 0; i < topic->partitions_count; i++)
        list_for_each_safe (node, following, in_flight) {
            struct cluster_marker *marker = marker_of(node);
            if (marker->producer_id != producer_id ||
                marker->partition != topic->partitions[i].partition_index ||
                !slice_equal(marker->topic, topic->name))
                continue;
            marker->err = cluster_rpc_err(errors, topic->partitions[i].error_code);
            cluster_rpc_operation_end(node);
        }
}

static void markers_take(const void *message, struct list *in_flight)
{
    const struct kafka_write_txn_markers_response *response = message;
    for (size_t i = 0; i < response->markers_count; i++)
        for (size_t j = 0; j < response->markers[i].topics_count; j++)
            response_take(response->markers[i].producer_id, &response->markers[i].topics[j],
                          in_flight);
}

static bool request_add(struct kafka_write_txn_markers_request *request, struct arena *arena,
                        struct cluster_marker *marker)
{
    struct kafka_write_txn_markers_request_topic *topic =
        arena_alloc_array(arena, 1, sizeof(*topic));
    if (!topic)
        return false;
    *topic = (struct kafka_write_txn_markers_request_topic){
        .name = marker->topic,
        .partition_indexes = &marker->partition,
        .partition_indexes_count = 1,
    };
    request->markers[request->markers_count++] = (struct kafka_write_txn_markers_request_marker){
        .producer_id = marker->producer_id,
        .producer_epoch = marker->producer_epoch,
        .transaction_result = marker->commit,
        .topics = topic,
        .topics_count = 1,
        .coordinator_epoch = marker->coordinator_epoch,
        .transaction_version = marker->transaction_version,
    };
    return true;
}

static void markers_fill(void *message, struct arena *arena, struct list *waiting,
                         struct list *in_flight)
{
    struct kafka_write_txn_markers_request *request = message;
    struct list *node;
    request->markers = arena_alloc_array(arena, MARKERS_MAX, sizeof(*request->markers));
    while (request->markers && request->markers_count < MARKERS_MAX &&
           (node = list_first(waiting)) && request_add(request, arena, marker_of(node))) {
        list_remove(node);
        list_push_back(in_flight, node);
    }
}

static const struct cluster_batch_ops markers_ops = {
    CLUSTER_RPC_BATCH(write_txn_markers),
    .timeout_ms = 30000, /* the leader waits for its in-sync replicas */
    .fill = markers_fill,
    .take = markers_take,
};

void cluster_markers_write(struct cluster *cluster, struct cluster_marker *marker)
{
    const struct cluster_image *image = cluster_state_image(cluster);
    struct uuid topic;
    bool is_known = image && cluster_image_topic(image, marker->topic, &topic);
    marker->err = image && !is_known && cluster->can_lead ? ERR_NOT_FOUND : ERR_TIMEOUT;
    cluster_rpc_operation_init(&marker->operation, cluster, marker_return);
    if (is_known)
        cluster_rpc_operation_add(
            &marker->operation, cluster_routing_to_leader(&topic, marker->partition), &markers_ops);
    else
        cluster_rpc_operation_end(&marker->operation.node);
}
