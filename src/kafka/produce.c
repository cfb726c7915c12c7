// Produce: checks what a request may hold, appends each batch, answers when all are durable.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer_schemas.h"
#include "lib/wire/kafka_produce.h"

#include <stdlib.h>

#include "broker/prefetch.h"
#include "broker/refusals.h"
#include "cluster/proof.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/gate.h"
#include "kafka/handlers.h"
#include "kafka/leaders.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "kafka/usage.h"
#include "lib/base/crc32c.h"
#include "lib/base/prefetch.h"
#include "state/audit/audit.h"

/* Fewer bytes than this cannot hold a batch's length and magic. */
#define PRODUCE_BATCH_SIZE_SEEN (BATCH_MAGIC_AT + 1)

/* From these versions on: TRANSACTION_ABORTABLE is known; a partition joins a transaction with its
 * first batch. */
#define PRODUCE_ABORTABLE_VERSION 11
#define PRODUCE_ADDING_VERSION    12
/* From this one on the answer names the leader that the client looks for. */
#define PRODUCE_LEADER_VERSION 10

/* Of one batch; records beyond have the partition's words, as clients take it. */
#define PRODUCE_FAULT_WORDS_MAX 1000

/* Parts of up to this size are charged only with the response, so that a server at its memory limit
 * does not close the connections of ordinary producers. */
#define PRODUCE_UNCHARGED_SIZE_MAX ((size_t)1 << 20)

#define PRODUCE_PREFETCH_COUNT ((size_t)16)  /* partitions at a time */
#define PRODUCE_PREFETCH_AHEAD 2             /* parts: their appends take as long as a cache miss */
#define PRODUCE_PREFETCH_SIZE  ((size_t)256) /* of a batch */

struct produce_part {
    struct kafka_gate_append gated;
    struct kafka_request *request;
    struct kafka_produce_response_partition *out;
};

struct produce {
    struct kafka_produce_request asked;
    struct kafka_produce_response response;
    size_t part_count;
    struct kafka_leaders *leaders;                   /* NULL: the answer names none */
    struct kafka_produce_response_partition **moved; /* that they are about, in the same order */
    bool failed;
};

/* --- the answer ------------------------------------------------------------------------------- */

static void leaders_found(struct kafka_request *request)
{
    struct produce *state = request->state;
    struct kafka_produce_response *response = &state->response;
    const struct kafka_leaders *leaders = state->leaders;
    response->node_endpoints =
        kafka_request_alloc(request, leaders->node_count, sizeof(*response->node_endpoints));
    if (!response->node_endpoints)
        return;
    for (size_t i = 0; i < leaders->count; i++)
        state->moved[i]->current_leader = (struct kafka_produce_response_leader){
            leaders->places[i].leader, leaders->places[i].epoch};
    for (size_t i = 0; i < leaders->node_count; i++)
        response->node_endpoints[response->node_endpoints_count++] =
            (struct kafka_produce_response_node_endpoint){
                .node_id = leaders->nodes[i]->id,
                .host = leaders->nodes[i]->host,
                .port = leaders->nodes[i]->port,
                .rack = leaders->nodes[i]->rack,
            };
    kafka_request_answer(request, &kafka_produce_response_codec, response);
}

/* False: there is nothing to add to the answer, or nobody who knows it. */
static bool leaders_ask(struct kafka_request *request)
{
    struct produce *state = request->state;
    if (!state->failed || request->version < PRODUCE_LEADER_VERSION)
        return false;
    struct kafka_leaders *leaders = kafka_leaders_new(request, state->part_count);
    state->leaders = leaders;
    state->moved = arena_alloc_array(&request->arena, state->part_count, sizeof(*state->moved));
    if (!leaders || !state->moved)
        return false;
    for (size_t i = 0; i < state->response.responses_count; i++) {
        const struct kafka_produce_response_topic *topic = &state->response.responses[i];
        for (size_t j = 0; j < topic->partition_responses_count; j++) {
            struct kafka_produce_response_partition *partition = &topic->partition_responses[j];
            if (!kafka_leaders_changed(partition->error_code))
                continue;
            state->moved[leaders->count] = partition;
            leaders->places[leaders->count++] = (struct kafka_leaders_partition){
                .topic_id = topic->topic_id, .topic = topic->name, .partition = partition->index};
        }
    }
    return kafka_leaders_find(leaders, leaders_found);
}

static void produce_answer(struct kafka_request *request)
{
    struct produce *state = request->state;
    if (state->asked.acks != 0 && leaders_ask(request))
        return;
    if (state->asked.acks != 0)
        kafka_request_answer(request, &kafka_produce_response_codec, &state->response);
    else if (state->failed)
        kafka_request_reject(request, ERR_INVALID, "a batch sent with acks=0 was refused");
    else
        kafka_request_answer_none(request);
}

