// ShareFetch and ShareAcknowledge: records taken one by one, and what became of them. KIP-932.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/share.h"

#include <stdlib.h>

#include "broker/loss.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/group.h"
#include "kafka/handlers.h"
#include "kafka/leaders.h"
#include "kafka/quota.h"
#include "kafka/topic.h"
#include "kafka/users.h"
#include "lib/base/shrinkable.h"
#include "lib/wire/kafka_share_acknowledge.h"
#include "lib/wire/kafka_share_fetch.h"
#include "state/share/share.h"

/* What the answer of one request may take of memory beside the records. */
#define SHARE_ARENA_SIZE_MAX ((size_t)64 << 20)
#define RECORD_COUNT_MAX     SHRINKABLE("kafka: records of a share fetch", 10000, 1)
#define MODE_RECORD_LIMIT    1

struct share_state {
    struct share_call call;
    struct kafka_request *request;
    struct kafka_chunks *chunks;   /* one a part */
    struct kafka_leaders *leaders; /* of the parts that have moved, in their order; may be NULL */
    size_t leader_next;
};

static int16_t share_code(enum err err)
{
    switch (err) {
    case ERR_NOT_FOUND:
        return KAFKA_SHARE_SESSION_NOT_FOUND;
    case ERR_SEQUENCE:
        return KAFKA_INVALID_SHARE_SESSION_EPOCH;
    case ERR_LIMIT:
        return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    default:
        return kafka_error_of_group(err);
    }
}

static int16_t share_acknowledge_code(const struct kafka_request *request,
                                      const struct share_call_part *part)
{
    if (part->ack_err == ERR_NOT_FOUND && !kafka_topic_find_id(request, &part->topic_id))
        return KAFKA_UNKNOWN_TOPIC_ID;
    return part->ack_err == ERR_ACCESS ? KAFKA_INVALID_RECORD_STATE : kafka_error_of(part->ack_err);
}

/* --- a connection that goes takes its sessions along --- */

static void gone_done(struct broker_call *call)
{
    free(CONTAINER_OF(call, struct share_gone, call));
}

void kafka_share_gone(struct core *core, struct share_gone *take_gone)
{
    take_gone->call.done = gone_done;
    share_client_gone(core, take_gone);
}

static void share_cancel(struct kafka_request *request)
{
    const struct share_state *state = request->state;
    struct share_gone *gone = calloc(1, sizeof(*gone));
    if (!gone)
        return; /* it answers when its time is over */
    gone->client = state->call.client;
    kafka_share_gone(request->core, gone);
}

static void share_release(struct kafka_request *request)
{
    struct share_state *state = request->state;
    share_call_release(&state->call);
    arena_deinit(&state->call.arena);
}

/* False: rejected. */
static bool share_begin(struct share_state *state, struct kafka_request *request, size_t count)
{
    state->request = request;
    struct share_gone *gone = request->conn ? kafka_conn_share(request->conn) : NULL;
    if (!gone) {
        kafka_request_reject(request, ERR_NO_MEMORY, "out of memory for a share session");
        return false;
    }
    state->call.client = gone->client;
    state->call.caller = &request->caller;
    state->call.named = kafka_request_alloc(request, count, sizeof(*state->call.named));
    if (!state->call.named)
        return false;
    arena_init(&state->call.arena, SHARE_ARENA_SIZE_MAX);
    request->state = state;
    request->release = share_release;
    request->cancel = share_cancel;
    return true;
}

/* --- acknowledgements, which both APIs carry in the same words --- */

