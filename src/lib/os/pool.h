// A pool of threads that take blocking work from one queue.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/os/os.h"

/* The owner sets the first three members and zeroes the rest, and decides when the pool gets
 * threads. A pool without threads holds no resources. One with threads must not be moved. */
struct os_pool {
    struct os *os;
    /* Runs a work, with the context of the thread that took it. If NULL, os_work.run does. */
    void (*run)(void *context, struct os_work *work);
    bool has_low_priority;
    size_t thread_count; /* out */
    /* private */
    struct os_queue *queue;
    struct os_pool_thread *threads; /* oldest first */
};

/* Starts one more thread, whose name has at most 15 characters. After an error the pool is as it
 * was. Only one thread at a time may start or stop a pool.
 * Errors: ERR_NO_MEMORY, or the kernel's error, such as ERR_AGAIN. */
enum err os_pool_start_thread(struct os_pool *pool, const char *name, void *context);
/* Queues the work, which must stay valid until it has run. Works begin in the order of submission.
 * Any thread may call this, once the pool has a thread and until os_pool_stop() is called. */
void os_pool_submit(struct os_pool *pool, struct os_work *work);
/* Waits until all submitted work has run, and ends the threads, if there are any. An owner that
 * does not want to wait must first make its work return early. */
void os_pool_stop(struct os_pool *pool);
