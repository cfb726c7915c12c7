// The planner: a pure function from the state of a cluster to moves of replicas and leaders.
// SPDX-License-Identifier: Apache-2.0
//
// Nodes are identified by their index in the plan. The time is linear in the number of partitions,
// multiplied by the numbers of nodes and of replicas. Any thread may run it.
#pragma once

#include "lib/base/arena.h"
#include "lib/base/uuid.h"
#include "ops/repair/settings.h"

#define REPAIR_NONE          (-1) /* no node */
#define REPAIR_ELECTIONS_MAX 32   /* that begin together */

/* In the order of priority. The last two move only the leadership. */
enum repair_reason {
    REPAIR_DEAD,
    REPAIR_EVACUATE,
    REPAIR_RACK,
    REPAIR_DISK,
    REPAIR_BALANCE,
    REPAIR_PREFERRED,
    REPAIR_LEADERS,
    REPAIR_REASON_COUNT
};

/* The measures of a node's load. Rates are bytes written per second. */
enum repair_measure {
    REPAIR_REPLICAS,
    REPAIR_BYTES,
    REPAIR_RATE,
    REPAIR_LED,
    REPAIR_LED_RATE,
    REPAIR_MEASURE_COUNT
};

/* The kinds of storage in which streams reserve their max_bytes. */
enum repair_storage { REPAIR_FILE, REPAIR_MEMORY, REPAIR_STORAGE_COUNT };

struct repair_node {
    int32_t id;
    struct slice rack;    /* empty if it has none */
    int32_t zone;         /* equal for nodes with the same unique tag; 0 without one */
    bool is_fenced;       /* or not registered */
    int64_t state_ms;     /* how long it has been fenced, or else live */
    bool has_returned;    /* it has been live before, while this server was running */
    bool is_unregistered; /* the controllers refuse a reassignment that keeps a replica here */
    bool is_leaving;
    bool is_closed;    /* it takes no new replicas */
    int64_t disk_size; /* 0 if unknown */
    int64_t disk_used;
    int64_t full_in_ms; /* its forecast, or -1; the planner does not read it */
    int64_t reservable[REPAIR_STORAGE_COUNT]; /* the limits; the planner subtracts what is used */
    /* out; `after` includes the moves in progress */
    int64_t before[REPAIR_MEASURE_COUNT];
    int64_t after[REPAIR_MEASURE_COUNT];
    /* private */
    int64_t incoming; /* bytes that are yet to arrive */
    int64_t moves;
    int32_t rack_index;
};

enum repair_role { REPAIR_STAYS, REPAIR_ADDING, REPAIR_REMOVING };

struct repair_replica {
    int32_t node;
    enum repair_role role;
    bool is_in_sync;
    int64_t size;
};

struct repair_partition {
    struct uuid topic_id;
    struct slice topic;
    int32_t index;
    struct repair_replica *replicas; /* the first is the preferred leader */
    size_t replica_count;
    int32_t leader;
    int64_t size;
    int64_t rate;
    int64_t reserved;
    enum repair_storage storage;
    const bool *allowed;  /* by node: whether it may hold a replica; NULL allows all */
    int32_t avoided;      /* the target of an action that has failed recently */
    const char *obstacle; /* why the partition must be left alone, or NULL */
    bool has_failed;      /* its last move has failed recently */
    bool is_moving;       /* an action of an earlier plan is in progress */
    bool needs_zones;     /* each replica must be in a zone of its own */
    bool is_stream;       /* others move it off nodes that are leaving */
    /* The registry has a replica on every node, up to a limit. It is never balanced, and it may
     * lose a replica that no node can take. */
    bool is_registry;
    bool keeps_replicas; /* they have been balanced recently */
    bool keeps_leader;   /* likewise */
    /* out: why a replica on a dead or leaving node cannot be moved, or NULL */
    const char *blocked;
    /* private */
    bool is_planned;
    int32_t leader_next;
};

/* The replacement of one replica. */
struct repair_swap {
    int32_t from;
    int32_t to; /* REPAIR_NONE drops a replica of the registry */
};

struct repair_action {
    enum repair_reason reason;
    const struct repair_partition *partition;
    int32_t from;
    int32_t to;  /* REPAIR_NONE drops a replica of the registry */
    bool is_due; /* it may begin now; the others wait for a later plan */
    /* further replicas that the controllers do not let the partition keep in this move */
    struct repair_swap *also;
    size_t also_count;
};

struct repair_plan {
    struct repair_settings settings;
    unsigned reasons;  /* a bit for each reason to plan for */
    unsigned executed; /* the reasons whose actions may be due */
    bool is_requested; /* an operator has asked for it, so it does not wait for nodes to settle */
    bool is_electing;  /* elections of an earlier plan are in progress */
    struct repair_node *nodes;
    size_t node_count;
    struct repair_partition *partitions;
    size_t partition_count;
    /* out */
    struct repair_action *actions; /* in order; at most one for a partition */
    size_t action_count;
    size_t counts[REPAIR_REASON_COUNT];
    size_t blocked_count;
    bool is_spreading; /* after a start of all nodes, a preferred leader does not lead yet */
    struct diag hold;  /* why nothing is balanced now; empty otherwise */
};

const char *repair_plan_reason_name(enum repair_reason reason);
bool repair_plan_is_dead(const struct repair_plan *plan, const struct repair_node *node);
/* Fills the results, whose fields must be zero. Returns false if out of memory. */
NODISCARD bool repair_plan_make(struct repair_plan *plan, struct arena *arena);
