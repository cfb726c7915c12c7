// Starts the threads of a pool, gives them work and joins them.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/pool.h"

#include <stdlib.h>

#include "lib/os/priority.h"

struct os_pool_thread {
    struct os_pool_thread *next;
    const struct os_pool *pool;
    void *context;
    uint64_t id;
};

static void thread_main(void *arg)
{
    const struct os_pool_thread *thread = arg;
    const struct os_pool *pool = thread->pool;
    struct os_work *work;
    if (pool->has_low_priority)
        os_priority_lower();
    while ((work = os_queue_pop(pool->queue))) {
        if (pool->run)
            pool->run(thread->context, work);
        else
            work->run(work);
    }
}

static enum err thread_add(struct os_pool *pool, const char *name, void *context)
{
    struct os_pool_thread *thread = malloc(sizeof(*thread));
    if (!thread)
        return ERR_NO_MEMORY;
    *thread = (struct os_pool_thread){.pool = pool, .context = context};
    int error = pool->os->ops->thread_start(pool->os, name, thread_main, thread, &thread->id);
    if (error) {
        free(thread);
        return err_from_errno(-error);
    }
    struct os_pool_thread **end = &pool->threads;
    while (*end)
        end = &(*end)->next;
    *end = thread;
    pool->thread_count++;
    return ERR_OK;
}

enum err os_pool_start_thread(struct os_pool *pool, const char *name, void *context)
{
    if (!pool->queue)
        pool->queue = os_queue_new(pool->os);
    enum err err = pool->queue ? thread_add(pool, name, context) : ERR_NO_MEMORY;
    if (pool->thread_count == 0)
        os_pool_stop(pool); /* a queue without a thread would accept work that never runs */
    return err;
}

void os_pool_submit(struct os_pool *pool, struct os_work *work)
{
    CHECK(pool->queue);
    os_queue_push(pool->queue, work);
}

void os_pool_stop(struct os_pool *pool)
{
    if (!pool->queue)
        return;
    os_queue_close(pool->queue);
    while (pool->threads) {
        struct os_pool_thread *thread = pool->threads;
        pool->os->ops->thread_join(pool->os, thread->id);
        pool->threads = thread->next;
        free(thread);
    }
    os_queue_free(pool->queue);
    pool->queue = NULL;
    pool->thread_count = 0;
}
