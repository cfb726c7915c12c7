// OffsetDelete: deletes committed offsets of a group.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_offset_delete.h"
#include "state/group/group.h"

struct deletion_state {
    struct group_forget deletion;
    struct kafka_request *request;
    struct kafka_offset_delete_response response;
    int16_t **codes;
};

static void deletion_done(struct broker_call *call)
{
    struct deletion_state *state = CONTAINER_OF(call, struct deletion_state, deletion.call);
    state->response.error_code = kafka_error_of_group(call->err);
    if (call->err)
        state->response.topics_count = 0;
    for (size_t i = 0; i < state->deletion.offset_count && !call->err; i++)
        *state->codes[i] =
            state->deletion.offsets[i].err ? KAFKA_GROUP_SUBSCRIBED_TO_TOPIC : KAFKA_NONE;
    kafka_request_answer(state->request, &kafka_offset_delete_response_codec, &state->response);
}

static void deletion_topic_fill(struct deletion_state *state,
                                const struct kafka_offset_delete_response_topic *out)
{
    const struct broker_topic *topic = kafka_topic_find(state->request, out->name);
    int16_t refused = kafka_authorizer_read(state->request, out->name, NULL);
    for (size_t i = 0; i < out->partitions_count; i++) {
        int32_t index = out->partitions[i].partition_index;
        if (refused) {
            out->partitions[i].error_code = refused;
            continue;
        }
        if (!broker_topic_has(topic, index)) {
            out->partitions[i].error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            continue;
        }
        size_t at = state->deletion.offset_count++;
        state->codes[at] = &out->partitions[i].error_code;
        state->deletion.offsets[at].topic = out->name;
        state->deletion.offsets[at].partition = index;
    }
}

void kafka_offset_delete_handle(struct kafka_request *request)
{
    size_t count;
    struct kafka_offset_delete_request asked;
    struct deletion_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_offset_delete_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_DELETE, asked.group_id,
                                       &kafka_offset_delete_response_codec, &asked) ||
        !kafka_request_echo(request, &kafka_offset_delete_response_codec, &asked, &state->response,
                            &count))
        return;
    state->request = request;
    state->deletion.call.done = deletion_done;
    state->deletion.group_id = asked.group_id;
    state->codes = kafka_request_alloc(request, count, sizeof(*state->codes));
    if (!state->codes)
        return;
    state->deletion.offsets = kafka_request_alloc(request, count, sizeof(*state->deletion.offsets));
    if (!state->deletion.offsets)
        return;
    for (size_t i = 0; i < state->response.topics_count; i++)
        deletion_topic_fill(state, &state->response.topics[i]);
    group_forget(request->core, &state->deletion);
}
