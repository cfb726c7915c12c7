// The threads that send the requests to all endpoints, so that no step waits for a receiver.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/endpoint/endpoint.h"
#include "sql/continuous/threads.h"

/* All functions run on core 0. Each endpoint has a *lane*, with a share of the threads that no
 * other can take. Further calls wait in their lane. */
struct continuous_courier {
    struct core *core;
    struct os_pool pool;
    size_t running_count;
    size_t share_count; /* of running calls in each lane */
    struct list lanes;
};

/* The caller sets the first three members, and keeps all that they refer to until done. */
struct continuous_courier_call {
    void (*run)(struct continuous_courier_call *call, struct os *os); /* on a thread */
    void (*done)(struct continuous_courier_call *call);
    /* NULL for the calls of statements, which have their own lane because others wait for them. */
    const struct endpoint *endpoint;
    /* out */
    enum continuous_job_state state;
    uint64_t sent_ns;
    struct continuous_courier_lane *lane;
    /* private */
    struct list node;
    struct os_work work;
    struct core_message message;
};

void continuous_courier_init(struct continuous_courier *courier, struct core *core,
                             size_t endpoint_count);
/* Ends the threads. No call may be pending. */
void continuous_courier_deinit(struct continuous_courier *courier);
/* Errors, after which done is not called: ERR_NO_MEMORY, or that of os_pool_start_thread(). */
enum err continuous_courier_send(struct continuous_courier *courier,
                                 struct continuous_courier_call *call);
/* Returns true, and never calls run or done, if the call is still waiting in its lane. */
bool continuous_courier_withdraw(struct continuous_courier_call *call);
