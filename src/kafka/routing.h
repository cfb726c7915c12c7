// Routes the requests that a cluster member receives: to a local handler or to a controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/handlers.h"

struct kafka_settings;

/* Returns the handler for the request: the route from routing.def in a cluster, otherwise handler
 * itself. */
kafka_handler_fn kafka_routing_handler(const struct kafka_request *request,
                                       kafka_handler_fn handler);
/* Closes the connection if this node is cut off from its cluster, and returns true then. A Fetch
 * is checked by its handler, which knows whether a follower has sent it. */
bool kafka_routing_fetch_reject(struct kafka_request *request, bool is_from_follower);
/* Whether ApiVersions advertises the API. */
bool kafka_routing_advertises(const struct kafka_request *request, int16_t key);

/* The next two functions are for handlers, and need the connection. They return false on a
 * standalone server. A member calls done later, or rejects the request after an error. */

/* Gets the response to DescribeLogDirs from this node's replicas, or the response to InitProducerId
 * from the controllers. asked, the decoded request, is needed only for the first. */
bool kafka_routing_describe(struct kafka_request *request, const void *asked,
                            void (*done)(struct kafka_request *request, void *response));
/* Starts creating topics for a Metadata request, whose caller must have the right. It does not wait
 * for the topics, since clients retry. The response that done gets is empty. */
bool kafka_routing_create(struct kafka_request *request, const struct slice *names, size_t count,
                          void (*done)(struct kafka_request *request, void *response));

#define KAFKA_ROUTING_STREAM_REFUSAL                                                               \
    "The request names the topic of a replicated JetStream stream, which has one partition and "   \
    "is configured through the JetStream API."
/* Sets request->refusal if the decoded request would add partitions to the topic of a stream, or
 * change a setting that JetStream owns. The code is POLICY_VIOLATION for an authorized client.
 * settings is NULL unless the request changes settings. */
void kafka_routing_streams_check(struct kafka_request *request, const void *asked,
                                 const struct kafka_settings *settings);
/* Answers a decoded AlterPartitionReassignments that names a leaving node. Returns false for any
 * other, which is for the controller. */
bool kafka_routing_leave_handle(struct kafka_request *request, const void *asked);
