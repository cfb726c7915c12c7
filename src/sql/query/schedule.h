// Shares threads, CPUs and memory among the running queries, so that long ones delay no short one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/list.h"
#include "lib/os/pool.h"
#include "sql/query/core_call.h"
#include "sql/query/meter.h"
#include "sql/query/users.h"

/* Evaluation stays on one thread, which more parsers would only wait for. */
#define QUERY_PARSERS_MAX 3

struct query_lane {
    struct os_pool threads;
    _Atomic size_t active_count; /* turns that have been given to them */
};

/* It belongs to core 0, apart from the atomic and the constant members. */
struct query_schedule {
    struct core *core;
    struct query_memory *memory;
    struct list users;
    struct query_pool pools[QUERY_POOL_COUNT];
    struct query_lane lanes[QUERY_LANE_COUNT];
    struct os_pool parsers; /* started for the first long query; see ahead.c */
    _Atomic size_t parser_count;
    /* The permits expire in the order of this ring. */
    uint64_t *permit_ends_ns;
    size_t permit_count;
    size_t permit_next;
    struct core_timer permit_timer;
    size_t unread_size;            /* the sum of all users */
    _Atomic size_t ungranted_size; /* the heap of the running queries without a grant */
};

/* The part of a query that is scheduled. A turn lasts from taking a thread to leaving it. */
struct query_turn {
    struct os_work work;
    struct query_schedule *schedule;
    struct query_meter *meter;
    struct query_reply_queue *replies;
    struct query_core_call request; /* for a permit or a grant */
    struct core_message end_message;
    struct core_message requeue_message;
    /* Core 0 owns these. */
    struct query_user *user;
    enum query_pool_kind place;   /* PLACES, QUEUE or SUBSCRIPTIONS: where the query counts */
    enum query_pool_kind lane;    /* of the next turn */
    enum query_pool_kind running; /* the lane of the present turn, or QUERY_POOL_COUNT */
    enum query_pool_kind awaited; /* the pool in which it waits, or QUERY_POOL_COUNT */
    struct list node;             /* among the waiters */
    size_t unread_size;           /* its part of that of its user */
    bool has_begun;               /* it has had a thread */
    bool is_due;                  /* the next turn follows when the present one has ended */
    /* Owned by the thread, and by core 0 during a request and between turns. */
    uint64_t start_cpu_ns;
    uint64_t free_until_ns; /* no permit is needed before this time */
    size_t ungranted_size;
    int64_t heap_size; /* of all turns since the query last had none */
    bool is_unread;    /* the query has kept much memory while it waited for its client */
    bool has_grant;
};

/* The reason for which a turn ends. */
enum query_turn_end {
    QUERY_TURN_FOR_THREAD,
    QUERY_TURN_FOR_CLIENT,
    QUERY_TURN_IDLE, /* it has produced all rows, of itself or of a round */
};

/* run gets the work of a turn on a thread. Errors: ERR_NO_MEMORY. */
enum err query_schedule_open(struct query_schedule *schedule, struct reactor *reactor,
                             struct query_memory *memory,
                             void (*run)(void *context, struct os_work *work));
/* Waits for the threads. Their reply queues must have been stopped. */
void query_schedule_close(struct query_schedule *schedule);

/* On core 0. */

/* Counts the query for its user, and queues its first turn. Returns false, and changes nothing, if
 * the user's share of the queue or of the subscriptions is full, or without memory or a thread. */
NODISCARD bool query_schedule_admit(struct query_turn *turn, const struct query_request *request,
                                    bool is_tail);
/* Gives the place of a query that has ended to the next one. */
void query_schedule_dismiss(struct query_turn *turn);
/* Moves the query to a lane. Returns false, and changes nothing, if that can get no thread. */
bool query_schedule_assign(struct query_turn *turn, enum query_pool_kind lane);
/* Queues the next turn. It gets a thread when its user's share allows. */
void query_schedule_submit(struct query_turn *turn);
/* Ends the wait of a query whose meter has been cancelled. Returns true if the query was waiting
 * for its first turn, which it then never gets. */
bool query_schedule_cancel(struct query_turn *turn);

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
void query_schedule_end(struct query_turn *turn, enum query_turn_end end);
/* Queues the next turn after query_schedule_end(). Another thread may take it at once. */
void query_schedule_requeue(struct query_turn *turn);
