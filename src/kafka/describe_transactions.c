// DescribeTransactions: state and partitions of transactions. KIP-664.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/fanout.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_describe_transactions.h"
#include "state/transaction/transaction.h"

struct describe_part {
    struct kafka_fanout_part base;
    struct transaction_describe describe;
    struct kafka_describe_transactions_response_state *out;
    bool wants_ended_epoch;
};

struct describe_state {
    struct kafka_fanout fanout;
    struct kafka_describe_transactions_response response;
};

static int place_compare(const void *a, const void *b)
{
    const struct transaction_place *left = a;
    const struct transaction_place *right = b;
    int order = slice_compare(left->topic, right->topic);
    if (order != 0)
        return order;
    return (left->partition > right->partition) - (left->partition < right->partition);
}

/* Sorts the transaction's partitions and groups them by topic. */
static enum err describe_topics(struct describe_part *part)
{
    struct transaction_describe *from = &part->describe;
    struct kafka_describe_transactions_response_state *out = part->out;
    size_t count = from->place_count;
    if (count > 1)
        qsort(from->places, count, sizeof(*from->places), place_compare);
    out->topics = arena_alloc_array(&from->arena, count, sizeof(*out->topics));
    int32_t *partitions = arena_alloc_array(&from->arena, count, sizeof(*partitions));
    if (!out->topics || !partitions)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        const struct transaction_place *place = &from->places[i];
        bool is_first = i == 0 || !slice_equal(place->topic, from->places[i - 1].topic);
        partitions[i] = place->partition;
        if (kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE, place->topic))
            continue;
        if (is_first)
            out->topics[out->topics_count++] = (struct kafka_describe_transactions_response_topic){
                .topic = place->topic, .partitions = &partitions[i]};
        out->topics[out->topics_count - 1].partitions_count++;
    }
    return ERR_OK;
}

static void describe_start(struct kafka_fanout_part *base)
{
    struct describe_part *part = CONTAINER_OF(base, struct describe_part, base);
    transaction_describe(base->request->core, &part->describe);
}

static int16_t describe_transactions_code(enum err err)
{
    return err == ERR_NOT_FOUND ? KAFKA_TRANSACTIONAL_ID_NOT_FOUND
                                : kafka_error_of_transaction(err, true);
}

static void describe_done(struct broker_call *call)
{
    struct describe_part *part = CONTAINER_OF(call, struct describe_part, describe.of.call);
    const struct transaction_describe *from = &part->describe;
    struct kafka_describe_transactions_response_state *out = part->out;
    enum err err = call->err;
    if (!err)
        err = describe_topics(part);
    if (!err)
        err = kafka_fanout_charge(&part->base);
    if (err) {
        out->error_code = describe_transactions_code(err);
        out->topics_count = 0;
    } else {
        out->transaction_state = slice_text(from->state);
        out->transaction_timeout_ms = from->timeout_ms;
        out->transaction_start_time_ms = from->start_ms;
        out->producer_id = from->of.producer_id;
        out->producer_epoch = from->of.epoch;
        if (part->wants_ended_epoch)
            out->ended_epoch = from->ended_epoch;
    }
    kafka_fanout_end(&part->base);
}

void kafka_describe_transactions_handle(struct kafka_request *request)
{
    size_t count;
    struct kafka_describe_transactions_request asked;
    struct describe_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_describe_transactions_request_codec, &asked) ||
        !kafka_request_echo(request, &kafka_describe_transactions_response_codec, &asked,
                            &state->response, &count))
        return;
    struct describe_part *parts = kafka_request_alloc(request, count, sizeof(*parts));
    if (!parts)
        return;
    kafka_fanout_init(&state->fanout, request, describe_start);
    for (size_t i = 0; i < count; i++) {
        parts[i].out = &state->response.transaction_states[i];
        parts[i].wants_ended_epoch = asked.wants_ended_epoch;
        parts[i].describe.of.call.done = describe_done;
        parts[i].describe.of.id = asked.transactional_ids[i];
        if (!kafka_authorizer_allows(request, SECURITY_ACL_TRANSACTIONAL_ID, SECURITY_ACL_DESCRIBE,
                                     asked.transactional_ids[i])) {
            parts[i].out->error_code = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
            continue;
        }
        kafka_fanout_add(request, &parts[i].base, &parts[i].describe.of.call,
                         &parts[i].describe.arena);
    }
    kafka_fanout_start(request);
    kafka_request_answer_after_calls(request, &kafka_describe_transactions_response_codec,
                                     &state->response);
}
