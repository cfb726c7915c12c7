// Merges the stored settings of a topic with the controller's defaults.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/configs_topic.h"

#include "lib/base/slice_prefix.h"

/* Kafka's codes. */
#define SOURCE_TOPIC 1
enum type { TYPE_BOOL = 1, TYPE_STRING, TYPE_INT, TYPE_SHORT, TYPE_LONG, TYPE_DOUBLE, TYPE_LIST };

#define RATIO_SIZE_MAX 5 /* Java prints numbers below 0.001 with an exponent */

/* --- spellings -------------------------------------------------------------------------------- */

static bool is_within(struct slice text, size_t start, char low, char high)
{
    for (size_t i = start; i < text.size; i++)
        if (text.data[i] < low || text.data[i] > high)
            return false;
    return true;
}

static bool integer_is_normal(struct slice text)
{
    size_t start = slice_has_prefix_text(text, "-");
    return text.size > start && is_within(text, start, '0', '9') &&
           (text.data[start] != '0' || text.size == 1);
}

static bool ratio_is_normal(struct slice text)
{
    return slice_has_prefix_text(text, "0.") && text.size <= RATIO_SIZE_MAX &&
           is_within(text, 2, '0', '9') && is_within(text, text.size - 1, '1', '9');
}

/* A controller removes the duplicates of a list. */
static bool list_is_normal(struct slice text)
{
    return slice_equal_text(text, "compact,delete") || slice_equal_text(text, "delete,compact") ||
           (is_within(text, 0, '!', '~') && !memchr(text.data, ',', text.size));
}

/* A controller stores a value as the client has written it, but describes the parsed value.
 * Returns true if the two are certainly equal. */
static bool is_normal(int8_t type, struct slice text)
{
    switch (type) {
    case TYPE_BOOL:
        return slice_equal_text(text, "true") || slice_equal_text(text, "false");
    case TYPE_STRING:
        return is_within(text, 0, '!', '~');
    case TYPE_INT:
    case TYPE_SHORT:
    case TYPE_LONG:
        return integer_is_normal(text);
    case TYPE_DOUBLE:
        return ratio_is_normal(text);
    case TYPE_LIST:
        return list_is_normal(text);
    default:
        return false;
    }
}

/* --- descriptions ----------------------------------------------------------------------------- */

static struct kafka_describe_configs_response_config *
config_find(const struct kafka_describe_configs_response_result *result, struct slice name)
{
    for (size_t i = 0; result && i < result->configs_count; i++)
        if (slice_equal(result->configs[i].name, name))
            return &result->configs[i];
    return NULL;
}

void cluster_configs_defaults_add(struct cluster_configs_defaults *defaults,
                                  struct kafka_describe_configs_response_result *sample)
{
    for (size_t i = 0; i < sample->configs_count; i++) {
        const struct kafka_describe_configs_response_config *known =
            config_find(defaults->sample, sample->configs[i].name);
        if (known && sample->configs[i].config_source == SOURCE_TOPIC)
            sample->configs[i] = *known;
    }
    defaults->sample = sample;
}

static bool is_wanted(const struct kafka_describe_configs_request_resource *resource,
                      struct slice name)
{
    for (size_t i = 0; i < resource->configuration_keys_count; i++)
        if (slice_equal(resource->configuration_keys[i], name))
            return true;
    return resource->configuration_keys_count == 0;
}

/* Gives a setting that was copied from the sample the value of the described topic. */
static enum err config_set(const struct cluster_configs_defaults *defaults, struct slice value,
                           struct kafka_describe_configs_response_config *config)
{
    size_t first = config->config_source == SOURCE_TOPIC; /* the first synonym that is a default */
    config->config_source = SOURCE_TOPIC;
    config->value = arena_copy(defaults->arena, value);
    if (!config->value.data)
        return ERR_NO_MEMORY;
    if (!defaults->has_synonyms)
        return ERR_OK;
    struct kafka_describe_configs_response_synonym *synonyms =
        arena_alloc_array(defaults->arena, config->synonyms_count + 1, sizeof(*synonyms));
    size_t count = 0;
    if (!synonyms)
        return ERR_NO_MEMORY;
    synonyms[count++] =
        (struct kafka_describe_configs_response_synonym){config->name, config->value, SOURCE_TOPIC};
    for (size_t i = first; i < config->synonyms_count; i++)
        synonyms[count++] = config->synonyms[i];
    config->synonyms = synonyms;
    config->synonyms_count = count;
    return ERR_OK;
}

/* Applies the topic's settings to a result that was copied from the sample. */
static enum err stored_apply(const struct cluster_configs_defaults *defaults,
                             const struct cluster_image *image,
                             const struct kafka_describe_configs_request_resource *resource,
                             struct kafka_describe_configs_response_result *result)
{
    size_t foreign_count = 0; /* values of the sample's topic, which must all be replaced */
    for (size_t i = 0; i < result->configs_count; i++)
        foreign_count += result->configs[i].config_source == SOURCE_TOPIC;
    for (const struct cluster_entry *each =
             cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, resource->resource_name);
         each; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        if (cluster_record_decode(each->value, defaults->arena, &record, NULL) != ERR_OK)
            return ERR_NO_MEMORY;
        if (!is_wanted(resource, record.config.name))
            continue;
        struct kafka_describe_configs_response_config *config =
            config_find(result, record.config.name);
        if (!config || config->is_sensitive || !is_normal(config->config_type, record.config.value))
            return ERR_UNSUPPORTED;
        foreign_count -= config->config_source == SOURCE_TOPIC;
        if (config_set(defaults, record.config.value, config) != ERR_OK)
            return ERR_NO_MEMORY;
    }
    return foreign_count > 0 ? ERR_AGAIN : ERR_OK;
}

enum err cluster_configs_topic(const struct cluster_configs_defaults *defaults,
                               const struct cluster_image *image,
                               const struct kafka_describe_configs_request_resource *resource,
                               struct kafka_describe_configs_response_result *out)
{
    const struct kafka_describe_configs_response_result *sample = defaults->sample;
    struct uuid id;
    if (resource->resource_type != CLUSTER_RESOURCE_TOPIC ||
        !cluster_image_topic(image, resource->resource_name, &id))
        return ERR_UNSUPPORTED;
    if (!sample)
        return ERR_AGAIN;
    struct kafka_describe_configs_response_result result = *sample;
    size_t count = 0;
    for (size_t i = 0; i < sample->configs_count; i++)
        count += is_wanted(resource, sample->configs[i].name);
    result.resource_name = resource->resource_name;
    result.configs = arena_alloc_array(defaults->arena, count, sizeof(*result.configs));
    result.configs_count = 0;
    if (!result.configs)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < sample->configs_count; i++)
        if (is_wanted(resource, sample->configs[i].name))
            result.configs[result.configs_count++] = sample->configs[i];
    enum err err = stored_apply(defaults, image, resource, &result);
    if (!err)
        *out = result;
    return err;
}
