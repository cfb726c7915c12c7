// Core calls: a query thread runs a function on core 0 and waits for the reply.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"

/* The reply queue of one query or one thread. Only one thread at a time uses it. */
struct query_reply_queue {
    struct core *core;        /* the core that runs the calls */
    struct os_queue *queue;   /* holds the reply member of each finished struct query_core_call */
    struct os_work sentinel;  /* sentinel queued after the last reply */
    unsigned in_flight_count; /* calls in flight */
    bool is_stopped;
    unsigned running_count; /* core 0: calls that have arrived and not finished */
    bool is_abandoned;      /* core 0: calls are no longer run */
};

struct query_core_call {
    struct core_message message;
    struct os_work reply;
    void (*run)(struct core *core,
                struct query_core_call *core_call); /* must call query_core_call_reply() */
    struct query_reply_queue *replies;
    bool is_in_flight; /* query thread: the call is in flight */
};

enum err query_core_call_queue_open(struct query_reply_queue *replies, struct core *core);
/* Ends all waits. Call it from any thread, after the reactor has stopped. */
void query_core_call_queue_stop(struct query_reply_queue *replies);
/* Call this after the query thread has exited. Returns false if calls are still in flight; the
 * reply queue must then not be freed. */
NODISCARD bool query_core_call_queue_close(struct query_reply_queue *replies);

/* Sends a call from the query thread. Its memory must stay valid until query_core_call_wait()
 * returns true. */
void query_core_call_send(struct query_reply_queue *replies, struct query_core_call *core_call);
/* Returns false if the server has stopped; the call's memory must then never be freed. */
NODISCARD bool query_core_call_wait(struct query_core_call *core_call);
/* Sends the reply. Call it on core 0, once per call. */
void query_core_call_reply(struct query_core_call *core_call);
