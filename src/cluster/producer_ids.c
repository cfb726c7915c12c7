// Hands out the ids of a block, and requests the next block when it is exhausted.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/producer_ids.h"

#include "cluster/state.h"
#include "lib/wire/kafka_allocate_producer_ids.h"
#include "lib/wire/kafka_init_producer_id.h"

#define NUMBER_RANGE (INT64_C(1) << 30)
#define SECOND_RANGE (INT64_C(1) << 22) /* 48 days */

/* Controllers that were restored from a backup allocate their numbers again, and a leader would
 * take the batches of a second producer with the same id for duplicates. An id therefore also has
 * the second in which it was issued. It lies between 2^52 and 2^53: above the plain numbers that
 * other brokers issue, and still exact in JSON. */
static int64_t id_of(int64_t number, int64_t wall_ms)
{
    int64_t second = MAX(wall_ms, 0) / 1000 % SECOND_RANGE;
    return (SECOND_RANGE + second) * NUMBER_RANGE + number % NUMBER_RANGE;
}

static void id_return(struct core *core, struct core_message *message)
{
    struct cluster_producer_id *local = CONTAINER_OF(message, struct cluster_producer_id, message);
    local->done(local);
}

/* The id is -1 if the block is exhausted. */
static void id_give(struct cluster *cluster, struct cluster_producer_id *local)
{
    struct cluster_producer_ids *ids = &cluster->producer_ids;
    local->id = ids->next < ids->end ? id_of(ids->next++, core_wall_ms(cluster->core)) : -1;
    local->message.run = id_return;
    core_send(cluster->core, 0, &local->message);
}

static void block_request(struct cluster *cluster);

static int16_t code_of(const void *response)
{
    return ((const struct kafka_allocate_producer_ids_response *)response)->error_code;
}

static void block_done(struct cluster_rpc *rpc, const void *message)
{
    struct cluster *cluster = rpc->cluster;
    struct cluster_producer_ids *ids = &cluster->producer_ids;
    const struct kafka_allocate_producer_ids_response *response = message;
    struct list *node;
    CHECK(ids->is_pending && ids->next >= ids->end); /* invariant 26 */
    ids->is_pending = false;
    bool is_fine = response && response->error_code == KAFKA_NONE;
    if (is_fine) {
        ids->next = response->producer_id_start;
        ids->end = ids->next + response->producer_id_len;
    }
    while ((!is_fine || ids->next < ids->end) && (node = list_pop_front(&ids->waiting)))
        id_give(cluster, LIST_ENTRY(node, struct cluster_producer_id, node));
    if (!list_empty(&ids->waiting))
        block_request(cluster);
}

static void block_request(struct cluster *cluster)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(allocate_producer_ids),
                                               .code = code_of};
    struct cluster_rpc *rpc = &cluster->producer_ids.rpc;
    cluster->producer_ids.is_pending = true;
    cluster_rpc_init(rpc, cluster, &api, block_done);
    void *request = CLUSTER_RPC_NEW(rpc, kafka_allocate_producer_ids_request,
                                    .broker_id = cluster->options.node_id,
                                    .broker_epoch = cluster_lifecycle_epoch(cluster->lifecycle));
    cluster_rpc_send(rpc, cluster_routing_to_controller(), request);
}

void cluster_producer_ids_allocate(struct cluster *cluster, struct cluster_producer_id *local)
{
    struct cluster_producer_ids *ids = &cluster->producer_ids;
    CHECK(ids->is_pending == !list_empty(&ids->waiting)); /* invariant 26 */
    if (ids->next < ids->end || !cluster->client) {
        id_give(cluster, local);
        return;
    }
    list_push_back(&ids->waiting, &local->node);
    if (!ids->is_pending)
        block_request(cluster);
}

/* --- InitProducerId --------------------------------------------------------------------------- */

struct id_call {
    struct cluster_producer_id local;
    struct cluster_call *call;
};

static void call_done(struct cluster_producer_id *local)
{
    struct cluster_call *call = CONTAINER_OF(local, struct id_call, local)->call;
    struct kafka_init_producer_id_response *answer = call->answer;
    answer->producer_id = local->id;
    answer->producer_epoch = local->id >= 0 ? 0 : -1;
    cluster_call_finish(call, local->id >= 0 ? ERR_OK : ERR_TIMEOUT);
}

void cluster_producer_ids_get(struct cluster_call *call)
{
    struct id_call *waiter = arena_alloc(call->arena, sizeof(*waiter));
    if (!waiter) {
        cluster_call_finish(call, ERR_NO_MEMORY);
        return;
    }
    *waiter = (struct id_call){.local.done = call_done, .call = call};
    cluster_producer_ids_allocate(call->cluster, &waiter->local);
}
