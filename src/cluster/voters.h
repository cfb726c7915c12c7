// The voters of a controller quorum that Leat runs itself: their state, and the removal of one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/client.h"
#include "lib/json/json.h"
#include "lib/wire/kafka_describe_quorum.h"
#include "lib/wire/kafka_remove_raft_voter.h"

enum cluster_voters_limit {
    CLUSTER_VOTERS_WANTED = 3,
    CLUSTER_VOTERS_MAX = 9,
    /* The controller of a node has the node's id plus this; node ids are smaller. */
    CLUSTER_VOTERS_ID_BASE = 1000000,
};

struct cluster;

struct cluster_voter {
    int32_t id;
    struct uuid directory; /* changes when the controller's disk is emptied */
    struct cluster_address address;
    bool is_current; /* it has recently had the whole metadata log */
};

/* The owner sets `described`, and may read the list. All functions run on core 0. */
struct cluster_voters {
    /* Called when the active controller has reported the voters. */
    void (*described)(struct cluster_voters *voters);
    struct cluster_voter list[CLUSTER_VOTERS_MAX]; /* in the order of their ids */
    size_t count;                                  /* 0 until the first report */
    /* private */
    struct cluster *cluster;
    uint64_t described_ns;
    bool is_asking;
    struct cluster_client_request pending;
    struct kafka_describe_quorum_request describe;
    struct kafka_describe_quorum_request_topic topic;
    struct kafka_describe_quorum_request_partition partition;
    struct kafka_remove_raft_voter_request remove;
};

/* Includes the voters in the cluster's report. They must outlive the cluster. */
void cluster_voters_attach(struct cluster_voters *voters, struct cluster *cluster);
/* Asks the active controller for the voters, unless a request is pending or the node has no
 * metadata. */
void cluster_voters_describe(struct cluster_voters *voters);
/* Asks the active controller to remove a voter, under the same conditions, unless the remaining
 * voters would have no current majority. */
void cluster_voters_remove(struct cluster_voters *voters, const struct cluster_voter *voter);
/* Returns true if the current metadata shows that the voter's node is not a registered broker. */
bool cluster_voters_is_unregistered(const struct cluster_voters *voters,
                                    const struct cluster_voter *voter);
/* Returns true if the quorum would have no current majority without the node's controller. */
bool cluster_voters_need(const struct cluster_voters *voters, int32_t node_id);
/* Writes the member "voters". */
void cluster_voters_report(const struct cluster_voters *voters, struct json_writer *w);
