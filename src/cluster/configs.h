// Answers DescribeConfigs with the settings of the topics in this node's metadata.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"

/* Gives the same answer as cluster_call_relay(). The settings of topics include every change that
 * was committed before the call. */
void cluster_configs_describe(struct cluster *cluster, struct core *core,
                              struct cluster_call *call);

/* --- Private to this room --- */

/* Call when the metadata image has changed. */
void cluster_configs_wake(struct cluster *cluster);
/* Cancels the waiting calls. If the cluster is closed, it drops them without a callback. */
void cluster_configs_close(struct cluster *cluster);
