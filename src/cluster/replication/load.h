// Measures the rate at which records are written to each replica.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

struct cluster_replicas;

/* The measurements of one replica; initially zero. */
struct cluster_load {
    double rate;    /* bytes per second, averaged over about a minute */
    uint64_t size;  /* of the log at the last sample */
    unsigned count; /* samples in the average */
    bool is_valid;  /* the replica was caught up at the last sample */
};

struct cluster_load_sampler {
    struct cluster_replicas *replicas;
    struct core_timer timer;
    uint64_t sampled_ns;
};

/* Call on the replicas' core, or before the reactor runs. */
void cluster_load_start(struct cluster_load_sampler *sampler, struct core *core,
                        struct cluster_replicas *replicas);
void cluster_load_stop(struct cluster_load_sampler *sampler, struct core *core);
