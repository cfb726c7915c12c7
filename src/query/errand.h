// Core calls: a query thread runs a function on core 0 and waits for the reply.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "reactor/reactor.h"

/* The reply queue of one query thread. */
struct query_desk {
    struct core *core;        /* the core that runs the calls */
    struct os_queue *answers; /* holds the reply member of each finished struct query_errand */
    struct os_work over;      /* sentinel queued after the last reply */
    unsigned out_count;       /* calls in flight */
    bool is_over;
    unsigned running_count; /* core 0: calls that have arrived and not finished */
    bool is_abandoned;      /* core 0: calls are no longer run */
};

struct query_errand {
    struct core_message message;
    struct os_work answer;
    void (*run)(struct core *core, struct query_errand *errand); /* must call query_errand_end() */
    struct query_desk *desk;
    bool is_out; /* query thread: the call is in flight */
};

NODISCARD enum err query_errand_open(struct query_desk *desk, struct core *core);
/* Ends all waits. Call it from any thread, after the reactor has stopped. */
void query_errand_stop(struct query_desk *desk);
/* Call this after the query thread has exited. Returns false if calls are still in flight; the
 * reply queue must then not be freed. */
NODISCARD bool query_errand_close(struct query_desk *desk);

/* Sends a call from the query thread. Its memory must stay valid until query_errand_wait() returns
 * true. */
void query_errand_send(struct query_desk *desk, struct query_errand *errand);
/* Returns false if the server has stopped; the call's memory must then never be freed. */
NODISCARD bool query_errand_wait(struct query_errand *errand);
/* Sends the reply. Call it on core 0, once per call. */
void query_errand_end(struct query_errand *errand);
