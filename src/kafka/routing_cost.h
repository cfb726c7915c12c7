// Refuses the requests for which a controller would need too much memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "kafka/request.h"

/* Call it with a decoded request, before that goes to a controller. Returns true if it has answered
 * or rejected the request. */
bool kafka_routing_cost_refuses(struct kafka_request *request, const struct cluster_call *call);
