// OffsetFetch: committed offsets of one group or, from version 8 on, of several. KIP-709.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/fanout.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_offset_fetch.h"
#include "state/group/confirm.h"
#include "state/group/group.h"

struct fetch_part {
    struct kafka_fanout_part base;
    struct group_confirm confirm;
    struct group_fetch fetch;
    const struct kafka_offset_fetch_request_group *asked;
    struct kafka_offset_fetch_response_group *out;
};

struct fetch_state {
    struct kafka_fanout fanout;
    struct kafka_offset_fetch_request asked;
    struct kafka_offset_fetch_response response;
};

/* Versions up to 7: the one group's answer stands at the top. */
static bool fetch_flatten(struct kafka_request *request)
{
    struct fetch_state *state = request->state;
    struct kafka_offset_fetch_response *response = &state->response;
    const struct kafka_offset_fetch_response_group *group = &response->groups[0];
    response->error_code = group->error_code;
    response->topics = kafka_request_alloc(request, group->topics_count, sizeof(*response->topics));
    if (!response->topics)
        return false;
    response->topics_count = group->topics_count;
    for (size_t i = 0; i < group->topics_count; i++) {
        const struct kafka_offset_fetch_response_group_topic *in = &group->topics[i];
        struct kafka_offset_fetch_response_topic *out = &response->topics[i];
        out->name = in->name;
        out->partitions =
            kafka_request_alloc(request, in->partitions_count, sizeof(*out->partitions));
        if (!out->partitions)
            return false;
        out->partitions_count = in->partitions_count;
        for (size_t j = 0; j < in->partitions_count; j++) {
            const struct kafka_offset_fetch_response_group_partition *from = &in->partitions[j];
            out->partitions[j] = (struct kafka_offset_fetch_response_partition){
                .partition_index = from->partition_index,
                .committed_offset = from->committed_offset,
                .committed_leader_epoch = from->committed_leader_epoch,
                .metadata = from->metadata,
                .error_code = from->error_code};
        }
    }
    return true;
}

static void fetch_answer(struct kafka_request *request)
{
    struct fetch_state *state = request->state;
    if (request->version < 8 && !fetch_flatten(request))
        return;
    kafka_request_answer(request, &kafka_offset_fetch_response_codec, &state->response);
}

static void partition_fill(struct kafka_offset_fetch_response_group_partition *out,
                           const struct group_offset *offset)
{
    *out = (struct kafka_offset_fetch_response_group_partition){
        .partition_index = offset->partition,
        .committed_offset = offset->offset,
        .committed_leader_epoch = offset->leader_epoch,
        .metadata = slice_or_empty(offset->metadata),
        .error_code = kafka_error_of_group(offset->err)};
}

/* --- some partitions --- */

/* In the order in which they were asked for. */
static void asked_fill(struct fetch_part *part, int16_t code)
{
    size_t at = 0;
    for (size_t i = 0; i < part->out->topics_count; i++) {
        struct kafka_offset_fetch_response_group_topic *topic = &part->out->topics[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            struct kafka_offset_fetch_response_group_partition *out = &topic->partitions[j];
            if (out->error_code)
                continue; /* its topic is unknown, or not for the caller */
            const struct group_offset *offset = &part->fetch.offsets[at++];
            if (code == KAFKA_NONE)
                partition_fill(out, offset);
            else
                out->error_code = code;
        }
    }
}

static bool asked_topic(struct fetch_part *part,
                        const struct kafka_offset_fetch_request_group_topic *in,
                        struct kafka_offset_fetch_response_group_topic *out)
{
    struct kafka_request *request = part->base.request;
    struct slice name = in->name;
    int16_t code = KAFKA_NONE;
    if (request->version >= 10) {
        const struct broker_topic *topic = kafka_topic_find_id(request, &in->topic_id);
        code = topic ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_ID;
        name = topic ? arena_copy(&request->arena, topic->name) : slice_text("");
    }
    if (!code)
        code = kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE, name);
    out->name = in->name;
    out->topic_id = in->topic_id;
    out->partitions =
        kafka_request_alloc(request, in->partition_indexes_count, sizeof(*out->partitions));
    if (!out->partitions)
        return false;
    out->partitions_count = in->partition_indexes_count;
    for (size_t i = 0; i < in->partition_indexes_count; i++) {
        kafka_offset_fetch_response_group_partition_init(&out->partitions[i]);
        out->partitions[i].partition_index = in->partition_indexes[i];
        out->partitions[i].committed_offset = -1;
        out->partitions[i].metadata = slice_text("");
        out->partitions[i].error_code = code;
        if (!code)
            part->fetch.offsets[part->fetch.offset_count++] =
                (struct group_offset){.topic = name, .partition = in->partition_indexes[i]};
    }
    return true;
}

