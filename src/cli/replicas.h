// leat cluster status: shows replication health and whether a broker is safe to stop.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/cluster.h"

enum cli_exit cli_replicas_status(struct cli *cli);
/* Whether a live broker reports replicas of topics outside the user's account. */
bool cli_replicas_has_hidden(struct cli *cli, int32_t broker);
/* Returns the number of registered brokers that are down or fenced, which Metadata omits; 0 if
 * the server does not report them. *out is in the arena. The cluster must be open. */
size_t cli_replicas_down_fetch(struct cli *cli, struct cli_cluster_node **out);

/* The controllers that Leat runs, as the bootstrap server sees them. */
struct cli_replicas_voters {
    int count; /* -1 if there are none, or if the server does not report them */
    int current_count;
    bool has_quorum;        /* also true if they are not known */
    const int32_t *leaving; /* the same response lists the nodes that are being emptied */
    size_t leaving_count;
};
struct cli_replicas_voters cli_replicas_voters_fetch(struct cli *cli);
