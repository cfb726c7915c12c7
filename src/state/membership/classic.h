// A classic group as a pure state machine: time and randomness passed in, effects by callbacks.
// SPDX-License-Identifier: Apache-2.0
//
// Empty -> PreparingRebalance -> CompletingRebalance -> Stable -> PreparingRebalance ...; the final
// state is Dead. Extending a deadline does not reset a timer: the group keeps only a lower bound of
// its deadlines, and checks them all again at that time.
#pragma once

#include "lib/base/budget.h"
#include "lib/base/map.h"
#include "state/membership/calls.h"

#define GROUP_NEVER_MS INT64_MAX
/* Limit on the time that a new member's join is parked; by then its client has retried. */
#define GROUP_NEW_MEMBER_TIMEOUT_MS 300000
/* Limit on protocols offered by one member. */
#define GROUP_PROTOCOLS_MAX 256

enum group_state {
    GROUP_EMPTY,
    GROUP_PREPARING,
    GROUP_COMPLETING,
    GROUP_STABLE,
    GROUP_DEAD,
    GROUP_STATE_COUNT
};

struct group;

/* Kinds of durable writes. */
enum group_write_kind {
    GROUP_WRITE_EMPTY,      /* a generation without members; no call waits for it */
    GROUP_WRITE_ASSIGNMENT, /* the leader's assignment (proposed), before any member gets it */
    GROUP_WRITE_REPLACED    /* a static member has a new id */
};

/* Describes a write. It is passed back to membership_classic_written() with the result. */
struct group_write {
    enum group_write_kind kind;
    int32_t generation;
    struct slice member_id; /* REPLACED: valid until the write is done */
};

/* The environment of all groups of a core. */
struct group_env {
    int64_t now_ms;        /* monotonic; set before every call */
    int64_t wall_ms;       /* set before every call */
    struct budget *budget; /* may be NULL */
    int32_t initial_delay_ms;
    int32_t size_max;
    int32_t session_ms_min;
    int32_t session_ms_max;
    uint64_t (*random)(struct group_env *env);
    /* Sends the answer of a call, parked or not, with err set. Never calls back into the group. */
    void (*answer)(struct group_env *env, struct broker_call *call);
    /* Writes the group's present state, then calls membership_classic_written(), never inside this
     * call. After an error nothing is written or called. */
    enum err (*write)(struct group_env *env, struct group *group, const struct group_write *write);
};

struct group_member {
    struct list node; /* in order of joining */
    struct slice id;
    struct slice instance_id; /* null: dynamic */
    struct slice client_id;
    struct slice client_host;
    struct group_protocol *protocols; /* one allocation with their bytes */
    size_t protocol_count;
    size_t protocols_size;
    struct slice assignment; /* separately allocated */
    struct slice proposed;   /* separately allocated: becomes the assignment once durable */
    struct slice former_id;  /* separately allocated: id of the replaced static member */
    int32_t session_timeout_ms;
    int32_t rebalance_timeout_ms;
    int64_t deadline_ms;
    bool is_new;       /* has not received its member id yet */
    bool sync_pending; /* has joined this generation but not synced */
    struct group_join *join;
    struct group_sync *sync;
    size_t size; /* of this allocation */
};

/* A member id that was issued but has not joined yet. */
struct group_pending {
    struct list node;
    struct slice id; /* its bytes follow */
    int64_t deadline_ms;
};

/* The number of members that offer a protocol. */
struct group_vote {
    struct slice name; /* its bytes follow */
    size_t count;
    size_t votes;
};

struct group {
    struct group_env *env;
    struct slice id; /* separately allocated; set at init */
    enum group_state state;
    enum group_state previous;
    int32_t generation;
    struct slice protocol_type; /* null: never had a member; separately allocated */
    struct slice protocol_name; /* null: none chosen; separately allocated */
    struct group_member *leader;
    struct map members;
    struct map instances;
    struct list order;
    size_t joining; /* members with a parked join */
    struct map pending;
    struct list pending_order;
    /* struct group_vote by protocol name; a map, since members may offer many protocols */
    struct map votes;
    bool member_added; /* a member has joined during the initial delay */
    bool join_initial;
    int64_t delay_ms;
    int64_t remaining_ms;
    int64_t join_deadline_ms;
    int64_t sync_deadline_ms;
    int64_t deadline_ms;    /* nothing expires earlier */
    int64_t state_since_ms; /* wall clock */
    uint64_t removals;
};

/* --- classic.c --- */
/* Initializes an empty group and copies id. May return ERR_NO_MEMORY. */
enum err membership_classic_init(struct group *group, struct group_env *env, struct slice id);
/* Kill the group first (membership_classic_kill): no call may be parked. */
void membership_classic_deinit(struct group *group);
/* These two calls are answered through env->answer, immediately or later. */
void membership_classic_join(struct group *group, struct group_join *join);
void membership_classic_sync(struct group *group, struct group_sync *sync);
enum err membership_classic_heartbeat(struct group *group, const struct group_heartbeat *heartbeat);
void membership_classic_leave(struct group *group, struct group_leaver *leavers, size_t count);
/* Whether the member may commit offsets. Extends the member's session. */
enum err membership_classic_commit_check(struct group *group,
                                         const struct group_offset_commit *commit);
