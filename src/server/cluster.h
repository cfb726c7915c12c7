// Joins the cluster that the settings describe.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/server.h"

struct broker;
struct cluster;
struct cluster_homes;
struct kafka;

/* The components that the cluster calls into. */
struct server_cluster_parts {
    struct kafka *kafka;
    struct broker *broker;
    struct cluster_homes *homes;
    const struct cluster_endpoint *endpoints; /* NULL: those of the settings */
};
/* Leaves *out unchanged if the node is not configured as a cluster member. */
enum err server_cluster_open(const struct server_options *options,
                             const struct server_cluster_parts *parts, struct cluster **out,
                             struct diag *diag);
/* Records in the data directory whether this node starts as a cluster member; a later start without
 * leat.cluster.member follows that record. Call it before server_open() with is_open false, which
 * marks only an empty directory, and again afterwards. */
enum err server_cluster_mark(const struct server_options *options, bool is_open, struct diag *diag);
/* Returns a notice of how a file without leat.cluster.member was interpreted, or NULL. */
const char *server_cluster_notice(const struct server_settings *settings);
