// Consumer groups and committed offsets. KIP-62, 134, 345, 394, 848.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "state/membership/calls.h"

/* For broker_options.modules: groups. */
extern const struct broker_module group_module;

/* Calls are served on core 0; join and sync complete when the group's state allows. Slices must
 * stay valid until done. The results of join and sync (members, assignment) stay valid until
 * group_result_release(private), which the caller must call for each response; other results are in
 * the call's arena. Calls wait while the group's state loads, and get ERR_LOADING if that takes too
 * long. Besides its listed errors, every call may return LOADING, NO_MEMORY, BUSY, CLOSED or an
 * append error. Group ids over GROUP_ID_SIZE_MAX bytes get GROUP_ID. */
void group_result_release(void *private);

void group_join(struct core *core, struct group_join *join);
/* The client has stopped waiting: ends a parked join with ERR_CLOSED. Call on the core of the join,
 * before done, any number of times. The member stays until its session ends. */
void group_join_cancel(struct core *core, struct group_join *join);

void group_sync(struct core *core, struct group_sync *sync);
void group_sync_cancel(struct core *core, struct group_sync *sync);

void group_heartbeat(struct core *core, struct group_heartbeat *heartbeat);

void group_leave(struct core *core, struct group_leave *leave);

void group_offset_commit(struct core *core, struct group_offset_commit *commit);

/* Fills in the given offsets or, if all is set, returns a list that is valid until done returns. */
struct group_fetch {
    struct broker_call call;
    struct slice group_id;
    struct slice member_id; /* null: not checked */
    int32_t member_epoch;
    bool require_stable; /* ERR_UNSTABLE for offsets that an open transaction may change */
    bool all;
    struct group_offset *offsets;
    size_t offset_count;
    struct arena arena;
};
void group_fetch(struct core *core, struct group_fetch *fetch);

void group_beat(struct core *core, struct group_beat *beat);

void group_describe(struct core *core, struct group_describe *describe);

struct group_listed {
    struct slice group_id;
    struct slice protocol_type;
    const char *state;
    enum group_kind kind;
    const char *type; /* name of the kind: "classic", "consumer", "share", "streams" */
};
struct group_list {
    struct broker_call call;
    struct arena arena;
    struct group_listed *groups; /* out */
    size_t count;
};
void group_list(struct core *core, struct group_list *list);

/* Deletes an empty group and its offsets. Done when durable. */
struct group_delete {
    struct broker_call call; /* err: NOT_FOUND, NOT_EMPTY, GROUP_ID */
    struct slice group_id;
};
void group_delete(struct core *core, struct group_delete *call);

/* Deletes offsets. Offsets of topics to which the group subscribes stay and get NOT_EMPTY in
 * offsets[].err. Done when durable. */
struct group_forget {
    struct broker_call call; /* err: NOT_FOUND, NOT_EMPTY (members whose protocol type is not
                                "consumer"), GROUP_ID */
    struct slice group_id;
    struct group_offset *offsets; /* only topic and partition are inputs */
    size_t offset_count;
};
void group_forget(struct core *core, struct group_forget *call);

/* The group's partition of __consumer_offsets, for tools. Does not create the topic. */
uint32_t group_partition(struct core *core, struct slice group_id);
