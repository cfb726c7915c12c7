// DescribeGroups: state and members of classic groups.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/error.h"
#include "kafka/group.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_describe_groups.h"

static enum err describe_fill(struct kafka_group_part *part)
{
    struct group_describe *from = &part->describe;
    struct kafka_describe_groups_response *response = part->response;
    struct kafka_describe_groups_response_group *out = &response->groups[part->index];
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
static void describe_finish(struct kafka_group_part *part, int16_t code, struct slice message)
{
    const struct group_describe *from = &part->describe;
    struct kafka_describe_groups_response *response = part->response;
    struct kafka_describe_groups_response_group *out = &response->groups[part->index];
    out->error_code = code;
    if (code) {
        out->members_count = 0;
    } else {
        out->group_state = slice_text(from->state);
        out->protocol_type = from->protocol_type;
        out->protocol_data = from->protocol_name;
    }
    if (code == KAFKA_GROUP_ID_NOT_FOUND) {
        out->group_state = slice_text("Dead");
        if (part->base.request->version < 6)
            out->error_code = KAFKA_NONE;
        else
            out->error_message =
                from->call.diag.text[0] ? message : SLICE_LITERAL("The group does not exist.");
    }
    if (!out->error_code)
        kafka_group_describe_operations(part, &out->authorized_operations);
}

void kafka_describe_groups_handle(struct kafka_request *request)
{
    static const struct kafka_group_describe_ops ops = {.kind = GROUP_KIND_CLASSIC,
                                                        .response_codec =
                                                            &kafka_describe_groups_response_codec,
                                                        .fill = describe_fill,
                                                        .finish = describe_finish};
    struct kafka_describe_groups_request asked;
    if (kafka_request_decode(request, &kafka_describe_groups_request_codec, &asked))
        kafka_group_describe(request, &ops, &asked, asked.groups,
                             asked.include_authorized_operations);
}
