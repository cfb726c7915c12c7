// Delays a cluster member's response until its own metadata has the topics that were created.
// SPDX-License-Identifier: Apache-2.0
//
// Applications that were developed on one server expect to find a topic as soon as they have
// created it. The wait ends after CLUSTER_CREATE_WAIT_NS, because clients can also ask again.
#pragma once

#include "kafka/request.h"

struct cluster_call;

struct kafka_new_topic {
    struct slice name;
    struct uuid id; /* zero if any topic of this name will do */
    bool is_back;   /* out: a topic of this name was deleted less than a minute ago */
};

/* Waits for the topics whose automatic creation has begun and not failed. Calls done, possibly
 * synchronously, unless the request is rejected. */
void kafka_routing_creation_await(struct kafka_request *request, struct kafka_new_topic *topics,
                                  size_t count, void (*done)(struct kafka_request *request));
/* Answers with the controller's response to the call; for CreateTopics, after the wait. */
void kafka_routing_creation_answer(struct kafka_request *request, const struct cluster_call *call,
                                   void *response);
