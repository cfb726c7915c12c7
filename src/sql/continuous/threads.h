// The threads on which all continuous queries are planned and evaluated, one job at a time each.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/pool.h"
#include "sql/query/core_call.h"
#include "sql/query/host.h"

enum continuous_job_state { CONTINUOUS_JOB_NONE, CONTINUOUS_JOB_WAITING, CONTINUOUS_JOB_RUNNING };

/* Core 0 hands a job, and whatever it refers to, to a thread and gets it back with done. */
struct continuous_job {
    enum err (*run)(struct continuous_job *job);            /* on a thread; may block */
    void (*done)(struct continuous_job *job, enum err err); /* on core 0 */
    struct query_reply_queue *replies;                      /* for core calls during run */
    struct query_meter meter; /* ends a job that is cancelled or exceeds QUERY_WORK_SECONDS_MAX */
    enum continuous_job_state state; /* out, on core 0 */
    uint64_t since_ns;               /* out: when it got that state */
    /* For share.c. A step clears the second if no large one follows it. */
    bool is_keeper;
    bool keeps_memory;
    /* private */
    struct continuous_threads *threads;
    struct os_work work;
    struct core_message message;
    struct list node;
    bool is_slow;
    enum err err;
};

/* All functions run on core 0. A job that has run for a second is slow: it keeps its thread, and
 * another one is started for the other jobs. */
struct continuous_threads {
    struct core *core;
    struct query_host host; /* valid after continuous_threads_start() */
    struct os_pool pool;
    struct query_reply_queue *replies; /* one for each thread */
    size_t count_max;                  /* of steps that run and are not slow */
    size_t running_count;              /* jobs on threads */
    size_t slow_count;                 /* among them */
    size_t keeper_count;               /* for share.c: jobs with is_keeper */
    struct list running;               /* the others, oldest first */
    struct core_timer timer;
    struct core_timer trim_timer;
    struct list urgent;
    struct list waiting;
    size_t held_size; /* output that has been computed and not yet committed */
    uint64_t full_ns; /* since when that has been too much, or 0 */
};

void continuous_threads_init(struct continuous_threads *threads, struct core *core);
/* Starts SQLite and the first thread, unless that has been done. Errors: ERR_NO_MEMORY. */
enum err continuous_threads_start(struct continuous_threads *threads, struct query *query);
/* Ends the threads. No job may be pending. */
void continuous_threads_deinit(struct continuous_threads *threads);

/* Jobs run in the order of their submission. A job that produces no output should be urgent: it
 * then runs before the others, which also wait while too much output is held. */
void continuous_threads_submit(struct continuous_threads *threads, struct continuous_job *job,
                               bool is_urgent);
/* Call it after a large step. The free memory of the heaps goes back to the system when no such
 * step has followed for a while. */
void continuous_threads_trim_later(struct continuous_threads *threads);
/* Adds to the size of the held output, or subtracts from it. */
void continuous_threads_hold(struct continuous_threads *threads, size_t size);
void continuous_threads_release(struct continuous_threads *threads, size_t size);
