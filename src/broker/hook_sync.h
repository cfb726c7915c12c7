// Lets the owner of a hook wait until the records of its partition are on this node's disk.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "store/log/store_sync.h"

/* Like store_log_sync(). Call it on the hook's core. */
NODISCARD enum err broker_hook_sync(struct broker_partition *partition, struct store_sync *sync);
