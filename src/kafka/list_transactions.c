// ListTransactions: all transactions, or those that pass filters. KIP-664, KIP-994.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/base/regex.h"
#include "lib/wire/kafka_list_transactions.h"
#include "state/transaction/transaction.h"

/* Steps that a pattern may take to be matched with all ids: some, and more for each byte of them.
 */
#define LIST_STEPS_MAX       10000000
#define LIST_BYTE_STEPS_MAX  32
#define LIST_STATES_COMPARED 64

struct list_state {
    struct transaction_list list;
    struct regex *pattern; /* NULL: all ids pass */
    struct kafka_request *request;
    struct kafka_list_transactions_request asked;
    bool any_state; /* none are named */
};

static void list_release(struct kafka_request *request)
{
    struct list_state *state = request->state;
    arena_deinit(&state->list.arena);
    regex_delete(state->pattern);
}

static bool state_passes(const struct list_state *state, struct slice name)
{
    for (size_t i = 0; i < state->asked.state_filters_count; i++)
        if (slice_equal(state->asked.state_filters[i], name))
            return true;
    return state->any_state;
}

static int id_compare(const void *a, const void *b)
{
    const int64_t *one = a, *other = b;
    return (*one > *other) - (*one < *other);
}

static bool producer_passes(const struct kafka_list_transactions_request *asked, int64_t id)
{
    size_t count = asked->producer_id_filters_count;
    return count == 0 || bsearch(&id, asked->producer_id_filters, count, sizeof(id), id_compare);
}

/* There may be a great many filters, and each transaction is held against them: what is left are
 * states that there are, once each, and producers in order. */
static void filters_tidy(struct list_state *state)
{
    struct kafka_list_transactions_request *asked = &state->asked;
    size_t count = asked->state_filters_count;
    state->any_state = count == 0;
    asked->state_filters_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct slice name = asked->state_filters[i];
        if (transaction_state_is(name) && !state_passes(state, name))
            asked->state_filters[asked->state_filters_count++] = name;
    }
    if (asked->producer_id_filters_count > 1)
        qsort(asked->producer_id_filters, asked->producer_id_filters_count,
              sizeof(*asked->producer_id_filters), id_compare);
}

static bool pattern_passes(const struct list_state *state, struct slice id)
{
    if (!state->pattern)
        return true;
    id = broker_account_id_plain(id);
    regex_allow(state->pattern, LIST_BYTE_STEPS_MAX * id.size);
    return regex_matches(state->pattern, id);
}

static bool list_passes(const struct list_state *state, const struct transaction_listed *listed)
{
    const struct kafka_list_transactions_request *asked = &state->asked;
    /* One that never began passes, as in Kafka, where its start is before all time. */
    bool is_old = asked->duration_filter < 0 ||
                  state->list.now_ms - listed->start_ms > asked->duration_filter;
    return is_old && kafka_account_has(state->request, SECURITY_ACL_TRANSACTIONAL_ID, listed->id) &&
           state_passes(state, slice_text(listed->state)) &&
           producer_passes(asked, listed->producer_id) && pattern_passes(state, listed->id);
}

/* Among the names of states. A few at most are of use: of more than that some are told again. */
static bool is_first(const struct kafka_list_transactions_request *asked, size_t index)
{
    for (size_t i = 0; i < MIN(index, (size_t)LIST_STATES_COMPARED); i++)
        if (slice_equal(asked->state_filters[i], asked->state_filters[index]))
            return false;
    return true;
}

/* Out of memory: false. */
static bool list_fill(struct list_state *state, struct kafka_list_transactions_response *response)
{
    const struct kafka_list_transactions_request *asked = &state->asked;
    struct arena *arena = &state->list.arena;
    response->unknown_state_filters = arena_alloc_array(arena, asked->state_filters_count,
                                                        sizeof(*response->unknown_state_filters));
    response->transaction_states =
        arena_alloc_array(arena, state->list.count, sizeof(*response->transaction_states));
    if (!response->unknown_state_filters || !response->transaction_states)
        return false;
    for (size_t i = 0; i < asked->state_filters_count; i++)
        if (!transaction_state_is(asked->state_filters[i]) && is_first(asked, i))
            response->unknown_state_filters[response->unknown_state_filters_count++] =
                asked->state_filters[i];
    filters_tidy(state);
    for (size_t i = 0; i < state->list.count; i++) {
        const struct transaction_listed *listed = &state->list.transactions[i];
        if (list_passes(state, listed) &&
            kafka_authorizer_allows(state->request, SECURITY_ACL_TRANSACTIONAL_ID,
                                    SECURITY_ACL_DESCRIBE, listed->id))
            response->transaction_states[response->transaction_states_count++] =
                (struct kafka_list_transactions_response_state){.transactional_id = listed->id,
                                                                .producer_id = listed->producer_id,
                                                                .transaction_state =
                                                                    slice_text(listed->state)};
    }
    return true;
}

static void list_done(struct broker_call *call)
{
    struct list_state *state = CONTAINER_OF(call, struct list_state, list.call);
    struct kafka_list_transactions_response response;
    kafka_list_transactions_response_init(&response);
    response.error_code = kafka_error_of_transaction(call->err, true);
    if (state->pattern)
        regex_allow(state->pattern, LIST_STEPS_MAX);
    if (!call->err && (!list_fill(state, &response) ||
                       !kafka_request_charge(state->request, 2 * state->list.arena.size_total))) {
        kafka_request_reject(state->request, ERR_NO_MEMORY, "too many transactions to list");
        return;
    }
    if (state->pattern && regex_is_spent(state->pattern)) { /* it takes too long with so many ids */
        response.error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
        response.transaction_states_count = 0;
    }
    kafka_request_answer(state->request, &kafka_list_transactions_response_codec, &response);
}

void kafka_list_transactions_handle(struct kafka_request *request)
{
    struct list_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_list_transactions_request_codec, &state->asked))
        return;
    state->request = request;
    state->list.call.done = list_done;
    arena_init(&state->list.arena, KAFKA_RESULT_SIZE_MAX);
    request->state = state;
    request->release = list_release;
    struct slice pattern = state->asked.transactional_id_pattern;
    if (pattern.size == 0 || regex_new(pattern, &state->pattern, NULL) == ERR_OK) {
        transaction_list(request->core, &state->list);
        return;
    }
    struct kafka_list_transactions_response response;
    kafka_list_transactions_response_init(&response);
    response.error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
    kafka_request_answer(request, &kafka_list_transactions_response_codec, &response);
}
