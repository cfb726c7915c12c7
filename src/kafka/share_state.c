// The inter-broker APIs that initialise, read, write and delete share group state.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/shares.h"
#include "kafka/error.h"
#include "kafka/fanout.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_delete_share_group_state.h"
#include "lib/wire/kafka_initialize_share_group_state.h"
#include "lib/wire/kafka_read_share_group_state.h"
#include "lib/wire/kafka_read_share_group_state_summary.h"
#include "lib/wire/kafka_write_share_group_state.h"
#include "state/share/share.h"

struct state_part {
    struct kafka_fanout_part base;
    struct share_state_call op;
    struct cluster_share share;
    void *out; /* the partition's entry in the response */
};

static int16_t state_code(enum err err)
{
    switch (err) {
    case ERR_OK:
        return KAFKA_NONE;
    case ERR_FENCED:
        return KAFKA_FENCED_LEADER_EPOCH;
    case ERR_EPOCH_FENCED:
        return KAFKA_FENCED_STATE_EPOCH;
    case ERR_INVALID:
        return KAFKA_INVALID_REQUEST;
    case ERR_NOT_FOUND:
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case ERR_MOVED:
        return KAFKA_NOT_COORDINATOR;
    case ERR_LOADING:
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    default:
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
}

static void state_start(struct kafka_fanout_part *base)
{
    struct state_part *part = CONTAINER_OF(base, struct state_part, base);
    share_state_coordinator_serve(base->request->core, &part->op);
}

/* --- conversions for each API ----------------------------------------------------------------- */

static bool initialize_in(struct kafka_request *request, struct cluster_share *share,
                          const struct kafka_initialize_share_group_state_request_partition *from)
{
    share->verb = CLUSTER_SHARE_INITIALIZE;
    share->state_epoch = from->state_epoch;
    share->start = from->start_offset;
    return true;
}

static void initialize_out(struct state_part *part,
                           struct kafka_initialize_share_group_state_response_partition *to)
{
}

static bool read_in(struct kafka_request *request, struct cluster_share *share,
                    const struct kafka_read_share_group_state_request_partition *from)
{
    share->verb = CLUSTER_SHARE_READ;
    share->leader_epoch = from->leader_epoch;
    return true;
}

static void read_out(struct state_part *part,
                     struct kafka_read_share_group_state_response_partition *to)
{
    const struct cluster_share *share = &part->share;
    to->state_epoch = share->state_epoch;
    to->start_offset = share->start;
    to->state_batches =
        arena_alloc_array(part->base.arena, share->run_count, sizeof(*to->state_batches));
    if (!to->state_batches || kafka_fanout_charge(&part->base)) {
        to->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        return;
    }
    to->state_batches_count = share->run_count;
    for (size_t i = 0; i < share->run_count; i++)
        to->state_batches[i] = (struct kafka_read_share_group_state_response_batch){
            share->runs[i].first, share->runs[i].last, share->runs[i].state, share->runs[i].count};
}

static bool write_in(struct kafka_request *request, struct cluster_share *share,
                     const struct kafka_write_share_group_state_request_partition *from)
{
    struct cluster_share_run *runs =
        kafka_request_alloc(request, from->state_batches_count, sizeof(*runs));
    share->verb = CLUSTER_SHARE_WRITE;
    share->state_epoch = from->state_epoch;
    share->leader_epoch = from->leader_epoch;
    share->start = from->start_offset;
    share->runs = runs;
    for (size_t i = 0; runs && i < from->state_batches_count; i++)
        runs[share->run_count++] = (struct cluster_share_run){
            from->state_batches[i].first_offset, from->state_batches[i].last_offset,
            from->state_batches[i].delivery_state, from->state_batches[i].delivery_count};
    return runs != NULL;
}

static void write_out(struct state_part *part,
                      struct kafka_write_share_group_state_response_partition *to)
{
}

static bool delete_in(struct kafka_request *request, struct cluster_share *share,
                      const struct kafka_delete_share_group_state_request_partition *from)
{
    share->verb = CLUSTER_SHARE_DELETE;
    return true;
}

static void delete_out(struct state_part *part,
                       struct kafka_delete_share_group_state_response_partition *to)
{
}

static bool summary_in(struct kafka_request *request, struct cluster_share *share,
                       const struct kafka_read_share_group_state_summary_request_partition *from)
{
    share->verb = CLUSTER_SHARE_SUMMARY;
    share->leader_epoch = from->leader_epoch;
    return true;
}

static void summary_out(struct state_part *part,
                        struct kafka_read_share_group_state_summary_response_partition *to)
{
    to->state_epoch = part->share.state_epoch;
    to->leader_epoch = part->share.leader_epoch;
    to->start_offset = part->share.start;
    to->delivery_complete_count = part->share.over;
}

/* --- the common handler ----------------------------------------------------------------------- */

/* Defines the handler of one API and the callback for each of its partitions. If an allocation
 * fails, kafka_request_alloc() has already rejected the request. */
#define HANDLER(verb, api)                                                                         \
    static void verb##_done(struct broker_call *call)                                              \
    {                                                                                              \
        struct state_part *part = CONTAINER_OF(call, struct state_part, op.call);                  \
        struct kafka_##api##_response_partition *out = part->out;                                  \
        out->error_code = state_code(call->err);                                                   \
        if (!call->err)                                                                            \
            verb##_out(part, out);                                                                 \
        kafka_fanout_end(&part->base);                                                             \
    }                                                                                              \
    void kafka_##api##_handle(struct kafka_request *request)                                       \
    {                                                                                              \
        struct kafka_##api##_request *asked = kafka_request_alloc(request, 1, sizeof(*asked));     \
        struct kafka_##api##_response *response =                                                  \
            asked ? kafka_request_alloc(request, 1, sizeof(*response)) : NULL;                     \
        struct kafka_fanout *fanout =                                                              \
            response ? kafka_request_alloc(request, 1, sizeof(*fanout)) : NULL;                    \
        size_t count;                                                                              \
        if (!fanout || !kafka_request_decode(request, &kafka_##api##_request_codec, asked) ||      \
            !kafka_request_echo(request, &kafka_##api##_response_codec, asked, response, &count))  \
            return;                                                                                \
        struct state_part *part = kafka_request_alloc(request, count, sizeof(*part));              \
        if (!part)                                                                                 \
            return;                                                                                \
        kafka_fanout_init(fanout, request, state_start);                                           \
        for (size_t i = 0; i < asked->topics_count; i++)                                           \
            for (size_t j = 0; j < asked->topics[i].partitions_count; j++, part++) {               \
                part->out = &response->results[i].partitions[j];                                   \
                part->share.group_id = asked->group_id;                                            \
                part->share.topic_id = asked->topics[i].topic_id;                                  \
                part->share.partition = asked->topics[i].partitions[j].partition;                  \
                part->op.call.done = verb##_done;                                                  \
                part->op.share = &part->share;                                                     \
                if (!verb##_in(request, &part->share, &asked->topics[i].partitions[j]))            \
                    return; /* the request is rejected */                                          \
                kafka_fanout_add(request, &part->base, &part->op.call, &part->op.arena);           \
            }                                                                                      \
        kafka_fanout_start(request);                                                               \
        kafka_request_answer_after_calls(request, &kafka_##api##_response_codec, response);        \
    }

HANDLER(initialize, initialize_share_group_state)
HANDLER(read, read_share_group_state)
HANDLER(write, write_share_group_state)
HANDLER(delete, delete_share_group_state)
HANDLER(summary, read_share_group_state_summary)
