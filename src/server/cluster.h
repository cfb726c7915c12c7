// Joins the cluster that the settings name.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/server.h"

struct broker;
struct cluster;
struct cluster_replicas;
struct kafka;

/* What the cluster reaches. */
struct server_cluster_parts {
    struct kafka *kafka;
    struct broker *broker;
    struct cluster_replicas *replicas;
};
/* Without such settings out stays as it is. */
NODISCARD enum err server_cluster_open(const struct server_options *options,
                                       const struct server_cluster_parts *parts,
                                       struct cluster **out, struct diag *diag);
/* Records in the data folder whether this start is a member's, which decides what a later start
 * without leat.cluster.member is. Call before server_open() with is_open false, which changes only
 * an empty folder, and after it. */
NODISCARD enum err server_cluster_mark(const struct server_options *options, bool is_open,
                                       struct diag *diag);
/* Returns a notice of how a file without leat.cluster.member was interpreted, or NULL. */
const char *server_cluster_notice(const struct server_settings *settings);
/* cluster NULL: done is called at once; else as cluster_leave(). */
void server_cluster_leave(struct cluster *cluster, void (*done)(void *arg), void *arg);