/* --- errors ----------------------------------------------------------------------------------- */

static void part_fail(struct kafka_request *request, struct kafka_produce_response_partition *out,
                      int16_t code, struct slice words)
{
    struct produce *state = request->state;
    out->error_code = code;
    out->base_offset = -1;
    out->log_append_time_ms = -1;
    out->log_start_offset = -1;
    out->error_message = words;
    state->failed = true;
}

/* What the coordinator said, in words that the client's version retries or gives up on rightly. */
static int16_t produce_code(const struct kafka_request *request, const struct produce_part *part)
{
    enum err err = part->gated.append.call.err;
    bool is_transactional = part->gated.topic;
    if (part->gated.append.lacks_replicas)
        return part->gated.append.base_offset < 0 ? KAFKA_NOT_ENOUGH_REPLICAS
                                                  : KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
    if (err == ERR_TXN_ABORTABLE)
        return request->version < PRODUCE_ABORTABLE_VERSION ? KAFKA_INVALID_TXN_STATE
                                                            : KAFKA_TRANSACTION_ABORTABLE;
    if (err == ERR_CONCURRENT && request->version >= PRODUCE_ADDING_VERSION)
        return KAFKA_CONCURRENT_TRANSACTIONS;
    if (err == ERR_CONCURRENT || (err == ERR_LOADING && is_transactional))
        return KAFKA_NOT_ENOUGH_REPLICAS;
    return kafka_error_of_append(err);
}

/* Names each record that is refused: clients send the others again. */
static void part_name_faults(struct produce_part *part, const struct broker_record_errors *faults)
{
    struct kafka_request *request = part->request;
    struct kafka_produce_response_record_error *errors =
        arena_alloc_array(&request->arena, faults->count, sizeof(*errors));
    if (!errors)
        return; /* the code alone says enough */
    for (size_t i = 0; i < faults->count; i++) {
        struct diag words = {.text = ""};
        if (i < PRODUCE_FAULT_WORDS_MAX)
            broker_append_error_text(&faults->list[i], &words);
        errors[i].batch_index = faults->list[i].index;
        errors[i].batch_index_error_message = kafka_request_words(request, &words);
    }
    part->out->record_errors = errors;
    part->out->record_errors_count = faults->count;
}

static void part_fail_append(struct produce_part *part)
{
    struct kafka_request *request = part->request;
    struct broker_append *append = &part->gated.append;
    part_fail(request, part->out, produce_code(request, part),
              kafka_request_words(request, &append->call.diag));
    if (!append->faults)
        return;
    part_name_faults(part, append->faults);
    free(append->faults);
    append->faults = NULL;
}

static void part_done(struct broker_call *call)
{
    struct produce_part *part = CONTAINER_OF(call, struct produce_part, gated.append.call);
    if (call->err == ERR_OK || call->err == ERR_DUPLICATE) {
        part->out->base_offset = part->gated.append.base_offset;
        part->out->log_append_time_ms = part->gated.append.append_time_ms;
        part->out->log_start_offset = part->gated.append.log_start;
    } else {
        part_fail_append(part);
    }
    kafka_request_call_end(part->request);
}

/* --- what may be sent ------------------------------------------------------------------------- */

/* Whether a second whole batch follows; a torn one is cut off, as Kafka does. */
static bool batch_follows(struct slice rest)
{
    if (rest.size < PRODUCE_BATCH_SIZE_SEEN)
        return false;
    uint64_t size = (uint64_t)be32_get(rest.data + 8) + BATCH_PREFIX_SIZE;
    return size <= rest.size;
}

/* Whether the batch has arrived as the client wrote it, so that a retry would not help. */
static bool is_intact(struct slice records)
{
    uint64_t size = (uint64_t)be32_get(records.data + 8) + BATCH_PREFIX_SIZE;
    return size >= BATCH_HEADER_SIZE && size <= records.size &&
           crc32c(0, records.data + BATCH_CRC_BEGIN, size - BATCH_CRC_BEGIN) ==
               batch_crc_get(records.data);
}

