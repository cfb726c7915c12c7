// Applies the client quotas of a cluster's metadata to this node.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>

struct cluster_image;
struct core;

/* Implements cluster_options.adopt_quotas. */
bool server_cluster_quotas_adopt(struct core *core, const struct cluster_image *image);
