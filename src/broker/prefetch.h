// Prefetches the state of a partition that an append is about to use.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

/* For callers that append to many partitions in a row. Depth 0 is the partition itself, and each
 * further depth follows the pointers in the previous one, which should have been prefetched
 * earlier. Changes nothing, and accepts any index. Any core. */
#define BROKER_PREFETCH_DEPTHS 4
void broker_prefetch(const struct core *core, const struct broker_topic *topic, int32_t index,
                     unsigned depth);
