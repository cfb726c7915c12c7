// AlterPartitionReassignments and ListPartitionReassignments on a single node: nothing can move.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_list_partition_reassignments.h"

static void
reassign_validate(struct kafka_request *request, struct slice topic,
                  const struct kafka_alter_partition_reassignments_request_partition *asked,
                  struct kafka_alter_partition_reassignments_response_partition *out)
{
    struct diag diag = {""};
    int32_t node = broker_node_id(broker_of(request->core));
    if (!kafka_topic_partition(request, topic, asked->partition_index)) {
        out->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        diag_set(&diag, "This server does not host this topic-partition.");
    } else if (!asked->replicas) {
        out->error_code = KAFKA_NO_REASSIGNMENT_IN_PROGRESS;
        diag_set(&diag, "No partition reassignment is in progress.");
    } else if (asked->replicas_count == 0) {
        out->error_code = KAFKA_INVALID_REPLICA_ASSIGNMENT;
        diag_set(&diag, "The manual partition assignment includes an empty replica list.");
    } else if (asked->replicas_count > 1 || asked->replicas[0] != node) {
        /* Only the current assignment is accepted, because there is no other node to move to. */
        out->error_code = KAFKA_INVALID_REPLICA_ASSIGNMENT;
        diag_set(&diag, "The manual partition assignment can only be node %d.", node);
    }
    out->error_message = kafka_request_words(request, &diag);
}

void kafka_alter_partition_reassignments_handle(struct kafka_request *request)
{
    size_t count;
    struct kafka_alter_partition_reassignments_request asked;
    struct kafka_alter_partition_reassignments_response response;
    if (!kafka_request_decode(request, &kafka_alter_partition_reassignments_request_codec,
                              &asked) ||
        !kafka_request_echo(request, &kafka_alter_partition_reassignments_response_codec, &asked,
                            &response, &count))
        return;
    response.allow_replication_factor_change = asked.allow_replication_factor_change;
    for (size_t i = 0; i < asked.topics_count; i++) {
        const struct kafka_alter_partition_reassignments_request_topic *topic = &asked.topics[i];
        for (size_t j = 0; j < topic->partitions_count; j++)
            reassign_validate(request, topic->name, &topic->partitions[j],
                              &response.responses[i].partitions[j]);
    }
    kafka_request_answer(request, &kafka_alter_partition_reassignments_response_codec, &response);
}

void kafka_list_partition_reassignments_handle(struct kafka_request *request)
{
    struct kafka_list_partition_reassignments_request asked;
    struct kafka_list_partition_reassignments_response response;
    if (!kafka_request_decode(request, &kafka_list_partition_reassignments_request_codec, &asked))
        return;
    kafka_list_partition_reassignments_response_init(&response);
    kafka_request_answer(request, &kafka_list_partition_reassignments_response_codec, &response);
}
