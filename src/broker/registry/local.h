// Keeps the nodes of a cluster from creating a topic that one of them has as a local topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

struct cluster_image;

/* Returns a node that may have a local topic of this name, or -1. Core 0 only. */
int32_t broker_registry_local_holder(struct core *core, const struct cluster_image *image,
                                     struct slice name);
/* Call for core 0 of a member that holds partitions, before the reactor runs. */
void broker_registry_local_guard(struct core *core);
