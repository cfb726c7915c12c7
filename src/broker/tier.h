// The broker's part in restoring and deleting the records in a bucket.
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
/* On core 0: all later local producer ids are at least `first`. That is durable once the next id
 * has been given out. No request for an id may be in progress. */
void broker_tier_producer_ids_skip(struct core *core, int64_t first);
