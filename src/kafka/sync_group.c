// SyncGroup: distributes the assignments to the members of a classic group.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_sync_group.h"
#include "state/group/group.h"

struct sync_state {
    struct group_sync sync;
    struct kafka_request *request;
};

static void sync_answer(struct kafka_request *request, const struct group_sync *sync, int16_t code)
{
    struct kafka_sync_group_response response;
    kafka_sync_group_response_init(&response);
    response.error_code = code;
    response.protocol_type = sync->protocol_type_out;
    response.protocol_name = sync->protocol_name_out;
    response.assignment = sync->assignment;
    kafka_request_answer(request, &kafka_sync_group_response_codec, &response);
}

static void sync_done(struct broker_call *call)
{
    struct sync_state *state = CONTAINER_OF(call, struct sync_state, sync.call);
    void *result = state->sync.private;
    state->request->cancel = NULL;
    sync_answer(state->request, &state->sync, kafka_error_of_group(call->err));
    group_result_release(result);
}

static void sync_cancel(struct kafka_request *request)
{
    struct sync_state *state = request->state;
    group_sync_cancel(request->core, &state->sync);
}

void kafka_sync_group_handle(struct kafka_request *request)
{
    struct kafka_sync_group_request asked;
    struct sync_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_sync_group_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_sync_group_response_codec, &asked))
        return;
    struct group_assignment *assignments =
        kafka_request_alloc(request, asked.assignments_count, sizeof(*assignments));
    if (!assignments)
        return;
    for (size_t i = 0; i < asked.assignments_count; i++) {
        assignments[i].member_id = asked.assignments[i].member_id;
        assignments[i].assignment = asked.assignments[i].assignment;
    }
    state->request = request;
    state->sync = (struct group_sync){.call.done = sync_done,
                                      .group_id = asked.group_id,
                                      .member_id = asked.member_id,
                                      .instance_id = asked.group_instance_id,
                                      .protocol_type = asked.protocol_type,
                                      .protocol_name = asked.protocol_name,
                                      .generation = asked.generation_id,
                                      .assignments = assignments,
                                      .assignment_count = asked.assignments_count};
    /* From version 5 on the protocol type and name are required (KIP-559). */
    if (request->version >= 5 && (!asked.protocol_type.data || !asked.protocol_name.data)) {
        sync_answer(request, &state->sync, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
        return;
    }
    request->state = state;
    request->cancel = sync_cancel;
    group_sync(request->core, &state->sync);
}
