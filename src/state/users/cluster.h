// The SCRAM users and delegation tokens in a cluster's metadata.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

struct cluster_image;

/* Implements cluster_options.adopt_users. Returns false if out of memory. Core 0 only. */
bool users_cluster_adopt(struct core *core, const struct cluster_image *image);
