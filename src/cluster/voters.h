// The voters of a controller quorum that Leat runs itself: their state, and the removal of one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/rpc.h"
#include "lib/json/json.h"

enum cluster_voters_limit {
    CLUSTER_VOTERS_FEW = 3,
    CLUSTER_VOTERS_MANY = 5,
    CLUSTER_VOTERS_MAX = 9,
    /* The controller of a node has the node's id plus this; node ids are smaller. */
    CLUSTER_VOTERS_ID_BASE = 1000000,
};

struct cluster;

/* Returns the number of voters that a cluster with so many nodes should have. */
static inline size_t cluster_voters_wanted(size_t node_count)
{
    return node_count >= CLUSTER_VOTERS_MANY ? CLUSTER_VOTERS_MANY : CLUSTER_VOTERS_FEW;
}

struct cluster_voter {
    int32_t id;
    struct uuid directory; /* changes when the controller's disk is emptied */
    struct cluster_address address;
    bool is_current;      /* it has recently had the whole metadata log */
    bool has_advanced;    /* it has caught up again since this node first saw its directory */
    int64_t caught_up_ms; /* when it last did, by the clock of the active controller */
    uint64_t behind_ms;   /* how long this node has seen it not being current */
};

/* The owner sets the first three fields, and may read the list. All functions run on core 0. */
struct cluster_voters {
    /* Called when the active controller has reported the voters. */
    void (*described)(struct cluster_voters *voters);
    struct diag moved; /* describes the node's change of address until the first report */
    bool is_candidate; /* this node is or becomes a voter, even if the list lacks it */
    struct cluster_voter list[CLUSTER_VOTERS_MAX]; /* in the order of their ids */
    size_t count;                                  /* 0 until the first report */
    /* private */
    struct cluster *cluster;
    uint64_t described_ns;
    bool is_asking;
    struct cluster_rpc rpc;
    int32_t removed_id;
    uint64_t fault_until_ns; /* after a failed unregistration */
};

/* Includes the voters in the cluster's report. They must outlive the cluster. */
void cluster_voters_attach(struct cluster_voters *voters, struct cluster *cluster);
/* Asks the active controller for the voters, unless a request is pending or the node has no
 * metadata. */
void cluster_voters_describe(struct cluster_voters *voters);
/* Asks the active controller to remove a voter, under the same conditions, unless the remaining
 * voters would have no current majority. */
void cluster_voters_remove(struct cluster_voters *voters, const struct cluster_voter *voter);
/* Makes one former voter's registration stop blocking a higher metadata.version, under the same
 * conditions. It acts for unregistered nodes, and for this one unless it runs its controller. */
void cluster_voters_forget(struct cluster_voters *voters, bool runs_controller);
/* Sets whether most voters are on nodes that this one cannot reach, which shortens its shutdown. */
void cluster_voters_doubt(struct cluster_voters *voters, bool is_doubtful);
/* Notes the controller's response to an UnregisterBroker. voters may be NULL. */
void cluster_voters_note_unregistration(struct cluster_voters *voters, int16_t error_code);
/* Returns true if the active controller fails with an exception when this node registers, or has
 * recently done so when this node asked it to unregister one. */
bool cluster_voters_have_fault(const struct cluster_voters *voters);

enum cluster_voters_broker {
    CLUSTER_VOTERS_BROKER_UNKNOWN, /* the metadata is older than this process */
    CLUSTER_VOTERS_BROKER_UNREGISTERED,
    CLUSTER_VOTERS_BROKER_FENCED,
    CLUSTER_VOTERS_BROKER_LIVE,
};
enum cluster_voters_broker cluster_voters_broker_state(const struct cluster_voters *voters,
                                                       int32_t node_id);
/* Returns the number of registered brokers. */
size_t cluster_voters_broker_count(const struct cluster_voters *voters);
/* Returns 0 if no active controller has reported recently. */
size_t cluster_voters_current_count(const struct cluster_voters *voters);
/* Returns true if the quorum would have no current majority without the node's controller. */
bool cluster_voters_need(const struct cluster_voters *voters, int32_t node_id);
/* Writes the members "voters" and "has_quorum". */
void cluster_voters_report(const struct cluster_voters *voters, struct json_writer *w);
