// Looks up the sizes of partitions that other brokers lead.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/client.h"

struct cluster;

/* The caller owns the memory until done. */
struct cluster_size {
    void (*done)(struct cluster_size *size); /* called once, never synchronously */
    struct uuid topic;
    int32_t partition;
    int64_t size_bytes; /* out; -1 if the leader did not report it */
    /* private */
    struct cluster *cluster;
    struct core_message message;
    struct list node;
    struct slice name;
    uint8_t name_bytes[249];
};
/* Core 0 only. Lookups for the same broker share one request. */
void cluster_sizes_get(struct cluster *cluster, struct cluster_size *size);
/* Sends a DescribeLogDirs request to a broker, which may be this node; see cluster_client_send().
 * Core 0 only. */
void cluster_sizes_describe(struct cluster *cluster, int32_t broker,
                            struct cluster_client_request *request);
/* Returns the bytes that this node has sent, or else fetched, under a replication throttle. */
uint64_t cluster_sizes_throttled(const struct cluster *cluster, bool as_leader);