#define ACKS_TAKE(request, part, from)                                                             \
    do {                                                                                           \
        struct cursor_ack *acks_ =                                                                 \
            kafka_request_alloc(request, (from)->acknowledgement_batches_count, sizeof(*acks_));   \
        if (!acks_)                                                                                \
            return false;                                                                          \
        for (size_t k_ = 0; k_ < (from)->acknowledgement_batches_count; k_++)                      \
            acks_[k_] = ack_of((from)->acknowledgement_batches[k_].first_offset,                   \
                               (from)->acknowledgement_batches[k_].last_offset,                    \
                               (from)->acknowledgement_batches[k_].acknowledge_types,              \
                               (from)->acknowledgement_batches[k_].acknowledge_types_count);       \
        (part)->acks = acks_;                                                                      \
        (part)->ack_count = (from)->acknowledgement_batches_count;                                 \
    } while (0)

/* Without an end that can be said it is no acknowledgement: refused as one. */
static struct cursor_ack ack_of(int64_t first, int64_t last, const int8_t *types, size_t count)
{
    return (struct cursor_ack){.first = first,
                               .next = last < INT64_MAX ? last + 1 : 0,
                               .verbs = types,
                               .verb_count = count};
}

/* One that the caller may not read leaves its session, and nothing of it is acknowledged. */
static bool part_is_refused(const struct share_state *state, struct share_call_part *part,
                            bool has_acks)
{
    const struct kafka_request *request = state->request;
    const struct broker_topic *topic = kafka_topic_find_id(request, &part->topic_id);
    bool is_foreign =
        !topic && broker_topic_find_id(request->core, BROKER_SCOPE_CLUSTER, &part->topic_id);
    if (!is_foreign && !kafka_authorizer_read_by_id(request, topic, NULL))
        return false;
    part->err = is_foreign ? ERR_NOT_FOUND : ERR_ACCESS;
    part->ack_err = is_foreign && has_acks ? ERR_NOT_FOUND : ERR_OK;
    part->forgotten = true;
    return true;
}

/* --- the leaders of partitions that have moved (KIP-951) --- */

static bool has_moved(const struct share_call *call, const struct share_call_part *part)
{
    return kafka_leaders_changed(
        kafka_error_of_share_fetch(call->is_fetch ? part->err : part->ack_err));
}

/* Calls answer at once, or when the leaders are known. */
static void leaders_ask(struct share_state *state, void (*answer)(struct kafka_request *request))
{
    const struct share_call *call = &state->call;
    size_t count = call->call.err ? 0 : call->is_fetch ? call->part_count : call->named_count;
    for (size_t i = 0; i < count; i++) {
        const struct share_call_part *part = call->is_fetch ? call->parts[i] : &call->named[i];
        if (!has_moved(call, part))
            continue;
        if (!state->leaders)
            state->leaders = kafka_leaders_new(state->request, count - i);
        if (!state->leaders)
            break;
        state->leaders->places[state->leaders->count++] = (struct kafka_leaders_partition){
            .topic_id = part->topic_id, .partition = part->index, .leader = -1, .epoch = -1};
    }
    if (!state->leaders || !kafka_leaders_find(state->leaders, answer))
        answer(state->request);
}

/* Must be called for the parts in their order. */
static void leader_take(struct share_state *state, const struct share_call_part *part,
                        int32_t *out_leader, int32_t *out_epoch)
{
    if (!has_moved(&state->call, part))
        return;
    const struct kafka_leaders_partition *place =
        state->leaders ? &state->leaders->places[state->leader_next++] : NULL;
    *out_leader = place ? place->leader : -1;
    *out_epoch = place ? place->epoch : -1;
}

/* The two responses have distinct types with the same fields. A client can do without them. */
#define ENDPOINTS_TAKE(state, response)                                                            \
    do {                                                                                           \
        const struct kafka_leaders *from_ = (state)->leaders;                                      \
        if (from_)                                                                                 \
            (response).node_endpoints = arena_alloc_array(                                         \
                &(state)->request->arena, from_->node_count, sizeof(*(response).node_endpoints));  \
        for (size_t k_ = 0; from_ && (response).node_endpoints && k_ < from_->node_count; k_++) {  \
            (response).node_endpoints[k_].node_id = from_->nodes[k_]->id;                          \
            (response).node_endpoints[k_].host = from_->nodes[k_]->host;                           \
            (response).node_endpoints[k_].port = from_->nodes[k_]->port;                           \
            (response).node_endpoints[k_].rack = from_->nodes[k_]->rack;                           \
            (response).node_endpoints_count++;                                                     \
        }                                                                                          \
    } while (0)

