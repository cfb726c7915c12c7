// Takes nats.subjects out of the requests for a controller, and stores it in the registry.
// SPDX-License-Identifier: Apache-2.0
//
// Invalid subjects stay in the request. The controller then refuses that topic for an unknown
// setting, after its own checks and without changing it, and the response gets the true reason.
#include "kafka/routing_subjects.h"

#include <stdio.h>

#include "broker/cluster.h"
#include "broker/registry/subjects.h"
#include "broker/stream_config.h"
#include "kafka/authorizer.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/state.h"
#include "lib/wire/kafka_alter_configs.h"
#include "lib/wire/kafka_create_topics.h"
#include "lib/wire/kafka_describe_configs.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

#define CONFIG_TYPE_CODE_STRING 2
#define CONFIG_TYPE_CODE_LONG   5
#define CONFIG_TYPE_CODE_LIST   7

struct kafka_routing_subjects {
    struct broker_registry_subjects alter;
    struct kafka_request *request;
    struct cluster_call *call;
    size_t *indexes;         /* of each item's topic in the request */
    struct outcome *results; /* of each item; its members are NULL if the response lacks it */
    void *response;
};

/* --- the three requests ----------------------------------------------------------------------- */

/* One topic or other resource of a request. */
struct resource {
    struct slice topic; /* null for another kind of resource */
    void *configs;
    size_t *count;
    size_t size; /* of one element of configs */
    size_t at;   /* the index of nats.subjects, or *count */
    struct broker_setting_change change;
};

#define RESOURCE_FILL(out, one, name_of_topic)                                                     \
    do {                                                                                           \
        (out).topic = (name_of_topic);                                                             \
        (out).configs = (one)->configs;                                                            \
        (out).count = &(one)->configs_count;                                                       \
        (out).size = sizeof(*(one)->configs);                                                      \
        while ((out).at < (one)->configs_count &&                                                  \
               !slice_equal_text((one)->configs[(out).at].name, BROKER_BINDING_NAME))              \
            (out).at++;                                                                            \
        if ((out).at < (one)->configs_count)                                                       \
            (out).change.value = (one)->configs[(out).at].value;                                   \
    } while (0)

static struct slice topic_named(int8_t type, struct slice name)
{
    return type == KAFKA_RESOURCE_TOPIC ? name : SLICE_NULL;
}

static struct resource resource_at(int16_t key, const void *asked, size_t index)
{
    static const enum broker_setting_op ops[] = {BROKER_SETTING_SET, BROKER_SETTING_DELETE,
                                                 BROKER_SETTING_APPEND, BROKER_SETTING_SUBTRACT};
    struct resource out = {.change.op = BROKER_SETTING_SET};
    if (key == KAFKA_API_CREATE_TOPICS) {
        struct kafka_create_topics_request_topic *one =
            &((const struct kafka_create_topics_request *)asked)->topics[index];
        RESOURCE_FILL(out, one, one->name);
    } else if (key == KAFKA_API_ALTER_CONFIGS) {
        struct kafka_alter_configs_request_resource *one =
            &((const struct kafka_alter_configs_request *)asked)->resources[index];
        RESOURCE_FILL(out, one, topic_named(one->resource_type, one->resource_name));
    } else {
        struct kafka_incremental_alter_configs_request_resource *one =
            &((const struct kafka_incremental_alter_configs_request *)asked)->resources[index];
        RESOURCE_FILL(out, one, topic_named(one->resource_type, one->resource_name));
        uint8_t op = out.at < *out.count ? (uint8_t)one->configs[out.at].config_operation : 0;
        if (op < COUNT_OF(ops))
            out.change.op = ops[op];
        else
            out.topic = SLICE_NULL; /* the controller refuses it */
    }
    return out;
}

/* Returns the number of resources, which is 0 for a request without settings. */
static size_t resource_count(int16_t key, const void *asked, bool *out_validate_only)
{
    const struct kafka_create_topics_request *create = asked;
    const struct kafka_alter_configs_request *alter = asked;
    const struct kafka_incremental_alter_configs_request *change = asked;
    switch (key) {
    case KAFKA_API_CREATE_TOPICS:
        *out_validate_only = create->validate_only;
        return create->topics_count;
    case KAFKA_API_ALTER_CONFIGS:
        *out_validate_only = alter->validate_only;
        return alter->resources_count;
    case KAFKA_API_INCREMENTAL_ALTER_CONFIGS:
        *out_validate_only = change->validate_only;
        return change->resources_count;
    default:
        return 0;
    }
}

