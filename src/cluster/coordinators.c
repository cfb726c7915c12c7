// Sends AddPartitionsToTxn to transaction coordinators.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/coordinators.h"

#include "cluster/routing.h"
#include "cluster/state.h"
#include "wire/kafka_add_partitions_to_txn.h"

#define JOIN_MIN 5 /* lets a leader add partitions to a transaction */

static struct cluster_join *join_of(struct list *node)
{
    return LIST_ENTRY(node, struct cluster_join, node);
}

static void join_return(struct core *core, struct core_message *message)
{
    struct cluster_join *join = CONTAINER_OF(message, struct cluster_join, message);
    join->done(join);
}

static void join_finish(struct cluster_join *join, int16_t code)
{
    join->code = code;
    join->message.run = join_return;
    core_send(join->cluster->core, core_id(join->origin), &join->message);
}

static void join_fail(struct list *node)
{
    join_finish(join_of(node), CLUSTER_CODE_COORDINATOR_NOT_AVAILABLE);
}

static void join_answer(const struct kafka_add_partitions_to_txn_response_transaction *transaction,
                        struct list *under_way)
{
    if (transaction->topic_results_count != 1 ||
        transaction->topic_results[0].results_by_partition_count != 1)
        return;
    list_for_each_safe (node, following, under_way) {
        if (!slice_equal(join_of(node)->transactional_id, transaction->transactional_id))
            continue;
        list_remove(node);
        join_finish(join_of(node),
                    transaction->topic_results[0].results_by_partition[0].partition_error_code);
        return;
    }
}

static void joins_take(const void *message, struct list *under_way)
{
    const struct kafka_add_partitions_to_txn_response *response = message;
    for (size_t i = 0; i < response->results_by_transaction_count; i++)
        join_answer(&response->results_by_transaction[i], under_way);
}

/* A transaction may appear only once per request; its other partitions wait for the next one. */
static bool is_named(const struct kafka_add_partitions_to_txn_request *request,
                     const struct cluster_join *join)
{
    for (size_t i = 0; i < request->transactions_count; i++)
        if (slice_equal(request->transactions[i].transactional_id, join->transactional_id))
            return true;
    return false;
}

static bool request_add(struct kafka_add_partitions_to_txn_request *request, struct arena *arena,
                        const struct cluster_join *join)
{
    struct kafka_add_partitions_to_txn_request_topic *topic =
        arena_alloc_array(arena, 1, sizeof(*topic));
    int32_t *partition = arena_alloc_array(arena, 1, sizeof(*partition));
    if (!topic || !partition)
        return false;
    *partition = join->partition;
    topic->name = join->topic;
    topic->partitions = partition;
    topic->partitions_count = 1;
    request->transactions[request->transactions_count++] =
        (struct kafka_add_partitions_to_txn_request_transaction){
            .transactional_id = join->transactional_id,
            .producer_id = join->producer_id,
            .producer_epoch = join->producer_epoch,
            .verify_only = join->verify_only,
            .topics = topic,
            .topics_count = 1,
        };
    return true;
}

static void joins_fill(void *message, struct arena *arena, struct list *waiting,
                       struct list *under_way)
{
    struct kafka_add_partitions_to_txn_request *request = message;
    size_t count = 0;
    list_for_each (node, waiting)
        count++;
    request->transactions = arena_alloc_array(arena, count, sizeof(*request->transactions));
    list_for_each_safe (node, following, waiting) {
        if (!request->transactions || is_named(request, join_of(node)) ||
            !request_add(request, arena, join_of(node)))
            continue;
        list_remove(node);
        list_push_back(under_way, node);
    }
}

const struct cluster_mail_ops cluster_coordinators_ops = {
    .request = &kafka_add_partitions_to_txn_request_codec,
    .response = &kafka_add_partitions_to_txn_response_codec,
    .version_min = JOIN_MIN,
    .timeout_ms = 5000,
    .fill = joins_fill,
    .take = joins_take,
    .fail = join_fail,
};

static void join_arrive(struct core *core, struct core_message *message)
{
    struct cluster_join *join = CONTAINER_OF(message, struct cluster_join, message);
    struct cluster *cluster = join->cluster;
    if (!cluster->coordinators) {
        join_fail(&join->node);
        return;
    }
    cluster_mails_add(cluster->coordinators,
                      cluster_routing_coordinator(cluster, SLICE_LITERAL("__transaction_state"),
                                                  join->transactional_id),
                      &join->node);
}

void cluster_coordinators_ask(struct cluster *cluster, struct core *core, struct cluster_join *join)
{
    join->cluster = cluster;
    join->origin = core;
    list_init(&join->node);
    join->message.run = join_arrive;
    core_send(core, 0, &join->message);
}
