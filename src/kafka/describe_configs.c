// DescribeConfigs: the values, sources and documentation of settings.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_describe_configs.h"

#include "broker/topic_config.h"
#include "kafka/authorizer.h"
#include "kafka/configs.h"
#include "kafka/describe_node.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/loggers.h"
#include "kafka/topic.h"
#include "lib/base/shrinkable.h"
#include "state/group/settings.h"
#include "state/telemetry/telemetry.h"

#define STEP_RESOURCES SHRINKABLE("kafka: resources described in a turn", 128u, 1)

struct describe {
    struct kafka_request *request;
    const struct kafka_describe_configs_request *asked;
    const struct kafka_describe_configs_request_resource *resource;
    struct kafka_describe_configs_response_result *out;
    const struct kafka_describe_configs_response_result *previous; /* the last one with entries */
    struct kafka_describe_configs_response response;               /* has the results so far */
    size_t output_size; /* at least that of the encoded results */
    size_t capacity;
    size_t whole_count; /* topics that are requested with all their settings */
    bool failed;
};

/* Returns Kafka's code for the config type. */
static int8_t type_code(enum config_type type)
{
    static const int8_t codes[] = {
        [CONFIG_TYPE_BOOL] = 1,   [CONFIG_TYPE_INT] = 3,  [CONFIG_TYPE_LONG] = 5,
        [CONFIG_TYPE_DOUBLE] = 6, [CONFIG_TYPE_TEXT] = 2, [CONFIG_TYPE_LIST] = 7,
        [CONFIG_TYPE_RESET] = 2,  [CONFIG_TYPE_NAME] = 2, [CONFIG_TYPE_KEYS] = 7,
    };
    return (unsigned)type < COUNT_OF(codes) ? codes[type] : 0;
}

static bool is_wanted(const struct describe *describe, const struct config_entry *entry)
{
    const struct kafka_describe_configs_request_resource *resource = describe->resource;
    if (resource->configuration_keys_count == 0) /* an empty list selects all, like null */
        return true;
    for (size_t i = 0; i < resource->configuration_keys_count; i++)
        if (slice_equal_text(resource->configuration_keys[i], entry->name))
            return true;
    return false;
}

/* Most strings are the same for all topics, so the previous resource's copy is used if it fits. */
static struct slice copy_text(struct describe *describe, const char *text, struct slice previous)
{
    if (!text)
        return SLICE_NULL;
    if (previous.data && slice_equal_text(previous, text))
        return previous;
    struct slice copy = arena_copy(&describe->request->arena, slice_text(text));
    describe->failed |= !copy.data;
    return copy;
}

static void synonyms_add(struct describe *describe, const struct config_entry *entry,
                         const struct kafka_describe_configs_response_config *previous,
                         struct kafka_describe_configs_response_config *out)
{
    out->synonyms =
        arena_alloc_array(&describe->request->arena, entry->synonym_count, sizeof(*out->synonyms));
    if (!out->synonyms) {
        describe->failed = true;
        return;
    }
    out->synonyms_count = entry->synonym_count;
    for (unsigned i = 0; i < entry->synonym_count; i++) {
        const struct kafka_describe_configs_response_synonym *same =
            i < previous->synonyms_count ? &previous->synonyms[i] : &out->synonyms[i];
        out->synonyms[i] = (struct kafka_describe_configs_response_synonym){
            .name = copy_text(describe, entry->synonyms[i].name, same->name),
            .value = entry->sensitive ? SLICE_NULL
                                      : copy_text(describe, entry->synonyms[i].value, same->value),
            .source = (int8_t)entry->synonyms[i].source,
        };
    }
}

static void entry_count(void *arg, const struct config_entry *entry)
{
    struct describe *describe = arg;
    describe->capacity += is_wanted(describe, entry);
}