/* --- ShareFetch --- */

static bool fetch_part_is_included(const struct share_call_part *part)
{
    return part->err || part->is_read || part->is_first || part->ack_count > 0;
}

static void fetch_part_answer(const struct share_state *state, size_t index,
                              struct kafka_share_fetch_response_partition *out)
{
    const struct share_call_part *part = state->call.parts[index];
    struct kafka_chunks *chunks = &state->chunks[index];
    kafka_share_fetch_response_partition_init(out);
    out->partition_index = part->index;
    out->error_code = kafka_error_of_share_fetch(part->err);
    if (part->err == ERR_CORRUPT && broker_loss_refused_end(&part->read) > 0)
        out->error_message = slice_text(part->read.call.diag.text);
    out->acknowledge_error_code = share_acknowledge_code(state->request, part);
    out->records.bytes = SLICE_LITERAL("");
    if (!part->is_read)
        return;
    /* The ACLs or masks may have changed since the partition joined the session, or even since the
     * read. Records that are withheld here are delivered again when their locks expire. */
    const struct broker_topic *topic = kafka_topic_find_id(state->request, &part->topic_id);
    uint64_t mask = 0;
    out->error_code = topic ? kafka_authorizer_read(state->request, topic->name, &mask)
                            : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (out->error_code || mask != part->read.mask)
        return;
    out->acquired_records =
        arena_alloc_array(&state->request->arena, part->lock_count, sizeof(*out->acquired_records));
    if (!out->acquired_records) {
        out->error_code = kafka_error_of_share_fetch(ERR_NO_MEMORY);
        return;
    }
    for (size_t i = 0; i < part->lock_count; i++) {
        struct kafka_share_fetch_response_acquired *to = &out->acquired_records[i];
        kafka_share_fetch_response_acquired_init(to);
        to->first_offset = part->locks[i].first;
        to->last_offset = part->locks[i].next - 1;
        to->delivery_count = part->locks[i].count;
    }
    out->acquired_records_count = part->lock_count;
    chunks->chunks = part->read.store.chunks;
    for (unsigned i = 0; i < part->read.store.chunk_count; i++)
        if (part->read.store.chunks[i].size > 0)
            chunks->count = i + 1;
    out->records.size = part->read.store.size;
    out->records.gap = chunks;
}

static void fetch_answer(struct kafka_request *request)
{
    struct share_state *state = request->state;
    const struct broker_call *call = &state->call.call;
    struct kafka_share_fetch_response response;
    if (kafka_users_drop_if_removed(request))
        return;
    kafka_share_fetch_response_init(&response);
    response.error_code = share_code(call->err);
    if (call->err) {
        response.error_message = kafka_group_error_message(call);
        kafka_request_answer(request, &kafka_share_fetch_response_codec, &response);
        return;
    }
    response.acquisition_lock_timeout_ms = state->call.lock_ms;
    kafka_quota_fetched(request, (size_t)state->call.size);
    size_t count = state->call.part_count;
    struct kafka_share_fetch_response_partition *outs =
        kafka_request_alloc(request, count, sizeof(*outs));
    state->chunks = outs ? kafka_request_alloc(request, count, sizeof(*state->chunks)) : NULL;
    if (!state->chunks)
        return;
    response.responses = kafka_request_alloc(request, count, sizeof(*response.responses));
    if (!response.responses)
        return;
    struct kafka_share_fetch_response_topic *topic = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct share_call_part *part = state->call.parts[i];
        if (!fetch_part_is_included(part))
            continue;
        fetch_part_answer(state, i, outs);
        leader_take(state, part, &outs->current_leader.leader_id,
                    &outs->current_leader.leader_epoch);
        if (!topic || !uuid_equal(&topic->topic_id, &part->topic_id)) {
            topic = &response.responses[response.responses_count++];
            kafka_share_fetch_response_topic_init(topic);
            topic->topic_id = part->topic_id;
            topic->partitions = outs;
        }
        topic->partitions_count++;
        outs++;
    }
    ENDPOINTS_TAKE(state, response);
    kafka_request_answer(request, &kafka_share_fetch_response_codec, &response);
}

