// Derives the write rates from the growth of the logs, which costs an append nothing.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/replication/load.h"

#include "cluster/replication/replicas.h"

#define SAMPLE_NS UINT64_C(2000000000)
#define SAMPLES   30 /* the weight of a new sample is at least its inverse */

/* An interval in which the log has shrunk, or the replica was catching up, is left out. */
static void sample_take(struct cluster_replica *replica, double seconds)
{
    struct cluster_load *load = &replica->load;
    uint64_t size = store_log_size(replica->log);
    bool is_valid = replica->isr || (replica->leader_end >= 0 &&
                                     store_log_end(replica->log) >= replica->leader_end);
    if (is_valid && load->is_valid && size >= load->size) {
        load->count = MIN(load->count + 1, SAMPLES);
        load->rate += ((double)(size - load->size) / seconds - load->rate) / load->count;
    }
    load->size = size;
    load->is_valid = is_valid;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_load_sampler *sampler = CONTAINER_OF(timer, struct cluster_load_sampler, timer);
    struct cluster_replica *replica;
    size_t position = 0;
    uint64_t now_ns = core_now_ns(core);
    while ((replica = cluster_replicas_next(sampler->replicas, &position)))
        if (replica->log)
            sample_take(replica, (double)(now_ns - sampler->sampled_ns) / 1e9);
    sampler->sampled_ns = now_ns;
    core_timer_set(core, timer, now_ns + SAMPLE_NS);
}

void cluster_load_start(struct cluster_load_sampler *sampler, struct core *core,
                        struct cluster_replicas *replicas)
{
    sampler->replicas = replicas;
    core_timer_init(&sampler->timer, timer_run);
    core_timer_set(core, &sampler->timer, core_now_ns(core) + SAMPLE_NS);
}

void cluster_load_stop(struct cluster_load_sampler *sampler, struct core *core)
{
    core_timer_cancel(core, &sampler->timer);
}
