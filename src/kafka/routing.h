// Routes the requests that a cluster member receives: to a local handler or to a controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/handlers.h"
#include "lib/wire/kafka_api_versions.h"

/* Returns the handler for the request: the route from routing.def in a cluster, otherwise handler
 * itself. */
kafka_handler_fn kafka_routing_handler(const struct kafka_request *request,
                                       kafka_handler_fn handler);
/* Whether ApiVersions advertises the API. */
bool kafka_routing_advertises(const struct kafka_request *request, int16_t key);
/* Returns the cluster's features for the ApiVersions handler, or NULL if this node is not in a
 * cluster. */
const struct kafka_api_versions_response *
kafka_routing_features(const struct kafka_request *request);
