// DescribeGroups: state and members of classic groups.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/fanout.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_describe_groups.h"
#include "state/group/group.h"

struct describe_part {
    struct kafka_fanout_part base;
    struct group_describe describe;
    struct kafka_describe_groups_response_group *out;
};

struct describe_state {
    struct kafka_fanout fanout;
    struct kafka_describe_groups_request asked;
    struct kafka_describe_groups_response response;
};

static enum err describe_members(struct describe_part *part)
{
    struct group_describe *from = &part->describe;
    struct kafka_describe_groups_response_group *out = part->out;
    out->members = arena_alloc_array(&from->arena, from->member_count, sizeof(*out->members));
    if (!out->members)
        return ERR_NO_MEMORY;
    out->members_count = from->member_count;
    for (size_t i = 0; i < from->member_count; i++) {
        const struct group_member_description *member = &from->members[i];
        out->members[i] =
            (struct kafka_describe_groups_response_member){.member_id = member->member_id,
                                                           .group_instance_id = member->instance_id,
                                                           .client_id = member->client_id,
                                                           .client_host = member->client_host,
                                                           .member_metadata = member->metadata,
                                                           .member_assignment = member->assignment};
    }
    return ERR_OK;
}

/* An unknown group is reported as Dead, and from version 6 on also with an error (KIP-1043). */
static void describe_unknown(struct describe_part *part)
{
    part->out->group_state = slice_text("Dead");
    if (part->base.request->version < 6)
        return;
    part->out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
    const struct diag *diag = &part->describe.call.diag;
    part->out->error_message =
        diag->text[0] ? slice_text(diag->text) : SLICE_LITERAL("The group does not exist.");
}

static void describe_start(struct kafka_fanout_part *base)
{
    struct describe_part *part = CONTAINER_OF(base, struct describe_part, base);
    group_describe(base->request->core, &part->describe);
}

static void describe_done(struct broker_call *call)
{
    struct describe_part *part = CONTAINER_OF(call, struct describe_part, describe.call);
    const struct describe_state *state = part->base.request->state;
    struct kafka_describe_groups_response_group *out = part->out;
    enum err err = call->err;
    if (!err)
        err = describe_members(part);
    if (!err)
        err = kafka_fanout_charge(&part->base);
    if (err) {
        out->members_count = 0;
    } else {
        out->group_state = slice_text(part->describe.state);
        out->protocol_type = part->describe.protocol_type;
        out->protocol_data = part->describe.protocol_name;
    }
    if (err == ERR_NOT_FOUND)
        describe_unknown(part);
    else
        out->error_code = kafka_error_of_group(err);
    if (!out->error_code && state->asked.include_authorized_operations)
        out->authorized_operations =
            kafka_authorizer_group_operations(part->base.request, part->describe.group_id);
    kafka_fanout_end(&part->base);
}

void kafka_describe_groups_handle(struct kafka_request *request)
{
    size_t count;
    struct describe_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_describe_groups_request_codec, &state->asked) ||
        !kafka_request_echo(request, &kafka_describe_groups_response_codec, &state->asked,
                            &state->response, &count))
        return;
    struct describe_part *parts = kafka_request_alloc(request, count, sizeof(*parts));
    if (!parts)
        return;
    request->state = state;
    kafka_fanout_init(&state->fanout, request, describe_start);
    for (size_t i = 0; i < count; i++) {
        parts[i].out = &state->response.groups[i];
        parts[i].describe.call.done = describe_done;
        parts[i].describe.group_id = state->asked.groups[i];
        if (!kafka_authorizer_allows(request, SECURITY_ACL_GROUP, SECURITY_ACL_DESCRIBE,
                                     state->asked.groups[i])) {
            parts[i].out->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
            continue;
        }
        kafka_fanout_add(request, &parts[i].base, &parts[i].describe.arena);
    }
    kafka_fanout_start(request);
    kafka_request_answer_after_calls(request, &kafka_describe_groups_response_codec,
                                     &state->response);
}
