// CreateTopics: makes topics, or says why they cannot be made.
// SPDX-License-Identifier: Apache-2.0
#include "broker/topic_config.h"
#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/binding.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/quota.h"
#include "kafka/topic.h"
#include "lib/base/map.h"
#include "lib/wire/kafka_create_topics.h"

/* Clients know THROTTLING_QUOTA_EXCEEDED from this version on (KIP-599). */
#define CREATE_STRICT_VERSION 6

struct topics_create {
    struct broker_topic_create create;
    struct kafka_request *request;
    struct kafka_create_topics_response_topic *out;
};

struct topics {
    struct kafka_create_topics_request asked;
    struct kafka_create_topics_response response;
};

/* Approximate memory for the name and value of a setting: their copies and their encoding. */
#define CONFIG_TEXTS_SIZE 96

struct config_fill {
    struct kafka_request *request;
    struct kafka_create_topics_response_topic *out;
    size_t capacity;
};

static void config_count(void *arg, const struct config_entry *entry)
{
    struct config_fill *fill = arg;
    fill->capacity++;
}

static void config_add(void *arg, const struct config_entry *entry)
{
    struct config_fill *fill = arg;
    struct arena *arena = &fill->request->arena;
    if (fill->out->configs_count == fill->capacity)
        return;
    struct kafka_create_topics_response_config *config =
        &fill->out->configs[fill->out->configs_count++];
    kafka_create_topics_response_config_init(config);
    config->name = arena_copy(arena, slice_text(entry->name));
    config->value = entry->sensitive ? SLICE_NULL : arena_copy(arena, slice_text(entry->value));
    config->read_only = entry->read_only;
    config->config_source = (int8_t)entry->source;
    config->is_sensitive = entry->sensitive;
}

static void made_each(const struct topics_create *made, config_entry_fn fn, void *arg)
{
    struct core *core = made->request->core;
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &made->create.out_id);
    if (made->create.out_settings)
        broker_topic_config_each_of(core, made->create.out_settings, fn, arg);
    else if (topic)
        broker_topic_config_each(core, topic, fn, arg);
}

/* Settings of a topic that was made, or that could be. */
static void made_configs_fill(const struct topics_create *made)
{
    struct kafka_create_topics_response_topic *out = made->out;
    struct config_fill fill = {.request = made->request, .out = out};
    made_each(made, config_count, &fill);
    /* A topic that is only validated costs no other memory, so its settings are charged. */
    size_t size = fill.capacity * (sizeof(*out->configs) + CONFIG_TEXTS_SIZE);
    bool fits = !made->create.out_settings || kafka_request_charge(made->request, size);
    out->configs =
        fits ? arena_alloc_array(&made->request->arena, fill.capacity, sizeof(*out->configs))
             : NULL;
    if (out->configs)
        made_each(made, config_add, &fill);
    else
        out->topic_config_error_code = KAFKA_UNKNOWN_SERVER_ERROR;
}

static void topics_answer(struct kafka_request *request)
{
    struct topics *state = request->state;
    for (size_t i = 0; i < state->response.topics_count; i++) {
        struct kafka_create_topics_response_topic *out = &state->response.topics[i];
        if (out->error_code) /* no settings, which is not null */
            out->configs = arena_alloc_array(&request->arena, 0, sizeof(*out->configs));
    }
    kafka_request_answer(request, &kafka_create_topics_response_codec, &state->response);
}

static int16_t create_topics_code(const struct topics_create *made)
{
    enum err err = made->create.call.err;
    if (err == ERR_INVALID && made->create.out_fault == BROKER_TOPIC_FAULT_NAME)
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    if (err == ERR_LIMIT)
        return KAFKA_INVALID_PARTITIONS;
    return kafka_error_of_change(err);
}

static void topic_created(struct broker_call *call)
{
    struct topics_create *made = CONTAINER_OF(call, struct topics_create, create.call);
    struct kafka_request *request = made->request;
    struct kafka_create_topics_response_topic *out = made->out;
    out->error_code = create_topics_code(made);
    out->error_message = call->err ? kafka_request_words(request, &call->diag) : SLICE_NULL;
    if (call->err && !out->error_message.data)
        out->error_message = slice_text(err_text(call->err));
    if (!call->err) {
        out->topic_id = made->create.out_id;
        out->topic_config_error_code =
            kafka_authorizer_topic(request, SECURITY_ACL_DESCRIBE_CONFIGS, made->create.name);
        if (!out->topic_config_error_code) {
            out->num_partitions = made->create.out_partition_count;
            out->replication_factor = 1;
        }
        if (request->version >= 5 && !out->topic_config_error_code)
            made_configs_fill(made);
    }
    broker_topic_create_release(&made->create);
    kafka_request_call_end(request);
}