/* Delivers the result of env->write. */
void membership_classic_written(struct group *group, const struct group_write *write, enum err err);
/* Call at or after deadline_ms. */
void membership_rebalance_expire(struct group *group);
/* Ends all parked calls with err; the group is Dead. */
void membership_classic_kill(struct group *group, enum err err);
/* Invalidates issued member ids that have not joined. */
void membership_classic_unpend(struct group *group);
/* Ends all parked calls with err and returns the group to its initial state. */
void membership_classic_reset(struct group *group, enum err err);
/* Ends this parked call with ERR_CLOSED. Returns false if it is not parked in this group. */
bool membership_classic_cancel(struct group *group, const struct broker_call *call);
/* A member loaded from the log, with one protocol; restore members before any other call. */
struct group_restored {
    struct slice id;
    struct slice instance_id;
    struct slice client_id;
    struct slice client_host;
    struct slice protocol_name;
    struct slice metadata;
    struct slice assignment;
    int32_t session_timeout_ms;
    int32_t rebalance_timeout_ms;
    bool leader;
};
enum err membership_classic_restore(struct group *group, const struct group_restored *restored);

const char *membership_classic_state_name(enum group_state state);

/* --- rebalance.c --- */
void membership_rebalance_move(struct group *group, enum group_state to);
bool membership_rebalance_is_allowed(enum group_state from, enum group_state to);
void membership_rebalance_prepare(struct group *group);
/* Starts a rebalance if the state allows it. Otherwise completes the current rebalance if all
 * members have joined. */
void membership_rebalance_demand(struct group *group);
/* A member has left: completes the current rebalance if all others have joined. */
void membership_rebalance_check(struct group *group);
bool membership_rebalance_all_joined(const struct group *group);
void membership_rebalance_complete(struct group *group);
/* Returns the protocol that the most members prefer among those offered by all members, or null if
 * out of memory. */
struct slice membership_rebalance_vote(struct group *group);
/* Lowers the group's next deadline to deadline_ms. */
void membership_rebalance_due(struct group *group, int64_t deadline_ms);

/* --- member.c --- */
struct group_member *membership_member_find(const struct group *group, struct slice id);
/* Adds a member with this id and the data of join to the group. ERR_NO_MEMORY. */
enum err membership_member_add(struct group *group, struct slice id, const struct group_join *join,
                               struct group_member **out);
/* Removes and frees the member; its parked calls must have been answered. */
void membership_member_remove(struct group *group, struct group_member *member);
/* Replaces protocols and timeouts. */
enum err membership_member_update(struct group *group, struct group_member *member,
                                  const struct group_join *join);
/* Gives a static member a new id. */
enum err membership_member_rename(struct group *group, struct group_member **member,
                                  struct slice id);
bool membership_member_matches(const struct group_member *member, const struct group_join *join);
struct slice membership_member_metadata(const struct group_member *member, struct slice protocol);
/* Returns the vote counts of a protocol, or NULL if no member offers it. */
struct group_vote *membership_member_vote(const struct group *group, struct slice protocol);
/* Whether the join has the group's protocol type and a protocol that all members offer. */
bool membership_member_fits(const struct group *group, const struct group_join *join);
/* Checks a member id and instance id. Returns ERR_MEMBER_UNKNOWN or ERR_FENCED if they are not
 * current. */
enum err membership_member_check(const struct group *group, struct slice id,
                                 struct slice instance_id);
/* Extends the session to timeout_ms from now. */
void membership_member_touch(struct group *group, struct group_member *member, int32_t timeout_ms);
void membership_member_park_join(struct group *group, struct group_member *member,
                                 struct group_join *join);
/* Answers the parked join, if any. */
void membership_member_join_done(struct group *group, struct group_member *member, enum err err);
void membership_member_sync_done(struct group *group, struct group_member *member, enum err err);
/* Answers a join with the group's present state; with an error member may be NULL. */
void membership_member_answer_join(struct group *group, const struct group_member *member,
                                   struct group_join *join, enum err err);
void membership_member_answer_sync(struct group *group, const struct group_member *member,
                                   struct group_sync *sync, enum err err);
enum err membership_member_pend(struct group *group, struct slice id, int32_t timeout_ms);
void membership_member_unpend(struct group *group, struct slice id);
/* Replaces a separately allocated slice by a copy of bytes; null stays null. After ERR_NO_MEMORY,
 * *owned is unchanged. */
enum err membership_member_own(struct group *group, struct slice *owned, struct slice bytes);
void membership_member_disown(struct group *group, struct slice *owned);
/* Allocates memory for an answer, which is freed after done has returned. Returns NULL if out of
 * memory. */
void *membership_member_result_new(struct budget *budget, size_t size);
void membership_member_result_free(void *result);
