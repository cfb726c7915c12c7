// Routes the requests that a cluster member receives: to a local handler or to a controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/handlers.h"
#include "wire/kafka_api_versions.h"

/* Returns the handler for the request: the route from member.def in a cluster, otherwise handler
 * itself. */
kafka_handler_fn kafka_member_way(const struct kafka_request *request, kafka_handler_fn handler);
/* Whether ApiVersions advertises the API. */
bool kafka_member_tells(const struct kafka_request *request, int16_t key);
/* Returns the cluster's features for the ApiVersions handler, or NULL if this node is not in a
 * cluster. */
const struct kafka_api_versions_response *
kafka_member_features(const struct kafka_request *request);
