// Checks the topic ids of a DeleteTopics before it goes to the controller.
// SPDX-License-Identifier: Apache-2.0
//
// An id that this node does not know may be that of a protected topic, or of another account's, so
// it is never forwarded.
#pragma once

#include "cluster/call.h"
#include "kafka/request.h"
#include "lib/wire/kafka_delete_topics.h"

/* Calls done, possibly synchronously, unless it answers or rejects the request. By then the request
 * has a refusal, or the unknown ids have moved from the call to `unknown`, which the caller has
 * zeroed. Other requests pass unchanged. */
void kafka_routing_deletion_check(struct kafka_request *request, struct cluster_call *call,
                                  struct kafka_delete_topics_response *unknown,
                                  void (*done)(struct cluster_call *call));
/* Adds those ids to the controller's response. Returns false if the request was rejected. */
bool kafka_routing_deletion_add_unknown(struct kafka_request *request,
                                        const struct kafka_delete_topics_response *unknown,
                                        void *response);