static void entry_add(void *arg, const struct config_entry *entry)
{
    struct describe *describe = arg;
    if (!is_wanted(describe, entry) || describe->out->configs_count == describe->capacity)
        return;
    size_t index = describe->out->configs_count++;
    struct kafka_describe_configs_response_config *config = &describe->out->configs[index];
    const struct kafka_describe_configs_response_config *previous =
        describe->previous && index < describe->previous->configs_count
            ? &describe->previous->configs[index]
            : config;
    kafka_describe_configs_response_config_init(config);
    config->name = copy_text(describe, entry->name, previous->name);
    config->value =
        entry->sensitive ? SLICE_NULL : copy_text(describe, entry->value, previous->value);
    config->read_only = entry->read_only;
    config->config_source = (int8_t)entry->source;
    config->is_sensitive = entry->sensitive;
    config->config_type = type_code(entry->type);
    if (describe->asked->include_synonyms)
        synonyms_add(describe, entry, previous, config);
    if (describe->asked->include_documentation)
        config->documentation = copy_text(describe, entry->doc, previous->documentation);
}

static void each(struct describe *describe, const struct broker_topic *topic, config_entry_fn fn)
{
    struct core *core = describe->request->core;
    if (topic)
        broker_topic_config_each(core, topic, fn, describe);
    else if (describe->resource->resource_type == KAFKA_RESOURCE_LOGGER)
        kafka_loggers_each(core, fn, describe);
    else if (describe->resource->resource_type == KAFKA_RESOURCE_METRICS)
        telemetry_each(core, describe->resource->resource_name, fn, describe);
    else if (describe->resource->resource_type == KAFKA_RESOURCE_GROUP)
        group_settings_each(core, describe->resource->resource_name, fn, describe);
    else if (describe->resource->resource_name.size == 0)
        broker_settings_each(core, true, fn, describe);
    else
        kafka_describe_node_each(describe->request, fn, describe);
}

static void entries_fill(struct describe *describe, const struct broker_topic *topic)
{
    const struct budget *budget = reactor_budget(core_reactor(describe->request->core));
    size_t size = sizeof(*describe->out->configs);
    describe->capacity = 0;
    each(describe, topic, entry_count);
    /* Topics have about equally many settings, so one shows whether all of them can fit. */
    describe->failed =
        topic && describe->whole_count * describe->capacity > budget->size_max / size;
    if (describe->failed)
        return;
    /* kafka_request_alloc() would reject the request, and so free `describe`. */
    kafka_request_arena_bound(describe->request);
    describe->out->configs = arena_alloc_array(&describe->request->arena, describe->capacity, size);
    describe->failed = !kafka_request_arena_charge(describe->request) || !describe->out->configs;
    if (describe->failed)
        return;
    each(describe, topic, entry_add);
    describe->previous = describe->out;
}

static void resource_refuse(struct kafka_describe_configs_response_result *out, int16_t code,
                            const char *message)
{
    out->error_code = code;
    out->error_message = slice_text(message);
}

static void topic_describe(struct describe *describe)
{
    struct slice name = describe->resource->resource_name;
    const char *error = kafka_topic_name_fault(name);
    const struct broker_topic *topic = kafka_topic_find(describe->request, name);
    if (error)
        resource_refuse(describe->out, KAFKA_INVALID_TOPIC_EXCEPTION, error);
    else if (!topic)
        resource_refuse(describe->out, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                        "This server does not host this topic-partition.");
    else
        entries_fill(describe, topic);
}

/* Limit on the setting names of one resource, since each is compared with every setting. */
#define KEYS_MAX 4096

/* Returns why a resource other than a topic cannot be described, or NULL. */
static const char *resource_error(struct core *core,
                                  const struct kafka_describe_configs_request_resource *resource)
{
    bool has_name = resource->resource_name.size > 0;
    switch (resource->resource_type) {
    case KAFKA_RESOURCE_METRICS:
        return has_name ? NULL : "Client metrics subscription name must not be empty";
    case KAFKA_RESOURCE_GROUP:
        return has_name ? NULL : "Group name must not be empty";
    case KAFKA_RESOURCE_BROKER:
        if (!has_name) /* the cluster-wide default */
            return NULL;
        break;
    case KAFKA_RESOURCE_LOGGER:
        break;
    default:
        return "Unsupported resource type";
    }
    return kafka_configs_is_node(core, resource->resource_name)
               ? NULL
               : "Unexpected broker id: a node can describe only its own settings";
}

