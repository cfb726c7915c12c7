// The state of struct repair, and the functions that its files share; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/registry/registry.h"
#include "cluster/admin.h"
#include "cluster/metadata/image.h"
#include "lib/base/map.h"
#include "ops/repair/entry.h"
#include "ops/repair/repair.h"

/* The state of a broker as this node has observed it. */
struct repair_watch {
    bool is_fenced; /* or shutting down, or not registered */
    int64_t epoch;
    uint64_t since_ns;
    bool was_live;     /* in its present state, according to current metadata */
    bool has_returned; /* likewise in an earlier state */
};

/* One look at the cluster: its state, the brokers' reports, and the plan. It is a copy, so a worker
 * thread can plan. */
struct repair_round {
    /* Called once, never synchronously; the callee frees the round. */
    void (*done)(struct repair_round *round);
    struct repair *repair;
    struct arena arena;
    struct repair_plan plan;
    bool has_failed;              /* out of memory, or the server stops */
    bool lacks_reports;           /* a live broker has not responded */
    uint64_t term;                /* at the start */
    struct slice user;            /* of the requested balancing, or null */
    struct repair_entry *entries; /* the actions in progress, and then the ended ones */
    size_t entry_count;
    struct map topics; /* by name: the topic's first partition in the plan */
    size_t pending;    /* reports */
    struct core_work work;
};

/* An action that this node executes, in one term. */
struct repair_move {
    struct list node;
    struct repair *repair;
    uint64_t term;
    struct arena arena;
    struct repair_entry entry;
    int32_t *target;
    size_t target_count;
    bool is_committed;
    bool is_busy;   /* a request to the controller or the registry is pending */
    bool is_listed; /* it is in the topic's lists of throttled replicas */
    bool is_clean;  /* it has been removed from those */
    bool was_seen;  /* the metadata has shown the reassignment */
    bool is_elected;
    uint64_t sent_ns;     /* when the controller accepted the reassignment, or 0 */
    uint64_t wait_ns;     /* nothing is sent before this time */
    uint64_t progress_ns; /* when `copied` last changed */
    int64_t copied;       /* the mean size of the new replicas; -1 until it is known */
    int64_t size;         /* of the leader's replica, at measured_ns */
    uint64_t measured_ns;
    int64_t growth; /* of that size, in bytes per second */
    struct diag why;
    struct cluster_admin admin;
    struct cluster_admin_setting settings[2];
    struct broker_registry_call call;
};

/* The cluster-wide rate of the throttles. */
struct repair_rate {
    struct cluster_admin admin;
    struct cluster_admin_setting settings[3];
    char value[24];
    bool is_busy;
    uint64_t wait_ns;
};

struct repair_listener {
    struct broker_registry_listener listener;
    struct repair *repair;
};

struct repair {
    struct repair_options options;
    struct repair_settings settings; /* in effect */
    uint64_t default_changes;        /* cluster_image_default_changes() of the settings, plus 1 */
    struct core *core;
    struct broker_registry *registry;
    struct core_timer timer;
    struct map watches;  /* by node id */
    uint64_t term;       /* 0 unless this node is the meta leader */
    uint64_t leading_ns; /* since when it leads the registry, over several terms; or 0 */
    struct list moves;
    struct repair_rate rate;
    struct repair_round *round; /* the executor's, while it runs */
    uint64_t round_ns;          /* when the last round ended */
    uint64_t rest_ms;           /* the least time between two rounds */
    bool is_spreading;          /* as in the last plan */
    bool is_changed;            /* something has happened that calls for a new plan */
    struct repair_listener listeners[2];
    struct broker_registry_call cleanup;
    bool is_cleaning;
    size_t planned[REPAIR_REASON_COUNT]; /* by the last round */
    size_t blocked;
    uint64_t reached[REPAIR_STATE_COUNT]; /* moves, by state */
    struct list questions;                /* pages.c */
    bool is_answering;
    struct admin_page page[2];
    struct admin_pages pages;
    bool is_stopping;
};

static inline bool repair_state_contains(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* --- repair.c --- */
/* Returns NULL unless the metadata is current and the registry is loaded. */
const struct cluster_image *repair_image(const struct repair *repair);
/* Returns how long the node has been in its present state. A node that is not registered is fenced.
 * A meta leader counts the time of a fenced node from when it became the leader. */
int64_t repair_node_state(struct repair *repair, int32_t id, bool *out_is_fenced);
/* Whether the node had been live before the state that repair_node_state() has last seen. */
bool repair_node_has_returned(const struct repair *repair, int32_t id);
/* Returns the set of reasons for which a mode acts. */
unsigned repair_reasons(enum repair_mode mode, bool is_requested);
/* Schedules the next step for this turn. */
void repair_wake(struct repair *repair);

/* --- round.c, view.c --- */
/* Starts a round. With is_request it plans as if a balancing had just been requested. Returns NULL
 * if out of memory. done is possibly called synchronously, but only if repair is stopping. */
struct repair_round *repair_round_start(struct repair *repair, const struct cluster_image *image,
                                        bool is_request, void (*done)(struct repair_round *round));
void repair_round_free(struct repair_round *round);
/* Returns NULL if the plan has no such partition. */
struct repair_partition *repair_round_find(const struct repair_round *round, struct slice topic,
                                           int32_t index);
/* Returns NULL if the node with this id has no replica of the partition. */
struct repair_replica *repair_round_replica(const struct repair_round *round,
                                            const struct repair_partition *partition, int32_t id);
/* Fills the plan from the metadata and the registry. Returns false if out of memory. */
NODISCARD bool repair_view_fill(struct repair_round *round, const struct cluster_image *image,
                                bool is_request);

/* --- move.c --- */
/* Commits a due action of the round; the move then proceeds by itself. */
void repair_move_start(const struct repair_round *round, const struct repair_action *action);
/* A late request may begin a move to a dead node that the ended action names. That move would never
 * complete, and would block the partition's repair. Commits it as an action, which is then
 * cancelled. */
void repair_move_reclaim(const struct repair_round *round, const struct repair_entry *ended);
/* Continues the actions that earlier terms have committed. Returns false if out of memory. */
NODISCARD bool repair_move_adopt(struct repair *repair);
/* Takes the progress of a move from the round's reports. */
void repair_move_measure(struct repair_move *move, const struct repair_round *round);
/* Sends the next request of a move, if one is due. */
void repair_move_step(struct repair_move *move, const struct cluster_image *image);
void repair_move_free(struct repair_move *move);

/* --- throttle.c --- */
/* Sets the cluster-wide rate while throttled moves need one, and removes it if may_remove and none
 * does. A rate that someone else has set is kept. */
void repair_throttle_update(struct repair *repair, const struct cluster_image *image,
                            bool may_remove);
bool repair_throttle_has_rate(const struct cluster_image *image);
/* Prepares move->admin to add the move to its topic's lists of throttled replicas, or to remove it.
 * Returns false if out of memory. */
NODISCARD bool repair_throttle_list(struct repair_move *move, const struct cluster_image *image,
                                    bool is_adding);

/* --- pages.c --- */
void repair_pages_init(struct repair *repair);
void repair_pages_stop(struct repair *repair);
void repair_pages_deinit(struct repair *repair);
