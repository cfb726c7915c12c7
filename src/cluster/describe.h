// The parts of responses to clients that are not in the metadata image.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"

/* Serves DescribeLogDirs from this node's replicas, and InitProducerId with ids from the
 * controllers. For Metadata it only starts creating the missing topics; the caller has authorized
 * that. Any core. */
void cluster_describe_send(struct cluster *cluster, struct core *core, struct cluster_call *call);

/* The text lives as long as the cluster. Read it on core 0; it is empty until a new node joins. */
const char *cluster_describe_id(const struct cluster *cluster);

/* --- On core 0, when the image is loaded --- */

/* Returns the offset of the last record in the image. */
int64_t cluster_describe_offset(const struct cluster *cluster);
/* Returns the broker that coordinates the key, or -1. type is 0 for a group, 1 for a transactional
 * id and 2 for a share partition. Starts creating the coordinators' topic if it is missing. */
int32_t cluster_describe_coordinator(struct cluster *cluster, unsigned type, struct slice key);

/* --- cluster/describe_logs.c --- */

/* Finishes the call later, after it has visited every core. */
void cluster_describe_log_dirs(struct cluster_call *call);
