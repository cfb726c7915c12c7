// Keeps the cluster-wide min.insync.replicas valid, and in step with the configuration.
// SPDX-License-Identifier: Apache-2.0
//
// Kafka's controller stores its min.insync.replicas as a cluster-wide setting at the founding, and
// that setting overrides the files from then on.
#pragma once

#include "cluster/alter.h"
#include "cluster/cluster.h"
#include "server/server.h"

/* Core 0 only; initially zeroed. It must outlive the cluster. */
struct server_in_sync {
    const struct server_options *options;
    struct cluster *cluster;
    struct cluster_listener listener;
    uint64_t changes; /* of the cluster-wide settings at the last check, plus 1 */
    int32_t previous; /* the configuration's value before this start; 0 if unknown or applied */
    int32_t reported; /* the stored value that was last logged; -1 for an invalid one */
    struct cluster_alter alter;
    struct cluster_alter_setting settings[2];
    char value[12];
    bool is_altering;
};

/* Call before the controller's files are replaced. */
void server_in_sync_open(struct server_in_sync *in_sync, const struct server_options *options,
                         struct cluster *cluster);
void server_in_sync_close(struct server_in_sync *in_sync);
