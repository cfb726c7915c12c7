// Heartbeat: extends the session of a member of a classic group.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_heartbeat.h"
#include "state/group/group.h"

struct heartbeat_state {
    struct group_heartbeat heartbeat;
    struct kafka_request *request;
};

/* A heartbeat succeeds while the group is loading, so that the member does not rejoin. */
static int16_t heartbeat_code(enum err err)
{
    return err == ERR_LOADING ? KAFKA_NONE : kafka_error_of_group(err);
}

static void heartbeat_done(struct broker_call *call)
{
    struct heartbeat_state *state = CONTAINER_OF(call, struct heartbeat_state, heartbeat.call);
    struct kafka_heartbeat_response response;
    kafka_heartbeat_response_init(&response);
    response.error_code = heartbeat_code(call->err);
    kafka_request_answer(state->request, &kafka_heartbeat_response_codec, &response);
}

void kafka_heartbeat_handle(struct kafka_request *request)
{
    struct kafka_heartbeat_request asked;
    struct heartbeat_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_heartbeat_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_heartbeat_response_codec, &asked))
        return;
    state->request = request;
    state->heartbeat = (struct group_heartbeat){.call.done = heartbeat_done,
                                                .group_id = asked.group_id,
                                                .member_id = asked.member_id,
                                                .instance_id = asked.group_instance_id,
                                                .generation = asked.generation_id};
    group_heartbeat(request->core, &state->heartbeat);
}