/* The result for one topic or other resource in a response. */
struct outcome {
    struct slice topic;
    struct uuid id;
    int16_t *code;
    struct slice *message;
};

/* Returns false after the last one. */
static bool outcome_at(int16_t key, void *response, size_t index, struct outcome *out)
{
    const struct kafka_create_topics_response *create = response;
    const struct kafka_alter_configs_response *alter = response;
    const struct kafka_incremental_alter_configs_response *change = response;
    if (key == KAFKA_API_CREATE_TOPICS && index < create->topics_count) {
        struct kafka_create_topics_response_topic *one = &create->topics[index];
        *out = (struct outcome){one->name, one->topic_id, &one->error_code, &one->error_message};
    } else if (key == KAFKA_API_ALTER_CONFIGS && index < alter->responses_count) {
        struct kafka_alter_configs_response_resource *one = &alter->responses[index];
        *out = (struct outcome){.topic = topic_named(one->resource_type, one->resource_name),
                                .code = &one->error_code,
                                .message = &one->error_message};
    } else if (key == KAFKA_API_INCREMENTAL_ALTER_CONFIGS && index < change->responses_count) {
        struct kafka_incremental_alter_configs_response_resource *one = &change->responses[index];
        *out = (struct outcome){.topic = topic_named(one->resource_type, one->resource_name),
                                .code = &one->error_code,
                                .message = &one->error_message};
    } else {
        return false;
    }
    return true;
}

/* --- before the controller -------------------------------------------------------------------- */

/* AlterConfigs keeps the subjects that it omits. The controller answers for a client without the
 * right. */
static bool is_changed(const struct kafka_request *request, const struct resource *resource)
{
    int16_t key = request->frame.api->key;
    if (!resource->topic.data || resource->at == *resource->count ||
        (!resource->change.value.data && resource->change.op != BROKER_SETTING_DELETE))
        return false;
    return key == KAFKA_API_CREATE_TOPICS
               ? kafka_authorizer_may_create(request, resource->topic)
               : !kafka_authorizer_topic(request, SECURITY_ACL_ALTER_CONFIGS, resource->topic);
}

static enum err asked_copy(const struct cluster_call *call, void *out)
{
    struct wire_writer w;
    wire_writer_init_growing(&w);
    call->request->encode(call->asked, call->version, &w);
    struct slice bytes = w.error ? SLICE_NULL : arena_copy(call->arena, wire_writer_output(&w));
    wire_writer_deinit(&w);
    return bytes.data
               ? wire_kafka_codec_decode(call->request, bytes, call->version, call->arena, out)
               : ERR_NO_MEMORY;
}

/* The audit log refers to the decoded request, so a copy is changed. The newest version is sent,
 * because only its response has the ids of new topics. */
static void checked(struct broker_call *head)
{
    struct kafka_routing_subjects *subjects =
        CONTAINER_OF(head, struct kafka_routing_subjects, alter.call);
    struct kafka_request *request = subjects->request;
    struct cluster_call *call = subjects->call;
    void *asked = kafka_request_alloc(request, 1, call->request->size);
    if (!asked)
        return;
    enum err err = asked_copy(call, asked);
    for (size_t i = 0; !err && i < subjects->alter.count; i++) {
        struct resource one = resource_at(call->request->key, asked, subjects->indexes[i]);
        if (subjects->alter.items[i].err)
            continue;
        uint8_t *place = (uint8_t *)one.configs + one.at * one.size;
        memmove(place, place + one.size, (--*one.count - one.at) * one.size);
    }
    call->version = call->request->version_max;
    call->bytes = err ? SLICE_NULL
                      : cluster_call_write(call->request, asked, call->version, call->client_id,
                                           &request->arena);
    if (call->bytes.data)
        cluster_call_forward(kafka_core(request->core)->kafka->cluster, request->core, call);
    else
        kafka_request_reject_memory(request);
}

