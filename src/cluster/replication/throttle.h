// Kafka's replication throttles (KIP-73), which limit how fast lagging replicas catch up.
// SPDX-License-Identifier: Apache-2.0
//
// A node has one rate as a leader and one as a follower, for all its cores together. A rate applies
// to the replicas that their topic lists, and only to records below the high watermark. A replica
// that is in sync, or about to be, has those records already and is never delayed.
#pragma once

#include <stdatomic.h>

#include "cluster/replication/dirty.h"

#define CLUSTER_THROTTLE_LEADER_RATE       "leader.replication.throttled.rate"
#define CLUSTER_THROTTLE_FOLLOWER_RATE     "follower.replication.throttled.rate"
#define CLUSTER_THROTTLE_LEADER_REPLICAS   "leader.replication.throttled.replicas"
#define CLUSTER_THROTTLE_FOLLOWER_REPLICAS "follower.replication.throttled.replicas"

struct cluster_home;

/* Any core may use it. */
struct cluster_throttle {
    _Atomic uint64_t rate;    /* bytes per second; 0 means unlimited */
    _Atomic uint64_t paid_ns; /* the time until which the rate has been used */
    _Atomic uint64_t bytes;   /* copied under this throttle since the start */
    uint64_t credit_ns;       /* how much unused time may be saved */
};

/* Returns the time before which nothing may be copied. */
uint64_t cluster_throttle_free_ns(const struct cluster_throttle *throttle);
/* Returns how many bytes of a partition to fetch at once. Other partitions wait for the same
 * response, so the portion is small unless the fetches fall behind the rate. */
int32_t cluster_throttle_portion(const struct cluster_throttle *throttle, uint64_t now_ns);
void cluster_throttle_charge(struct cluster_throttle *throttle, uint64_t now_ns, size_t size);
/* Changes the rate, and converts the time that is still owed. */
void cluster_throttle_rate_set(struct cluster_throttle *throttle, uint64_t now_ns, uint64_t rate);

/* Reads the next "partition:broker" of a list of throttled replicas and removes it from *rest.
 * Malformed items are skipped. Returns false at the end. */
bool cluster_throttle_list_next(struct slice *rest, int32_t *out_partition, int32_t *out_broker);
/* Returns the value of a setting among first and its successors, or null. */
struct slice cluster_throttle_setting(const struct cluster_entry *first, const char *name);

struct cluster_throttles {
    struct cluster_throttle leader;
    struct cluster_throttle follower;
    int32_t node_id;
    const char *(*node_setting)(void *arg, const char *name); /* see cluster_options */
    void *node_setting_arg;
};

void cluster_throttle_all_init(struct cluster_throttles *throttles, int32_t node_id);
/* Sets the throttles of the home's dirty replicas. On core 0 it also applies the rates. */
void cluster_throttle_all_update(struct cluster_throttles *throttles,
                                 const struct cluster_home *home,
                                 const struct cluster_dirty *dirty);
