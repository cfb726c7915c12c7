// Commits offsets for an empty group that another broker coordinates.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/rpc.h"

struct cluster;

struct cluster_commit_offset {
    int32_t partition;
    int64_t offset;
    struct slice metadata; /* may be null */
};

/* The struct and the data it points to must stay valid until done. */
struct cluster_commit {
    void (*done)(struct cluster_commit *commit); /* called once, never synchronously */
    struct slice group;
    struct slice topic;
    struct uuid topic_id;
    const struct cluster_commit_offset *places;
    size_t place_count;
    /* Result. MEMBER_UNKNOWN: the group has members. ACCESS: this node may not commit for it.
     * MOVED: the group has no coordinator, or the coordinator does not respond. */
    enum err err;
    struct cluster_rpc rpc; /* private */
};
/* Core 0 only. */
void cluster_commits_send(struct cluster *cluster, struct cluster_commit *commit);
