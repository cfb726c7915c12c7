// ListOffsets: offsets by time or by their special names.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_list_offsets.h"

#include "cluster/create.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/leaders.h"
#include "kafka/topic.h"
#include "lib/base/map.h"
#include "lib/base/units.h"

/* From this version on clients know of offsets that are not available yet (KIP-207). */
#define OFFSETS_LATE_VERSION 5
#define PAUSE_NS_MIN         (2 * NS_PER_MS)

enum special_time {
    TIME_LATEST = -1,
    TIME_EARLIEST = -2,
    TIME_MAX = -3,
    TIME_EARLIEST_LOCAL = -4,
    TIME_LATEST_TIERED = -5,
    TIME_EARLIEST_PENDING = -6,
};

struct offsets_part {
    struct broker_offset_find find;
    struct kafka_request *request;
    struct kafka_list_offsets_response_partition *out;
};

struct offsets {
    struct kafka_list_offsets_request asked;
    struct kafka_list_offsets_response response;
    struct map seen; /* partitions of the topic at hand */
    struct kafka_request *request;
    struct offsets_part *parts;
    struct kafka_leaders *absent; /* the partitions that this node did not lead at first */
    size_t absent_index;          /* the partitions before it need no more waiting */
    struct core_timer timer;
    uint64_t began_ns;
};

static bool time_is_known(int64_t time, int16_t version)
{
    switch (time) {
    case TIME_LATEST:
    case TIME_EARLIEST:
        return true;
    case TIME_MAX:
        return version >= 7;
    case TIME_EARLIEST_LOCAL:
        return version >= 8;
    case TIME_LATEST_TIERED:
        return version >= 9;
    case TIME_EARLIEST_PENDING:
        return version >= 11;
    default:
        return time >= 0;
    }
}

static enum broker_offset_kind kind_of(int64_t time)
{
    switch (time) {
    case TIME_LATEST:
        return BROKER_OFFSET_LATEST;
    case TIME_LATEST_TIERED:
        return BROKER_OFFSET_LAST_COPIED;
    case TIME_EARLIEST_PENDING:
        return BROKER_OFFSET_FIRST_UNCOPIED;
    case TIME_EARLIEST:
        return BROKER_OFFSET_EARLIEST;
    case TIME_EARLIEST_LOCAL:
        return BROKER_OFFSET_EARLIEST_LOCAL;
    case TIME_MAX:
        return BROKER_OFFSET_MAX_TIMESTAMP;
    default:
        return BROKER_OFFSET_TIMESTAMP;
    }
}

static int16_t list_offsets_code(const struct kafka_request *request, enum err err)
{
    if (err != ERR_AGAIN)
        return kafka_error_of_read(err);
    return request->version < OFFSETS_LATE_VERSION ? KAFKA_LEADER_NOT_AVAILABLE
                                                   : KAFKA_OFFSET_NOT_AVAILABLE;
}

static void part_done(struct broker_call *call)
{
    struct offsets_part *part = CONTAINER_OF(call, struct offsets_part, find.call);
    if (call->err) {
        part->out->error_code = list_offsets_code(part->request, call->err);
    } else {
        part->out->offset = part->find.offset;
        part->out->timestamp = part->find.found_timestamp_ms;
        part->out->leader_epoch = part->find.leader_epoch;
    }
    kafka_request_call_end(part->request);
}

/* Asked for more than once in one topic. Out of memory it is looked up twice, which harms nobody.
 */
static bool part_is_double(struct offsets *state, int32_t index)
{
    void *before = NULL;
    return map_put_u64(&state->seen, (uint32_t)index, state, &before) && before != NULL;
}

/* The code of what cannot be looked up, or 0 and *out_partition, NULL for nothing to look for. */
static int16_t part_judge(const struct kafka_request *request, const struct broker_topic *topic,
                          const struct kafka_list_offsets_request_partition *asked,
                          struct broker_partition **out_partition)
{
    *out_partition = NULL;
    if (!time_is_known(asked->timestamp, request->version))
        return KAFKA_UNSUPPORTED_VERSION;
    struct broker_partition *partition =
        topic ? broker_partition_at(topic, asked->partition_index) : NULL;
    if (!partition)
        return kafka_topic_absence(request, topic, asked->partition_index,
                                   KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    *out_partition = partition;
    return KAFKA_NONE;
}

static void part_start(struct kafka_request *request, struct broker_partition *partition,
                       const struct kafka_list_offsets_request_partition *asked,
                       struct offsets_part *part)
{
    struct offsets *state = request->state;
    part->request = request;
    part->find.call.done = part_done;
    part->find.kind = kind_of(asked->timestamp);
    part->find.timestamp_ms = asked->timestamp;
    part->find.epoch =
        asked->current_leader_epoch < 0 ? BROKER_EPOCH_ANY : asked->current_leader_epoch;
    part->find.read_committed = state->asked.isolation_level == 1;
    part->find.is_replica = state->asked.replica_id >= 0;
    part->find.offset = -1;
    part->find.found_timestamp_ms = -1;
    part->find.leader_epoch = -1;
    kafka_request_call_begin(request);
    broker_offset_find(request->core, partition, &part->find);
}

static void topic_start(struct kafka_request *request,
                        const struct kafka_list_offsets_request_topic *asked,
                        struct kafka_list_offsets_response_topic *out, struct offsets_part *parts)
{
    struct offsets *state = request->state;
    const struct broker_topic *topic = kafka_topic_find(request, asked->name);
    int16_t refused = kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE, asked->name);
    for (size_t i = 0; i < asked->partitions_count; i++) {
        const struct kafka_list_offsets_request_partition *one = &asked->partitions[i];
        struct broker_partition *partition = NULL;
        parts[i].out = &out->partitions[i];
        if (refused) {
            parts[i].out->error_code = refused;
            continue;
        }
        parts[i].out->error_code = part_is_double(state, one->partition_index)
                                       ? KAFKA_INVALID_REQUEST
                                       : part_judge(request, topic, one, &partition);
        if (partition)
            part_start(request, partition, one, &parts[i]);
    }
}

