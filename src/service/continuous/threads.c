// Starts threads as they are needed, and passes jobs to them.
// SPDX-License-Identifier: Apache-2.0
#include "service/continuous/threads.h"

#include <stdlib.h>

#include "lib/os/priority.h"

#define THREADS_MIN 2  /* so that one slow step does not stop all queries */
#define HELD_SHARE  32 /* held output may use 1/n of the memory budget */
#define JOB_NS      (QUERY_WORK_SECONDS_MAX * UINT64_C(1000000000))

struct continuous_thread {
    struct os_queue *queue;
    struct query_reply_queue replies;
    uint64_t id;
};

static void job_run(struct continuous_thread *thread, struct continuous_job *job)
{
    struct query_meter *meter = &job->meter;
    job->replies = &thread->replies;
    meter->err = ERR_OK;
    meter->deadline_ns = meter->os->ops->mono_ns(meter->os) + JOB_NS;
    job->err = job->run(job);
    query_meter_settle(meter->memory);
    core_send_from_outside(thread->replies.core, &job->message);
}

static void thread_main(void *arg)
{
    struct continuous_thread *thread = arg;
    struct os_work *work;
    os_priority_lower();
    while ((work = os_queue_pop(thread->queue)))
        job_run(thread, CONTAINER_OF(work, struct continuous_job, work));
}

static void replies_close(struct continuous_thread *thread)
{
    query_core_call_queue_stop(&thread->replies);
    bool is_closed = query_core_call_queue_close(&thread->replies);
    CHECK(is_closed);
}

static bool thread_start(struct continuous_threads *threads)
{
    struct continuous_thread *thread = &threads->list[threads->count];
    struct os *os = core_os(threads->core);
    thread->queue = threads->queue;
    if (query_core_call_queue_open(&thread->replies, threads->core))
        return false;
    if (os->ops->thread_start(os, "continuous", thread_main, thread, &thread->id) != 0) {
        replies_close(thread);
        return false;
    }
    threads->count++;
    return true;
}

void continuous_threads_init(struct continuous_threads *threads, struct core *core)
{
    *threads = (struct continuous_threads){
        .core = core, .count_max = MAX(reactor_core_count(core_reactor(core)), THREADS_MIN)};
    list_init(&threads->urgent);
    list_init(&threads->waiting);
}

enum err continuous_threads_start(struct continuous_threads *threads, struct query *query)
{
    if (threads->count > 0)
        return ERR_OK;
    if (!threads->list)
        threads->list = calloc(threads->count_max, sizeof(*threads->list));
    if (!threads->queue)
        threads->queue = os_queue_new(core_os(threads->core));
    return threads->list && threads->queue && query_host_get(query, &threads->host) &&
                   thread_start(threads)
               ? ERR_OK
               : ERR_NO_MEMORY;
}

void continuous_threads_deinit(struct continuous_threads *threads)
{
    struct os *os = core_os(threads->core);
    if (threads->queue)
        os_queue_close(threads->queue);
    for (size_t i = 0; i < threads->count; i++) {
        os->ops->thread_join(os, threads->list[i].id);
        replies_close(&threads->list[i]);
    }
    if (threads->queue)
        os_queue_free(threads->queue);
    free(threads->list);
}

/* Gives jobs to the threads that are free. */
static void dispatch(struct continuous_threads *threads)
{
    bool has_room = threads->held_size < threads->host.memory->budget->size_max / HELD_SHARE;
    for (;;) {
        struct list *jobs =
            list_empty(&threads->urgent) && has_room ? &threads->waiting : &threads->urgent;
        if (list_empty(jobs) || (threads->running_count == threads->count &&
                                 (threads->count == threads->count_max || !thread_start(threads))))
            return;
        threads->running_count++;
        os_queue_push(threads->queue,
                      &LIST_ENTRY(list_pop_front(jobs), struct continuous_job, node)->work);
    }
}

static void job_returns(struct core *core, struct core_message *message)
{
    struct continuous_job *job = CONTAINER_OF(message, struct continuous_job, message);
    struct continuous_threads *threads = job->threads;
    threads->running_count--;
    job->done(job, job->err);
    dispatch(threads);
}

void continuous_threads_submit(struct continuous_threads *threads, struct continuous_job *job,
                               bool is_urgent)
{
    job->threads = threads;
    job->meter.os = core_os(threads->core);
    job->meter.memory = threads->host.memory;
    job->message = (struct core_message){.run = job_returns};
    list_push_back(is_urgent ? &threads->urgent : &threads->waiting, &job->node);
    dispatch(threads);
}

void continuous_threads_hold(struct continuous_threads *threads, size_t size)
{
    threads->held_size += size;
}

void continuous_threads_release(struct continuous_threads *threads, size_t size)
{
    threads->held_size -= size;
    if (size > 0)
        dispatch(threads);
}
