// The limit of the queue in which appends wait for a busy log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stddef.h>

#include "lib/base/shrinkable.h"

/* An append that exceeds this fails with ERR_BUSY, unless it is the first in the queue. */
#define BROKER_APPEND_QUEUE_SIZE_MAX                                                               \
    SHRINKABLE("broker: appends queued for a partition", (size_t)16 << 20, 4096)
