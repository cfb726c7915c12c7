// JoinGroup: adds a member to a classic group and returns the new generation.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/endpoint.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_join_group.h"
#include "state/group/group.h"

struct join_state {
    struct group_join join;
    struct kafka_request *request;
};

static bool join_members(struct kafka_request *request, const struct group_join *join,
                         struct kafka_join_group_response *response)
{
    if (join->member_count == 0)
        return true;
    response->members =
        kafka_request_alloc(request, join->member_count, sizeof(*response->members));
    if (!response->members)
        return false;
    response->members_count = join->member_count;
    for (size_t i = 0; i < join->member_count; i++) {
        response->members[i].member_id = join->members[i].member_id;
        response->members[i].group_instance_id = join->members[i].instance_id;
        response->members[i].metadata = join->members[i].metadata;
    }
    return true;
}

static void join_done(struct broker_call *call)
{
    struct join_state *state = CONTAINER_OF(call, struct join_state, join.call);
    struct kafka_request *request = state->request;
    const struct group_join *join = &state->join;
    void *result = join->private;
    request->cancel = NULL;
    struct kafka_join_group_response response;
    kafka_join_group_response_init(&response);
    response.error_code = kafka_error_of_group(call->err);
    response.generation_id = call->err ? -1 : join->generation;
    response.leader = join->leader_id;
    response.member_id = join->member_id_out;
    response.protocol_type = join->protocol_type_out;
    response.protocol_name = join->protocol_name;
    response.skip_assignment = join->skip_assignment;
    if (call->err || join_members(request, join, &response))
        kafka_request_answer(request, &kafka_join_group_response_codec, &response);
    group_result_release(result);
}

static void join_cancel(struct kafka_request *request)
{
    struct join_state *state = request->state;
    group_join_cancel(request->core, &state->join);
}

static struct group_protocol *join_protocols(struct kafka_request *request,
                                             const struct kafka_join_group_request *asked)
{
    struct group_protocol *protocols =
        kafka_request_alloc(request, asked->protocols_count, sizeof(*protocols));
    for (size_t i = 0; protocols && i < asked->protocols_count; i++) {
        protocols[i].name = asked->protocols[i].name;
        protocols[i].metadata = asked->protocols[i].metadata;
    }
    return protocols;
}

void kafka_join_group_handle(struct kafka_request *request)
{
    struct kafka_join_group_request asked;
    struct join_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_join_group_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_join_group_response_codec, &asked))
        return;
    struct group_protocol *protocols = join_protocols(request, &asked);
    if (!protocols)
        return;
    state->request = request;
    state->join = (struct group_join){.call.done = join_done,
                                      .group_id = asked.group_id,
                                      .member_id = asked.member_id,
                                      .instance_id = asked.group_instance_id,
                                      .client_id = slice_or_empty(request->frame.header.client_id),
                                      .client_host = kafka_endpoint_of_client(request),
                                      .protocol_type = asked.protocol_type,
                                      .protocols = protocols,
                                      .protocol_count = asked.protocols_count,
                                      .session_timeout_ms = asked.session_timeout_ms,
                                      .rebalance_timeout_ms = request->version >= 1
                                                                  ? asked.rebalance_timeout_ms
                                                                  : asked.session_timeout_ms,
                                      .member_id_required = request->version >= 4,
                                      .skip_assignment_known = request->version >= 9};
    request->state = state;
    request->cancel = join_cancel;
    group_join(request->core, &state->join);
}
