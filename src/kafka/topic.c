// Topics as Kafka clients name them.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/topic.h"

#include "broker/cluster.h"
#include "kafka/account.h"
#include "kafka/state.h"

const char *kafka_topic_name_fault(struct slice name)
{
    switch (broker_topic_name_validate(name)) {
    case BROKER_TOPIC_NAME_EMPTY:
        return "Topic name is invalid: the empty string is not allowed";
    case BROKER_TOPIC_NAME_DOTS:
        return "Topic name is invalid: '.' and '..' are not allowed";
    case BROKER_TOPIC_NAME_TOO_LONG:
        if (broker_topic_name_is_hidden(name))
            return "Topic name is invalid: in an account, the topic name, the account name and 10 "
                   "more characters must fit in 249; '.' and '_' count as three";
        return "Topic name is invalid: the length is longer than the max allowed length 249";
    case BROKER_TOPIC_NAME_CHARACTER:
        return "Topic name is invalid: it contains one or more characters other than ASCII "
               "alphanumerics, '.', '_' and '-'";
    case BROKER_TOPIC_NAME_OK:
    case BROKER_TOPIC_NAME_INTERNAL:
        break;
    }
    return NULL;
}

static bool is_member(const struct core *core)
{
    return kafka_core(core)->kafka->cluster != NULL;
}

bool kafka_topic_hides_all(const struct core *core)
{
    return is_member(core) && !broker_cluster_is_on(core);
}

const struct broker_topic *kafka_topic_named(struct core *core, struct slice name)
{
    return kafka_topic_hides_all(core) ? NULL : broker_topic_find(core, BROKER_SCOPE_CLUSTER, name);
}

int16_t kafka_topic_absence(const struct kafka_request *request, const struct broker_topic *topic,
                            int32_t index, int16_t code)
{
    const struct core *core = request->core;
    bool exists = topic && index >= 0 && (uint32_t)index < topic->partition_count;
    /* Another node may have newer metadata than this one, and must ask again. */
    bool is_unsure =
        kafka_topic_hides_all(core) || !broker_cluster_is_known(core) || request->is_of_node;
    return is_member(core) && (exists || is_unsure) ? KAFKA_NOT_LEADER_OR_FOLLOWER : code;
}

static const struct broker_topic *own(const struct kafka_request *request,
                                      const struct broker_topic *topic)
{
    return topic && kafka_account_has(request, SECURITY_ACL_TOPIC, topic->name) ? topic : NULL;
}

const struct broker_topic *kafka_topic_find(const struct kafka_request *request, struct slice name)
{
    return own(request, kafka_topic_named(request->core, name));
}

const struct broker_topic *kafka_topic_find_id(const struct kafka_request *request,
                                               const struct uuid *id)
{
    return kafka_topic_hides_all(request->core)
               ? NULL
               : own(request, broker_topic_find_id(request->core, BROKER_SCOPE_CLUSTER, id));
}

struct broker_partition *kafka_topic_partition(const struct kafka_request *request,
                                               struct slice name, int32_t index)
{
    const struct broker_topic *topic = kafka_topic_find(request, name);
    return topic ? broker_partition_at(topic, index) : NULL;
}
