// Decides whether min.insync.replicas can be changed now.
// SPDX-License-Identifier: Apache-2.0
//
// At such a change, Kafka's controller forgets the eligible leader replicas (KIP-966). A partition
// that waits for one of them would then get a leader only by an unclean election.
#pragma once

#include "cluster/call.h"

struct cluster_image;

#define CLUSTER_MINIMUM_NAME "min.insync.replicas"

/* In all functions, an empty topic means the cluster-wide setting. */

/* Returns the stored value, or null. It is valid until the image changes. Core 0 only. */
struct slice cluster_minimum_stored(const struct cluster_image *image, struct slice topic);
/* Returns false and sets `why`, which may be NULL, if an affected partition waits for an eligible
 * replica. Core 0 only. */
bool cluster_minimum_may_change(const struct cluster_image *image, struct slice topic,
                                struct diag *why);

struct cluster_minimum_change {
    struct slice topic;
    struct slice value;  /* null deletes the setting */
    struct diag refusal; /* out; it stays empty if the change is safe or has no effect */
};
struct cluster_minimum_check {
    struct cluster_call call; /* only done and err are used */
    struct cluster_minimum_change *changes;
    size_t count;
};
/* Checks a client's changes. Any core. */
void cluster_minimum_check(struct cluster *cluster, struct core *core,
                           struct cluster_minimum_check *check);