static void fetch_done(struct broker_call *call)
{
    leaders_ask(CONTAINER_OF(call, struct share_state, call.call), fetch_answer);
}

static size_t fetch_count(const struct kafka_share_fetch_request *asked)
{
    size_t count = 0;
    for (size_t i = 0; i < asked->topics_count; i++)
        count += asked->topics[i].partitions_count;
    for (size_t i = 0; i < asked->forgotten_topics_data_count; i++)
        count += asked->forgotten_topics_data[i].partitions_count;
    return count;
}

/* False: rejected. */
static bool fetch_parts(struct share_state *state, const struct kafka_share_fetch_request *asked)
{
    struct share_call *call = &state->call;
    for (size_t i = 0; i < asked->topics_count; i++)
        for (size_t j = 0; j < asked->topics[i].partitions_count; j++) {
            const struct kafka_share_fetch_request_partition *from =
                &asked->topics[i].partitions[j];
            struct share_call_part *part = &call->named[call->named_count++];
            part->topic_id = asked->topics[i].topic_id;
            part->index = from->partition_index;
            if (part_is_refused(state, part, from->acknowledgement_batches_count > 0))
                continue;
            ACKS_TAKE(state->request, part, from);
        }
    for (size_t i = 0; i < asked->forgotten_topics_data_count; i++)
        for (size_t j = 0; j < asked->forgotten_topics_data[i].partitions_count; j++)
            call->named[call->named_count++] =
                (struct share_call_part){.topic_id = asked->forgotten_topics_data[i].topic_id,
                                         .index = asked->forgotten_topics_data[i].partitions[j],
                                         .forgotten = true};
    return true;
}

static bool has_acks(const struct share_call *call)
{
    for (size_t i = 0; i < call->named_count; i++)
        if (call->named[i].ack_count > 0)
            return true;
    return false;
}

void kafka_share_fetch_handle(struct kafka_request *request)
{
    struct kafka_share_fetch_request asked;
    struct share_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_share_fetch_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, slice_or_empty(asked.group_id),
                                       &kafka_share_fetch_response_codec, &asked) ||
        !share_begin(state, request, fetch_count(&asked)) || !fetch_parts(state, &asked))
        return;
    struct share_call *call = &state->call;
    int32_t size_max = MIN(asked.max_bytes, broker_settings_now(request->core)->fetch_max_bytes);
    call->call.done = fetch_done;
    call->group_id = slice_or_empty(asked.group_id);
    call->member_id = slice_or_empty(asked.member_id);
    call->epoch = asked.share_session_epoch;
    call->is_fetch = true;
    call->is_exact = asked.share_acquire_mode == MODE_RECORD_LIMIT;
    call->is_renewing = asked.is_renew_ack;
    call->split = asked.batch_size;
    call->wait_ms = asked.max_wait_ms;
    if (size_max > 0)
        call->size_max = MAX((int64_t)kafka_quota_fetch_max(request, (size_t)size_max), (int64_t)1);
    call->size_min = MIN(asked.min_bytes, call->size_max);
    call->record_max = MAX(MIN(asked.max_records, RECORD_COUNT_MAX), 0);
    if (call->epoch == 0 && has_acks(call)) {
        struct kafka_share_fetch_response response;
        kafka_share_fetch_response_init(&response);
        response.error_code = KAFKA_INVALID_REQUEST;
        response.error_message = slice_text("A new share session cannot acknowledge records.");
        kafka_request_answer(request, &kafka_share_fetch_response_codec, &response);
        return;
    }
    share_serve(request->core, call);
}