/* Returns NULL if the request was rejected. */
static struct kafka_routing_subjects *subjects_new(struct kafka_request *request, size_t count)
{
    struct kafka_routing_subjects *subjects = kafka_request_alloc(request, 1, sizeof(*subjects));
    if (!subjects)
        return NULL;
    subjects->request = request;
    subjects->alter.items = kafka_request_alloc(request, count, sizeof(*subjects->alter.items));
    if (subjects->alter.items)
        subjects->indexes = kafka_request_alloc(request, count, sizeof(*subjects->indexes));
    if (subjects->indexes)
        subjects->results = kafka_request_alloc(request, count, sizeof(*subjects->results));
    return subjects->results ? subjects : NULL;
}

bool kafka_routing_subjects_forward(struct kafka_request *request, struct cluster_call *call,
                                    struct kafka_routing_subjects **out)
{
    int16_t key = request->frame.api->key;
    bool validate_only;
    size_t all = resource_count(key, call->asked, &validate_only), count = 0;
    for (size_t i = 0; i < all && broker_cluster_is_on(request->core); i++) {
        struct resource one = resource_at(key, call->asked, i);
        count += is_changed(request, &one);
    }
    struct kafka_routing_subjects *subjects = count > 0 ? subjects_new(request, count) : NULL;
    if (!subjects)
        return count > 0;
    for (size_t i = 0; i < all && subjects->alter.count < count; i++) {
        struct resource one = resource_at(key, call->asked, i);
        if (!is_changed(request, &one))
            continue;
        subjects->indexes[subjects->alter.count] = i;
        subjects->alter.items[subjects->alter.count++] =
            (struct broker_registry_subjects_item){.topic = one.topic, .change = one.change};
    }
    subjects->call = call;
    subjects->alter.call.done = checked;
    subjects->alter.validate_only = true;
    *out = subjects;
    broker_registry_subjects_alter(request->core, &subjects->alter);
    return true;
}

/* --- after the controller --------------------------------------------------------------------- */

static void bound(struct broker_call *head)
{
    struct kafka_routing_subjects *subjects =
        CONTAINER_OF(head, struct kafka_routing_subjects, alter.call);
    struct kafka_request *request = subjects->request;
    for (size_t i = 0; i < subjects->alter.count; i++) {
        const struct broker_registry_subjects_item *item = &subjects->alter.items[i];
        const struct outcome *result = &subjects->results[i];
        struct diag diag = item->diag;
        if (!result->code || !item->err || item->err == ERR_CANCELLED ||
            (*result->code && *result->code != KAFKA_INVALID_CONFIG))
            continue;
        if (!*result->code && !uuid_is_zero(&result->id))
            diag_set(&diag, "The topic was created, but its subjects may not be bound: %.400s",
                     item->diag.text);
        *result->code = kafka_error_of_change(item->err);
        *result->message = kafka_request_words(request, &diag);
    }
    kafka_request_answer(request, subjects->call->response, subjects->response);
}

/* Returns false if out of memory. */
static bool results_find(struct kafka_routing_subjects *subjects)
{
    struct outcome outcome;
    struct map results;
    bool is_fine = true;
    map_init(&results, core_random(subjects->request->core));
    for (size_t i = 0; i < subjects->alter.count && is_fine; i++)
        is_fine = map_put(&results, subjects->alter.items[i].topic, &subjects->results[i], NULL);
    for (size_t i = 0; outcome_at(subjects->call->request->key, subjects->response, i, &outcome);
         i++) {
        struct outcome *result = outcome.topic.data ? map_get(&results, outcome.topic) : NULL;
        if (result)
            *result = outcome;
    }
    map_deinit(&results);
    return is_fine;
}

void kafka_routing_subjects_answer(struct kafka_routing_subjects *subjects, void *response)
{
    const struct cluster_call *call = subjects->call;
    bool validate_only = false, has_work = false;
    (void)resource_count(call->request->key, call->asked, &validate_only);
    subjects->response = response;
    if (!results_find(subjects)) {
        kafka_request_reject_memory(subjects->request);
        return;
    }
    for (size_t i = 0; i < subjects->alter.count; i++) {
        struct broker_registry_subjects_item *item = &subjects->alter.items[i];
        const struct outcome *result = &subjects->results[i];
        if (!item->err && (!result->code || *result->code))
            item->err = ERR_CANCELLED;
        item->id = result->id;
        has_work |= !item->err && !validate_only;
    }
    subjects->alter.call.done = bound;
    subjects->alter.validate_only = false;
    if (has_work)
        broker_registry_subjects_alter(subjects->request->core, &subjects->alter);
    else
        bound(&subjects->alter.call);
}

