// A Fetch that asks the active controller how far the metadata log is committed.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/observer.h"
#include "lib/wire/kafka_fetch.h"

#define CLUSTER_OBSERVER_FETCH_VERSION 17

/* Builds a Fetch that does not wait, for another connection than the observer's. It needs no other
 * right than the observer has. Returns NULL if out of memory. */
struct kafka_fetch_request *
cluster_observer_watermark_fetch(const struct cluster_observer *observer, struct arena *arena);
/* Returns the high watermark in the response, or -1 if the controller does not know it. */
int64_t cluster_observer_watermark_of(const struct kafka_fetch_response *response);
