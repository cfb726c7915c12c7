// ShareGroupHeartbeat and ShareGroupDescribe. KIP-932.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/endpoint.h"
#include "kafka/error.h"
#include "kafka/fanout.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_share_group_describe.h"
#include "lib/wire/kafka_share_group_heartbeat.h"
#include "state/share/share.h"

static size_t topic_end(const struct group_parts *parts, size_t first)
{
    size_t next = first + 1;
    while (next < parts->count && uuid_equal(&parts->items[next].topic, &parts->items[first].topic))
        next++;
    return next;
}

/* --- ShareGroupHeartbeat --- */

struct share_beat_state {
    struct share_beat beat;
    struct kafka_request *request;
};

static void beat_release(struct kafka_request *request)
{
    struct share_beat_state *state = request->state;
    arena_deinit(&state->beat.arena);
}

/* False: rejected. */
static bool beat_assignment(struct kafka_request *request, const struct group_parts *parts,
                            struct kafka_share_group_heartbeat_response *response)
{
    struct kafka_share_group_heartbeat_response_assignment *out =
        kafka_request_alloc(request, 1, sizeof(*out));
    int32_t *indexes = out ? kafka_request_alloc(request, parts->count, sizeof(*indexes)) : NULL;
    if (!indexes)
        return false;
    out->topic_partitions =
        kafka_request_alloc(request, parts->count, sizeof(*out->topic_partitions));
    if (!out->topic_partitions)
        return false;
    for (size_t i = 0; i < parts->count;) {
        size_t end = topic_end(parts, i);
        struct kafka_share_group_heartbeat_response_topic *topic =
            &out->topic_partitions[out->topic_partitions_count++];
        topic->topic_id = parts->items[i].topic;
        topic->partitions = indexes + i;
        topic->partitions_count = end - i;
        for (; i < end; i++)
            indexes[i] = parts->items[i].index;
    }
    response->assignment = out;
    return true;
}

static void beat_done(struct broker_call *call)
{
    struct share_beat_state *state = CONTAINER_OF(call, struct share_beat_state, beat.call);
    const struct share_beat *beat = &state->beat;
    struct kafka_share_group_heartbeat_response response;
    kafka_share_group_heartbeat_response_init(&response);
    response.error_code = kafka_error_of_group(call->err);
    if (call->err) {
        response.error_message =
            slice_text(call->diag.text[0] ? call->diag.text : err_text(call->err));
    } else {
        response.member_id = beat->member_id;
        response.member_epoch = beat->member_epoch_out;
        response.heartbeat_interval_ms = beat->heartbeat_ms;
        if (beat->has_assignment && !beat_assignment(state->request, &beat->assignment, &response))
            return;
    }
    kafka_request_answer(state->request, &kafka_share_group_heartbeat_response_codec, &response);
}

/* One topic that the caller may not see refuses the whole heartbeat. */
static bool topics_are_refused(struct kafka_request *request,
                               const struct kafka_share_group_heartbeat_request *asked)
{
    int16_t refused = KAFKA_NONE;
    for (size_t i = 0; i < asked->subscribed_topic_names_count && !refused; i++)
        refused = kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE,
                                         asked->subscribed_topic_names[i]);
    if (refused)
        kafka_authorizer_refuse(request, refused, &kafka_share_group_heartbeat_response_codec,
                                asked);
    return refused;
}

void kafka_share_group_heartbeat_handle(struct kafka_request *request)
{
    struct kafka_share_group_heartbeat_request asked;
    struct share_beat_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_share_group_heartbeat_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_share_group_heartbeat_response_codec, &asked) ||
        topics_are_refused(request, &asked))
        return;
    state->request = request;
    state->beat = (struct share_beat){.call.done = beat_done,
                                      .group_id = asked.group_id,
                                      .member_id = asked.member_id,
                                      .rack_id = asked.rack_id,
                                      .client_id = slice_or_empty(request->frame.header.client_id),
                                      .client_host = kafka_endpoint_of_client(request),
                                      .member_epoch = asked.member_epoch,
                                      .has_topics = asked.subscribed_topic_names != NULL,
                                      .topics = asked.subscribed_topic_names,
                                      .topic_count = asked.subscribed_topic_names_count};
    arena_init(&state->beat.arena, KAFKA_RESULT_SIZE_MAX);
    request->state = state;
    request->release = beat_release;
    group_share_beat(request->core, &state->beat);
}

/* --- ShareGroupDescribe --- */

struct share_describe_part {
    struct kafka_fanout_part base;
    struct share_describe describe;
    struct kafka_share_group_describe_response_group *out;
};

struct share_describe_state {
    struct kafka_fanout fanout;
    struct kafka_share_group_describe_request asked;
    struct kafka_share_group_describe_response response;
};

