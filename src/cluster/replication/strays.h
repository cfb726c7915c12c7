// Deletes stray replica directories after 24 hours, or earlier when the disk needs the space.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/replicas.h"

struct cluster_strays; /* on core 0 */

/* Watches the directory that store_log_set_aside() fills. Returns NULL if out of memory. */
struct cluster_strays *cluster_strays_new(struct core *core, const char *data_dir,
                                          const struct cluster_replicas *replicas);
/* Returns the approximate size of all strays, in bytes. */
uint64_t cluster_strays_size(const struct cluster_strays *strays);
void cluster_strays_free(struct cluster_strays *strays); /* accepts NULL */