static void topics_start(struct kafka_request *request)
{
    struct offsets *state = request->state;
    struct offsets_part *parts = state->parts;
    for (size_t i = 0; i < state->asked.topics_count; i++) {
        map_init(&state->seen, core_random(request->core));
        topic_start(request, &state->asked.topics[i], &state->response.topics[i], parts);
        map_deinit(&state->seen);
        parts += state->asked.topics[i].partitions_count;
    }
    kafka_request_answer_after_calls(request, &kafka_list_offsets_response_codec, &state->response);
}

/* --- new partitions --------------------------------------------------------------------------- */

static bool is_led(struct core *core, struct slice name, int32_t index)
{
    const struct broker_topic *topic = kafka_topic_named(core, name);
    return topic && broker_partition_at(topic, index);
}

/* The metadata names the first leader of a partition before that node has created the log. Some
 * clients, such as KafkaJS, do not retry after NOT_LEADER_OR_FOLLOWER, so the request waits. */
static bool is_awaited(struct core *core, const struct kafka_leaders_partition *place)
{
    return place->epoch == 0 && place->leader == broker_node_id(broker_of(core)) &&
           !is_led(core, place->topic, place->partition);
}

static void absent_await(struct kafka_request *request)
{
    struct offsets *state = request->state;
    const struct kafka_leaders *absent = state->absent;
    uint64_t now_ns = core_now_ns(request->core), waited_ns = now_ns - state->began_ns;
    while (state->absent_index < absent->count &&
           !is_awaited(request->core, &absent->places[state->absent_index]))
        state->absent_index++;
    if (state->absent_index == absent->count || !request->conn ||
        waited_ns >= CLUSTER_CREATE_WAIT_NS) {
        topics_start(request);
        return;
    }
    broker_hold(request->core); /* so that the request ends at shutdown */
    core_timer_set(request->core, &state->timer, now_ns + PAUSE_NS_MIN + waited_ns / 8);
}

static void absent_await_again(struct core *core, struct core_timer *timer)
{
    absent_await(CONTAINER_OF(timer, struct offsets, timer)->request);
    broker_release(core);
}

/* Looks up the leaders of the absent partitions. Returns false if the request need not wait. */
static bool absent_find(struct kafka_request *request, size_t count)
{
    struct offsets *state = request->state;
    if (request->is_of_node || state->asked.replica_id >= 0 || kafka_topic_hides_all(request->core))
        return false;
    for (size_t i = 0; i < state->asked.topics_count; i++) {
        const struct kafka_list_offsets_request_topic *topic = &state->asked.topics[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            int32_t index = topic->partitions[j].partition_index;
            if (is_led(request->core, topic->name, index))
                continue;
            if (!state->absent)
                state->absent = kafka_leaders_new(request, count);
            if (!state->absent)
                return false;
            state->absent->places[state->absent->count++] =
                (struct kafka_leaders_partition){.topic = topic->name, .partition = index};
        }
    }
    state->request = request;
    state->began_ns = core_now_ns(request->core);
    core_timer_init(&state->timer, absent_await_again);
    return state->absent && kafka_leaders_find(state->absent, absent_await);
}

void kafka_list_offsets_handle(struct kafka_request *request)
{
    size_t count;
    struct offsets *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state ||
        !kafka_request_decode(request, &kafka_list_offsets_request_codec, &state->asked) ||
        !kafka_request_echo(request, &kafka_list_offsets_response_codec, &state->asked,
                            &state->response, &count))
        return;
    state->parts = kafka_request_alloc(request, count, sizeof(*state->parts));
    if (state->parts && !absent_find(request, count))
        topics_start(request);
}
