// Asks each live broker for its sizes and loads with DescribeLogDirs, and then runs the planner.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "cluster/rpc.h"
#include "lib/wire/kafka_describe_log_dirs.h"
#include "ops/repair/state.h"

/* Larger reports are cut to this, so that their sums cannot overflow. */
#define REPORT_MAX (INT64_C(1) << 50)

struct survey {
    struct cluster_rpc rpc;
    struct repair_round *round;
    struct repair_node *node;
};

struct repair_partition *repair_round_find(const struct repair_round *round, struct slice topic,
                                           int32_t index)
{
    const struct repair_plan *plan = &round->plan;
    struct repair_partition *first = map_get(&round->topics, topic);
    if (!first || index < 0 || index >= plan->partitions + plan->partition_count - first)
        return NULL;
    return first[index].index == index && first[index].topic.data == first->topic.data
               ? &first[index]
               : NULL;
}

struct repair_replica *repair_round_replica(const struct repair_round *round,
                                            const struct repair_partition *partition, int32_t id)
{
    for (size_t i = 0; i < partition->replica_count; i++)
        if (round->plan.nodes[partition->replicas[i].node].id == id)
            return &partition->replicas[i];
    return NULL;
}

/* --- reports ---------------------------------------------------------------------------------- */

static int64_t bounded(int64_t number)
{
    return MIN(MAX(number, 0), REPORT_MAX);
}

static void replica_take(const struct survey *survey, struct slice topic,
                         const struct kafka_describe_log_dirs_response_partition *report)
{
    struct repair_partition *p = repair_round_find(survey->round, topic, report->partition_index);
    struct repair_replica *replica =
        p ? repair_round_replica(survey->round, p, survey->node->id) : NULL;
    if (!replica || report->is_future_key)
        return;
    replica->size = bounded(report->partition_size);
    if (replica->node == p->leader)
        p->size = replica->size;
    if (replica->is_in_sync)
        p->rate = MAX(p->rate, bounded(report->write_rate));
    if (report->damage_next > report->damage_first)
        p->obstacle = "a replica is damaged";
}

/* Stray replicas count as free space, because the node deletes them when it needs the space. */
static void directory_take(const struct survey *survey,
                           const struct kafka_describe_log_dirs_response_result *directory)
{
    struct repair_node *node = survey->node;
    int64_t size = bounded(directory->total_bytes);
    if (directory->usable_bytes >= 0) {
        node->disk_size += size;
        node->disk_used +=
            bounded(size - bounded(directory->usable_bytes) - bounded(directory->stray_bytes));
    }
    node->full_in_ms = directory->full_in_ms;
    for (size_t t = 0; t < directory->topics_count; t++)
        for (size_t i = 0; i < directory->topics[t].partitions_count; i++)
            replica_take(survey, directory->topics[t].name, &directory->topics[t].partitions[i]);
}

/* --- the round -------------------------------------------------------------------------------- */

static void plan_run(struct core_work *work)
{
    struct repair_round *round = CONTAINER_OF(work, struct repair_round, work);
    for (size_t i = 0; i < round->plan.partition_count; i++) {
        struct repair_partition *p = &round->plan.partitions[i];
        if (p->size >= 0)
            continue;
        p->obstacle = "its leader has not reported its size";
        p->size = 0;
    }
    round->has_failed = !repair_plan_make(&round->plan, &round->arena);
}

static void plan_done(struct core *core, struct core_work *work)
{
    struct repair_round *round = CONTAINER_OF(work, struct repair_round, work);
    round->has_failed |= round->repair->is_stopping;
    round->done(round);
}

static void report_count(struct repair_round *round)
{
    if (--round->pending > 0)
        return;
    round->work = (struct core_work){.run = plan_run, .done = plan_done};
    if (round->repair->is_stopping)
        plan_done(round->repair->core, &round->work);
    else
        core_work_submit(round->repair->core, CORE_LANE_COMPUTE, &round->work);
}

/* A broker whose free space is unknown gets no replicas. */
static void report_take(struct cluster_rpc *rpc, const void *message)
{
    struct survey *survey = CONTAINER_OF(rpc, struct survey, rpc);
    const struct kafka_describe_log_dirs_response *response = message;
    bool is_open = false;
    for (size_t i = 0; response && i < response->results_count; i++) {
        if (response->results[i].error_code)
            continue;
        directory_take(survey, &response->results[i]);
        is_open |= !response->results[i].is_cordoned;
    }
    survey->node->is_closed |= !is_open;
    survey->round->lacks_reports |= !response;
    report_count(survey->round);
}

struct repair_round *repair_round_start(struct repair *repair, const struct cluster_image *image,
                                        bool is_request, void (*done)(struct repair_round *round))
{
    static const struct kafka_describe_log_dirs_request all_topics;
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(describe_log_dirs),
                                               .version_min = 1};
    struct repair_round *round = calloc(1, sizeof(*round));
    struct survey *surveys = NULL;
    if (!round)
        return NULL;
    *round =
        (struct repair_round){.done = done, .repair = repair, .term = repair->term, .pending = 1};
    arena_init(&round->arena, 0);
    map_init(&round->topics, core_random(repair->core));
    if (repair_view_fill(round, image, is_request))
        surveys = arena_alloc_array(&round->arena, round->plan.node_count + 1, sizeof(*surveys));
    if (!surveys) {
        repair_round_free(round);
        return NULL;
    }
    for (size_t n = 0; n < round->plan.node_count; n++) {
        if (round->plan.nodes[n].is_fenced)
            continue;
        surveys[n] = (struct survey){.round = round, .node = &round->plan.nodes[n]};
        round->pending++;
        cluster_rpc_init(&surveys[n].rpc, repair->options.cluster, &api, report_take);
        cluster_rpc_send(&surveys[n].rpc, cluster_routing_to_broker(surveys[n].node->id),
                         &all_topics);
    }
    report_count(round);
    return round;
}

void repair_round_free(struct repair_round *round)
{
    map_deinit(&round->topics);
    arena_deinit(&round->arena);
    free(round);
}
