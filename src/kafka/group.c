// Serves the describe requests of all kinds of groups, and groups their assignments by topic.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/group.h"

#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/relay.h"
#include "kafka/topic.h"

bool kafka_group_topics_are_visible(const struct kafka_request *request, const struct slice *names,
                                    size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE, names[i]))
            return false;
    return true;
}

struct slice kafka_group_error_message(const struct broker_call *call)
{
    if (call->err == ERR_MOVED && !call->diag.text[0])
        return SLICE_NULL; /* clients have a better text for NOT_COORDINATOR */
    return slice_text(call->diag.text[0] ? call->diag.text : err_text(call->err));
}

/* --- assignments --- */

static bool is_topic_start(const struct group_part *parts, size_t index)
{
    return index == 0 || !uuid_equal(&parts[index].topic, &parts[index - 1].topic);
}

static size_t topics_count(const struct group_part *parts, size_t count)
{
    size_t topics = 0;
    for (size_t i = 0; i < count; i++)
        topics += is_topic_start(parts, i);
    return topics;
}

/* indexes has room for all parts, and out for all topics. */
static void topics_fill(const struct group_part *parts, size_t count, int32_t *indexes,
                        struct kafka_group_topic *out)
{
    size_t topics = 0;
    for (size_t i = 0; i < count; i++) {
        if (is_topic_start(parts, i))
            out[topics++] =
                (struct kafka_group_topic){.id = parts[i].topic, .partitions = indexes + i};
        out[topics - 1].partition_count++;
        indexes[i] = parts[i].index;
    }
}

struct kafka_group_topic *kafka_group_assignment(struct kafka_request *request,
                                                 const struct group_part *parts, size_t count,
                                                 size_t *out_count)
{
    *out_count = topics_count(parts, count);
    int32_t *indexes = kafka_request_alloc(request, count, sizeof(*indexes));
    struct kafka_group_topic *topics =
        indexes ? kafka_request_alloc(request, *out_count, sizeof(*topics)) : NULL;
    if (topics)
        topics_fill(parts, count, indexes, topics);
    return topics;
}

enum err kafka_group_describe_assignment(struct kafka_group_part *part,
                                         const struct group_parts *parts,
                                         struct kafka_group_topic **out, size_t *out_count)
{
    struct arena *arena = &part->describe.arena;
    size_t count = topics_count(parts->items, parts->count), kept = 0;
    int32_t *indexes = arena_alloc_array(arena, parts->count, sizeof(*indexes));
    struct kafka_group_topic *topics = arena_alloc_array(arena, count, sizeof(*topics));
    if (!indexes || !topics)
        return ERR_NO_MEMORY;
    topics_fill(parts->items, parts->count, indexes, topics);
    for (size_t i = 0; i < count; i++) {
        const struct broker_topic *topic = kafka_topic_find_id(part->base.request, &topics[i].id);
        if (!topic)
            continue;
        if (kafka_authorizer_topic(part->base.request, SECURITY_ACL_DESCRIBE, topic->name))
            return ERR_ACCESS;
        topics[i].name = arena_copy(arena, topic->name);
        if (!topics[i].name.data)
            return ERR_NO_MEMORY;
        topics[kept++] = topics[i];
    }
    *out = topics;
    *out_count = kept;
    return ERR_OK;
}

/* --- descriptions --- */

struct describe_state {
    struct kafka_fanout fanout;
    const struct kafka_group_describe_ops *ops;
    bool with_operations;
};

void kafka_group_describe_operations(const struct kafka_group_part *part, int32_t *operations)
{
    const struct describe_state *state = part->base.request->state;
    if (state->with_operations)
        *operations =
            kafka_authorizer_group_operations(part->base.request, part->describe.group_id);
}

static void describe_start(struct kafka_fanout_part *base)
{
    struct kafka_group_part *part = CONTAINER_OF(base, struct kafka_group_part, base);
    group_describe(base->request->core, &part->describe);
}

static void describe_done(struct broker_call *call)
{
    struct kafka_group_part *part = CONTAINER_OF(call, struct kafka_group_part, describe.call);
    const struct describe_state *state = part->base.request->state;
    if (!call->err)
        call->err = state->ops->fill(part);
    if (!call->err)
        call->err = kafka_fanout_charge(&part->base);
    state->ops->finish(part, kafka_error_of_group(call->err),
                       call->err ? kafka_group_error_message(call) : SLICE_NULL);
    kafka_fanout_end(&part->base);
}

void kafka_group_describe(struct kafka_request *request, const struct kafka_group_describe_ops *ops,
                          const void *asked, const struct slice *group_ids, bool with_operations)
{
    size_t count;
    struct describe_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    void *response = state ? kafka_request_alloc(request, 1, ops->response_codec->size) : NULL;
    if (!response || !kafka_request_echo(request, ops->response_codec, asked, response, &count))
        return;
    struct kafka_group_part *parts = kafka_request_alloc(request, count, sizeof(*parts));
    if (!parts)
        return;
    state->ops = ops;
    state->with_operations = with_operations;
    request->state = state;
    kafka_fanout_init(&state->fanout, request, describe_start);
    for (size_t i = 0; i < count; i++) {
        parts[i] = (struct kafka_group_part){
            .describe = {.call.done = describe_done, .group_id = group_ids[i], .kind = ops->kind},
            .response = response,
            .index = i};
        if (kafka_authorizer_allows(request, SECURITY_ACL_GROUP, SECURITY_ACL_DESCRIBE,
                                    group_ids[i]))
            kafka_fanout_add(request, &parts[i].base, &parts[i].describe.call,
                             &parts[i].describe.arena);
        else
            ops->finish(&parts[i], KAFKA_GROUP_AUTHORIZATION_FAILED, SLICE_NULL);
    }
    kafka_fanout_start(request);
    kafka_relay_answer_after_calls(request, ops->response_codec, response);
}
