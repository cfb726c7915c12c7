// Sends OffsetCommit to a group's coordinator.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/commits.h"

#include "lib/wire/kafka_offset_commit.h"

#define VERSION_MIN 8

static const struct cluster_rpc_error errors[] = {
    {KAFKA_ILLEGAL_GENERATION, ERR_MEMBER_UNKNOWN}, {KAFKA_UNKNOWN_MEMBER_ID, ERR_MEMBER_UNKNOWN},
    {KAFKA_STALE_MEMBER_EPOCH, ERR_MEMBER_UNKNOWN}, {KAFKA_TOPIC_AUTHORIZATION_FAILED, ERR_ACCESS},
    {KAFKA_GROUP_AUTHORIZATION_FAILED, ERR_ACCESS}, {CLUSTER_RPC_OTHER, ERR_MOVED},
};

static void committed(struct cluster_rpc *rpc, const void *message)
{
    struct cluster_commit *commit = CONTAINER_OF(rpc, struct cluster_commit, rpc);
    const struct kafka_offset_commit_response *response = message;
    enum err err = response || rpc->err == ERR_NO_MEMORY ? rpc->err : ERR_MOVED;
    for (size_t t = 0; response && t < response->topics_count; t++)
        for (size_t p = 0; p < response->topics[t].partitions_count && !err; p++)
            err = cluster_rpc_err(errors, response->topics[t].partitions[p].error_code);
    commit->err = err;
    commit->done(commit);
}

void cluster_commits_send(struct cluster *cluster, struct cluster_commit *commit)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(offset_commit),
                                               .version_min = VERSION_MIN};
    struct cluster_rpc *rpc = &commit->rpc;
    struct kafka_offset_commit_request request;
    cluster_rpc_init(rpc, cluster, &api, committed);
    struct kafka_offset_commit_request_partition *partitions =
        cluster_rpc_alloc(rpc, commit->place_count, sizeof(*partitions));
    for (size_t i = 0; partitions && i < commit->place_count; i++) {
        kafka_offset_commit_request_partition_init(&partitions[i]);
        partitions[i].partition_index = commit->places[i].partition;
        partitions[i].committed_offset = commit->places[i].offset;
        partitions[i].committed_metadata = slice_or_empty(commit->places[i].metadata);
    }
    kafka_offset_commit_request_init(&request);
    request.group_id = commit->group;
    request.member_id = SLICE_LITERAL("");
    request.topics = CLUSTER_RPC_NEW(rpc, kafka_offset_commit_request_topic, .name = commit->topic,
                                     .topic_id = commit->topic_id, .partitions = partitions,
                                     .partitions_count = commit->place_count);
    request.topics_count = 1;
    cluster_rpc_send(rpc, cluster_routing_to_coordinator(CLUSTER_ROUTING_GROUPS, commit->group),
                     cluster_rpc_copy(rpc, &request, sizeof(request)));
}
