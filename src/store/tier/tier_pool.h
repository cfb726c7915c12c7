// The threads that make requests to the bucket.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"
#include "lib/s3/s3.h"
#include "store/tier/tier_ledger.h"

/* Each lane has its own threads, so that no reader waits for an upload. */
enum tier_lane {
    TIER_LANE_READ,
    TIER_LANE_LIST, /* listings, deletions and small objects */
    TIER_LANE_COPY,
    TIER_LANE_COUNT,
};

struct tier_pool;

struct tier_job {
    /* Runs on a thread of the pool, and may touch only the job. */
    enum err (*run)(struct tier_job *job, struct s3_client *client);
    /* Runs on the submitting core, at the latest in reactor_close(). */
    void (*done)(struct tier_job *job);
    enum err err;     /* out: the result of run */
    struct diag diag; /* out: unless run has set it, the client's last error */
    /* For tier_pool_forward(). */
    struct list node;
    struct core *core;
    enum tier_lane lane;
    bool writes;             /* it needs a stamp */
    struct tier_stamp stamp; /* of its objects */
    /* private to the room */
    struct os_work work;
    struct core_message message;
};

/* The options must have passed s3_options_check(), and are copied. */
enum err tier_pool_open(const struct s3_options *options, struct tier_pool **out);
/* Cancels all requests and joins the threads. Call after the reactor has stopped and before it is
 * closed. NULL is allowed. */
void tier_pool_stop(struct tier_pool *pool);
/* Call after reactor_close(). NULL is allowed. */
void tier_pool_close(struct tier_pool *pool);
/* Any thread. A long job and every done callback must check this. */
bool tier_pool_is_stopped(const struct tier_pool *pool);
/* Any core, while the pool is not stopped. */
void tier_pool_submit(struct tier_pool *pool, struct core *core, enum tier_lane lane,
                      struct tier_job *job);
/* On any core, for a job that has waited there: submits it with its own core and lane. If it has an
 * error or nothing to run, it only returns there, inside the call once the pool is stopped. */
void tier_pool_forward(struct tier_pool *pool, struct core *from, struct tier_job *job);
/* Returns the requests of all jobs that have ended. Any core. */
struct s3_counts tier_pool_counts(const struct tier_pool *pool);