static int16_t records_judge(const struct kafka_request *request, struct slice records,
                             struct batch_header *out, const char **words)
{
    const struct produce *state = request->state;
    *words = "Produce requests must have exactly one record batch per partition";
    if (records.size < PRODUCE_BATCH_SIZE_SEEN)
        return KAFKA_INVALID_RECORD;
    uint8_t magic = records.data[BATCH_MAGIC_AT];
    if (magic != BATCH_MAGIC) {
        *words = "Produce requests must use message format version 2";
        return magic > BATCH_MAGIC ? KAFKA_CORRUPT_MESSAGE : KAFKA_INVALID_RECORD;
    }
    struct batch_header header;
    enum err err = batch_header_read(records, &header);
    if (err == ERR_CORRUPT) {
        *words = "The record batch is corrupt";
        return is_intact(records) ? KAFKA_INVALID_RECORD : KAFKA_CORRUPT_MESSAGE;
    }
    if (err || header.size > records.size)
        return KAFKA_INVALID_RECORD;
    *out = header;
    if (batch_follows(slice_make(records.data + header.size, records.size - header.size)))
        return KAFKA_INVALID_RECORD;
    if (batch_codec(&header) == BATCH_CODEC_ZSTD && request->version < 7) {
        *words = "Produce requests before version 7 are not allowed to use ZStandard compression";
        return KAFKA_UNSUPPORTED_COMPRESSION_TYPE;
    }
    if (header.base_offset != 0) {
        *words = "The base offset of a record batch that is sent must be 0";
        return KAFKA_INVALID_RECORD;
    }
    if ((header.attributes & BATCH_TRANSACTIONAL) && !state->asked.transactional_id.data) {
        *words = "A transactional batch needs a transactional id in the request";
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    return KAFKA_NONE;
}

static struct slice refusal_words(const struct kafka_request *request, struct slice topic)
{
    return slice_text(broker_authorizer_schemas_refusal(request->core, &request->caller, topic));
}

static int16_t request_judge(const struct kafka_produce_request *asked, const char **words)
{
    if (asked->acks < -1 || asked->acks > 1) {
        *words = "acks must be 0, 1 or -1";
        return KAFKA_INVALID_REQUIRED_ACKS;
    }
    return KAFKA_NONE;
}

/* --- the request ------------------------------------------------------------------------------ */

/* The part of the request's input that holds bytes, which point into it. */
static struct buf_range input_range(const struct kafka_request *request, struct slice bytes)
{
    return (struct buf_range){.buf = request->input.buf,
                              .offset = (uint32_t)(bytes.data - request->input.buf->data),
                              .size = (uint32_t)bytes.size};
}

/* Leaves the room for words alone: with many partitions it is most of the memory. */
static void part_init(struct produce_part *part)
{
    const size_t words = offsetof(struct produce_part, gated.append.call.diag);
    const size_t words_end = words + sizeof(part->gated.append.call.diag);
    memset(part, 0, words);
    part->gated.append.call.diag.text[0] = 0;
    memset((uint8_t *)part + words_end, 0, sizeof(*part) - words_end);
}

/* A batch of a transaction: it may have to be verified first. */
static void part_start_gated(struct kafka_request *request, const struct broker_topic *topic,
                             const struct batch_header *header, struct produce_part *part)
{
    struct produce *state = request->state;
    struct kafka_gate_append *gated = &part->gated;
    gated->transactional_id = state->asked.transactional_id;
    gated->producer_id = header->producer_id;
    gated->epoch = header->producer_epoch;
    gated->topic = topic;
    gated->partition = part->out->index;
    gated->is_adding = request->version >= PRODUCE_ADDING_VERSION;
    gated->done = part_done;
    if (kafka_gate_append(request->core, gated))
        kafka_request_call_begin(request);
    else
        part_fail(request, part->out, kafka_error_of_append(ERR_NO_MEMORY), SLICE_NULL);
}

/* This node may lead the partition when the producer's next batch arrives. */
static int16_t absence_judge(struct kafka_request *request, const struct broker_topic *topic,
                             const struct kafka_produce_request_partition *asked)
{
    bool is_by_id = !topic && request->version >= 13;
    broker_refusals_add(request->core, (uint32_t)asked->index, asked->records);
    return kafka_topic_absence(request, topic, asked->index,
                               is_by_id ? KAFKA_UNKNOWN_TOPIC_ID
                                        : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

static void part_start(struct kafka_request *request, const struct broker_topic *topic,
                       const struct kafka_produce_request_partition *asked,
                       struct produce_part *part)
{
    struct produce *state = request->state;
    const char *words = NULL;
    struct batch_header header = {0};
    int16_t code = request_judge(&state->asked, &words);
    if (!code && (!topic || !broker_partition_at(topic, asked->index)))
        code = absence_judge(request, topic, asked);
    else if (!code)
        code = records_judge(request, asked->records, &header, &words);
    if (code) {
        part_fail(request, part->out, code, words ? slice_text(words) : SLICE_NULL);
        return;
    }
    part->request = request;
    struct broker_append *append = &part->gated.append;
    append->call.done = part_done;
    /* Any client of the inter-broker listener can look like a node, so a proof is needed. */
    bool is_audit = request->is_of_node && slice_equal_text(topic->name, AUDIT_TOPIC) &&
                    cluster_proof_is_valid(kafka_core(request->core)->kafka->cluster,
                                           &state->asked.audit_proof);
    append->origin = is_audit ? BROKER_ORIGIN_SERVER : BROKER_ORIGIN_CLIENT;
    append->is_delivered = request->is_of_node && !topic->stream_config;
    append->acks_all = state->asked.acks == -1;
    append->wait_ns = (uint64_t)MAX(state->asked.timeout_ms, 0) * 1000000;
    kafka_usage_add_records(request, header.record_count, 0);
    append->batch = input_range(request, slice_make(asked->records.data, header.size));
    if (header.attributes & BATCH_TRANSACTIONAL) {
        part_start_gated(request, topic, &header, part);
    } else {
        kafka_request_call_begin(request);
        broker_append(request->core, topic, asked->index, append);
    }
}

/* With many partitions, little of their state is in the processor's cache. Each tail is on a
 * different page, so several partitions are loaded together to overlap the TLB misses. */
static void partitions_prefetch(const struct kafka_request *request,
                                const struct broker_topic *topic,
                                const struct kafka_produce_request_partition *asked, size_t count)
{
    for (unsigned depth = 0; depth < BROKER_PREFETCH_DEPTHS; depth++) {
        for (size_t i = 0; i < count; i++)
            broker_prefetch(request->core, topic, asked[i].index, depth);
    }
}

/* Loads what the parts after part will use. index is the position of part in asked. */
static void parts_prefetch(const struct kafka_request *request, const struct broker_topic *topic,
                           const struct kafka_produce_request_topic *asked, size_t index,
                           const struct produce_part *part)
{
    size_t left = asked->partition_data_count - index;
    if (!topic || left <= PRODUCE_PREFETCH_AHEAD)
        return;
    if (index % PRODUCE_PREFETCH_COUNT == 0)
        partitions_prefetch(request, topic, &asked->partition_data[index],
                            MIN(left, PRODUCE_PREFETCH_COUNT));
    const struct produce_part *next = part + PRODUCE_PREFETCH_AHEAD;
    const size_t rest = offsetof(struct produce_part, gated.append.call.message);
    struct slice records = asked->partition_data[index + PRODUCE_PREFETCH_AHEAD].records;
    if (records.size > 0)
        prefetch_range(records.data, MIN(records.size, PRODUCE_PREFETCH_SIZE));
    prefetch_range(next, 1);
    prefetch_range((const uint8_t *)next + rest, sizeof(*next) - rest);
}

/* Returns uninitialized parts, or NULL if the memory is lacking. */
static struct produce_part *parts_new(struct kafka_request *request, size_t count)
{
    CHECK(count <= SIZE_MAX / sizeof(struct produce_part)); /* decoded from fewer bytes than that */
    size_t size = count * sizeof(struct produce_part);
    if (size <= PRODUCE_UNCHARGED_SIZE_MAX)
        return arena_alloc(&request->arena, size);
    kafka_request_arena_bound(request);
    struct produce_part *parts = arena_alloc(&request->arena, size);
    return kafka_request_arena_charge(request) ? parts : NULL;
}

void kafka_produce_handle(struct kafka_request *request)
{
    size_t count;
    struct produce *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state || !kafka_request_decode(request, &kafka_produce_request_codec, &state->asked) ||
        !kafka_request_echo(request, &kafka_produce_response_codec, &state->asked, &state->response,
                            &count))
        return;
    if (state->asked.transactional_id.data &&
        kafka_authorizer_refuses_transaction(request, state->asked.transactional_id,
                                             &kafka_produce_response_codec, &state->asked))
        return;
    state->part_count = count;
    struct produce_part *part = parts_new(request, count);
    if (!part) {
        kafka_request_reject_memory(request);
        return;
    }
    for (size_t i = 0; i < state->asked.topic_data_count; i++) {
        const struct kafka_produce_request_topic *asked = &state->asked.topic_data[i];
        const struct broker_topic *topic = request->version >= 13
                                               ? kafka_topic_find_id(request, &asked->topic_id)
                                               : kafka_topic_named(request->core, asked->name);
        int16_t refused = request->version >= 13
                              ? kafka_authorizer_topic_by_id(request, SECURITY_ACL_WRITE, topic)
                              : kafka_authorizer_topic(request, SECURITY_ACL_WRITE, asked->name);
        for (size_t j = 0; j < asked->partition_data_count; j++, part++) {
            parts_prefetch(request, topic, asked, j, part);
            part_init(part);
            part->out = &state->response.responses[i].partition_responses[j];
            if (refused)
                part_fail(request, part->out, refused,
                          refusal_words(request, topic ? topic->name : asked->name));
            else
                part_start(request, topic, &asked->partition_data[j], part);
        }
    }
    kafka_request_after_calls(request, produce_answer);
}
