// Authorizes the subjects that a request binds to a topic, on a single server and in a cluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/settings.h"
#include "lib/wire/kafka_create_topics.h"

/* Returns KAFKA_NONE, or the error code of the topic and a message. */
int16_t kafka_binding_check_creation(const struct kafka_request *request,
                                     const struct kafka_create_topics_request_topic *topic,
                                     struct diag *diag);
/* Refuses the resource, which is a topic, if the caller may not add one of its new subjects. */
void kafka_binding_check_settings(struct kafka_settings_resource *one);
