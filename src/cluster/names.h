// Lists the server names of the registered nodes, for the cluster's reports.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/slice.h"

struct cluster;
struct core;
struct kafka_describe_log_dirs_response_result;

/* Returns the node's name in the arena, or a null slice if it is unknown. */
typedef struct slice (*cluster_names_fn)(struct core *core, int32_t node, struct arena *arena);

/* The names are not in the metadata, so a higher room sets this function before the reactor runs.
 * It is called on core 0. */
void cluster_names_set(struct cluster *cluster, cluster_names_fn name_of);
/* Core 0. Sets node_names in the arena. Returns false if out of memory. The metadata must be
 * loaded. */
bool cluster_names_describe(const struct cluster *cluster, struct arena *arena,
                            struct kafka_describe_log_dirs_response_result *out);
