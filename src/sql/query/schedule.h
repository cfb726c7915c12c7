// Shares threads, CPUs and memory among the running queries, so that long ones delay no short one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/list.h"
#include "lib/os/pool.h"
#include "sql/query/core_call.h"
#include "sql/query/meter.h"

/* Evaluation stays on one thread, which more parsers would only wait for. */
#define QUERY_PARSERS_MAX 3

/* Each kind of work has threads of its own, so that no kind can occupy those of another. */
enum query_lane_kind {
    QUERY_LANE_AD_HOC,
    QUERY_LANE_SNAPSHOT, /* the first round of a subscription */
    QUERY_LANE_CHANGES,  /* the later rounds, and those of EMIT CHANGES */
    QUERY_LANE_COUNT,
};

struct query_lane {
    struct os_pool pool;
    size_t threads_max;
    _Atomic size_t active_count; /* turns that are queued or running */
};

/* It belongs to core 0, apart from the atomic and the constant members. */
struct query_schedule {
    struct core *core;
    struct query_memory *memory;
    struct query_lane lanes[QUERY_LANE_COUNT];
    struct os_pool parsers; /* started for the first long query; see ahead.c */
    _Atomic size_t parser_count;
    /* A permit lets a long query compute for a fixed time. They expire in the order of this ring.
     */
    uint64_t *permit_ends_ns;
    size_t permit_count;
    size_t permit_next;
    struct list permit_waiters;
    struct core_timer permit_timer;
    /* A grant lets a query use much memory until it leaves its thread. */
    size_t grant_count;
    struct list grant_waiters;
    _Atomic size_t ungranted_size; /* the heap of the running queries without a grant */
};

/* The part of a query that is scheduled. A turn lasts from taking a thread to leaving it. */
struct query_turn {
    struct os_work work;
    struct query_schedule *schedule;
    struct query_lane *lane;
    struct query_meter *meter;
    struct query_reply_queue *replies;
    struct query_core_call request; /* for a permit or a grant */
    struct list node;               /* core 0: in a list of waiters, if is_waiting */
    bool is_waiting;
    struct core_message grant_return;
    /* Owned by the thread, and by core 0 during a request. */
    uint64_t start_cpu_ns;
    uint64_t free_until_ns; /* no permit is needed before this time */
    size_t ungranted_size;
    bool has_grant;
};

/* run gets the work of a turn on a thread. Errors: ERR_NO_MEMORY. */
NODISCARD enum err query_schedule_open(struct query_schedule *schedule, struct reactor *reactor,
                                       struct query_memory *memory,
                                       void (*run)(void *context, struct os_work *work));
/* Waits for the threads. Their reply queues must have been stopped. */
void query_schedule_close(struct query_schedule *schedule);

/* On core 0. */

/* Moves the query to a lane. Returns false, and changes nothing, if that can get no thread. */
bool query_schedule_assign(struct query_turn *turn, enum query_lane_kind kind);
/* Queues the next turn, and starts a thread for it if all are busy. */
void query_schedule_submit(struct query_turn *turn);
/* Ends the wait of a query whose meter has been cancelled. */
void query_schedule_cancel(struct query_turn *turn);

/* On the query's thread. */

void query_schedule_begin(struct query_turn *turn);
/* Waits for a permit or a grant if the query needs one, and extends its deadline by that time. */
void query_schedule_check(struct query_turn *turn, uint64_t now_ns);
/* Returns true if the query should leave its thread to another one that waits for it. */
bool query_schedule_must_yield(const struct query_turn *turn);
size_t query_schedule_parser_count(const struct query_schedule *schedule);
/* Gives the work to a parser, if there is one and the queries leave a core free. Returns false
 * otherwise. */
bool query_schedule_parse(struct query_schedule *schedule, struct os_work *work);
void query_schedule_end(struct query_turn *turn);
/* Queues the next turn after query_schedule_end(). Another thread may take it at once. */
void query_schedule_requeue(struct query_turn *turn);
