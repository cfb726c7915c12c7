// OffsetCommit: a group commits offsets.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_offset_commit.h"
#include "state/group/group.h"

struct commit_state {
    struct group_offset_commit commit;
    struct kafka_request *request;
    struct kafka_offset_commit_response response;
    int16_t **codes; /* where the code of each offset goes */
};

static int16_t offset_commit_code(const struct commit_state *state, enum err err)
{
    if (err == ERR_TOO_LARGE)
        return KAFKA_OFFSET_METADATA_TOO_LARGE;
    if (err == ERR_NOT_FOUND && state->request->version < 9)
        return KAFKA_ILLEGAL_GENERATION;
    return kafka_error_of_group(err);
}

static void commit_done(struct broker_call *call)
{
    struct commit_state *state = CONTAINER_OF(call, struct commit_state, commit.call);
    for (size_t i = 0; i < state->commit.offset_count; i++) {
        enum err err = call->err ? call->err : state->commit.offsets[i].err;
        *state->codes[i] = offset_commit_code(state, err);
    }
    kafka_request_answer(state->request, &kafka_offset_commit_response_codec, &state->response);
}

static const struct broker_topic *commit_topic(struct kafka_request *request,
                                               const struct kafka_offset_commit_request_topic *in)
{
    return request->version >= 10 ? kafka_topic_find_id(request, &in->topic_id)
                                  : kafka_topic_find(request, in->name);
}

/* Offsets of partitions that exist go to the group; the others have their answer. */
static void commit_topic_fill(struct commit_state *state,
                              const struct kafka_offset_commit_request_topic *in,
                              const struct kafka_offset_commit_response_topic *out)
{
    struct kafka_request *request = state->request;
    const struct broker_topic *topic = commit_topic(request, in);
    struct slice name = topic ? arena_copy(&request->arena, topic->name) : SLICE_NULL;
    int16_t refused = request->version >= 10 ? kafka_authorizer_read_by_id(request, topic, NULL)
                                             : kafka_authorizer_read(request, in->name, NULL);
    for (size_t i = 0; i < in->partitions_count; i++) {
        const struct kafka_offset_commit_request_partition *part = &in->partitions[i];
        if (refused) {
            out->partitions[i].error_code = refused;
            continue;
        }
        if (!name.data || !broker_topic_has(topic, part->partition_index)) {
            out->partitions[i].error_code = request->version >= 10 && !topic
                                                ? KAFKA_UNKNOWN_TOPIC_ID
                                                : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            continue;
        }
        size_t at = state->commit.offset_count++;
        state->codes[at] = &out->partitions[i].error_code;
        state->commit.offsets[at] =
            (struct group_offset){.topic = name,
                                  .topic_id = topic->id,
                                  .partition = part->partition_index,
                                  .offset = part->committed_offset,
                                  .leader_epoch = part->committed_leader_epoch,
                                  .metadata = slice_or_empty(part->committed_metadata),
                                  .commit_ms = -1};
    }
}

/* False: the request has been rejected. */
static bool commit_fill(struct commit_state *state, const struct kafka_offset_commit_request *asked)
{
    size_t count;
    struct kafka_request *request = state->request;
    if (!kafka_request_echo(request, &kafka_offset_commit_response_codec, asked, &state->response,
                            &count))
        return false;
    state->codes = kafka_request_alloc(request, count, sizeof(*state->codes));
    if (!state->codes)
        return false;
    state->commit.offsets = kafka_request_alloc(request, count, sizeof(*state->commit.offsets));
    if (!state->commit.offsets)
        return false;
    for (size_t i = 0; i < asked->topics_count; i++)
        commit_topic_fill(state, &asked->topics[i], &state->response.topics[i]);
    return true;
}

void kafka_offset_commit_handle(struct kafka_request *request)
{
    struct kafka_offset_commit_request asked;
    struct commit_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_offset_commit_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, asked.group_id,
                                       &kafka_offset_commit_response_codec, &asked))
        return;
    state->request = request;
    struct group_offset_commit *commit = &state->commit;
    commit->call.done = commit_done;
    commit->group_id = asked.group_id;
    commit->member_id = asked.member_id;
    commit->instance_id = asked.group_instance_id;
    commit->generation = asked.generation_id_or_member_epoch;
    commit->knows_epochs = request->version >= 9;
    commit->retention_ms = asked.retention_time_ms;
    if (!commit_fill(state, &asked))
        return;
    if (state->commit.offset_count > 0)
        group_offset_commit(request->core, &state->commit);
    else
        kafka_request_answer(request, &kafka_offset_commit_response_codec, &state->response);
}