static bool asked_prepare(struct fetch_part *part)
{
    struct kafka_request *request = part->base.request;
    const struct kafka_offset_fetch_request_group *asked = part->asked;
    size_t count = 0;
    for (size_t i = 0; i < asked->topics_count; i++)
        count += asked->topics[i].partition_indexes_count;
    part->fetch.offsets = kafka_request_alloc(request, count, sizeof(*part->fetch.offsets));
    if (!part->fetch.offsets)
        return false;
    part->out->topics =
        kafka_request_alloc(request, asked->topics_count, sizeof(*part->out->topics));
    if (!part->out->topics)
        return false;
    part->out->topics_count = asked->topics_count;
    for (size_t i = 0; i < asked->topics_count; i++)
        if (!asked_topic(part, &asked->topics[i], &part->out->topics[i]))
            return false;
    return true;
}

/* --- all partitions --- */

static int offset_compare(const void *a, const void *b)
{
    const struct group_offset *left = a;
    const struct group_offset *right = b;
    int order = slice_compare(left->topic, right->topic);
    if (order != 0)
        return order;
    return (left->partition > right->partition) - (left->partition < right->partition);
}

static size_t topic_run(const struct group_fetch *fetch, size_t first)
{
    size_t next = first + 1;
    while (next < fetch->offset_count &&
           slice_equal(fetch->offsets[next].topic, fetch->offsets[first].topic))
        next++;
    return next;
}

/* False: out of memory. */
static bool all_topic(struct fetch_part *part, size_t first, size_t next)
{
    const struct group_offset *offsets = part->fetch.offsets;
    struct kafka_offset_fetch_response_group_topic *out =
        &part->out->topics[part->out->topics_count];
    if (kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE, offsets[first].topic))
        return true; /* hidden */
    if (part->base.request->version >= 10) {
        const struct broker_topic *topic =
            kafka_topic_find(part->base.request, offsets[first].topic);
        if (!topic)
            return true; /* it is gone, and has no id to name it by */
        out->topic_id = topic->id;
    }
    out->name = offsets[first].topic;
    out->partitions = arena_alloc_array(&part->fetch.arena, next - first, sizeof(*out->partitions));
    if (!out->partitions)
        return false;
    out->partitions_count = next - first;
    for (size_t i = first; i < next; i++)
        partition_fill(&out->partitions[i - first], &offsets[i]);
    part->out->topics_count++;
    return true;
}

static bool all_fill(struct fetch_part *part)
{
    struct group_fetch *fetch = &part->fetch;
    if (fetch->offset_count == 0)
        return true;
    qsort(fetch->offsets, fetch->offset_count, sizeof(*fetch->offsets), offset_compare);
    size_t topics = 0;
    for (size_t i = 0; i < fetch->offset_count; i = topic_run(fetch, i))
        topics++;
    part->out->topics = arena_alloc_array(&fetch->arena, topics, sizeof(*part->out->topics));
    if (!part->out->topics)
        return false;
    for (size_t i = 0; i < fetch->offset_count;) {
        size_t next = topic_run(fetch, i);
        if (!all_topic(part, i, next))
            return false;
        i = next;
    }
    return true;
}

/* --- both --- */

static void fetch_done(struct broker_call *call)
{
    struct fetch_part *part = CONTAINER_OF(call, struct fetch_part, fetch.call);
    int16_t code = kafka_error_of_group(call->err);
    if (part->fetch.all && !call->err && !all_fill(part))
        code = kafka_error_of_group(ERR_NO_MEMORY);
    if (!code)
        code = kafka_error_of_group(kafka_fanout_charge(&part->base));
    if (!part->fetch.all)
        asked_fill(part, part->base.request->version < 2 ? code : KAFKA_NONE);
    if (code && part->base.request->version >= 2) {
        part->out->error_code = code;
        part->out->topics_count = 0;
    }
    kafka_fanout_end(&part->base);
}