static int16_t assignments_judge(struct kafka_request *request,
                                 const struct kafka_create_topics_request_topic *asked,
                                 struct diag *diag)
{
    int32_t node = broker_node_id(broker_of(request->core));
    if (asked->num_partitions != -1 || asked->replication_factor != -1) {
        diag_set(diag, "A manual partition assignment was specified, but %s was not set to -1.",
                 asked->num_partitions != -1 ? "numPartitions" : "replication factor");
        return KAFKA_INVALID_REQUEST;
    }
    bool *seen = arena_alloc_array(&request->arena, asked->assignments_count, sizeof(*seen));
    for (size_t i = 0; seen && i < asked->assignments_count; i++) {
        const struct kafka_create_topics_request_assignment *one = &asked->assignments[i];
        int32_t index = one->partition_index;
        if (index < 0 || (size_t)index >= asked->assignments_count || seen[index])
            diag_set(diag, "partitions should be a consecutive 0-based integer sequence");
        else if (one->broker_ids_count != 1 || one->broker_ids[0] != node)
            diag_set(diag, "The manual partition assignment of partition %d can only be node %d.",
                     index, node);
        else
            seen[index] = true;
        if (diag->text[0])
            return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    }
    return seen ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

static int16_t topic_judge(struct kafka_request *request,
                           const struct kafka_create_topics_request_topic *asked, struct diag *diag)
{
    if (request->refusal == KAFKA_POLICY_VIOLATION) {
        diag_set(diag, "Excessively large number of partitions per request.");
        return request->refusal;
    }
    if (request->refusal || /* routing.c may have refused the whole request */
        !kafka_account_has(request, SECURITY_ACL_TOPIC, asked->name) ||
        (!kafka_authorizer_allows_cluster(request, SECURITY_ACL_CREATE) &&
         kafka_authorizer_topic(request, SECURITY_ACL_CREATE, asked->name))) {
        diag_set(diag, "Authorization failed.");
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    const char *fault = kafka_topic_name_fault(asked->name);
    if (fault) {
        diag_set(diag, "%s", fault);
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    if (kafka_topic_find(request, asked->name)) {
        diag_set(diag, "Topic '%.*s' already exists.", (int)asked->name.size,
                 (const char *)asked->name.data);
        return KAFKA_TOPIC_ALREADY_EXISTS;
    }
    if (broker_topic_name_is_internal(asked->name)) {
        diag_set(diag, "This topic name is reserved for an internal topic.");
        return KAFKA_INVALID_REQUEST;
    }
    for (size_t i = 0; i < asked->configs_count; i++) {
        fault =
            kafka_account_setting_error(request, asked->configs[i].name, asked->configs[i].value);
        if (fault) {
            diag_set(diag, "%s", fault);
            return KAFKA_INVALID_CONFIG;
        }
        if (asked->configs[i].value.data)
            continue;
        diag_set(diag, "Null value not supported for topic configs: %.*s",
                 (int)MIN(asked->configs[i].name.size, 200),
                 (const char *)asked->configs[i].name.data);
        return KAFKA_INVALID_CONFIG;
    }
    if (asked->assignments_count > 0)
        return assignments_judge(request, asked, diag);
    if (asked->replication_factor == 0 || asked->replication_factor < -1) {
        diag_set(diag, "Replication factor must be larger than 0, or -1 to use the default value.");
        return KAFKA_INVALID_REPLICATION_FACTOR;
    }
    if (asked->replication_factor > 1) {
        diag_set(diag,
                 "Unable to replicate the partition %d time(s): The target replication factor of "
                 "%d cannot be reached because only 1 broker(s) are registered.",
                 asked->replication_factor, asked->replication_factor);
        return KAFKA_INVALID_REPLICATION_FACTOR;
    }
    if (asked->num_partitions == 0 || asked->num_partitions < -1) {
        diag_set(diag, "Number of partitions was set to an invalid non-positive value.");
        return KAFKA_INVALID_PARTITIONS;
    }
    return KAFKA_NONE;
}

static int32_t partition_count_of(const struct kafka_create_topics_request_topic *asked)
{
    return asked->assignments_count > 0 ? (int32_t)asked->assignments_count : asked->num_partitions;
}

/* False: the request has been rejected. */
static bool topic_prepare(struct kafka_request *request,
                          const struct kafka_create_topics_request_topic *asked,
                          struct topics_create **out)
{
    struct broker_setting_pair *settings =
        kafka_request_alloc(request, asked->configs_count, sizeof(*settings));
    if (!settings)
        return false;
    struct topics_create *made = kafka_request_alloc(request, 1, sizeof(*made));
    if (!made)
        return false;
    for (size_t i = 0; i < asked->configs_count; i++)
        settings[i] = (struct broker_setting_pair){asked->configs[i].name, asked->configs[i].value};
    const struct topics *state = request->state;
    made->request = request;
    made->create.call.done = topic_created;
    made->create.name = asked->name;
    made->create.partition_count = partition_count_of(asked);
    made->create.replication_factor = -1;
    made->create.settings = settings;
    made->create.setting_count = asked->configs_count;
    made->create.validate_only = state->asked.validate_only;
    *out = made;
    return true;
}

/* What a topic's partitions cost of the client's quota; with an error when that is too much. */
static int16_t create_draw(struct kafka_request *request,
                           const struct kafka_create_topics_request_topic *asked, struct diag *diag)
{
    const struct topics *state = request->state;
    int32_t count = partition_count_of(asked);
    if (count < 0)
        count = broker_settings_now(request->core)->num_partitions;
    if (state->asked.validate_only ||
        !kafka_quota_change(request, (size_t)count, CREATE_STRICT_VERSION))
        return KAFKA_NONE;
    diag_set(diag, "The throttling quota has been exceeded.");
    return KAFKA_THROTTLING_QUOTA_EXCEEDED;
}

/* Names that come more than once are refused, once each. */
static bool names_collect(struct kafka_request *request, struct map *names)
{
    const struct topics *state = request->state;
    struct kafka_create_topics_response *response = &((struct topics *)request->state)->response;
    for (size_t i = 0; i < state->asked.topics_count; i++) {
        struct slice name = state->asked.topics[i].name;
        struct kafka_create_topics_response_topic *before = map_get(names, name);
        if (before) {
            before->error_code = KAFKA_INVALID_REQUEST;
            before->error_message = SLICE_LITERAL("Duplicate topic name.");
            continue;
        }
        struct kafka_create_topics_response_topic *out =
            &response->topics[response->topics_count++];
        kafka_create_topics_response_topic_init(out);
        out->name = name;
        if (!map_put(names, name, out, NULL))
            return false;
    }
    return true;
}

/* False: the request has been rejected. */
static bool topics_prepare(struct kafka_request *request, struct topics_create **creates,
                           size_t *out_count)
{
    struct topics *state = request->state;
    struct map names;
    map_init(&names, core_random(request->core));
    bool ok = names_collect(request, &names);
    if (!ok)
        kafka_request_reject_memory(request);
    *out_count = 0;
    for (size_t i = 0; ok && i < state->asked.topics_count; i++) {
        struct kafka_create_topics_response_topic *out =
            map_get(&names, state->asked.topics[i].name);
        struct diag diag = {""};
        if (out->error_code)
            continue;
        out->error_code = topic_judge(request, &state->asked.topics[i], &diag);
        if (!out->error_code)
            out->error_code = kafka_binding_check_creation(request, &state->asked.topics[i], &diag);
        if (!out->error_code)
            out->error_code = create_draw(request, &state->asked.topics[i], &diag);
        out->error_message = kafka_request_words(request, &diag);
        if (out->error_code)
            continue;
        ok = topic_prepare(request, &state->asked.topics[i], &creates[*out_count]);
        if (ok)
            creates[(*out_count)++]->out = out;
    }
    map_deinit(&names);
    return ok;
}

void kafka_create_topics_handle(struct kafka_request *request)
{
    struct topics *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state || !kafka_request_decode(request, &kafka_create_topics_request_codec, &state->asked))
        return;
    kafka_create_topics_response_init(&state->response);
    size_t count = state->asked.topics_count;
    state->response.topics = kafka_request_alloc(request, count, sizeof(*state->response.topics));
    if (!state->response.topics)
        return;
    struct topics_create **creates = kafka_request_alloc(request, count, sizeof(*creates));
    if (!creates || !topics_prepare(request, creates, &count))
        return;
    for (size_t i = 0; i < count; i++) {
        kafka_request_call_begin(request);
        broker_topic_create(request->core, &creates[i]->create);
    }
    kafka_request_after_calls(request, topics_answer);
}
