// Refuses the changes of a cluster stream's topic that only the JetStream API may make.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/routing.h"
#include "lib/wire/kafka_alter_configs.h"
#include "lib/wire/kafka_create_partitions.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

/* A client that lacks the right does not learn that the topic is a stream. */
static void refuse_stream(struct kafka_request *request, enum security_acl_operation operation,
                          struct slice name)
{
    const struct broker_topic *topic = broker_topic_find(request->core, BROKER_SCOPE_CLUSTER, name);
    if (request->refusal || !topic || !topic->stream_config)
        return;
    request->refusal = kafka_authorizer_topic(request, operation, name);
    if (!request->refusal)
        request->refusal = KAFKA_POLICY_VIOLATION;
}

/* Kafka's tool for reassignments sets and deletes these two settings. */
static bool only_throttles(const struct kafka_incremental_alter_configs_request_resource *resource)
{
    for (size_t i = 0; i < resource->configs_count; i++)
        if (!slice_equal_text(resource->configs[i].name, "leader.replication.throttled.replicas") &&
            !slice_equal_text(resource->configs[i].name, "follower.replication.throttled.replicas"))
            return false;
    return true;
}

void kafka_routing_streams_check(struct kafka_request *request, const void *asked)
{
    const struct kafka_create_partitions_request *grow = asked;
    const struct kafka_alter_configs_request *alter = asked;
    const struct kafka_incremental_alter_configs_request *change = asked;
    int16_t key = request->frame.api->key;
    for (size_t i = 0; key == KAFKA_API_CREATE_PARTITIONS && i < grow->topics_count; i++)
        refuse_stream(request, SECURITY_ACL_ALTER, grow->topics[i].name);
    for (size_t i = 0; key == KAFKA_API_ALTER_CONFIGS && i < alter->resources_count; i++)
        if (alter->resources[i].resource_type == KAFKA_RESOURCE_TOPIC)
            refuse_stream(request, SECURITY_ACL_ALTER_CONFIGS, alter->resources[i].resource_name);
    for (size_t i = 0; key == KAFKA_API_INCREMENTAL_ALTER_CONFIGS && i < change->resources_count;
         i++)
        if (change->resources[i].resource_type == KAFKA_RESOURCE_TOPIC &&
            !only_throttles(&change->resources[i]))
            refuse_stream(request, SECURITY_ACL_ALTER_CONFIGS, change->resources[i].resource_name);
}