static void fetch_confirmed(struct broker_call *call)
{
    struct fetch_part *part = CONTAINER_OF(call, struct fetch_part, confirm.call);
    part->fetch.call.err = call->err;
    if (call->err)
        fetch_done(&part->fetch.call);
    else
        group_fetch(part->base.request->core, &part->fetch);
}

static void fetch_ask(struct kafka_fanout_part *base)
{
    struct fetch_part *part = CONTAINER_OF(base, struct fetch_part, base);
    part->confirm =
        (struct group_confirm){.call.done = fetch_confirmed, .group_id = part->fetch.group_id};
    group_confirm(base->request->core, &part->confirm);
}

/* False: the request has been rejected. */
static bool fetch_part_prepare(struct kafka_request *request, struct fetch_part *part,
                               const struct kafka_offset_fetch_request_group *asked)
{
    const struct fetch_state *state = request->state;
    part->asked = asked;
    part->base.request = request;
    part->out->group_id = asked->group_id;
    part->fetch = (struct group_fetch){.call.done = fetch_done,
                                       .group_id = asked->group_id,
                                       .member_id = asked->member_id,
                                       .member_epoch = asked->member_epoch,
                                       .require_stable = state->asked.require_stable,
                                       .all = asked->topics == NULL};
    bool is_allowed = kafka_authorizer_allows(request, SECURITY_ACL_GROUP, SECURITY_ACL_DESCRIBE,
                                              asked->group_id);
    if (is_allowed)
        kafka_fanout_add(request, &part->base, &part->fetch.call, &part->fetch.arena);
    else if (request->version >= 2)
        part->out->error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (!part->fetch.all && (is_allowed || request->version < 2) && !asked_prepare(part))
        return false;
    if (!is_allowed && request->version < 2)
        asked_fill(part, KAFKA_GROUP_AUTHORIZATION_FAILED);
    return true;
}

/* Versions up to 7 ask for one group. */
static bool fetch_lift(struct kafka_request *request, struct kafka_offset_fetch_request *asked)
{
    asked->groups = kafka_request_alloc(request, 1, sizeof(*asked->groups));
    if (!asked->groups)
        return false;
    asked->groups_count = 1;
    kafka_offset_fetch_request_group_init(&asked->groups[0]);
    asked->groups[0].group_id = asked->group_id;
    if (!asked->topics)
        return true;
    asked->groups[0].topics =
        kafka_request_alloc(request, asked->topics_count, sizeof(*asked->groups[0].topics));
    if (!asked->groups[0].topics)
        return false;
    asked->groups[0].topics_count = asked->topics_count;
    for (size_t i = 0; i < asked->topics_count; i++) {
        struct kafka_offset_fetch_request_group_topic *to = &asked->groups[0].topics[i];
        to->name = asked->topics[i].name;
        to->partition_indexes = asked->topics[i].partition_indexes;
        to->partition_indexes_count = asked->topics[i].partition_indexes_count;
    }
    return true;
}

void kafka_offset_fetch_handle(struct kafka_request *request)
{
    struct fetch_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_offset_fetch_request_codec, &state->asked))
        return;
    if (request->version < 8 && !fetch_lift(request, &state->asked))
        return;
    kafka_offset_fetch_response_init(&state->response);
    size_t count = state->asked.groups_count;
    struct fetch_part *parts = kafka_request_alloc(request, count, sizeof(*parts));
    if (!parts)
        return;
    state->response.groups = kafka_request_alloc(request, count, sizeof(*state->response.groups));
    if (!state->response.groups)
        return;
    state->response.groups_count = count;
    request->state = state;
    kafka_fanout_init(&state->fanout, request, fetch_ask);
    for (size_t i = 0; i < count; i++) {
        parts[i].out = &state->response.groups[i];
        if (!fetch_part_prepare(request, &parts[i], &state->asked.groups[i]))
            return;
    }
    kafka_fanout_start(request);
    kafka_request_after_calls(request, fetch_answer);
}
