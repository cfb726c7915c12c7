// The checks of topic changes that a controller cannot make: accounts and Leat's own topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/settings.h"

/* asked is a decoded CreateTopics, CreatePartitions or DeleteTopics. Returns the error code with
 * which the whole request is refused, or 0. */
int16_t kafka_routing_topics_refusal(const struct kafka_request *request, const void *asked);
/* The same for a request that changes settings. */
int16_t kafka_routing_topics_settings_refusal(const struct kafka_settings *settings);
/* Prepares any of these requests to be sent in any version, and sets the function that finds the
 * error code of its response. Returns false if the request was rejected. */
bool kafka_routing_topics_prepare(struct kafka_request *request, void *asked,
                                  int16_t (**out_code)(const void *response));
/* Answers a CreateTopics that asks for a tiered topic in a cluster that cannot have one, and
 * returns true. None of the request's topics is created then. */
bool kafka_routing_topics_refuse_tier(struct kafka_request *request, const void *asked);
