// The buckets of the brokers, which they announce as features when they register.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"

/* The prefix of a broker's feature. The rest identifies the bucket's URL and key. */
#define CLUSTER_BUCKETS_FEATURE "leat.bucket."
/* The feature of a broker that was started to restore the topics in the bucket. */
#define CLUSTER_BUCKETS_RESTORES "leat.restores.bucket"
/* A node of 0.6 begins a ledger only if all brokers have this feature. */
#define CLUSTER_BUCKETS_LEDGER "leat.ledger.bucket"

struct cluster_buckets {
    bool is_used;      /* a broker has a bucket */
    bool has_restore;  /* a broker has CLUSTER_BUCKETS_RESTORES */
    bool restores;     /* this node is such a broker, and is not fenced */
    int32_t without;   /* a broker without a bucket, or -1 */
    int32_t different; /* a broker with another bucket than this node's, or -1 */
};

/* Looks at all registered brokers. feature is this node's, or NULL. Returns false if out of
 * memory. */
NODISCARD bool cluster_buckets_find(const struct cluster_image *image, int32_t node_id,
                                    const char *feature, struct cluster_buckets *out);
