// EndTxn: commits or aborts a transaction. KIP-98, KIP-890.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_end_txn.h"
#include "state/transaction/transaction.h"

/* The producer's epoch grows with each transaction from this version on. */
#define END_BUMP_VERSION 5

struct end_state {
    struct transaction_end end;
    struct kafka_request *request;
};

static void end_done(struct broker_call *call)
{
    struct end_state *state = CONTAINER_OF(call, struct end_state, end.of.call);
    struct kafka_end_txn_response response;
    kafka_end_txn_response_init(&response);
    response.error_code = kafka_error_of_transaction(call->err, state->request->version >=
                                                                    KAFKA_PRODUCER_FENCED_VERSION);
    if (!call->err) {
        response.producer_id = state->end.of.producer_id;
        response.producer_epoch = state->end.of.epoch;
    }
    kafka_request_answer(state->request, &kafka_end_txn_response_codec, &response);
}

void kafka_end_txn_handle(struct kafka_request *request)
{
    struct kafka_end_txn_request asked;
    struct end_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_end_txn_request_codec, &asked) ||
        kafka_authorizer_refuses_transaction(request, asked.transactional_id,
                                             &kafka_end_txn_response_codec, &asked))
        return;
    state->request = request;
    state->end = (struct transaction_end){.of = {.call.done = end_done,
                                                 .id = asked.transactional_id,
                                                 .producer_id = asked.producer_id,
                                                 .epoch = asked.producer_epoch},
                                          .commit = asked.committed,
                                          .bump = request->version >= END_BUMP_VERSION};
    transaction_end(request->core, &state->end);
}
