// Lets the owner of a hook wait until the records of its partition are on this node's disk.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "store/log/store_sync.h"

/* Like store_log_sync(). Call it on the hook's core. */
enum err broker_hook_sync(struct broker_partition *partition, struct store_sync *sync);
/* Returns the high watermark, which the hook's callback reports only later in the turn. */
int64_t broker_hook_visible(const struct broker_partition *partition);
/* Like store_log_is_in_tail(). Returns false unless the partition is on this core. */
bool broker_hook_is_in_tail(struct core *core, const struct broker_partition *partition,
                            int64_t offset);
