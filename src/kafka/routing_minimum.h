// Refuses a change of min.insync.replicas that would leave a partition without a leader for good.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "kafka/settings.h"

/* Sets the code of each such resource, and calls done, possibly synchronously. If the request is
 * rejected, done is not called. */
void kafka_routing_minimum_check(struct kafka_settings *settings, struct cluster_call *call,
                                 void (*done)(struct cluster_call *call));
