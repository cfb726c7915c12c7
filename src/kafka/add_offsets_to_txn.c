// AddOffsetsToTxn: adds the offsets of a group to a transaction. KIP-98.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_add_offsets_to_txn.h"
#include "state/transaction/transaction.h"

struct offsets_state {
    struct transaction_add add;
    struct transaction_place place;
    struct kafka_request *request;
};

static void offsets_done(struct broker_call *call)
{
    struct offsets_state *state = CONTAINER_OF(call, struct offsets_state, add.of.call);
    struct kafka_add_offsets_to_txn_response response;
    kafka_add_offsets_to_txn_response_init(&response);
    response.error_code = kafka_error_of_transaction(call->err, state->request->version >=
                                                                    KAFKA_PRODUCER_FENCED_VERSION);
    kafka_request_answer(state->request, &kafka_add_offsets_to_txn_response_codec, &response);
}

void kafka_add_offsets_to_txn_handle(struct kafka_request *request)
{
    struct kafka_add_offsets_to_txn_request asked;
    struct offsets_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_add_offsets_to_txn_request_codec, &asked) ||
        kafka_authorizer_refuses_transaction(request, asked.transactional_id,
                                             &kafka_add_offsets_to_txn_response_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_add_offsets_to_txn_response_codec, &asked))
        return;
    state->request = request;
    transaction_place_of_group(request->core, asked.group_id, &state->place);
    state->add = (struct transaction_add){.of = {.call.done = offsets_done,
                                                 .id = asked.transactional_id,
                                                 .producer_id = asked.producer_id,
                                                 .epoch = asked.producer_epoch},
                                          .places = &state->place,
                                          .place_count = 1};
    transaction_add(request->core, &state->add);
}
