// Decides which replica of a cluster's partition serves a Kafka consumer (KIP-392).
// SPDX-License-Identifier: Apache-2.0
//
// A leader may name a follower in the consumer's rack. A follower serves any consumer, whether or
// not it has a selector itself, because the leader's selector decides. The topics of streams are
// read only from their leaders, since a follower removes their messages later.
#pragma once

#include "broker/broker.h"

/* Makes this node's leaders prefer a replica in the consumer's rack. rack is this node's, or NULL,
 * and is borrowed. Call before the reactor runs. */
void broker_selector_enable(struct broker *broker, const char *rack);

/* --- On any core --- */

bool broker_selector_is_enabled(const struct core *core);
/* Whether a leader on this node may send a consumer in this rack to a follower. */
bool broker_selector_applies(const struct core *core, struct slice rack);

struct broker_selector_choice {
    struct broker_call call; /* never fails; a read reports what is wrong */
    int64_t offset;
    int32_t epoch; /* the consumer's leader epoch, or BROKER_EPOCH_ANY */
    struct slice rack;
    const char *listener; /* the consumer's, which the follower must have too */
    bool is_masked;       /* only Leat's nodes apply masks */
    /* out */
    int32_t replica; /* -1: the leader serves the consumer, and the offsets below are not set */
    int64_t high_watermark;
    int64_t last_stable;
    int64_t log_start;
};
/* For a partition that this node leads: finds the in-sync follower in the rack that has the offset
 * and the most records. */
void broker_selector_choose(struct core *core, struct broker_partition *partition,
                            struct broker_selector_choice *choice);

struct broker_selector_follower {
    struct broker_call call; /* err: MOVED (the consumer must ask the leader) */
    int64_t offset;
    /* out: a reference, for broker_selector_release(). Reads, watches and broker_epoch_end() work
     * on it, and fail with ERR_MOVED once the replica cannot serve consumers any more. */
    struct broker_partition *partition;
    struct store_log_key key; /* private to the broker */
};
/* For an existing partition of a cluster's topic: finds this node's replica, if it is a follower
 * that can serve the offset. */
void broker_selector_follow(struct core *core, const struct broker_topic *topic, int32_t index,
                            struct broker_selector_follower *follower);
void broker_selector_release(struct broker_partition *partition); /* accepts NULL */
