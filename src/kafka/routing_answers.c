// Applies the client's rights and account to responses that come from a controller.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/routing_answers.h"

#include "broker/topic_config.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/routing_subjects.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_create_topics.h"
#include "lib/wire/kafka_describe_configs.h"
#include "state/group/settings.h"

/* The description of a topic or a group, which lacks the settings that only this node stores. */
struct described {
    struct kafka_describe_configs_response_result *result;
    struct arena *arena;
    bool has_failed;
};

/* Only a value of the topic or the group itself takes precedence over the node's. */
static void config_override(struct described *described, const struct config_synonym *own,
                            struct kafka_describe_configs_response_config *config)
{
    size_t count = config->synonyms_count;
    size_t at = config->config_source == CONFIG_SOURCE_TOPIC ||
                config->config_source == CONFIG_SOURCE_GROUP;
    struct kafka_describe_configs_response_synonym added = {
        .name = arena_copy(described->arena, slice_text(own->name)),
        .value = arena_copy(described->arena, slice_text(own->value)),
        .source = CONFIG_SOURCE_BROKER_DYNAMIC};
    struct kafka_describe_configs_response_synonym *synonyms =
        arena_alloc_array(described->arena, count + 1, sizeof(*synonyms));
    if (!synonyms || !added.name.data || !added.value.data) {
        described->has_failed = true;
        return;
    }
    if (at == 0) {
        config->value = added.value;
        config->config_source = added.source;
    }
    if (count == 0) /* the client has not asked for synonyms */
        return;
    for (size_t i = 0; i < count; i++)
        synonyms[i + (i >= at)] = config->synonyms[i];
    synonyms[at] = added;
    config->synonyms = synonyms;
    config->synonyms_count++;
}

static void entry_override(void *arg, const struct config_entry *entry)
{
    struct described *described = arg;
    for (unsigned i = 0; i < entry->synonym_count; i++) {
        const struct config_synonym *own = &entry->synonyms[i];
        if (own->source != CONFIG_SOURCE_BROKER_DYNAMIC || !own->value)
            continue;
        for (size_t j = 0; j < described->result->configs_count; j++)
            if (slice_equal_text(described->result->configs[j].name, entry->name))
                config_override(described, own, &described->result->configs[j]);
        return;
    }
}

static void entry_note_own(void *arg, const struct config_entry *entry)
{
    *(bool *)arg |= entry->source == CONFIG_SOURCE_BROKER_DYNAMIC;
}

static void configs_override(const struct kafka_request *request, const struct cluster_call *call)
{
    struct kafka_describe_configs_response *response = call->answer;
    bool has_own = false;
    broker_settings_each(request->core, false, entry_note_own, &has_own);
    for (size_t i = 0; has_own && i < response->results_count; i++) {
        struct kafka_describe_configs_response_result *one = &response->results[i];
        struct described described = {.result = one, .arena = call->arena};
        const struct broker_topic *topic = one->resource_type == KAFKA_RESOURCE_TOPIC
                                               ? kafka_topic_find(request, one->resource_name)
                                               : NULL;
        if (topic)
            broker_topic_config_each(request->core, topic, entry_override, &described);
        else if (one->resource_type == KAFKA_RESOURCE_GROUP)
            group_settings_each(request->core, one->resource_name, entry_override, &described);
        if (described.has_failed) {
            one->error_code = kafka_error_of_change(ERR_NO_MEMORY);
            one->configs_count = 0;
        }
    }
}

/* The controller was queried with this node's identity, so the client is authorized here. */
static void configs_finish(const struct kafka_request *request, const struct cluster_call *call)
{
    struct kafka_describe_configs_response *response = call->answer;
    for (size_t i = 0; i < response->results_count; i++) {
        struct kafka_describe_configs_response_result *one = &response->results[i];
        int16_t refused = kafka_configs_refusal(request, one->resource_type, one->resource_name,
                                                SECURITY_ACL_DESCRIBE_CONFIGS);
        if (!refused)
            continue;
        one->error_code = refused;
        one->error_message = SLICE_LITERAL("Authorization failed.");
        one->configs_count = 0;
    }
}

/* The controller's message is about the stored name, which the client of an account never sees. */
static void creation_finish(const struct cluster_call *call)
{
    struct kafka_create_topics_response *response = call->answer;
    for (size_t i = 0; i < response->topics_count; i++) {
        const char *fault = kafka_topic_name_fault(response->topics[i].name);
        if (fault && response->topics[i].error_code == KAFKA_INVALID_TOPIC_EXCEPTION)
            response->topics[i].error_message = slice_text(fault);
    }
}

void kafka_routing_answers_finish(const struct kafka_request *request,
                                  const struct cluster_call *call)
{
    if (call->request->key == KAFKA_API_CREATE_TOPICS)
        creation_finish(call);
    if (call->request->key != KAFKA_API_DESCRIBE_CONFIGS)
        return;
    configs_finish(request, call);
    configs_override(request, call);
    kafka_routing_subjects_describe(request, call);
}
