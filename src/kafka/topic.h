// Topics as Kafka clients name them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/topic_name.h"
#include "kafka/request.h"

/* Kafka's words for an illegal topic name; NULL: it is legal, though perhaps internal. */
const char *kafka_topic_name_fault(struct slice name);
/* A member that holds no partitions knows its own topics alone, which are hidden from clients. */
bool kafka_topic_hides_all(const struct core *core);
/* The topic with the name, whosever it is: of this node, or, at a member of a cluster that holds
 * partitions, of the cluster: then partitions that others lead are missing in it. NULL: none. */
const struct broker_topic *kafka_topic_named(struct core *core, struct slice name);
/* The code for a partition that is not here: as given if it does not exist, and otherwise that
 * another node leads it. topic may be NULL. */
int16_t kafka_topic_absence(const struct kafka_request *request, const struct broker_topic *topic,
                            int32_t index, int16_t code);
/* The same in the caller's account. NULL: there is no such topic. */
const struct broker_topic *kafka_topic_find(const struct kafka_request *request, struct slice name);
const struct broker_topic *kafka_topic_find_id(const struct kafka_request *request,
                                               const struct uuid *id);
/* NULL: there is no such partition, or another node leads it. */
struct broker_partition *kafka_topic_partition(const struct kafka_request *request,
                                               struct slice name, int32_t index);
