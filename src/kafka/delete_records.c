// DeleteRecords: moves the start of logs (KIP-107), or accepts the loss of damaged records.
// SPDX-License-Identifier: Apache-2.0
#include "broker/loss.h"
#include "broker/tenant.h"
#include "lib/wire/kafka_delete_records.h"

#include "broker/topic_config.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/relay.h"
#include "kafka/topic.h"

struct records_part {
    union {
        struct broker_trim trim;
        struct broker_loss_accept accept;
    };
    struct kafka_request *request;
    struct kafka_delete_records_response_partition *out;
};

struct records {
    struct kafka_delete_records_request asked;
    struct kafka_delete_records_response response;
};

static void part_done(struct broker_call *call)
{
    struct records_part *part = CONTAINER_OF(call, struct records_part, trim.call);
    part->out->error_code =
        call->err == ERR_TIMEOUT ? KAFKA_REQUEST_TIMED_OUT : kafka_error_of_read(call->err);
    part->out->low_watermark = call->err ? -1 : part->trim.log_start;
    kafka_request_call_end(part->request);
}

static int16_t part_judge(const struct kafka_request *request, const struct broker_topic *topic,
                          int32_t index, int64_t offset)
{
    if (!topic || !broker_partition_at(topic, index))
        return kafka_topic_absence(request, topic, index, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    if (topic->internal)
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    if (!strstr(topic->config->cleanup_policy, "delete"))
        return KAFKA_POLICY_VIOLATION;
    return offset < -1 ? KAFKA_OFFSET_OUT_OF_RANGE : KAFKA_NONE;
}

static void part_start(struct kafka_request *request, const struct broker_topic *topic,
                       const struct kafka_delete_records_request_partition *asked,
                       struct records_part *part)
{
    const struct records *state = request->state;
    struct broker_partition *partition =
        topic ? broker_partition_at(topic, asked->partition_index) : NULL;
    part->out->low_watermark = -1;
    part->out->error_code = part_judge(request, topic, asked->partition_index, asked->offset);
    if (part->out->error_code)
        return;
    part->request = request;
    part->trim.call.done = part_done;
    part->trim.offset = asked->offset;
    part->trim.wait_ns = (uint64_t)MAX(state->asked.timeout_ms, 0) * 1000000 + 1;
    kafka_request_call_begin(request);
    broker_trim(request->core, partition, &part->trim);
}

static void loss_done(struct broker_call *call)
{
    struct records_part *part = CONTAINER_OF(call, struct records_part, accept.call);
    part->out->error_code = kafka_error_of(call->err);
    if (!call->err) {
        part->out->loss_first = part->accept.loss.span.first;
        part->out->loss_next = part->accept.loss.span.next;
    }
    kafka_request_call_end(part->request);
}

/* The server's operator may also name a hidden topic, or a local topic of a cluster's node. */
static const struct broker_topic *loss_topic(const struct kafka_request *request, struct slice name)
{
    const struct broker_topic *topic = kafka_topic_find(request, name);
    if (topic || !broker_tenant_allows_server(request->core, &request->caller, SECURITY_ACL_ALTER))
        return topic;
    return broker_topic_find(request->core, BROKER_SCOPE_BOTH, name);
}

/* Any node serves this, whichever leads the partition. */
static void loss_start(struct kafka_request *request, const struct broker_topic *topic,
                       const struct kafka_delete_records_request_partition *asked,
                       struct records_part *part)
{
    part->out->low_watermark = -1;
    if (!broker_topic_has(topic, asked->partition_index))
        part->out->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    else if (broker_loss_is_exempt(topic->name))
        part->out->error_code = KAFKA_INVALID_TOPIC_EXCEPTION;
    else if (asked->loss_first < 0 || asked->loss_next <= asked->loss_first)
        part->out->error_code = KAFKA_INVALID_REQUEST;
    if (part->out->error_code)
        return;
    part->request = request;
    part->accept.call.done = loss_done;
    part->accept.loss = (struct broker_loss){
        topic->id, asked->partition_index, {asked->loss_first, asked->loss_next}};
    kafka_request_call_begin(request);
    broker_loss_accept(request->core, &part->accept);
}

void kafka_delete_records_handle(struct kafka_request *request)
{
    size_t count;
    struct records *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state ||
        !kafka_request_decode(request, &kafka_delete_records_request_codec, &state->asked) ||
        !kafka_request_echo(request, &kafka_delete_records_response_codec, &state->asked,
                            &state->response, &count))
        return;
    struct records_part *part = kafka_request_alloc(request, count, sizeof(*part));
    if (!part)
        return;
    for (size_t i = 0; i < state->asked.topics_count; i++) {
        const struct kafka_delete_records_request_topic *asked = &state->asked.topics[i];
        const struct broker_topic *topic = kafka_topic_find(request, asked->name);
        int16_t refused = kafka_authorizer_topic(request, SECURITY_ACL_DELETE, asked->name);
        for (size_t j = 0; j < asked->partitions_count; j++, part++) {
            part->out = &state->response.topics[i].partitions[j];
            part->out->error_code = refused;
            if (!refused && asked->partitions[j].loss_next != 0)
                loss_start(request, loss_topic(request, asked->name), &asked->partitions[j], part);
            else if (!refused)
                part_start(request, topic, &asked->partitions[j], part);
        }
    }
    kafka_relay_answer_after_calls(request, &kafka_delete_records_response_codec, &state->response);
}
