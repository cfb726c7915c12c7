// TxnOffsetCommit: offsets of a group that count when a transaction commits. KIP-98, 447, 890.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/coordinators.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_txn_offset_commit.h"
#include "state/group/group.h"
#include "state/transaction/transaction.h"

/* From these versions on: TRANSACTION_ABORTABLE is known; the group is added to the transaction
 * with its first offsets; topics have ids, and errors of the group keep their own codes. */
#define ABORTABLE_VERSION 4
#define ADDING_VERSION    5
#define TOPIC_ID_VERSION  6

struct txn_commit {
    struct transaction_add add;
    struct transaction_place place;
    struct cluster_txn_verify
        join; /* at a member of a cluster, where another node coordinates it */
    struct broker_partition_state log;
    struct group_offset_commit commit;
    struct kafka_request *request;
    struct kafka_txn_offset_commit_response response;
    int16_t **codes; /* where the code of each offset goes */
};

static int16_t txn_offset_commit_code(const struct txn_commit *state, enum err err)
{
    bool is_old = state->request->version < ADDING_VERSION;
    bool is_exact = state->request->version >= TOPIC_ID_VERSION;
    switch (err) {
    case ERR_TOO_LARGE:
        return KAFKA_OFFSET_METADATA_TOO_LARGE;
    case ERR_NOT_FOUND: /* the group is gone */
    case ERR_EPOCH_STALE:
        return is_exact ? kafka_error_of_group(err) : KAFKA_ILLEGAL_GENERATION;
    case ERR_TXN_ABORTABLE:
        return state->request->version < ABORTABLE_VERSION ? KAFKA_INVALID_TXN_STATE
                                                           : KAFKA_TRANSACTION_ABORTABLE;
    case ERR_CONCURRENT: /* older clients retry the other one */
        return is_old ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : KAFKA_CONCURRENT_TRANSACTIONS;
    case ERR_UNVERIFIED:
        /* A marker arrived during the verification. It need not have ended this transaction: a new
         * coordinator repeats the markers of the previous one. A retry is verified again. */
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    default:
        return kafka_error_of_transaction(err, false);
    }
}

static void txn_commit_answer(struct txn_commit *state, enum err err, bool is_instance)
{
    for (size_t i = 0; i < state->commit.offset_count; i++) {
        enum err one = err ? err : state->commit.offsets[i].err;
        *state->codes[i] = one == ERR_FENCED && is_instance ? KAFKA_FENCED_INSTANCE_ID
                                                            : txn_offset_commit_code(state, one);
    }
    kafka_request_answer(state->request, &kafka_txn_offset_commit_response_codec, &state->response);
}

/* Before anything was tried: code for every offset, whether its partition exists or not. */
static void txn_commit_answer_all(struct txn_commit *state, int16_t code)
{
    struct kafka_txn_offset_commit_response *response = &state->response;
    for (size_t i = 0; i < response->topics_count; i++)
        for (size_t j = 0; j < response->topics[i].partitions_count; j++)
            response->topics[i].partitions[j].error_code = code;
    kafka_request_answer(state->request, &kafka_txn_offset_commit_response_codec, response);
}

static void committed(struct broker_call *call)
{
    struct txn_commit *state = CONTAINER_OF(call, struct txn_commit, commit.call);
    txn_commit_answer(state, call->err, state->commit.instance_id.data);
}

/* --- another node coordinates the transaction --- */

static void joined(struct cluster_txn_verify *join)
{
    struct txn_commit *state = CONTAINER_OF(join, struct txn_commit, join);
    enum err err = kafka_error_of_join(join->code);
    state->commit.is_verified = true;
    if (err)
        txn_commit_answer(state, err, false);
    else
        group_offset_commit(state->request->core, &state->commit);
}

/* What ends the transaction from here on lies behind the log's end. */
static void log_seen(struct broker_call *call)
{
    struct txn_commit *state = CONTAINER_OF(call, struct txn_commit, log.call);
    struct core *core = state->request->core;
    if (call->err) {
        txn_commit_answer(state, ERR_MOVED, false);
        return;
    }
    state->commit.verify_end = state->log.end;
    state->join = (struct cluster_txn_verify){
        .done = joined,
        .transactional_id = state->add.of.id,
        .producer_id = state->add.of.producer_id,
        .producer_epoch = state->add.of.epoch,
        .verify_only = state->add.verify_only,
        .topic = state->place.topic,
        .partition = state->place.partition,
    };
    cluster_coordinators_verify(kafka_core(core)->kafka->cluster, core, &state->join);
}

static void hand_on(struct txn_commit *state)
{
    struct core *core = state->request->core;
    const struct broker_topic *topic = kafka_topic_named(core, state->place.topic);
    struct broker_partition *partition =
        topic ? broker_partition_at(topic, state->place.partition) : NULL;
    if (!partition) { /* nor is the group's coordinator here */
        txn_commit_answer(state, ERR_MOVED, false);
        return;
    }
    state->log.call.done = log_seen;
    broker_partition_state(core, partition, &state->log);
}

