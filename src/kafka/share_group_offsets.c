// DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets. KIP-932, KIP-1226.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/fanout.h"
#include "kafka/group.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_alter_share_group_offsets.h"
#include "lib/wire/kafka_delete_share_group_offsets.h"
#include "lib/wire/kafka_describe_share_group_offsets.h"
#include "state/share/share.h"

#define NO_TOPIC_WORDS  SLICE_LITERAL("This server does not host this topic-partition.")
#define NO_OFFSET_WORDS SLICE_LITERAL("There is no offset information to delete.")

static struct slice words_of(const struct broker_call *call)
{
    if (call->err == ERR_NOT_EMPTY)
        return SLICE_LITERAL("The group is not empty.");
    return kafka_group_error_message(call);
}

/* --- DescribeShareGroupOffsets --- */

struct offsets_describe_part {
    struct kafka_fanout_part base;
    struct share_start_call call;
    const struct kafka_describe_share_group_offsets_request_group *asked;
    struct kafka_describe_share_group_offsets_response_group *out;
};

struct offsets_describe_state {
    struct kafka_fanout fanout;
    struct kafka_describe_share_group_offsets_request asked;
    struct kafka_describe_share_group_offsets_response response;
};

static void describe_start(const struct share_start *from,
                           struct kafka_describe_share_group_offsets_response_partition *to)
{
    kafka_describe_share_group_offsets_response_partition_init(to);
    to->partition_index = from->index;
    to->error_code = kafka_error_of(from->err);
    if (from->err) {
        to->error_message = slice_text(err_text(from->err));
        return;
    }
    to->start_offset = from->start;
    to->lag = from->lag;
}

/* Topics that are there, in the order of parts. */
static enum err describe_found(struct offsets_describe_part *part)
{
    struct share_start_call *call = &part->call;
    struct kafka_describe_share_group_offsets_response_topic *topic = NULL;
    struct kafka_describe_share_group_offsets_response_partition *outs =
        arena_alloc_array(&call->arena, call->part_count, sizeof(*outs));
    size_t room = call->part_count + (part->asked->topics ? part->asked->topics_count : 0);
    part->out->topics = arena_alloc_array(&call->arena, room, sizeof(*part->out->topics));
    if (!outs || !part->out->topics)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < call->part_count; i++) {
        const struct broker_topic *there =
            kafka_topic_find_id(part->base.request, &call->parts[i].topic_id);
        if (!there ||
            kafka_authorizer_topic_by_id(part->base.request, SECURITY_ACL_DESCRIBE, there))
            continue; /* it has just been deleted, or is hidden */
        if (!topic || !uuid_equal(&topic->topic_id, &there->id)) {
            topic = &part->out->topics[part->out->topics_count++];
            kafka_describe_share_group_offsets_response_topic_init(topic);
            topic->topic_id = there->id;
            topic->topic_name = arena_copy(&call->arena, there->name);
            topic->partitions = outs;
            if (!topic->topic_name.data)
                return ERR_NO_MEMORY;
        }
        describe_start(&call->parts[i], outs++);
        topic->partitions_count++;
    }
    return ERR_OK;
}

/* Those that are not: nothing is known, which is no error. */
static enum err describe_missing(struct offsets_describe_part *part)
{
    struct kafka_describe_share_group_offsets_response_partition *outs;
    for (size_t i = 0; part->asked->topics && i < part->asked->topics_count; i++) {
        const struct kafka_describe_share_group_offsets_request_topic *from =
            &part->asked->topics[i];
        int16_t refused =
            kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE, from->topic_name);
        if (!refused && kafka_topic_find(part->base.request, from->topic_name))
            continue;
        outs = arena_alloc_array(&part->call.arena, from->partitions_count, sizeof(*outs));
        if (!outs)
            return ERR_NO_MEMORY;
        struct kafka_describe_share_group_offsets_response_topic *topic =
            &part->out->topics[part->out->topics_count++];
        kafka_describe_share_group_offsets_response_topic_init(topic);
        topic->topic_name = from->topic_name;
        topic->partitions = outs;
        topic->partitions_count = from->partitions_count;
        for (size_t j = 0; j < from->partitions_count; j++) {
            const struct share_start none = {.index = from->partitions[j], .start = -1, .lag = -1};
            describe_start(&none, &outs[j]);
            outs[j].error_code = refused;
        }
    }
    return ERR_OK;
}

/* What is asked for, where there is such a topic; of all groups all. */
static enum err describe_prepare(struct offsets_describe_part *part)
{
    struct share_start_call *call = &part->call;
    size_t count = 0;
    call->is_all = part->asked->topics == NULL;
    for (size_t i = 0; i < part->asked->topics_count && !call->is_all; i++)
        count += part->asked->topics[i].partitions_count;
    /* Much more than what names it. */
    if (!kafka_request_charge(part->base.request, count * sizeof(*call->parts)))
        return ERR_NO_MEMORY;
    call->parts = arena_alloc_array(&call->arena, count, sizeof(*call->parts));
    if (!call->parts)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < part->asked->topics_count && !call->is_all; i++) {
        const struct kafka_describe_share_group_offsets_request_topic *from =
            &part->asked->topics[i];
        const struct broker_topic *topic = kafka_topic_find(part->base.request, from->topic_name);
        if (kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE, from->topic_name))
            continue;
        for (size_t j = 0; topic && j < from->partitions_count; j++)
            call->parts[call->part_count++] =
                (struct share_start){.topic_id = topic->id, .index = from->partitions[j]};
    }
    return ERR_OK;
}

