// Sends the five share group state requests (initialize, read, write, delete, read summary).
// SPDX-License-Identifier: Apache-2.0
#include "cluster/shares.h"

#include <stdio.h>

#include "cluster/state.h"
#include "lib/base/shrinkable.h"
#include "lib/wire/kafka_delete_share_group_state.h"
#include "lib/wire/kafka_initialize_share_group_state.h"
#include "lib/wire/kafka_read_share_group_state.h"
#include "lib/wire/kafka_read_share_group_state_summary.h"
#include "lib/wire/kafka_write_share_group_state.h"

#define PARTITION_DIGITS 12
#define SHARES_MAX       SHRINKABLE("cluster: share states in a request", 1000u, 1)

CLUSTER_RPC_OPERATION(share, cluster_share)

/* --- requests --------------------------------------------------------------------------------- */

static bool initialize_put(struct arena *arena, const struct cluster_share *share,
                           struct kafka_initialize_share_group_state_request_partition *out)
{
    out->partition = share->partition;
    out->state_epoch = share->state_epoch;
    out->start_offset = share->start;
    return true;
}

static bool read_put(struct arena *arena, const struct cluster_share *share,
                     struct kafka_read_share_group_state_request_partition *out)
{
    out->partition = share->partition;
    out->leader_epoch = share->leader_epoch;
    return true;
}

static bool write_put(struct arena *arena, const struct cluster_share *share,
                      struct kafka_write_share_group_state_request_partition *out)
{
    out->partition = share->partition;
    out->state_epoch = share->state_epoch;
    out->leader_epoch = share->leader_epoch;
    out->start_offset = share->start;
    out->delivery_complete_count = share->over;
    out->state_batches = arena_alloc_array(arena, share->run_count, sizeof(*out->state_batches));
    if (!out->state_batches)
        return false;
    out->state_batches_count = share->run_count;
    for (size_t i = 0; i < share->run_count; i++)
        out->state_batches[i] = (struct kafka_write_share_group_state_request_batch){
            share->runs[i].first, share->runs[i].last, share->runs[i].state, share->runs[i].count};
    return true;
}

static bool delete_put(struct arena *arena, const struct cluster_share *share,
                       struct kafka_delete_share_group_state_request_partition *out)
{
    out->partition = share->partition;
    return true;
}

static bool summary_put(struct arena *arena, const struct cluster_share *share,
                        struct kafka_read_share_group_state_summary_request_partition *out)
{
    out->partition = share->partition;
    out->leader_epoch = share->leader_epoch;
    return true;
}

/* --- responses -------------------------------------------------------------------------------- */

static void initialize_get(const struct kafka_initialize_share_group_state_response_partition *from,
                           struct arena *arena, struct cluster_share *out)
{
}

static void write_get(const struct kafka_write_share_group_state_response_partition *from,
                      struct arena *arena, struct cluster_share *out)
{
}

static void delete_get(const struct kafka_delete_share_group_state_response_partition *from,
                       struct arena *arena, struct cluster_share *out)
{
}

static void read_get(const struct kafka_read_share_group_state_response_partition *from,
                     struct arena *arena, struct cluster_share *out)
{
    struct cluster_share_run *runs =
        arena_alloc_array(arena, from->state_batches_count, sizeof(*runs));
    if (!runs) {
        out->err = ERR_NO_MEMORY;
        return;
    }
    for (size_t i = 0; i < from->state_batches_count; i++)
        runs[i] = (struct cluster_share_run){
            from->state_batches[i].first_offset, from->state_batches[i].last_offset,
            from->state_batches[i].delivery_state, from->state_batches[i].delivery_count};
    out->state_epoch = from->state_epoch;
    out->start = from->start_offset;
    out->runs = runs;
    out->run_count = from->state_batches_count;
}

static void summary_get(const struct kafka_read_share_group_state_summary_response_partition *from,
                        struct arena *arena, struct cluster_share *out)
{
    out->state_epoch = from->state_epoch;
    out->leader_epoch = from->leader_epoch;
    out->start = from->start_offset;
    out->over = from->delivery_complete_count;
}

static const struct cluster_rpc_error errors[] = {
    {KAFKA_FENCED_LEADER_EPOCH, ERR_FENCED}, {KAFKA_FENCED_STATE_EPOCH, ERR_EPOCH_FENCED},
    {KAFKA_INVALID_REQUEST, ERR_INVALID},    {KAFKA_CLUSTER_AUTHORIZATION_FAILED, ERR_ACCESS},
    {CLUSTER_RPC_OTHER, ERR_AGAIN}, /* the coordinator may not know the topic yet */
};

/* --- fill and take, generated for each API ---------------------------------------------------- */

/* Defines the fill and take callbacks of one API. A request covers one group. Operations of other
 * groups wait for the next request, as do operations that a done callback submits. */