static void added(struct broker_call *call)
{
    struct txn_commit *state = CONTAINER_OF(call, struct txn_commit, add.of.call);
    enum err err = call->err ? call->err : state->place.err;
    if (err == ERR_MOVED && kafka_core(state->request->core)->kafka->cluster)
        hand_on(state);
    else if (err)
        txn_commit_answer(state, err, false);
    else
        group_offset_commit(state->request->core, &state->commit);
}

/* Offsets of partitions that exist go to the group; the others have their answer. */
static void topic_fill(struct txn_commit *state,
                       const struct kafka_txn_offset_commit_request_topic *in,
                       const struct kafka_txn_offset_commit_response_topic *out)
{
    struct kafka_request *request = state->request;
    bool has_id = request->version >= TOPIC_ID_VERSION;
    const struct broker_topic *topic =
        has_id ? kafka_topic_find_id(request, &in->topic_id) : kafka_topic_find(request, in->name);
    int16_t refused = has_id ? kafka_authorizer_read_by_id(request, topic, NULL)
                             : kafka_authorizer_read(request, in->name, NULL);
    struct slice name = topic ? arena_copy(&request->arena, topic->name) : SLICE_NULL;
    if (!refused && has_id && !topic)
        refused = KAFKA_UNKNOWN_TOPIC_ID;
    if (!refused && topic && !name.data)
        refused = kafka_error_of_group(ERR_NO_MEMORY);
    for (size_t i = 0; i < in->partitions_count; i++) {
        const struct kafka_txn_offset_commit_request_partition *part = &in->partitions[i];
        if (refused) {
            out->partitions[i].error_code = refused;
            continue;
        }
        if (!broker_topic_has(topic, part->partition_index)) {
            out->partitions[i].error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            continue;
        }
        size_t at = state->commit.offset_count++;
        state->codes[at] = &out->partitions[i].error_code;
        state->commit.offsets[at] =
            (struct group_offset){.topic = name,
                                  .topic_id = topic->id,
                                  .partition = part->partition_index,
                                  .offset = part->committed_offset,
                                  .leader_epoch = part->committed_leader_epoch,
                                  .metadata = slice_or_empty(part->committed_metadata),
                                  .commit_ms = -1};
    }
}

/* False: the request has been rejected. */
static bool topics_fill(struct txn_commit *state,
                        const struct kafka_txn_offset_commit_request *asked)
{
    size_t count;
    struct kafka_request *request = state->request;
    if (!kafka_request_echo(request, &kafka_txn_offset_commit_response_codec, asked,
                            &state->response, &count))
        return false;
    state->codes = kafka_request_alloc(request, count, sizeof(*state->codes));
    if (!state->codes)
        return false;
    state->commit.offsets = kafka_request_alloc(request, count, sizeof(*state->commit.offsets));
    if (!state->commit.offsets)
        return false;
    for (size_t i = 0; i < asked->topics_count; i++)
        topic_fill(state, &asked->topics[i], &state->response.topics[i]);
    return true;
}

void kafka_txn_offset_commit_handle(struct kafka_request *request)
{
    struct kafka_txn_offset_commit_request asked;
    struct txn_commit *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_txn_offset_commit_request_codec, &asked) ||
        kafka_authorizer_refuses_transaction(request, asked.transactional_id,
                                             &kafka_txn_offset_commit_response_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_txn_offset_commit_response_codec, &asked))
        return;
    state->request = request;
    transaction_place_of_group(request->core, asked.group_id, &state->place);
    state->add = (struct transaction_add){.of = {.call.done = added,
                                                 .id = asked.transactional_id,
                                                 .producer_id = asked.producer_id,
                                                 .epoch = asked.producer_epoch},
                                          .verify_only = request->version < ADDING_VERSION,
                                          .places = &state->place,
                                          .place_count = 1};
    state->commit = (struct group_offset_commit){.call.done = committed,
                                                 .group_id = asked.group_id,
                                                 .member_id = slice_or_empty(asked.member_id),
                                                 .instance_id = asked.group_instance_id,
                                                 .generation = asked.generation_id,
                                                 .knows_epochs = true,
                                                 .retention_ms = -1,
                                                 .transactional_id = asked.transactional_id,
                                                 .producer_id = asked.producer_id,
                                                 .producer_epoch = asked.producer_epoch};
    if (!topics_fill(state, &asked))
        return;
    if (asked.group_id.size == 0)
        txn_commit_answer_all(state, KAFKA_INVALID_GROUP_ID);
    else if (state->commit.offset_count > 0)
        transaction_add(request->core, &state->add);
    else
        kafka_request_answer(request, &kafka_txn_offset_commit_response_codec, &state->response);
}
