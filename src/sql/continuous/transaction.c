// Sends the calls of a transaction to this node's coordinator and partitions, or to other brokers.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/transaction.h"

#include <stdlib.h>

#include "sql/continuous/state.h"

#define TIMEOUT_MS     60000
#define APPEND_WAIT_NS UINT64_C(30000000000)
#define RETRY_NS       UINT64_C(20000000)
#define RETRY_NS_MAX   UINT64_C(5000000000)

/* --- the coordinator -------------------------------------------------------------------------- */

/* A coordinator in a cluster may still be loading, writing markers or reading the metadata. Only a
 * claim is repeated if its outcome is unknown. */
static void finish(struct continuous_transaction *transaction, enum err err)
{
    const struct continuous *continuous = transaction->continuous;
    uint64_t now_ns = core_now_ns(continuous->core);
    bool may_pass = err == ERR_CONCURRENT || err == ERR_LOADING || err == ERR_NOT_FOUND ||
                    (err == ERR_MOVED && transaction->request.op == CLUSTER_TXN_INIT);
    if (may_pass && continuous->shared && !continuous->is_stopping &&
        now_ns < transaction->deadline_ns)
        core_timer_set(continuous->core, &transaction->timer, now_ns + RETRY_NS);
    else
        transaction->done(transaction, err);
}

static void remote_done(struct cluster_txn_request *request)
{
    finish(CONTAINER_OF(request, struct continuous_transaction, request), request->err);
}

static int32_t remote_place(const struct cluster_txn_request *request, size_t index,
                            struct slice *out_topic)
{
    const struct transaction_place *place =
        &CONTAINER_OF(request, const struct continuous_transaction, request)->places[index];
    *out_topic = place->topic;
    return place->partition;
}

static void local_done(struct broker_call *call)
{
    struct continuous_transaction *transaction =
        CONTAINER_OF(call, struct continuous_transaction, call.call);
    if (!call->err) {
        transaction->request.producer_id = transaction->call.producer_id;
        transaction->request.epoch = transaction->call.epoch;
    }
    finish(transaction, call->err);
}

static void attempt(struct core *core, struct core_timer *timer)
{
    struct continuous_transaction *transaction =
        CONTAINER_OF(timer, struct continuous_transaction, timer);
    const struct continuous *continuous = transaction->continuous;
    struct cluster_txn_request *request = &transaction->request;
    const struct transaction_call of = {.call.done = local_done,
                                        .id = request->id,
                                        .producer_id = request->producer_id,
                                        .epoch = request->epoch};
    if (continuous->shared &&
        !cluster_transactions_is_local(continuous->options.cluster, request->id)) {
        cluster_transactions_send(continuous->options.cluster, request);
    } else if (request->op == CLUSTER_TXN_INIT) {
        transaction->init = (struct transaction_init){.of = of, .timeout_ms = request->timeout_ms};
        transaction_init(core, &transaction->init);
    } else if (request->op == CLUSTER_TXN_ADD) {
        transaction->add = (struct transaction_add){
            .of = of, .places = transaction->places, .place_count = request->place_count};
        transaction_add(core, &transaction->add);
    } else {
        transaction->end = (struct transaction_end){
            .of = of, .commit = request->commit, .bump = continuous->shared != NULL};
        transaction_end(core, &transaction->end);
    }
}

static void begin(struct continuous_transaction *transaction, enum cluster_txn_op op,
                  continuous_transaction_fn done)
{
    struct core *core = transaction->continuous->core;
    transaction->request.op = op;
    transaction->done = done;
    transaction->deadline_ns = core_now_ns(core) + RETRY_NS_MAX;
    core_timer_init(&transaction->timer, attempt);
    attempt(core, &transaction->timer);
}

void continuous_transaction_claim(struct continuous_transaction *transaction,
                                  struct continuous *continuous, struct slice id,
                                  continuous_transaction_fn done)
{
    transaction->continuous = continuous;
    transaction->request = (struct cluster_txn_request){
        .done = remote_done,
        .id = id,
        .producer_id = -1,
        .epoch = -1,
        .timeout_ms =
            MIN(TIMEOUT_MS, broker_settings_now(continuous->core)->transaction_max_timeout_ms),
        .place = remote_place};
    begin(transaction, CLUSTER_TXN_INIT, done);
}

void continuous_transaction_add(struct continuous_transaction *transaction,
                                struct transaction_place *places, size_t count,
                                continuous_transaction_fn done)
{
    transaction->places = places;
    transaction->request.place_count = count;
    begin(transaction, CLUSTER_TXN_ADD, done);
}

void continuous_transaction_end(struct continuous_transaction *transaction, bool commit,
                                continuous_transaction_fn done)
{
    transaction->request.commit = commit;
    begin(transaction, CLUSTER_TXN_END, done);
}

/* --- appends ---------------------------------------------------------------------------------- */

static void remote_append_done(struct cluster_append *remote)
{
    struct broker_append *result = &CONTAINER_OF(remote, struct continuous_append, remote)->local;
    result->base_offset = remote->base_offset;
    result->call.err = remote->err;
    result->call.diag = remote->error_text;
    result->call.done(&result->call);
}

void continuous_transaction_append(const struct continuous_transaction *transaction,
                                   const struct broker_topic *topic, int32_t partition,
                                   struct build *build, struct continuous_append *append)
{
    const struct continuous *continuous = transaction->continuous;
    size_t size = build_size(build);
    struct buf *buf = buf_pool_get(core_buffers(continuous->core), size);
    append->local = (struct broker_append){.call.done = append->local.call.done,
                                           .batch = {.buf = buf, .size = (uint32_t)size},
                                           .origin = topic->internal ? BROKER_ORIGIN_SERVER
                                                                     : BROKER_ORIGIN_CLIENT,
                                           .is_open = true,
                                           .is_verified = true,
                                           .verify_end = INT64_MAX,
                                           .acks_all = true,
                                           .wait_ns = APPEND_WAIT_NS};
    if (!buf) {
        broker_call_fail(continuous->core, &append->local.call, ERR_NO_MEMORY);
        return;
    }
    build_write(build, buf->data);
    if (!broker_topic_has(topic, partition) || broker_partition_at(topic, partition)) {
        broker_append(continuous->core, topic, partition, &append->local);
        return;
    }
    batch_seal(buf->data, size);
    append->remote = (struct cluster_append){.done = remote_append_done,
                                             .topic = topic->id,
                                             .partition = partition,
                                             .transactional_id = transaction->request.id,
                                             .batch = buf_range_slice(append->local.batch)};
    cluster_appends_send(continuous->options.cluster, &append->remote);
}

void continuous_transaction_release(struct continuous_append *append)
{
    buf_unref(append->local.batch.buf);
    free(append->local.faults);
}
