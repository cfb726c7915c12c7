// The registry of one account, and the request that it is serving; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/tracker.h"
#include "schema/schemas/schemas.h"
#include "schema/schemas/shared.h"
#include "state/group/group.h"

/* A change in a cluster, from its first append until the log shows its outcome: shared.h. */
struct proposal {
    struct schemas_shared shared;
    struct buf_range batch; /* buf is NULL if there is no such change */
    int64_t producer_id;
    uint32_t digest;
    enum { PROPOSAL_OPEN, PROPOSAL_WON, PROPOSAL_LOST } outcome; /* set by the worker thread */
    struct core_timer timer;
};

struct schemas {
    struct core *core;
    struct arena arena;
    struct slice name; /* stored name of the topic; confluent_group is a stored name too */
    struct slice confluent_group;
    struct schemas_state state; /* owned by the worker thread while it runs, else by core 0 */
    size_t charged;             /* bytes charged to the budget for the state */
    size_t count;               /* number of schemas, as last counted on core 0 */
    struct list waiting;
    struct schemas_job *job; /* the request being served, or NULL */
    struct schemas_response response;
    const struct broker_topic *topic; /* a reference; NULL until the topic exists */
    struct broker_tracker tracker;    /* its end is that of a shared topic when the request began */
    bool is_shared;                   /* the topic is the cluster's */
    bool is_loaded;                   /* the state has reached the end of the topic */
    bool is_stale; /* the leader does not respond, so the request sees the state as it is */
    uint64_t deadline_ns;
    struct proposal proposal;
    struct core_work work;
    size_t skipped; /* invalid records that the worker skipped */
    struct group_describe confluent;
    struct cluster_groups groups;
    struct broker_topic_create create;
    struct broker_append append;
    struct schemas_job load; /* a no-op request that preloads the topic for the first client */
    bool is_stopping;
};

/* --- schemas.c --- */
/* Sends the response and starts the next request. */
void schemas_job_finish(struct schemas *schemas);
void schemas_job_fail(struct schemas *schemas, int code, const char *message);
/* Reads to the end of the topic, and then continues the request. */
void schemas_job_follow(struct schemas *schemas);
/* Serves the request again, because the state has changed since its response was built. */
void schemas_job_restart(struct schemas *schemas);
/* Returns the topic of the schemas, or NULL. */
const struct broker_topic *schemas_job_topic(const struct schemas *schemas);

/* --- write.c --- */
/* Appends the records of the response, and then finishes the request. */
void schemas_write_start(struct schemas *schemas);
/* Continues a proposal after the log has been read to its end. */
void schemas_write_judge(struct schemas *schemas);
/* The function of the proposal's timer. */
void schemas_write_retry(struct core *core, struct core_timer *timer);
