// Serves the changes of a cluster stream's topic, some of which are not for the controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "kafka/settings.h"

/* Checks the resources that are streams, and applies their retention settings to the streams.
 * Refuses a resource if either fails. call, which has the decoded request, then has the other
 * changes for the controller. done runs possibly synchronously, unless the request was rejected. */
void kafka_routing_streams_alter(struct kafka_settings *settings, struct cluster_call *call,
                                 void (*done)(struct cluster_call *call));