/* Topics that are gone have no name, and are left out. */
static enum err describe_assignment(struct share_describe_part *part,
                                    const struct group_parts *parts,
                                    struct kafka_share_group_describe_response_assignment *out)
{
    struct arena *arena = &part->describe.arena;
    int32_t *indexes = arena_alloc_array(arena, parts->count, sizeof(*indexes));
    out->topic_partitions = arena_alloc_array(arena, parts->count, sizeof(*out->topic_partitions));
    if (!indexes || !out->topic_partitions)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < parts->count;) {
        size_t end = topic_end(parts, i);
        const struct broker_topic *topic =
            kafka_topic_find_id(part->base.request, &parts->items[i].topic);
        struct kafka_share_group_describe_response_topic *to =
            &out->topic_partitions[out->topic_partitions_count];
        to->topic_id = parts->items[i].topic;
        to->partitions = indexes + i;
        to->partitions_count = end - i;
        for (; i < end; i++)
            indexes[i] = parts->items[i].index;
        if (!topic)
            continue;
        if (kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE, topic->name))
            return ERR_ACCESS;
        to->topic_name = arena_copy(arena, topic->name);
        if (!to->topic_name.data)
            return ERR_NO_MEMORY;
        out->topic_partitions_count++;
    }
    return ERR_OK;
}

static enum err describe_members(struct share_describe_part *part)
{
    struct share_describe *from = &part->describe;
    struct kafka_share_group_describe_response_group *out = part->out;
    enum err err = ERR_OK;
    out->members = arena_alloc_array(&from->arena, from->member_count, sizeof(*out->members));
    if (!out->members)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < from->member_count && !err; i++) {
        const struct share_member_view *member = &from->members[i];
        struct kafka_share_group_describe_response_member *to = &out->members[out->members_count++];
        kafka_share_group_describe_response_member_init(to);
        to->member_id = member->member_id;
        to->rack_id = member->rack_id;
        to->member_epoch = member->epoch;
        to->client_id = member->client_id;
        to->client_host = member->client_host;
        to->subscribed_topic_names = member->topics;
        to->subscribed_topic_names_count = member->topic_count;
        for (size_t j = 0; j < member->topic_count && !err; j++)
            if (kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE,
                                       member->topics[j]))
                err = ERR_ACCESS;
        if (!err)
            err = describe_assignment(part, &member->assignment, &to->assignment);
    }
    return err;
}

static void describe_ask(struct kafka_fanout_part *base)
{
    struct share_describe_part *part = CONTAINER_OF(base, struct share_describe_part, base);
    group_share_describe(base->request->core, &part->describe);
}

static void describe_done(struct broker_call *call)
{
    struct share_describe_part *part =
        CONTAINER_OF(call, struct share_describe_part, describe.call);
    const struct share_describe_state *state = part->base.request->state;
    struct kafka_share_group_describe_response_group *out = part->out;
    enum err err = call->err ? call->err : describe_members(part);
    if (!err)
        err = kafka_fanout_charge(&part->base);
    out->error_code = kafka_error_of_group(err);
    if (err) {
        out->members_count = 0;
        out->error_message = slice_text(call->diag.text[0] ? call->diag.text : err_text(err));
    } else {
        out->group_state = slice_text(part->describe.state);
        out->group_epoch = part->describe.epoch;
        out->assignment_epoch = part->describe.assignment_epoch;
        out->assignor_name = slice_text("simple");
        if (state->asked.include_authorized_operations)
            out->authorized_operations =
                kafka_authorizer_group_operations(part->base.request, part->describe.group_id);
    }
    kafka_fanout_end(&part->base);
}

void kafka_share_group_describe_handle(struct kafka_request *request)
{
    size_t count;
    struct share_describe_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_share_group_describe_request_codec, &state->asked) ||
        !kafka_request_echo(request, &kafka_share_group_describe_response_codec, &state->asked,
                            &state->response, &count))
        return;
    struct share_describe_part *parts = kafka_request_alloc(request, count, sizeof(*parts));
    if (!parts)
        return;
    request->state = state;
    kafka_fanout_init(&state->fanout, request, describe_ask);
    for (size_t i = 0; i < count; i++) {
        parts[i].out = &state->response.groups[i];
        parts[i].describe.call.done = describe_done;
        parts[i].describe.group_id = state->asked.group_ids[i];
        if (!kafka_authorizer_allows(request, SECURITY_ACL_GROUP, SECURITY_ACL_DESCRIBE,
                                     state->asked.group_ids[i])) {
            parts[i].out->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
            continue;
        }
        kafka_fanout_add(request, &parts[i].base, &parts[i].describe.arena);
    }
    kafka_fanout_start(request);
    kafka_request_answer_after_calls(request, &kafka_share_group_describe_response_codec,
                                     &state->response);
}