/* --- ShareAcknowledge --- */

static void acknowledge_answer(struct kafka_request *request)
{
    struct share_state *state = request->state;
    const struct broker_call *call = &state->call.call;
    struct kafka_share_acknowledge_response response;
    kafka_share_acknowledge_response_init(&response);
    response.error_code = share_code(call->err);
    response.acquisition_lock_timeout_ms = state->call.lock_ms;
    size_t count = call->err ? 0 : state->call.named_count;
    if (call->err)
        response.error_message = slice_text(err_text(call->err));
    struct kafka_share_acknowledge_response_partition *outs =
        kafka_request_alloc(request, count, sizeof(*outs));
    if (!outs)
        return;
    response.responses = kafka_request_alloc(request, count, sizeof(*response.responses));
    if (!response.responses)
        return;
    struct kafka_share_acknowledge_response_topic *topic = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct share_call_part *part = &state->call.named[i];
        kafka_share_acknowledge_response_partition_init(&outs[i]);
        outs[i].partition_index = part->index;
        outs[i].error_code = part->err == ERR_ACCESS ? KAFKA_TOPIC_AUTHORIZATION_FAILED
                                                     : share_acknowledge_code(state->request, part);
        leader_take(state, part, &outs[i].current_leader.leader_id,
                    &outs[i].current_leader.leader_epoch);
        if (!topic || !uuid_equal(&topic->topic_id, &part->topic_id)) {
            topic = &response.responses[response.responses_count++];
            kafka_share_acknowledge_response_topic_init(topic);
            topic->topic_id = part->topic_id;
            topic->partitions = &outs[i];
        }
        topic->partitions_count++;
    }
    ENDPOINTS_TAKE(state, response);
    kafka_request_answer(request, &kafka_share_acknowledge_response_codec, &response);
}

static void acknowledge_done(struct broker_call *call)
{
    leaders_ask(CONTAINER_OF(call, struct share_state, call.call), acknowledge_answer);
}

/* False: rejected. */
static bool acknowledge_parts(struct share_state *state,
                              const struct kafka_share_acknowledge_request *asked)
{
    struct share_call *call = &state->call;
    for (size_t i = 0; i < asked->topics_count; i++)
        for (size_t j = 0; j < asked->topics[i].partitions_count; j++) {
            const struct kafka_share_acknowledge_request_partition *from =
                &asked->topics[i].partitions[j];
            struct share_call_part *part = &call->named[call->named_count++];
            part->topic_id = asked->topics[i].topic_id;
            part->index = from->partition_index;
            if (part_is_refused(state, part, from->acknowledgement_batches_count > 0))
                continue;
            ACKS_TAKE(state->request, part, from);
        }
    return true;
}

void kafka_share_acknowledge_handle(struct kafka_request *request)
{
    struct kafka_share_acknowledge_request asked;
    struct share_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_share_acknowledge_request_codec, &asked) ||
        kafka_authorizer_refuses_group(request, SECURITY_ACL_READ, slice_or_empty(asked.group_id),
                                       &kafka_share_acknowledge_response_codec, &asked))
        return;
    size_t count = 0;
    for (size_t i = 0; i < asked.topics_count; i++)
        count += asked.topics[i].partitions_count;
    if (!share_begin(state, request, count) || !acknowledge_parts(state, &asked))
        return;
    state->call.call.done = acknowledge_done;
    state->call.group_id = slice_or_empty(asked.group_id);
    state->call.member_id = slice_or_empty(asked.member_id);
    state->call.epoch = asked.share_session_epoch;
    state->call.is_renewing = asked.is_renew_ack;
    share_serve(request->core, &state->call);
}
