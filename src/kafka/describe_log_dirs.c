// DescribeLogDirs: the data folder, its space, and the size and damage of each partition in it.
// SPDX-License-Identifier: Apache-2.0
#include "broker/forecast.h"
#include "broker/loss.h"
#include "kafka/account.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/routing.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_describe_log_dirs.h"

struct dirs_part {
    struct broker_partition_state call;
    struct kafka_request *request;
    struct kafka_describe_log_dirs_response_partition *out;
};

struct dirs {
    struct kafka_describe_log_dirs_request asked;
    struct kafka_describe_log_dirs_response_topic *topics;
    size_t topic_count;
};

/* Damage whose loss is accepted needs no further action, so it is not reported. */
static void accepted_omit(struct core *core, struct kafka_describe_log_dirs_response_topic *out)
{
    for (size_t i = 0; i < out->partitions_count; i++) {
        struct kafka_describe_log_dirs_response_partition *p = &out->partitions[i];
        const struct broker_span span = {p->damage_first, p->damage_next};
        if (!broker_loss_is_open(core, out->name, p->partition_index, span))
            p->damage_first = p->damage_next = 0;
    }
}

/* A client sees the topics of its account. The disk belongs to the server. */
static void dir_answer(struct kafka_request *request,
                       struct kafka_describe_log_dirs_response_result *dir)
{
    const struct kafka *kafka = kafka_core(request->core)->kafka;
    struct kafka_describe_log_dirs_response response;
    uint64_t total_bytes, free_bytes;
    size_t count = 0;
    for (size_t i = 0; i < dir->topics_count; i++)
        if (kafka_account_has(request, SECURITY_ACL_TOPIC, dir->topics[i].name))
            dir->topics[count++] = dir->topics[i];
    dir->topics_count = count;
    for (size_t i = 0; i < count; i++)
        accepted_omit(request->core, &dir->topics[i]);
    broker_space(request->core, &total_bytes, &free_bytes);
    dir->log_dir = slice_text(kafka->options.data_dir ? kafka->options.data_dir : "");
    if (request->account) {
        dir->log_dir = request->account->name;
        dir->stray_bytes = 0;
    } else if (total_bytes != OS_SPACE_UNKNOWN) {
        dir->total_bytes = (int64_t)MIN(total_bytes, (uint64_t)INT64_MAX);
        dir->usable_bytes = (int64_t)MIN(free_bytes, (uint64_t)INT64_MAX);
        dir->full_in_ms = broker_forecast_full_in_ms(request->core);
    }
    dir->stalled_s = request->account ? 0 : (int32_t)broker_stalled_s(request->core);
    kafka_describe_log_dirs_response_init(&response);
    response.results = dir;
    response.results_count = 1;
    kafka_request_answer(request, &kafka_describe_log_dirs_response_codec, &response);
}

static void replicas_answer(struct kafka_request *request, void *response)
{
    struct kafka_describe_log_dirs_response_result *dir =
        ((struct kafka_describe_log_dirs_response *)response)->results;
    /* A client of an account does not even see the internal topics. */
    for (size_t i = 0; i < dir->topics_count; i++)
        dir->has_hidden |= request->account || broker_topic_name_is_hidden(dir->topics[i].name);
    dir_answer(request, dir);
}

static void dirs_answer(struct kafka_request *request)
{
    struct dirs *state = request->state;
    struct kafka_describe_log_dirs_response_result dir;
    kafka_describe_log_dirs_response_result_init(&dir);
    dir.topics = state->topics;
    dir.topics_count = state->topic_count;
    dir_answer(request, &dir);
}

static void dirs_part_done(struct broker_call *call)
{
    struct dirs_part *part = CONTAINER_OF(call, struct dirs_part, call.call);
    part->out->partition_size =
        call->err ? 0 : (int64_t)MIN(part->call.size_bytes, (uint64_t)INT64_MAX);
    kafka_request_call_end(part->request);
}

static bool dirs_part_add(struct kafka_request *request, const struct broker_topic *topic,
                          int32_t index, struct kafka_describe_log_dirs_response_topic *out)
{
    struct broker_partition *partition = broker_partition_at(topic, index);
    if (!partition)
        return true; /* what is not there is left out */
    struct dirs_part *part = arena_alloc_array(&request->arena, 1, sizeof(*part));
    if (!part)
        return false;
    part->request = request;
    part->out = &out->partitions[out->partitions_count++];
    kafka_describe_log_dirs_response_partition_init(part->out);
    part->out->partition_index = index;
    part->call.call.done = dirs_part_done;
    struct broker_span damage = broker_damage_of(partition);
    if (damage.next > damage.first) {
        part->out->damage_first = damage.first;
        part->out->damage_next = damage.next;
    }
    kafka_request_call_begin(request);
    broker_partition_state(request->core, partition, &part->call);
    return true;
}

/* only NULL: all partitions. */
static bool dirs_topic_add(struct kafka_request *request, const struct broker_topic *topic,
                           const struct kafka_describe_log_dirs_request_topic *only)
{
    struct dirs *state = request->state;
    size_t count = only ? only->partitions_count : topic->partition_count;
    struct kafka_describe_log_dirs_response_topic *out = &state->topics[state->topic_count];
    kafka_describe_log_dirs_response_topic_init(out);
    out->name = arena_copy(&request->arena, topic->name);
    out->partitions = arena_alloc_array(&request->arena, count, sizeof(*out->partitions));
    if (!out->name.data || !out->partitions)
        return false;
    state->topic_count++;
    for (size_t i = 0; i < count; i++)
        if (!dirs_part_add(request, topic, only ? only->partitions[i] : (int32_t)i, out))
            return false;
    return true;
}

static bool dirs_fill(struct kafka_request *request)
{
    struct dirs *state = request->state;
    bool all = !state->asked.topics;
    size_t count = all ? broker_topic_count(request->core) : state->asked.topics_count;
    state->topics = arena_alloc_array(&request->arena, count, sizeof(*state->topics));
    if (!state->topics)
        return false;
    bool ok = true;
    const struct broker_topic *topic =
        all ? broker_topic_after(request->core, BROKER_SCOPE_LOCAL, SLICE_NULL) : NULL;
    for (; topic && ok && state->topic_count < count;
         topic = broker_topic_after(request->core, BROKER_SCOPE_LOCAL, topic->name))
        ok = !kafka_account_has(request, SECURITY_ACL_TOPIC, topic->name) ||
             dirs_topic_add(request, topic, NULL);
    for (size_t i = 0; !all && ok && i < count; i++) {
        topic = kafka_topic_find(request, state->asked.topics[i].topic);
        ok = !topic || dirs_topic_add(request, topic, &state->asked.topics[i]);
    }
    return ok;
}

static void dirs_ask(struct kafka_request *request)
{
    if (!dirs_fill(request))
        log_warn(core_logger(request->core), "kafka",
                 "DescribeLogDirs response is incomplete: out of memory");
    kafka_request_after_calls(request, dirs_answer);
}

void kafka_describe_log_dirs_handle(struct kafka_request *request)
{
    struct dirs *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (state &&
        kafka_request_decode(request, &kafka_describe_log_dirs_request_codec, &state->asked) &&
        !kafka_routing_describe(request, &state->asked, replicas_answer))
        kafka_request_later(request, dirs_ask);
}
