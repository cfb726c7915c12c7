// State shared by the files of this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/tracker.h"
#include "cluster/replication/joining.h"
#include "service/join/copy.h"
#include "service/join/join.h"

struct join_topic;

/* The MQTT state that the node had stored before it shared the sessions of a cluster. */
struct join_mqtt {
    enum { JOIN_MQTT_UNKNOWN, JOIN_MQTT_COUNTING, JOIN_MQTT_COUNTED } stage;
    enum err err; /* of the last attempt */
    uint64_t retained;
    uint64_t queued;
    uint64_t subscriptions;
    struct mqtt_shard *shard; /* while it is counted */
    struct broker_tracker tracker;
};

struct join {
    struct join_options options;
    struct core *core;
    struct cluster_homes *homes;
    struct join_replicas *replicas; /* as of the last request; NULL before the first */
    struct cluster_joining *joining;
    struct join_topic *topic; /* the topic being moved, or NULL */
    struct list plans;        /* service/join/plan.c: reports in progress */
    struct join_mqtt mqtt;
    struct broker_topic_delete retire;
    struct cluster_joining_topic *retiring; /* the local topic being deleted, or NULL */
    struct core_task task;                  /* finds the next topic to delete */
    _Atomic bool is_stopping;
    struct admin_pages pages;
    struct admin_page page[4];
};

/* Returns NULL if the metadata is not loaded yet. */
const struct cluster_image *join_image(const struct join *join);
/* Whether the cluster topic of this name is absent, or is empty and in sync only on this node. */
bool join_may_fill(const struct join *join, const struct broker_topic *from);
/* Returns the reason why a topic must stay local, or NULL if it can join. */
const char *join_obstacle(const struct join *join, const struct broker_topic *topic);

/* --- survey.c --- */

/* The state of a replica whose topic has the name of a local topic. */
struct join_replica {
    struct store_log_key key;
    struct cluster_home *home; /* NULL if the replica has no log or no leader yet */
    int32_t leader;
    bool is_busy; /* it is served, or has I/O in flight */
    bool has_records;
};
/* Renews join->replicas from all cores, and then calls the handler of the request. */
void join_survey_start(struct join *join, struct slice query, struct admin_call *call,
                       admin_fn then);
/* Returns NULL if the last survey did not look for the replica. */
const struct join_replica *join_survey_find(const struct join *join,
                                            const struct store_log_key *key);
void join_survey_close(struct join *join);

/* --- topic.c: moving one topic's records --- */

struct join_progress {
    enum { JOIN_WAITS, JOIN_COPIES, JOIN_HAS_MOVED, JOIN_HAS_FAILED } state;
    uint64_t bytes;
    const char *error_text; /* why it is waiting or has failed */
};
/* Reports the progress of the move. Returns false if no move is running and the last one was not
 * for this topic. A final result is reported only once. */
bool join_topic_progress(struct join *join, struct slice name, struct join_progress *out);
/* Starts moving a topic. No other move may be running. */
void join_topic_move(struct join *join, const struct broker_topic *from, struct join_progress *out);
/* Frees the last move. It must have ended, or the reactor must have stopped. */
void join_topic_close(struct join *join);

/* --- retire.c --- */

/* Deletes the next local topic whose records have moved, unless a deletion is in progress. */
void join_retire_next(struct join *join);

/* --- plan.c --- */

/* Responds with all local topics and the offsets that the node's groups had committed. */
void join_plan_start(struct join *join, struct admin_call *call);
/* Continues the reports that wait for join_mqtt_count(). */
void join_plan_resume(struct join *join);
void join_plan_close(struct join *join);

/* --- mqtt.c --- */

/* Warns if the node has MQTT state of its own that it no longer serves. */
void join_mqtt_open(struct join *join);
/* Fills join->mqtt, and calls join_plan_resume(), possibly synchronously. The caller holds the
 * broker until then. */
void join_mqtt_count(struct join *join);
void join_mqtt_close(struct join *join);

/* --- offsets.c --- */

/* Offsets that groups committed before the node was a member. */
struct join_offsets {
    struct core *core;
    const _Atomic bool *is_stopping;
    void (*done)(struct join_offsets *offsets, enum err err); /* possibly synchronously */
    struct map found;                                         /* of struct join_offset */
    /* private */
    const struct broker_topic *topic; /* a reference; NULL if there were no groups */
    uint32_t partition;
    struct broker_read read;
};
struct join_offset {
    struct slice key; /* the bytes follow this struct */
    struct slice group;
    struct slice topic;
    struct slice metadata;
    int32_t partition;
    int32_t leader_epoch;
    int64_t offset;
};
void join_offsets_start(struct join_offsets *offsets);
void join_offsets_deinit(struct join_offsets *offsets);
