// Sends Produce requests to partition leaders.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/appends.h"

#include "cluster/proof.h"
#include "lib/base/hash.h"
#include "lib/base/shrinkable.h"
#include "lib/record/ticket.h"
#include "lib/wire/kafka_produce.h"

#define PRODUCE_MIN        13 /* the first version with topic ids */
#define ALL_IN_SYNC        (-1)
#define IN_SYNC_MS         10000 /* how long the leader waits for its in-sync replicas */
#define REQUEST_TIMEOUT_MS 15000
/* Batch bytes per request; a soft limit. */
#define REQUEST_SIZE SHRINKABLE("cluster: bytes of a forwarded produce", (size_t)16 << 20, 256)

CLUSTER_RPC_OPERATION(append, cluster_append)

static const struct cluster_rpc_error errors[] = {
    {KAFKA_MESSAGE_TOO_LARGE, ERR_TOO_LARGE},
    {KAFKA_RECORD_LIST_TOO_LARGE, ERR_TOO_LARGE},
    {KAFKA_INVALID_TIMESTAMP, ERR_TIMESTAMP},
    {KAFKA_INVALID_RECORD, ERR_RECORD_INVALID},
    {KAFKA_CORRUPT_MESSAGE, ERR_RECORD_INVALID},
    {KAFKA_TOPIC_AUTHORIZATION_FAILED, ERR_ACCESS},
    {KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER, ERR_SEQUENCE},
    {KAFKA_UNKNOWN_PRODUCER_ID, ERR_SEQUENCE},
    {KAFKA_INVALID_PRODUCER_EPOCH, ERR_SEQUENCE},
    {KAFKA_NOT_ENOUGH_REPLICAS, ERR_LIMIT},
    {KAFKA_REQUEST_TIMED_OUT, ERR_TIMEOUT},
    {CLUSTER_RPC_OTHER, ERR_MOVED},
};

static void appends_take(const void *message, struct list *in_flight)
{
    const struct kafka_produce_response *response = message;
    for (size_t i = 0; i < response->responses_count; i++)
        for (size_t j = 0; j < response->responses[i].partition_responses_count; j++) {
            const struct kafka_produce_response_partition *partition =
                &response->responses[i].partition_responses[j];
            list_for_each_safe (node, following, in_flight) {
                struct cluster_append *append = append_of(node);
                if (append->partition != partition->index ||
                    !uuid_equal(&append->topic, &response->responses[i].topic_id))
                    continue;
                append->base_offset = partition->base_offset;
                if (partition->error_message.data)
                    diag_set(&append->error_text, "%.*s",
                             (int)MIN(partition->error_message.size, 200),
                             (const char *)partition->error_message.data);
                append->err = cluster_rpc_err(errors, partition->error_code);
                cluster_rpc_operation_end(node);
                break;
            }
        }
}

/* A request has one transactional id, and names each partition once. */
static bool fits(const struct cluster_append *append, const struct kafka_produce_request *request)
{
    if (!append->transactional_id.data)
        return true;
    for (size_t i = 0; i < request->topic_data_count; i++)
        if (request->topic_data[i].partition_data->index == append->partition &&
            uuid_equal(&request->topic_data[i].topic_id, &append->topic))
            return false;
    return slice_equal(append->transactional_id, request->transactional_id);
}

static void appends_fill(void *message, struct arena *arena, struct list *waiting,
                         struct list *in_flight)
{
    struct kafka_produce_request *request = message;
    size_t count = 0, size = 0;
    list_for_each (node, waiting)
        count++;
    request->topic_data = arena_alloc_array(arena, count, sizeof(*request->topic_data));
    struct kafka_produce_request_partition *partitions =
        arena_alloc_array(arena, count, sizeof(*partitions));
    if (!request->topic_data || !partitions)
        return;
    request->acks = ALL_IN_SYNC;
    request->timeout_ms = IN_SYNC_MS;
    request->transactional_id = append_of(waiting->next)->transactional_id;
    list_for_each_safe (node, following, waiting) {
        const struct cluster_append *append = append_of(node);
        if (size >= REQUEST_SIZE)
            break;
        if (!fits(append, request))
            continue;
        list_remove(node);
        struct kafka_produce_request_partition *partition = &partitions[request->topic_data_count];
        *partition = (struct kafka_produce_request_partition){.index = append->partition,
                                                              .records = append->batch};
        request->topic_data[request->topic_data_count++] = (struct kafka_produce_request_topic){
            .topic_id = append->topic, .partition_data = partition, .partition_data_count = 1};
        if (uuid_is_zero(&request->audit_proof))
            request->audit_proof = cluster_proof_for(append->operation.cluster, &append->topic);
        size += append->batch.size;
        list_push_back(in_flight, node);
    }
}

#define QUEUE                                                                                      \
    {                                                                                              \
        CLUSTER_RPC_BATCH(produce), .version_min = PRODUCE_MIN, .timeout_ms = REQUEST_TIMEOUT_MS,  \
                                    .fill = appends_fill, .take = appends_take                     \
    }

static const struct cluster_batch_ops appends_ops = QUEUE;
static const struct cluster_batch_ops registry_ops = QUEUE;
/* Transactions cannot share a request, so they are spread over several queues. */
static const struct cluster_batch_ops lanes[] = {QUEUE, QUEUE, QUEUE, QUEUE};
/* A request has one batch for a partition, and a batch with a ticket has only one record. */
static const struct cluster_batch_ops ticket_lanes[] = {QUEUE, QUEUE, QUEUE, QUEUE, QUEUE, QUEUE,
                                                        QUEUE, QUEUE, QUEUE, QUEUE, QUEUE, QUEUE,
                                                        QUEUE, QUEUE, QUEUE, QUEUE};
_Static_assert(COUNT_OF(ticket_lanes) == TICKET_LANES, "each lane has a queue");

static const struct cluster_batch_ops *queue_of(const struct cluster_append *append)
{
    struct slice id = append->transactional_id;
    int lane = ticket_lane(append->batch);
    if (lane >= 0)
        return &ticket_lanes[lane];
    if (append->is_of_registry)
        return &registry_ops;
    return id.data ? &lanes[hash_java_magnitude(id) % COUNT_OF(lanes)] : &appends_ops;
}

void cluster_appends_send(struct cluster *cluster, struct cluster_append *append)
{
    struct cluster_target leader = cluster_routing_to_leader(&append->topic, append->partition);
    append->base_offset = -1;
    append->error_text.text[0] = 0;
    cluster_rpc_operation_init(&append->operation, cluster, append_return);
    enum err err = cluster_rpc_operation_try(&append->operation, leader, queue_of(append));
    append->err = err ? err : ERR_TIMEOUT;
}
