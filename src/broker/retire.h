// Seals and deletes a local topic whose records have moved into a cluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

/* While a topic is sealed, appends fail with ERR_MOVED. Appends that the partition's core accepted
 * earlier are in its log, so a later broker_partition_state() includes them. */
void broker_topic_seal(const struct broker_topic *topic, bool is_sealed);
/* Like broker_topic_delete(), but ignores delete.topic.enable, since no records are lost. */
void broker_topic_retire(struct core *core, struct broker_topic_delete *call);