#define SHARES(verb, api)                                                                          \
    static void verb##_fill(void *message, struct arena *arena, struct list *waiting,              \
                            struct list *in_flight)                                                \
    {                                                                                              \
        struct kafka_##api##_request *request = message;                                           \
        struct kafka_##api##_request_partition *out =                                              \
            arena_alloc_array(arena, SHARES_MAX, sizeof(*out));                                    \
        request->topics = arena_alloc_array(arena, SHARES_MAX, sizeof(*request->topics));          \
        request->group_id = share_of(list_first(waiting))->group_id;                               \
        if (!out || !request->topics)                                                              \
            return;                                                                                \
        list_for_each_safe (node, following, waiting) {                                            \
            const struct cluster_share *share = share_of(node);                                    \
            if (!slice_equal(share->group_id, request->group_id))                                  \
                continue;                                                                          \
            if (request->topics_count == SHARES_MAX || !verb##_put(arena, share, out))             \
                return;                                                                            \
            request->topics[request->topics_count++] =                                             \
                (struct kafka_##api##_request_topic){share->topic_id, out++, 1};                   \
            list_remove(node);                                                                     \
            list_push_back(in_flight, node);                                                       \
        }                                                                                          \
    }                                                                                              \
    static void verb##_take(const void *message, struct list *in_flight)                           \
    {                                                                                              \
        const struct kafka_##api##_response *response = message;                                   \
        struct arena arena;                                                                        \
        arena_init(&arena, 0);                                                                     \
        for (size_t i = 0; i < response->results_count; i++)                                       \
            for (size_t j = 0; j < response->results[i].partitions_count; j++) {                   \
                struct cluster_share *share =                                                      \
                    pending_find(in_flight, &response->results[i].topic_id,                        \
                                 response->results[i].partitions[j].partition);                    \
                if (!share)                                                                        \
                    continue;                                                                      \
                share->err =                                                                       \
                    cluster_rpc_err(errors, response->results[i].partitions[j].error_code);        \
                if (!share->err)                                                                   \
                    verb##_get(&response->results[i].partitions[j], &arena, share);                \
                share->done(share);                                                                \
            }                                                                                      \
        arena_deinit(&arena);                                                                      \
    }

/* Unlinks and returns the first operation for the partition, or NULL if there is none. */
static struct cluster_share *pending_find(struct list *in_flight, const struct uuid *topic_id,
                                          int32_t partition)
{
    list_for_each (node, in_flight) {
        struct cluster_share *share = share_of(node);
        if (share->partition != partition || !uuid_equal(&share->topic_id, topic_id))
            continue;
        list_remove(node);
        return share;
    }
    return NULL;
}

SHARES(initialize, initialize_share_group_state)
SHARES(read, read_share_group_state)
SHARES(write, write_share_group_state)
SHARES(delete, delete_share_group_state)
SHARES(summary, read_share_group_state_summary)

#define OPS(verb, api)                                                                             \
    {                                                                                              \
        CLUSTER_RPC_BATCH(api), .timeout_ms = 10000, .fill = verb##_fill, .take = verb##_take      \
    }

static const struct cluster_batch_ops shares_ops[CLUSTER_SHARE_VERBS] = {
    [CLUSTER_SHARE_INITIALIZE] = OPS(initialize, initialize_share_group_state),
    [CLUSTER_SHARE_READ] = OPS(read, read_share_group_state),
    [CLUSTER_SHARE_WRITE] = OPS(write, write_share_group_state),
    [CLUSTER_SHARE_DELETE] = OPS(delete, delete_share_group_state),
    [CLUSTER_SHARE_SUMMARY] = OPS(summary, read_share_group_state_summary),
};

/* --- finding the coordinator ------------------------------------------------------------------ */

struct slice cluster_shares_key(struct slice group_id, const struct uuid *topic_id,
                                int32_t partition, struct arena *arena)
{
    char id[UUID_TEXT_SIZE + 1];
    size_t room = group_id.size + sizeof(id) + PARTITION_DIGITS + 2;
    char *key = arena_alloc(arena, room);
    if (!key)
        return SLICE_NULL;
    uuid_to_text(topic_id, id);
    if (group_id.size > 0)
        memcpy(key, group_id.data, group_id.size);
    int size = snprintf(key + group_id.size, room - group_id.size, ":%s:%d", id, partition);
    return slice_make(key, group_id.size + (size_t)size);
}

void cluster_shares_send(struct cluster *cluster, struct cluster_share *share)
{
    struct arena arena;
    arena_init(&arena, 0);
    struct cluster_target coordinator = cluster_routing_to_coordinator(
        CLUSTER_ROUTING_SHARES,
        cluster_shares_key(share->group_id, &share->topic_id, share->partition, &arena));
    coordinator.excludes_self = true;
    if (cluster->can_lead)
        cluster_create_internal(cluster, CLUSTER_ROUTING_SHARES, &cluster->options.shares_topic);
    share->err = ERR_AGAIN;
    cluster_rpc_operation_init(&share->operation, cluster, share_return);
    if (coordinator.key.data)
        cluster_rpc_operation_add(&share->operation, coordinator, &shares_ops[share->verb]);
    else
        cluster_rpc_operation_end(&share->operation.node);
    arena_deinit(&arena);
}
