// DescribeProducers: the producers that a partition knows, and where their transactions began.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_describe_producers.h"

#include "broker/selector.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"

struct producers_part {
    struct broker_producers describe;
    struct broker_selector_follower follower;
    struct kafka_request *request;
    struct kafka_describe_producers_response_partition *out;
};

struct producers {
    struct kafka_describe_producers_request asked;
    struct kafka_describe_producers_response response;
};

/* False: out of memory. */
static bool part_fill(struct producers_part *part)
{
    struct broker_producers *found = &part->describe;
    struct kafka_describe_producers_response_producer *list =
        arena_alloc_array(&part->request->arena, found->count, sizeof(*list));
    if (!list)
        return found->count == 0;
    for (size_t i = 0; i < found->count; i++) {
        const struct store_producer *producer = &found->producers[i];
        kafka_describe_producers_response_producer_init(&list[i]);
        list[i].producer_id = producer->producer_id;
        list[i].producer_epoch = producer->epoch;
        list[i].last_sequence = producer->last_sequence;
        list[i].last_timestamp = producer->last_timestamp_ms;
        list[i].coordinator_epoch = producer->coordinator_epoch;
        list[i].current_txn_start_offset = producer->transaction_first;
    }
    part->out->active_producers = list;
    part->out->active_producers_count = found->count;
    return true;
}

static void part_done(struct broker_call *call)
{
    struct producers_part *part = CONTAINER_OF(call, struct producers_part, describe.call);
    enum err err = call->err;
    if (!err && !part_fill(part))
        err = ERR_NO_MEMORY;
    part->out->error_code = kafka_error_of_read(err);
    broker_producers_release(&part->describe);
    kafka_request_call_end(part->request);
}

static void part_followed(struct broker_call *call)
{
    struct producers_part *part = CONTAINER_OF(call, struct producers_part, follower.call);
    if (call->err) {
        part->out->error_code = kafka_error_of_read(call->err);
        kafka_request_call_end(part->request);
        return;
    }
    broker_producers_describe(part->request->core, part->follower.partition, &part->describe);
    broker_selector_release(part->follower.partition);
}

/* A follower that may serve consumers describes its own log. */
static void part_start(struct kafka_request *request, struct slice name,
                       struct producers_part *part)
{
    int32_t index = part->out->partition_index;
    const struct broker_topic *topic = kafka_topic_find(request, name);
    struct broker_partition *partition = topic ? broker_partition_at(topic, index) : NULL;
    int16_t code = kafka_topic_absence(request, topic, index, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    bool may_follow = code == KAFKA_NOT_LEADER_OR_FOLLOWER && broker_topic_has(topic, index) &&
                      !topic->stream_config;
    if (!partition && !may_follow) {
        if (kafka_topic_name_fault(name))
            code = KAFKA_INVALID_TOPIC_EXCEPTION;
        part->out->error_code = code;
        return;
    }
    part->request = request;
    part->describe.call.done = part_done;
    part->follower.call.done = part_followed;
    kafka_request_call_begin(request);
    if (partition)
        broker_producers_describe(request->core, partition, &part->describe);
    else
        broker_selector_follow(request->core, topic, index, &part->follower);
}

void kafka_describe_producers_handle(struct kafka_request *request)
{
    size_t count;
    struct producers *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state ||
        !kafka_request_decode(request, &kafka_describe_producers_request_codec, &state->asked) ||
        !kafka_request_echo(request, &kafka_describe_producers_response_codec, &state->asked,
                            &state->response, &count))
        return;
    struct producers_part *part = kafka_request_alloc(request, count, sizeof(*part));
    if (!part)
        return;
    for (size_t i = 0; i < state->response.topics_count; i++) {
        const struct kafka_describe_producers_response_topic *out = &state->response.topics[i];
        int16_t refused = kafka_authorizer_topic(request, SECURITY_ACL_READ, out->name);
        for (size_t j = 0; j < out->partitions_count; j++, part++) {
            part->out = &out->partitions[j];
            part->out->error_code = refused;
            if (!refused)
                part_start(request, out->name, part);
        }
    }
    kafka_request_answer_after_calls(request, &kafka_describe_producers_response_codec,
                                     &state->response);
}