static void resource_describe(struct describe *describe)
{
    const struct kafka_describe_configs_request_resource *resource = describe->resource;
    describe->out->resource_type = resource->resource_type;
    describe->out->resource_name = resource->resource_name;
    const char *error = NULL;
    int16_t refused = kafka_configs_refusal(describe->request, resource->resource_type,
                                            resource->resource_name, SECURITY_ACL_DESCRIBE_CONFIGS);
    if (refused) {
        resource_refuse(describe->out, refused, "Authorization failed.");
        return;
    }
    if (resource->configuration_keys_count > KEYS_MAX)
        error = "More than 4096 setting names were requested";
    else if (resource->resource_type != KAFKA_RESOURCE_TOPIC)
        error = resource_error(describe->request->core, resource);
    if (error)
        resource_refuse(describe->out, KAFKA_INVALID_REQUEST, error);
    else if (resource->resource_type == KAFKA_RESOURCE_TOPIC)
        topic_describe(describe);
    else
        entries_fill(describe, NULL);
}

/* Returns the encoded size of a response with the results from this index on. */
static size_t results_size(const struct describe *describe, size_t start)
{
    struct kafka_describe_configs_response part = describe->response;
    struct wire_writer w;
    part.results += start;
    part.results_count -= start;
    wire_writer_init_counting(&w);
    kafka_describe_configs_response_codec.encode(&part, describe->request->version, &w);
    return w.size;
}

/* Encoding does not ask the budget, so the room for a large response is reserved before. */
static void describe_finish(struct describe *describe)
{
    struct kafka_request *request = describe->request;
    if (describe->failed || (describe->output_size > BUDGET_SMALL_SIZE &&
                             !kafka_request_charge(request, describe->output_size)))
        kafka_request_reject_memory(request);
    else
        kafka_request_answer(request, &kafka_describe_configs_response_codec, &describe->response);
}

/* request->state belongs to describe_node.c. */
static void describe_step(struct kafka_request *request)
{
    struct kafka_describe_configs_response *response = request->response;
    struct describe *describe = CONTAINER_OF(response, struct describe, response);
    size_t start = response->results_count, count = describe->asked->resources_count;
    size_t end = start + STEP_RESOURCES;
    while (response->results_count < MIN(end, count) && !describe->failed) {
        describe->resource = &describe->asked->resources[response->results_count];
        describe->out = &response->results[response->results_count++];
        kafka_describe_configs_response_result_init(describe->out);
        resource_describe(describe);
    }
    if (!describe->failed)
        describe->output_size += results_size(describe, start);
    if (describe->failed || response->results_count == count)
        describe_finish(describe);
    else if (request->conn)
        kafka_request_later(request, describe_step);
    else
        kafka_request_answer_none(request);
}

void kafka_describe_configs_handle(struct kafka_request *request)
{
    if (!kafka_describe_node_is_ready(request, kafka_describe_configs_handle))
        return;
    struct kafka_describe_configs_request *asked = kafka_request_alloc(request, 1, sizeof(*asked));
    if (!asked || !kafka_request_decode(request, &kafka_describe_configs_request_codec, asked))
        return;
    struct kafka_describe_configs_response_result *results =
        kafka_request_alloc(request, asked->resources_count, sizeof(*results));
    struct describe *describe = results ? kafka_request_alloc(request, 1, sizeof(*describe)) : NULL;
    if (!describe)
        return;
    *describe = (struct describe){.request = request, .asked = asked};
    kafka_describe_configs_response_init(&describe->response);
    describe->response.results = results;
    for (size_t i = 0; i < asked->resources_count; i++)
        describe->whole_count += asked->resources[i].resource_type == KAFKA_RESOURCE_TOPIC &&
                                 asked->resources[i].configuration_keys_count == 0;
    request->response = &describe->response;
    describe_step(request);
}
