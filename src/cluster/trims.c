// Sends DeleteRecords to a partition's leader.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/trims.h"

#include "cluster/routing.h"
#include "cluster/state.h"

static void trim_done(struct cluster_client_request *pending, const void *response, const char *why)
{
    struct cluster_trim *trim = CONTAINER_OF(pending, struct cluster_trim, pending);
    trim->done(trim);
}

void cluster_trims_send(struct cluster *cluster, struct cluster_trim *trim)
{
    int32_t leader = cluster_routing_leader(cluster, &trim->topic_id, trim->partition);
    if (!cluster->can_lead || leader < 0 || leader == cluster->options.node_id) {
        trim->done(trim);
        return;
    }
    trim->request_partition = (struct kafka_delete_records_request_partition){
        .partition_index = trim->partition, .offset = trim->offset};
    trim->request_topic = (struct kafka_delete_records_request_topic){
        .name = trim->name, .partitions = &trim->request_partition, .partitions_count = 1};
    trim->request =
        (struct kafka_delete_records_request){.topics = &trim->request_topic, .topics_count = 1};
    trim->pending =
        (struct cluster_client_request){.request = &kafka_delete_records_request_codec,
                                        .message = &trim->request,
                                        .response = &kafka_delete_records_response_codec,
                                        .done = trim_done};
    cluster_client_send(cluster->client, leader, &trim->pending);
}
