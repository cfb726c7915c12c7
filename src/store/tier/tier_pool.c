// Runs jobs on threads that each have one S3 client.
// SPDX-License-Identifier: Apache-2.0
#include "store/tier/tier_pool.h"

#include <stdlib.h>

#include "lib/os/pool.h"

#define THREAD_COUNT  12
#define COUNTER_COUNT (sizeof(struct s3_counts) / sizeof(uint64_t))

struct worker {
    struct tier_pool *pool;
    struct s3_client *client;
    _Atomic uint64_t counters[COUNTER_COUNT]; /* the fields of the client's s3_counts */
};

struct tier_pool {
    struct os_pool lanes[TIER_LANE_COUNT];
    struct worker workers[THREAD_COUNT];
    _Atomic bool is_stopped;
};

static void job_return(struct core *core, struct core_message *message)
{
    struct tier_job *job = CONTAINER_OF(message, struct tier_job, message);
    job->done(job);
}

static void job_run(void *context, struct os_work *work)
{
    struct worker *worker = context;
    struct tier_job *job = CONTAINER_OF(work, struct tier_job, work);
    uint64_t counters[COUNTER_COUNT];
    job->diag.text[0] = 0;
    job->err = tier_pool_is_stopped(worker->pool) ? ERR_CANCELLED : job->run(job, worker->client);
    if (job->err && !job->diag.text[0])
        diag_set(&job->diag, "%s",
                 job->err == ERR_NO_MEMORY ? err_text(job->err) : s3_client_error(worker->client));
    memcpy(counters, s3_client_counts(worker->client), sizeof(counters));
    for (size_t i = 0; i < COUNTER_COUNT; i++)
        atomic_store_explicit(&worker->counters[i], counters[i], memory_order_relaxed);
    job->message.run = job_return;
    core_send_from_outside(job->core, &job->message);
}

static enum err worker_start(struct tier_pool *pool, size_t index, const struct s3_options *options)
{
    static const char *const names[] = {"bucket-read", "bucket-list", "bucket-copy"};
    struct worker *worker = &pool->workers[index];
    enum tier_lane lane = index < 2 ? TIER_LANE_COPY : index < 4 ? TIER_LANE_LIST : TIER_LANE_READ;
    worker->pool = pool;
    worker->client = s3_client_open(options);
    if (!worker->client)
        return ERR_NO_MEMORY;
    return os_pool_start_thread(&pool->lanes[lane], names[lane], worker);
}

enum err tier_pool_open(const struct s3_options *options, struct tier_pool **out)
{
    struct tier_pool *pool = calloc(1, sizeof(*pool));
    enum err err = ERR_OK;
    if (!pool)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < TIER_LANE_COUNT; i++)
        pool->lanes[i] = (struct os_pool){
            .os = options->os, .run = job_run, .has_low_priority = i == TIER_LANE_COPY};
    for (size_t i = 0; i < THREAD_COUNT && !err; i++)
        err = worker_start(pool, i, options);
    if (err)
        tier_pool_close(pool);
    else
        *out = pool;
    return err;
}

void tier_pool_stop(struct tier_pool *pool)
{
    if (!pool || atomic_exchange(&pool->is_stopped, true))
        return;
    for (size_t i = 0; i < THREAD_COUNT && pool->workers[i].client; i++)
        s3_client_cancel(pool->workers[i].client);
    os_pool_stop(&pool->lanes[TIER_LANE_COPY]);
    os_pool_stop(&pool->lanes[TIER_LANE_LIST]);
    os_pool_stop(&pool->lanes[TIER_LANE_READ]);
}

void tier_pool_close(struct tier_pool *pool)
{
    if (!pool)
        return;
    tier_pool_stop(pool);
    for (size_t i = 0; i < THREAD_COUNT; i++)
        s3_client_close(pool->workers[i].client);
    free(pool);
}

bool tier_pool_is_stopped(const struct tier_pool *pool)
{
    return atomic_load_explicit(&pool->is_stopped, memory_order_relaxed);
}

void tier_pool_submit(struct tier_pool *pool, struct core *core, enum tier_lane lane,
                      struct tier_job *job)
{
    CHECK(!tier_pool_is_stopped(pool));
    job->core = core;
    os_pool_submit(&pool->lanes[lane], &job->work);
}

void tier_pool_forward(struct tier_pool *pool, struct core *from, struct tier_job *job)
{
    job->message.run = job_return;
    if (tier_pool_is_stopped(pool)) {
        job->err = ERR_CANCELLED;
        job->done(job);
    } else if (job->err || !job->run) {
        core_send(from, core_id(job->core), &job->message);
    } else {
        tier_pool_submit(pool, job->core, job->lane, job);
    }
}

struct s3_counts tier_pool_counts(const struct tier_pool *pool)
{
    uint64_t sums[COUNTER_COUNT] = {0};
    struct s3_counts counts;
    for (size_t i = 0; i < THREAD_COUNT; i++)
        for (size_t j = 0; j < COUNTER_COUNT; j++)
            sums[j] += atomic_load_explicit(&pool->workers[i].counters[j], memory_order_relaxed);
    memcpy(&counts, sums, sizeof(counts));
    return counts;
}
