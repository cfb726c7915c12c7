// The broker's part in tiering: restores, deletions, and the buckets of the other brokers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "store/log/store_remote.h"

/* See struct store_remote_restore. The partition gets a new leader epoch if it has changed. */
struct broker_tier_restore {
    struct broker_call call;
    struct store_remote_restore store; /* out */
    int64_t start;                     /* out */
    int64_t end;                       /* out */
};
void broker_tier_restore(struct core *core, struct broker_partition *partition,
                         struct broker_tier_restore *call);
/* On core 0: whether this node has the cluster's metadata, and the topic is not in it. */
bool broker_tier_is_absent(struct core *core, const struct uuid *topic_id);
/* On core 0: a number that changes when the metadata is loaded again, or 0 without metadata. */
uint32_t broker_tier_image_serial(struct core *core);
/* On core 0: all later local producer ids are at least `first`. That is durable once the next id
 * has been allocated. No request for an id may be in progress. */
void broker_tier_producer_ids_skip(struct core *core, int64_t first);

/* --- the buckets of a cluster --- */

struct cluster_image;

/* Call before the reactor runs. The feature (cluster/metadata/buckets.h) must outlive the broker.
 */
void broker_tier_bucket_set(struct broker *broker, const char *feature);
/* On core 0, after each change of the metadata. */
void broker_tier_update(struct core *core, const struct cluster_image *image);
/* Whether a member must not use its bucket now, because a registered broker has another one or
 * none. The reason is empty if the metadata is not loaded yet. Any core. */
bool broker_tier_is_halted(struct core *core, struct diag *out_why);
/* Whether the setting would enable tiering for a topic of a cluster that cannot tier. Any core. */
bool broker_tier_refuses(struct core *core, struct broker_setting_pair setting,
                         struct diag *out_why);
/* On core 0: whether this node is live, and registered as restoring the bucket's topics. */
bool broker_tier_is_restoring(struct core *core);