static void describe_ask(struct kafka_fanout_part *base)
{
    struct offsets_describe_part *part = CONTAINER_OF(base, struct offsets_describe_part, base);
    share_describe_offsets(base->request->core, &part->call);
}

static void describe_done(struct broker_call *call)
{
    struct offsets_describe_part *part =
        CONTAINER_OF(call, struct offsets_describe_part, call.call);
    enum err err = call->err;
    if (!err)
        err = describe_found(part);
    if (!err)
        err = describe_missing(part);
    if (!err)
        err = kafka_fanout_charge(&part->base);
    if (err) {
        call->err = err;
        part->out->topics_count = 0;
        part->out->error_code = kafka_error_of_group(err);
        part->out->error_message = words_of(call);
    }
    kafka_fanout_end(&part->base);
}

void kafka_describe_share_group_offsets_handle(struct kafka_request *request)
{
    size_t count;
    struct offsets_describe_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_describe_share_group_offsets_request_codec,
                              &state->asked) ||
        !kafka_request_echo(request, &kafka_describe_share_group_offsets_response_codec,
                            &state->asked, &state->response, &count))
        return;
    struct offsets_describe_part *parts = kafka_request_alloc(request, count, sizeof(*parts));
    if (!parts)
        return;
    kafka_fanout_init(&state->fanout, request, describe_ask);
    for (size_t i = 0; i < count; i++) {
        struct offsets_describe_part *part = &parts[i];
        part->asked = &state->asked.groups[i];
        part->out = &state->response.groups[i];
        part->call.call.done = describe_done;
        part->call.group_id = part->asked->group_id;
        if (!kafka_authorizer_allows(request, SECURITY_ACL_GROUP, SECURITY_ACL_DESCRIBE,
                                     part->asked->group_id)) {
            part->out->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
            continue;
        }
        kafka_fanout_add(request, &part->base, &part->call.call, &part->call.arena);
        if (describe_prepare(part)) {
            kafka_request_reject(request, ERR_NO_MEMORY, "too many partitions to describe");
            return;
        }
    }
    kafka_fanout_start(request);
    kafka_request_answer_after_calls(request, &kafka_describe_share_group_offsets_response_codec,
                                     &state->response);
}

/* --- AlterShareGroupOffsets --- */

struct offsets_alter_state {
    struct kafka_alter_share_group_offsets_request asked;
    struct share_start_call call;
    struct kafka_request *request;
    int32_t *places; /* of each asked partition among the call's parts; -1: there is no topic */
};

/* False: rejected. */
static bool alter_answer_topic(const struct offsets_alter_state *state, size_t index,
                               const int32_t *places,
                               struct kafka_alter_share_group_offsets_response_topic *out)
{
    const struct kafka_alter_share_group_offsets_request_topic *asked = &state->asked.topics[index];
    const struct broker_topic *topic = kafka_topic_find(state->request, asked->topic_name);
    int16_t refused = kafka_authorizer_read(state->request, asked->topic_name, NULL);
    kafka_alter_share_group_offsets_response_topic_init(out);
    out->topic_name = asked->topic_name;
    if (topic && !refused)
        out->topic_id = topic->id;
    out->partitions =
        kafka_request_alloc(state->request, asked->partitions_count, sizeof(*out->partitions));
    if (!out->partitions)
        return false;
    out->partitions_count = asked->partitions_count;
    for (size_t i = 0; i < asked->partitions_count; i++) {
        struct kafka_alter_share_group_offsets_response_partition *to = &out->partitions[i];
        enum err err = places[i] >= 0 ? state->call.parts[places[i]].err : ERR_NOT_FOUND;
        kafka_alter_share_group_offsets_response_partition_init(to);
        to->partition_index = asked->partitions[i].partition_index;
        to->error_code = refused ? refused : kafka_error_of(err);
        if (err && !refused)
            to->error_message = NO_TOPIC_WORDS;
    }
    return true;
}

static void alter_done(struct broker_call *call)
{
    struct offsets_alter_state *state = CONTAINER_OF(call, struct offsets_alter_state, call.call);
    struct kafka_alter_share_group_offsets_response response;
    const int32_t *places = state->places;
    kafka_alter_share_group_offsets_response_init(&response);
    response.error_code = kafka_error_of_group(call->err);
    if (call->err)
        response.error_message = words_of(call);
    size_t count = call->err ? 0 : state->asked.topics_count;
    response.responses = kafka_request_alloc(state->request, count, sizeof(*response.responses));
    if (!response.responses)
        return;
    for (size_t i = 0; i < count; i++) {
        if (!alter_answer_topic(state, i, places, &response.responses[response.responses_count++]))
            return;
        places += state->asked.topics[i].partitions_count;
    }
    kafka_request_answer(state->request, &kafka_alter_share_group_offsets_response_codec,
                         &response);
}