/* --- DescribeConfigs -------------------------------------------------------------------------- */

/* Results are normally in the order of the request, so the search begins at the result's index. */
static bool is_asked_for(const struct cluster_call *call,
                         const struct kafka_describe_configs_response_result *result,
                         const char *name)
{
    const struct kafka_describe_configs_request *asked = call->asked;
    const struct kafka_describe_configs_response *response = call->answer;
    size_t start = (size_t)(result - response->results);
    struct slice topic = result->resource_name;
    for (size_t i = 0; i < asked->resources_count; i++) {
        const struct kafka_describe_configs_request_resource *one =
            &asked->resources[(start + i) % asked->resources_count];
        if (one->resource_type != KAFKA_RESOURCE_TOPIC || !slice_equal(one->resource_name, topic))
            continue;
        for (size_t j = 0; j < one->configuration_keys_count; j++)
            if (slice_equal_text(one->configuration_keys[j], name))
                return true;
        return one->configuration_keys_count == 0;
    }
    return false;
}

/* Adds a setting to the result, or replaces the controller's value. */
static void result_put(const struct cluster_call *call,
                       struct kafka_describe_configs_response_result *result, const char *name,
                       const char *text, int8_t type)
{
    const struct kafka_describe_configs_request *asked = call->asked;
    if (result->error_code || !is_asked_for(call, result, name))
        return;
    struct kafka_describe_configs_response_config *configs =
        arena_alloc_array(call->arena, result->configs_count + 1, sizeof(*configs));
    struct kafka_describe_configs_response_synonym *synonym =
        arena_alloc(call->arena, sizeof(*synonym));
    struct slice value = arena_copy(call->arena, slice_text(text));
    size_t count = 0;
    if (!configs || !synonym || !value.data) {
        result->error_code = kafka_error_of(ERR_NO_MEMORY);
        result->configs_count = 0;
        return;
    }
    if (value.size > INT16_MAX) /* the limit of a string in the protocol */
        value = SLICE_NULL;
    for (size_t i = 0; i < result->configs_count; i++)
        if (!slice_equal_text(result->configs[i].name, name))
            configs[count++] = result->configs[i];
    *synonym = (struct kafka_describe_configs_response_synonym){slice_text(name), value,
                                                                CONFIG_SOURCE_TOPIC};
    configs[count++] = (struct kafka_describe_configs_response_config){
        .name = synonym->name,
        .value = value,
        .read_only = strcmp(name, BROKER_STREAM_CONFIG_NAME) == 0,
        .config_source = CONFIG_SOURCE_TOPIC,
        .synonyms = synonym,
        .synonyms_count = asked->include_synonyms,
        .config_type = type};
    result->configs = configs;
    result->configs_count = count;
}

static void stream_describe(const struct cluster_call *call, const struct broker_topic *topic,
                            struct kafka_describe_configs_response_result *result)
{
    char number[24];
    result_put(call, result, BROKER_STREAM_CONFIG_NAME, topic->stream_config->text,
               CONFIG_TYPE_CODE_STRING);
    (void)snprintf(number, sizeof(number), "%lld", (long long)topic->config->retention_ms);
    result_put(call, result, "retention.ms", number, CONFIG_TYPE_CODE_LONG);
    (void)snprintf(number, sizeof(number), "%lld", (long long)topic->config->retention_bytes);
    result_put(call, result, "retention.bytes", number, CONFIG_TYPE_CODE_LONG);
}

void kafka_routing_subjects_describe(const struct kafka_request *request,
                                     const struct cluster_call *call)
{
    const struct kafka_describe_configs_response *response = call->answer;
    for (size_t i = 0; i < response->results_count; i++) {
        struct kafka_describe_configs_response_result *one = &response->results[i];
        const struct broker_topic *topic =
            one->resource_type == KAFKA_RESOURCE_TOPIC && !one->error_code
                ? broker_topic_find(request->core, BROKER_SCOPE_CLUSTER, one->resource_name)
                : NULL;
        if (topic && topic->binding)
            result_put(call, one, BROKER_BINDING_NAME, topic->binding->text, CONFIG_TYPE_CODE_LIST);
        if (topic && topic->stream_config)
            stream_describe(call, topic, one);
    }
}
