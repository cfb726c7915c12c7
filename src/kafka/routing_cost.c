// Estimates the memory that a controller needs for a request and for its response.
// SPDX-License-Identifier: Apache-2.0
//
// Kafka's controller limits only the records that a request writes. It builds the whole response in
// memory, and exits when its heap is full. The node would then send the request to the next one.
// routing_topics.c limits the number of new partitions.
#include "kafka/routing_cost.h"

#include "kafka/acls.h"
#include "kafka/authorizer.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "lib/base/map.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_describe_configs.h"
#include "lib/wire/kafka_elect_leaders.h"

#define COST_MAX ((size_t)32 << 20)

/* Estimates in bytes, from the objects that Kafka's sources create. */
#define BYTE_COST       8   /* of the encoded request, which may consist of tiny elements */
#define DECODED_COST    2   /* of a byte of the request as this node has decoded it */
#define RESULT_COST     128 /* of a partition's result or a deleted ACL, without the names */
#define SETTINGS_COST   ((size_t)2 << 10)   /* of the defaults of a resource */
#define DOCUMENTED_COST ((size_t)16 << 10)  /* the same with their documentation */
#define REPEAT_COST     ((size_t)256 << 10) /* of a resource that may have large values */

/* The error message of each partition repeats the name of its topic. */
static size_t elections_cost(const struct kafka_elect_leaders_request *asked)
{
    size_t cost = 0;
    for (size_t i = 0; i < asked->topic_partitions_count; i++)
        cost += asked->topic_partitions[i].partitions_count *
                (RESULT_COST + asked->topic_partitions[i].topic.size);
    return cost;
}

static size_t moves_cost(const struct kafka_alter_partition_reassignments_request *asked)
{
    size_t cost = 0;
    for (size_t i = 0; i < asked->topics_count; i++)
        cost += asked->topics[i].partitions_count * (RESULT_COST + asked->topics[i].name.size);
    return cost;
}

/* Tools describe all topics at once, and only an existing topic has settings, so each topic is free
 * once. A group of any name has settings, and a repeated resource is described again. */
static size_t descriptions_cost(struct core *core,
                                const struct kafka_describe_configs_request *asked)
{
    struct map seen[2];
    size_t cost = 0;
    map_init(&seen[0], core_random(core));
    map_init(&seen[1], core_random(core));
    for (size_t i = 0; i < asked->resources_count && cost <= COST_MAX; i++) {
        struct kafka_describe_configs_request_resource *one = &asked->resources[i];
        bool is_topic = one->resource_type == KAFKA_RESOURCE_TOPIC;
        void *before = NULL;
        if (!map_put(&seen[is_topic], one->resource_name, one, &before) || before)
            cost += REPEAT_COST;
        else if (!is_topic)
            cost += asked->include_documentation ? DOCUMENTED_COST : SETTINGS_COST;
    }
    map_deinit(&seen[0]);
    map_deinit(&seen[1]);
    return cost;
}

/* Returns the part of the response that is not in proportion to the request. */
static size_t response_cost(const struct kafka_request *request, const void *asked)
{
    switch (request->frame.api->key) {
    case KAFKA_API_ELECT_LEADERS:
        return elections_cost(asked);
    case KAFKA_API_ALTER_PARTITION_REASSIGNMENTS:
        return moves_cost(asked);
    case KAFKA_API_DESCRIBE_CONFIGS:
        return descriptions_cost(request->core, asked);
    case KAFKA_API_DELETE_ACLS:
        return kafka_acls_matches_size(request, asked, RESULT_COST, COST_MAX);
    default:
        return 0;
    }
}

bool kafka_routing_cost_refuses(struct kafka_request *request, const struct cluster_call *call)
{
    /* Tools name all topics in one such request, which the user cannot divide. */
    bool has_names = request->frame.api->key == KAFKA_API_DESCRIBE_CONFIGS;
    /* The first sum also keeps the products of the second from overflowing. */
    size_t cost = (has_names ? DECODED_COST : BYTE_COST) * request->bytes.size +
                  DECODED_COST * request->arena.size_total;
    if (cost > COST_MAX)
        kafka_request_reject(request, ERR_TOO_LARGE, "the request is too large for a controller");
    else if (cost + response_cost(request, call->asked) > COST_MAX)
        kafka_authorizer_refuse(request, KAFKA_POLICY_VIOLATION, call->response, call->asked);
    else
        return false;
    return true;
}
