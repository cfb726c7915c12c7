// Starts threads as they are needed, and passes jobs to them.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/threads.h"

#include <malloc.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"

#define THREADS_MIN  2   /* so that one slow step does not stop all queries */
#define SLOW_MAX     256 /* further slow jobs count like others */
#define URGENT_EXTRA 1   /* threads that only urgent jobs can use */
#define SLOW_NS      UINT64_C(1000000000)
#define SLICE_NS     (SLOW_NS / 4)
#define TRIM_NS      (2 * SLOW_NS)
#define TRIM_SOON_NS UINT64_C(100000000)
/* The program's code, and the free space that the heaps of busy threads gather. */
#define UNCHARGED_SIZE ((size_t)40 << 20)
#define HELD_SHARE     32 /* held output may use 1/n of the memory budget */
#define JOB_NS         (QUERY_WORK_SECONDS_MAX * UINT64_C(1000000000))

static void job_run(void *context, struct os_work *work)
{
    struct query_reply_queue *replies = context;
    struct continuous_job *job = CONTAINER_OF(work, struct continuous_job, work);
    struct query_meter *meter = &job->meter;
    job->replies = replies;
    meter->err = ERR_OK;
    meter->slice_ns = SLICE_NS;
    meter->deadline_ns = meter->os->ops->mono_ns(meter->os) + JOB_NS;
    job->err = job->run(job);
    query_meter_settle(meter->memory);
    core_send_from_outside(replies->core, &job->message);
}

static void replies_close(struct query_reply_queue *replies)
{
    query_core_call_queue_stop(replies);
    bool is_closed = query_core_call_queue_close(replies);
    CHECK(is_closed);
}

static bool thread_start(struct continuous_threads *threads)
{
    struct query_reply_queue *replies = &threads->replies[threads->pool.thread_count];
    if (query_core_call_queue_open(replies, threads->core))
        return false;
    if (os_pool_start_thread(&threads->pool, "continuous", replies)) {
        replies_close(replies);
        return false;
    }
    return true;
}

static void timer_run(struct core *core, struct core_timer *timer);

/* free() keeps the memory of a step if a small block that lasts has been allocated above it. */
static void trim_run(struct core *core, struct core_timer *timer)
{
    (void)malloc_trim(0);
}

void continuous_threads_init(struct continuous_threads *threads, struct core *core)
{
    *threads = (struct continuous_threads){
        .core = core,
        .pool = {.os = core_os(core), .run = job_run, .has_low_priority = true},
        .count_max = MAX(reactor_core_count(core_reactor(core)), THREADS_MIN)};
    core_timer_init(&threads->timer, timer_run);
    core_timer_init(&threads->trim_timer, trim_run);
    list_init(&threads->running);
    list_init(&threads->urgent);
    list_init(&threads->waiting);
}

enum err continuous_threads_start(struct continuous_threads *threads, struct query *query)
{
    if (threads->pool.thread_count > 0)
        return ERR_OK;
    if (!threads->replies)
        threads->replies =
            calloc(threads->count_max + SLOW_MAX + URGENT_EXTRA, sizeof(*threads->replies));
    return threads->replies && query_host_get(query, &threads->host) && thread_start(threads)
               ? ERR_OK
               : ERR_NO_MEMORY;
}

void continuous_threads_deinit(struct continuous_threads *threads)
{
    size_t count = threads->pool.thread_count;
    core_timer_cancel(threads->core, &threads->timer);
    core_timer_cancel(threads->core, &threads->trim_timer);
    os_pool_stop(&threads->pool);
    for (size_t i = 0; i < count; i++)
        replies_close(&threads->replies[i]);
    free(threads->replies);
}

/* Gives jobs to the threads that are free. */
static void dispatch(struct continuous_threads *threads)
{
    size_t held_size_max = threads->host.memory->budget->size_max / HELD_SHARE;
    bool has_room = threads->held_size < SHRINKABLE("continuous: held output", held_size_max, 1);
    if (has_room || threads->full_ns == 0)
        threads->full_ns = has_room ? 0 : core_now_ns(threads->core);
    for (;;) {
        struct list *jobs =
            list_empty(&threads->urgent) && has_room ? &threads->waiting : &threads->urgent;
        if (list_empty(jobs))
            return;
        size_t count_max = threads->count_max + threads->slow_count +
                           (jobs == &threads->urgent ? URGENT_EXTRA : 0);
        if (threads->running_count >= count_max ||
            (threads->running_count == threads->pool.thread_count && !thread_start(threads))) {
            if (!core_timer_is_set(&threads->timer))
                core_timer_set(threads->core, &threads->timer,
                               core_now_ns(threads->core) + SLICE_NS);
            return;
        }
        struct continuous_job *job = LIST_ENTRY(list_pop_front(jobs), struct continuous_job, node);
        job->state = CONTINUOUS_JOB_RUNNING;
        job->since_ns = core_now_ns(threads->core);
        job->is_slow = false;
        list_push_back(&threads->running, &job->node);
        threads->running_count++;
        os_pool_submit(&threads->pool, &job->work);
    }
}

/* Runs while jobs wait for a thread. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct continuous_threads *threads = CONTAINER_OF(timer, struct continuous_threads, timer);
    list_for_each_safe (node, following, &threads->running) {
        struct continuous_job *job = LIST_ENTRY(node, struct continuous_job, node);
        if (threads->slow_count == SLOW_MAX || core_now_ns(core) < job->since_ns + SLOW_NS)
            break;
        list_remove(node);
        job->is_slow = true;
        threads->slow_count++;
    }
    dispatch(threads);
}

static void job_returns(struct core *core, struct core_message *message)
{
    struct continuous_job *job = CONTAINER_OF(message, struct continuous_job, message);
    struct continuous_threads *threads = job->threads;
    job->state = CONTINUOUS_JOB_NONE;
    threads->running_count--;
    if (job->is_slow)
        threads->slow_count--;
    else
        list_remove(&job->node);
    job->done(job, job->err);
    dispatch(threads);
}

void continuous_threads_submit(struct continuous_threads *threads, struct continuous_job *job,
                               bool is_urgent)
{
    job->threads = threads;
    job->state = CONTINUOUS_JOB_WAITING;
    job->since_ns = core_now_ns(threads->core);
    job->meter.os = core_os(threads->core);
    job->meter.memory = threads->host.memory;
    job->message = (struct core_message){.run = job_returns};
    list_push_back(is_urgent ? &threads->urgent : &threads->waiting, &job->node);
    dispatch(threads);
}

void continuous_threads_trim_later(struct continuous_threads *threads)
{
    const struct budget *budget = threads->host.memory->budget;
    uint64_t now_ns = core_now_ns(threads->core);
    /* A process may have 1.25 times `memory`. Near that, the trim cannot wait for a pause. */
    if (budget_total(budget) + UNCHARGED_SIZE <= budget->size_max + budget->size_max / 4)
        core_timer_set(threads->core, &threads->trim_timer, now_ns + TRIM_NS);
    else if (!core_timer_is_set(&threads->trim_timer))
        core_timer_set(threads->core, &threads->trim_timer, now_ns + TRIM_SOON_NS);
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
