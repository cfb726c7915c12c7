// Decides whether this node has a working cluster, and whether it can be stopped.
// SPDX-License-Identifier: Apache-2.0
//
// All pages and tools use these functions, so that they agree. The functions run on core 0.
#pragma once

#include "cluster/replication/safe_stop.h"

struct cluster;

/* The values of stop_verdict in a DescribeLogDirs response. 0 means that there is none. */
enum cluster_verdict {
    CLUSTER_VERDICT_SAFE = 1,
    CLUSTER_VERDICT_REPLICAS = 2,  /* a partition depends on this node */
    CLUSTER_VERDICT_VOTER = 3,     /* the majority of the controllers depends on it */
    CLUSTER_VERDICT_NO_QUORUM = 4, /* no controller could move its leaderships */
};

/* out->why is empty if the node can be stopped. */
enum cluster_verdict cluster_verdict_stop(const struct cluster *cluster,
                                          struct cluster_safe_stop *out);
/* Returns the known reason why the node does not have the cluster's metadata yet, or NULL. */
const char *cluster_verdict_waiting(const struct cluster *cluster);
/* Returns why the node must serve no client until a restart, with the remedy, or NULL. For example,
 * it has stopped reading the metadata, and would miss a revoked right. The text lives as long as
 * the cluster, which is NULL on a standalone server. */
const char *cluster_verdict_halt(const struct cluster *cluster);
/* Halts and fences the node, unless it has halted. The text is "this node STATE, and refuses all
 * clients: WHY", and a semicolon in `why` precedes the remedy. */
void cluster_verdict_set_halt(struct cluster *cluster, const char *state, const char *why);
/* Has fn called with that text, at most once. Call it before the reactor runs. */
void cluster_verdict_on_halt(struct cluster *cluster, void (*fn)(void *arg, const char *why),
                             void *arg);
/* Whether the metadata shows this process as an unfenced broker. */
bool cluster_verdict_is_unfenced(const struct cluster *cluster);
/* Returns why the node cannot take part in a cluster whose controllers Leat runs, or NULL. */
const char *cluster_verdict_health(const struct cluster *cluster);
/* Returns what the node lacks before the next one may be restarted, or NULL. A partition without a
 * leader does not count, because its replica cannot catch up. Neither can one on a full disk, which
 * counts only while two others are in sync: they serve the clients, and must both keep running. */
const char *cluster_verdict_lag(const struct cluster *cluster, bool is_disk_full);
