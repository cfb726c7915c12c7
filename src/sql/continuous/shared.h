// The catalogue of a cluster, which all its nodes follow and change through __queries. Core 0 only.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/tracker.h"
#include "sql/continuous/port.h"
#include "sql/continuous/state.h"

struct continuous_change;

/* The first byte of the key of a task's status. The task's index and the query's key follow. */
#define CONTINUOUS_SHARED_KEY_STATUS 't'

struct continuous_shared {
    struct continuous *continuous;
    /* shared.c */
    struct uuid topic_id; /* of the topic that is being tracked */
    struct list pending;  /* records that have been read but not applied */
    struct core_timer timer;
    struct broker_tracker tracker;
    /* A sync reads up to the end that the topic has when it is requested. They are numbered. */
    uint64_t sync_wanted;
    uint64_t sync_begun;
    uint64_t sync_ended;
    uint64_t read_ns;    /* the start of the current read */
    uint64_t reached_ns; /* the start of the last read that reached the end */
    uint64_t known_ns;   /* every record that was committed before this time is applied */
    int32_t asked_epoch; /* the leader epoch if the current step finds the end, otherwise -1 */
    int32_t sure_epoch;  /* the last one in which the leader has reported the end */
    struct continuous_job sweep;
    bool is_loaded;  /* a sync of this topic has succeeded */
    bool was_synced; /* since the start, a sync has succeeded and its records were applied */
    bool needs_sweep;
    bool is_sweeping;
    /* propose.c */
    struct continuous_proposal {
        struct continuous_transaction transaction;
        struct transaction_place place;
        struct continuous_append append;
        struct broker_topic_create create;
        struct build build;
        struct core_timer timer;
        uint64_t deadline_ns;
        int64_t offset;  /* of the record, once it has been appended */
        enum err err;    /* why the last attempt failed */
        bool is_waiting; /* for the tracker to reach the record, or to pass it */
        bool is_decided; /* the commit was requested */
    } proposal;
    /* status.c */
    struct core_timer status_timer;
    struct broker_append status_append;
    bool is_publishing;
};

/* --- shared.c --- */
/* Sets continuous.shared and begins to follow the topic. Errors: ERR_NO_MEMORY. */
enum err continuous_shared_open(struct continuous *continuous);
void continuous_shared_stop(struct continuous_shared *shared);
/* These two accept NULL. */
bool continuous_shared_is_active(const struct continuous_shared *shared);
void continuous_shared_close(struct continuous_shared *shared);
/* Returns the cluster's topic __queries, or NULL. */
const struct broker_topic *continuous_shared_topic(const struct continuous_shared *shared);
/* Holds statements and the settling of queries back until all changes that other nodes have
 * completed by now are applied, or continuous.load_err says why they cannot be read. */
void continuous_shared_sync(struct continuous_shared *shared);
/* Whether that has happened without an error. Accepts NULL. */
bool continuous_shared_is_synced(const struct continuous_shared *shared);
/* Applies what has been read; call it between changes. Returns false if the next change must wait,
 * and then calls continuous_proceed() later. */
bool continuous_shared_apply(struct continuous_shared *shared);
/* Has the topic read without the usual delay. */
void continuous_shared_hurry(struct continuous_shared *shared);
/* Returns the offset of the first definition that is not yet applied, or INT64_MAX. */
int64_t continuous_shared_first(const struct continuous_shared *shared);
/* Discards that definition. */
void continuous_shared_skip(struct continuous_shared *shared);

/* --- propose.c --- */
/* Writes the record of the running change, and calls continuous_settle_stored(). */
void continuous_propose(struct continuous_shared *shared, const struct build_record *record);
/* Call when the tracker has read the topic, or has failed to. */
void continuous_propose_resume(struct continuous_shared *shared);

/* --- status.c --- */
void continuous_status_init(struct continuous_shared *shared);
/* Has the statuses of this node's tasks published soon, if they have changed. Accepts NULL. */
void continuous_status_publish(struct continuous_shared *shared);
/* Returns false if the task must not commit its output yet, because other nodes cannot know that it
 * is behind. continuous_task_wake() is then called when they can. Accepts NULL. */
bool continuous_status_announce(struct continuous_shared *shared, struct continuous_task *task);
/* Notes the status of a task that a node has published. Errors: ERR_NO_MEMORY. */
enum err continuous_status_apply(struct continuous_shared *shared, struct slice key,
                                 struct slice value);
/* Updates the status of those tasks of the query that do not run on this node. Returns a time; the
 * statuses are at least as new as all output that was committed before it. */
uint64_t continuous_status_refresh(struct continuous_query *query);
/* Returns true if each task runs on this node, or has reported that it has the definition at this
 * offset of __queries or a later one. */
bool continuous_status_is_applied(const struct continuous_query *query, int64_t offset);
/* Returns the node on which a task of the query belongs, or -1 if there is none. */
int32_t continuous_status_node(const struct continuous_query *query, uint32_t task_index);
