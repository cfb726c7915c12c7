// Serves the topic setting nats.subjects in a cluster, whose controllers do not know it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "kafka/request.h"

struct kafka_routing_subjects;

/* call is about to be forwarded to the controller, and has the decoded request. Returns false if
 * the request does not change nats.subjects. Otherwise this sets *out, checks the subjects, and
 * forwards the call without them, possibly in another version; or it rejects the request. */
bool kafka_routing_subjects_forward(struct kafka_request *request, struct cluster_call *call,
                                    struct kafka_routing_subjects **out);
/* Binds the subjects of the topics that the controller has accepted, and answers the request. */
void kafka_routing_subjects_answer(struct kafka_routing_subjects *subjects, void *response);
/* Adds the setting to the bound topics in the controller's response to DescribeConfigs, and the
 * configuration and the limits of a stream to its topic. */
void kafka_routing_subjects_describe(const struct kafka_request *request,
                                     const struct cluster_call *call);