void kafka_alter_share_group_offsets_handle(struct kafka_request *request)
{
    struct offsets_alter_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_alter_share_group_offsets_request_codec,
                              &state->asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, state->asked.group_id,
                                       &kafka_alter_share_group_offsets_response_codec,
                                       &state->asked))
        return;
    size_t count = 0, place = 0;
    for (size_t i = 0; i < state->asked.topics_count; i++)
        count += state->asked.topics[i].partitions_count;
    state->places = kafka_request_alloc(request, count, sizeof(*state->places));
    if (!state->places)
        return;
    state->request = request;
    state->call.group_id = state->asked.group_id;
    state->call.call.done = alter_done;
    state->call.parts = kafka_request_alloc(request, count, sizeof(*state->call.parts));
    if (!state->call.parts)
        return;
    for (size_t i = 0; i < state->asked.topics_count; i++) {
        const struct kafka_alter_share_group_offsets_request_topic *from = &state->asked.topics[i];
        const struct broker_topic *topic = kafka_topic_find(request, from->topic_name);
        if (kafka_authorizer_read(request, from->topic_name, NULL))
            topic = NULL;
        for (size_t j = 0; j < from->partitions_count; j++) {
            state->places[place++] = topic ? (int32_t)state->call.part_count : -1;
            if (topic)
                state->call.parts[state->call.part_count++] =
                    (struct share_start){.topic_id = topic->id,
                                         .index = from->partitions[j].partition_index,
                                         .start = from->partitions[j].start_offset};
        }
    }
    share_alter_offsets(request->core, &state->call);
}

/* --- DeleteShareGroupOffsets --- */

struct offsets_delete_state {
    struct kafka_delete_share_group_offsets_request asked;
    struct share_forget call;
    struct kafka_request *request;
    int32_t *places; /* of each asked topic among the call's; -1: there is none */
};

static void delete_answer_topic(struct slice name, const struct share_forget_topic *forgotten,
                                struct kafka_delete_share_group_offsets_response_topic *out)
{
    kafka_delete_share_group_offsets_response_topic_init(out);
    out->topic_name = name;
    if (forgotten && forgotten->was_there) {
        out->topic_id = forgotten->id;
        return;
    }
    out->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    out->error_message = forgotten ? NO_OFFSET_WORDS : NO_TOPIC_WORDS;
}

static void delete_done(struct broker_call *call)
{
    struct offsets_delete_state *state = CONTAINER_OF(call, struct offsets_delete_state, call.call);
    struct kafka_request *request = state->request;
    struct kafka_delete_share_group_offsets_response response;
    kafka_delete_share_group_offsets_response_init(&response);
    response.error_code = kafka_error_of_group(call->err);
    if (call->err)
        response.error_message = words_of(call);
    size_t count = call->err ? 0 : state->asked.topics_count;
    response.responses = kafka_request_alloc(request, count, sizeof(*response.responses));
    if (!response.responses)
        return;
    for (size_t i = 0; i < count; i++)
        delete_answer_topic(state->asked.topics[i].topic_name,
                            state->places[i] >= 0 ? &state->call.topics[state->places[i]] : NULL,
                            &response.responses[i]);
    for (size_t i = 0; i < count; i++) {
        int16_t refused = kafka_authorizer_read(request, response.responses[i].topic_name, NULL);
        if (refused)
            response.responses[i].error_code = refused;
    }
    response.responses_count = count;
    kafka_request_answer(request, &kafka_delete_share_group_offsets_response_codec, &response);
}

void kafka_delete_share_group_offsets_handle(struct kafka_request *request)
{
    struct offsets_delete_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_delete_share_group_offsets_request_codec,
                              &state->asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_DELETE, state->asked.group_id,
                                       &kafka_delete_share_group_offsets_response_codec,
                                       &state->asked))
        return;
    size_t count = state->asked.topics_count;
    state->request = request;
    state->call.group_id = state->asked.group_id;
    state->call.call.done = delete_done;
    state->places = kafka_request_alloc(request, count, sizeof(*state->places));
    if (!state->places)
        return;
    state->call.topics = kafka_request_alloc(request, count, sizeof(*state->call.topics));
    if (!state->call.topics)
        return;
    for (size_t i = 0; i < count; i++) {
        const struct broker_topic *topic =
            kafka_topic_find(request, state->asked.topics[i].topic_name);
        if (kafka_authorizer_read(request, state->asked.topics[i].topic_name, NULL))
            topic = NULL;
        state->places[i] = topic ? (int32_t)state->call.topic_count : -1;
        if (topic)
            state->call.topics[state->call.topic_count++] =
                (struct share_forget_topic){.id = topic->id};
    }
    share_delete_offsets(request->core, &state->call);
}
