// Commits offsets on behalf of groups, like a consumer that is not a group member.
// SPDX-License-Identifier: Apache-2.0
#include "cli/join_offsets.h"

#include "cli/client/cluster.h"
#include "cli/client/conn.h"
#include "cli/client/error.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_find_coordinator.h"
#include "lib/wire/kafka_offset_commit.h"

#define BY_NAME 9 /* version 10 identifies topics only by id */
#define WAIT_MS 100

/* Returns true for a transient error: the first request creates __consumer_offsets, and the
 * metadata of a new topic takes time to propagate. */
static bool is_transient(int16_t code)
{
    return code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || code == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           code == KAFKA_COORDINATOR_NOT_AVAILABLE || code == KAFKA_NOT_COORDINATOR;
}

static bool has_members(int16_t code)
{
    return code == KAFKA_ILLEGAL_GENERATION || code == KAFKA_UNKNOWN_MEMBER_ID ||
           code == KAFKA_REBALANCE_IN_PROGRESS || code == KAFKA_FENCED_MEMBER_EPOCH ||
           code == KAFKA_UNRELEASED_INSTANCE_ID || code == KAFKA_STALE_MEMBER_EPOCH;
}

static int16_t coordinator_find(struct cli *cli, struct slice group, int32_t *out)
{
    struct kafka_find_coordinator_request request;
    struct kafka_find_coordinator_response response;
    kafka_find_coordinator_request_init(&request);
    request.key = group;
    request.coordinator_keys = &group;
    request.coordinator_keys_count = 1;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_FIND_COORDINATOR,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    if (cli_cluster_call(cli, &call))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    *out = response.node_id;
    if (response.coordinators_count == 0)
        return response.error_code;
    *out = response.coordinators[0].node_id;
    return response.coordinators[0].error_code;
}

/* Sends the commit and returns the first error code, or 0. */
static int16_t send(struct cli *cli, const struct kafka_offset_commit_request *request)
{
    struct kafka_offset_commit_response response;
    struct cli_cluster_call call = {.key = KAFKA_API_OFFSET_COMMIT,
                                    .version_max = BY_NAME,
                                    .request = request,
                                    .response = &response,
                                    .quiet = true};
    int16_t code = coordinator_find(cli, request->group_id, &call.node);
    if (!code && cli_cluster_call(cli, &call))
        code = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (code)
        return code;
    for (size_t t = 0; t < response.topics_count; t++)
        for (size_t p = 0; p < response.topics[t].partitions_count; p++)
            if (response.topics[t].partitions[p].error_code)
                return response.topics[t].partitions[p].error_code;
    return 0;
}

/* Commits all offsets that one group has in the topic. */
static bool commit(struct cli *cli, struct cli_join_topic *topic,
                   const struct cli_join_offset *offsets, size_t count)
{
    struct kafka_offset_commit_request request;
    struct kafka_offset_commit_request_topic wanted;
    int64_t until_ms = cli_conn_now_ms() + cli->timeout_ms;
    int16_t code;
    kafka_offset_commit_request_init(&request);
    kafka_offset_commit_request_topic_init(&wanted);
    request.group_id = offsets[0].group;
    request.member_id = slice_text("");
    request.generation_id_or_member_epoch = -1;
    request.topics = &wanted;
    request.topics_count = 1;
    wanted.name = topic->name;
    wanted.partitions = cli_alloc(cli, count, sizeof(*wanted.partitions));
    wanted.partitions_count = count;
    for (size_t i = 0; i < count; i++) {
        kafka_offset_commit_request_partition_init(&wanted.partitions[i]);
        wanted.partitions[i].partition_index = (int32_t)offsets[i].partition;
        wanted.partitions[i].committed_offset = offsets[i].offset;
        wanted.partitions[i].committed_metadata = offsets[i].metadata;
    }
    while (is_transient(code = send(cli, &request)) && cli_conn_now_ms() < until_ms)
        cli_pause(WAIT_MS);
    const char *group = cli_string(cli, offsets[0].group);
    if (code)
        topic->why = cli_words(cli, "the offsets of group %s cannot move: %s", group,
                               has_members(code) ? "it has members in the cluster; stop them"
                                                 : cli_error_of(code)->what);
    return code == 0;
}

bool cli_join_offsets(struct cli *cli, const struct cli_join_plan *plan,
                      struct cli_join_topic *topic)
{
    size_t at = 0;
    while (at < plan->offset_count) {
        size_t end = at + 1;
        while (end < plan->offset_count &&
               slice_equal(plan->offsets[end].topic, plan->offsets[at].topic) &&
               slice_equal(plan->offsets[end].group, plan->offsets[at].group))
            end++;
        if (slice_equal(plan->offsets[at].topic, topic->name) &&
            !commit(cli, topic, &plan->offsets[at], end - at))
            return false;
        at = end;
    }
    return true;
}
