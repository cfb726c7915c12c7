// DescribeQuorum: this node is the only voter of the metadata quorum.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/endpoint.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_describe_quorum.h"

#define QUORUM_TOPIC "__cluster_metadata"

struct quorum {
    struct kafka_describe_quorum_response response;
    struct kafka_describe_quorum_response_topic topic;
    struct kafka_describe_quorum_response_partition partition;
    struct kafka_describe_quorum_response_replica voter;
    struct kafka_describe_quorum_response_node node;
    struct kafka_describe_quorum_response_listener listener;
};

/* There is no log of metadata that could be fetched: its offsets are 0, and the one voter has all
 * of it at every moment. */
static void quorum_fill(struct kafka_request *request, struct quorum *quorum,
                        const struct kafka_endpoint *endpoint)
{
    quorum->voter = (struct kafka_describe_quorum_response_replica){
        .replica_id = endpoint->node_id,
        .last_fetch_timestamp = core_wall_ms(request->core),
        .last_caught_up_timestamp = core_wall_ms(request->core),
    };
    quorum->listener =
        (struct kafka_describe_quorum_response_listener){.name = SLICE_LITERAL("PLAINTEXT"),
                                                         .host = endpoint->host,
                                                         .port = (uint16_t)endpoint->port};
    quorum->node = (struct kafka_describe_quorum_response_node){
        .node_id = endpoint->node_id, .listeners = &quorum->listener, .listeners_count = 1};
    quorum->partition.leader_id = endpoint->node_id;
    quorum->partition.current_voters = &quorum->voter;
    quorum->partition.current_voters_count = 1;
    quorum->response.nodes = &quorum->node;
    quorum->response.nodes_count = 1;
}

void kafka_describe_quorum_handle(struct kafka_request *request)
{
    struct kafka_describe_quorum_request asked;
    struct kafka_endpoint endpoint;
    struct quorum quorum = {0};
    if (!kafka_request_decode(request, &kafka_describe_quorum_request_codec, &asked) ||
        !kafka_endpoint_of(request, &endpoint))
        return;
    kafka_describe_quorum_response_init(&quorum.response);
    if (asked.topics_count == 0) {
        kafka_request_answer(request, &kafka_describe_quorum_response_codec, &quorum.response);
        return;
    }
    if (asked.topics_count != 1 || asked.topics[0].partitions_count != 1) {
        quorum.response.error_code = KAFKA_INVALID_REQUEST;
        kafka_request_answer(request, &kafka_describe_quorum_response_codec, &quorum.response);
        return;
    }
    kafka_describe_quorum_response_topic_init(&quorum.topic);
    kafka_describe_quorum_response_partition_init(&quorum.partition);
    quorum.topic.topic_name = asked.topics[0].topic_name;
    quorum.topic.partitions = &quorum.partition;
    quorum.topic.partitions_count = 1;
    quorum.partition.partition_index = asked.topics[0].partitions[0].partition_index;
    quorum.response.topics = &quorum.topic;
    quorum.response.topics_count = 1;
    if (slice_equal_text(quorum.topic.topic_name, QUORUM_TOPIC) &&
        quorum.partition.partition_index == 0)
        quorum_fill(request, &quorum, &endpoint);
    else
        quorum.partition.error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    kafka_request_answer(request, &kafka_describe_quorum_response_codec, &quorum.response);
}
