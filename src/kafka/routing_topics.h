// The checks of topic changes that a controller cannot make: accounts and Leat's own topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "kafka/settings.h"
#include "lib/wire/kafka_create_topics.h"

/* asked is a decoded CreateTopics, CreatePartitions or DeleteTopics. Returns the error code with
 * which the whole request is refused, or 0. */
int16_t kafka_routing_topics_refusal(const struct kafka_request *request, const void *asked);
/* The same for a request that changes settings. Also refuses each resource that changes masks. */
int16_t kafka_routing_topics_settings_refusal(const struct kafka_settings *settings);
/* Whether the deletion of this topic may be forwarded. */
bool kafka_routing_topics_may_delete(const struct kafka_request *request, struct slice name);
/* Prepares any of these requests to be sent in any version, and sets the function that finds the
 * error code of its response. Returns false if the request was rejected. */
bool kafka_routing_topics_prepare(struct kafka_request *request, void *asked,
                                  int16_t (**out_code)(const void *response));
/* Moves the tiered topics that the cluster cannot have, and those with denied subjects, from a call
 * with CreateTopics to `refused`, which the caller has zeroed. Returns false if it has answered or
 * rejected the request. */
bool kafka_routing_topics_omit_refused(struct kafka_request *request, struct cluster_call *call,
                                       struct kafka_create_topics_response *refused);
/* Adds those topics to the controller's response. Returns false if the request was rejected. */
bool kafka_routing_topics_add_refused(struct kafka_request *request,
                                      const struct kafka_create_topics_response *refused,
                                      void *response);
