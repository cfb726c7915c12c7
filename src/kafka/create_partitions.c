// CreatePartitions: adds partitions to topics.
// SPDX-License-Identifier: Apache-2.0
#include "broker/owned_settings.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/quota.h"
#include "kafka/routing.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_create_partitions.h"

/* Clients know THROTTLING_QUOTA_EXCEEDED from this version on (KIP-599). */
#define CREATE_STRICT_VERSION 3

struct topics_grow {
    struct broker_topic_grow grow;
    struct kafka_request *request;
    struct kafka_create_partitions_response_result *out;
};

struct growth {
    struct kafka_create_partitions_request asked;
    struct kafka_create_partitions_response response;
};

static int16_t create_partitions_code(enum err err)
{
    return err == ERR_INVALID || err == ERR_LIMIT ? KAFKA_INVALID_PARTITIONS
                                                  : kafka_error_of_change(err);
}

static void topic_grown(struct broker_call *call)
{
    struct topics_grow *grow = CONTAINER_OF(call, struct topics_grow, grow.call);
    if (call->err) {
        grow->out->error_code = create_partitions_code(call->err);
        grow->out->error_message = kafka_request_words(grow->request, &call->diag);
    }
    kafka_request_call_end(grow->request);
}

static int16_t growth_validate(struct kafka_request *request,
                               const struct kafka_create_partitions_request_topic *asked,
                               const struct broker_topic *topic, struct diag *diag)
{
    int32_t node = broker_node_id(broker_of(request->core));
    if (!topic) {
        diag_set(diag, "This server does not host this topic-partition.");
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    uint32_t now = topic->partition_count;
    if (asked->count == (int32_t)now) {
        diag_set(diag, "Topic already has %u partition(s).", now);
        return KAFKA_INVALID_PARTITIONS;
    }
    if (asked->count < (int32_t)now) {
        diag_set(diag, "The topic %.*s currently has %u partition(s); %d would not be an increase.",
                 (int)topic->name.size, (const char *)topic->name.data, now, asked->count);
        return KAFKA_INVALID_PARTITIONS;
    }
    size_t more = (size_t)asked->count - now;
    if (asked->assignments && asked->assignments_count != more) {
        diag_set(diag,
                 "Attempted to add %zu additional partition(s), but only %zu assignment(s) were "
                 "specified.",
                 more, asked->assignments_count);
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    }
    for (size_t i = 0; i < asked->assignments_count; i++)
        if (asked->assignments[i].broker_ids_count != 1 ||
            asked->assignments[i].broker_ids[0] != node) {
            diag_set(diag, "The manual partition assignment can only be node %d.", node);
            return KAFKA_INVALID_REPLICA_ASSIGNMENT;
        }
    return KAFKA_NONE;
}

static void growth_start(struct kafka_request *request,
                         const struct kafka_create_partitions_request_topic *asked,
                         struct topics_grow *grow)
{
    struct growth *state = request->state;
    const struct broker_topic *topic = kafka_topic_find(request, asked->name);
    struct diag diag = {""};
    grow->out->error_code = request->refusal; /* routing.c may have refused the whole request */
    if (request->refusal == KAFKA_POLICY_VIOLATION)
        diag_set(&diag, KAFKA_ROUTING_STREAM_REFUSAL);
    if (request->refusal == KAFKA_INVALID_PARTITIONS &&
        !(topic && broker_owned_settings_check_growth(request->core, topic, &diag)))
        diag_set(&diag, "One request cannot add more than 10000 partitions, or any to a compacted "
                        "keyed source.");
    if (!grow->out->error_code)
        grow->out->error_code = kafka_authorizer_topic(request, SECURITY_ACL_ALTER, asked->name);
    if (!grow->out->error_code)
        grow->out->error_code = growth_validate(request, asked, topic, &diag);
    if (!grow->out->error_code && !state->asked.validate_only &&
        kafka_quota_change(request, (size_t)asked->count - topic->partition_count,
                           CREATE_STRICT_VERSION)) {
        diag_set(&diag, "The throttling quota has been exceeded.");
        grow->out->error_code = KAFKA_THROTTLING_QUOTA_EXCEEDED;
    }
    grow->out->error_message = kafka_request_words(request, &diag);
    if (grow->out->error_code)
        return;
    grow->request = request;
    grow->grow.call.done = topic_grown;
    grow->grow.id = topic->id;
    grow->grow.partition_count = asked->count;
    grow->grow.validate_only = state->asked.validate_only;
    kafka_request_call_begin(request);
    broker_topic_grow(request->core, &grow->grow);
}

void kafka_create_partitions_handle(struct kafka_request *request)
{
    size_t count;
    struct growth *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state ||
        !kafka_request_decode(request, &kafka_create_partitions_request_codec, &state->asked) ||
        !kafka_request_echo(request, &kafka_create_partitions_response_codec, &state->asked,
                            &state->response, &count))
        return;
    struct topics_grow *grows = kafka_request_alloc(request, count, sizeof(*grows));
    if (!grows)
        return;
    for (size_t i = 0; i < count; i++) {
        grows[i].out = &state->response.results[i];
        growth_start(request, &state->asked.topics[i], &grows[i]);
    }
    kafka_request_answer_after_calls(request, &kafka_create_partitions_response_codec,
                                     &state->response);
}
