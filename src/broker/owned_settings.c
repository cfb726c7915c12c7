// Recognizes the topics whose settings the server has chosen.
// SPDX-License-Identifier: Apache-2.0
#include "broker/owned_settings.h"

#include "broker/account.h"
#include "broker/binding.h"
#include "broker/state.h"
#include "broker/topic_name.h"

#define DURABILITY "leat.durability"
#define MARK_MIN   (INT64_C(1) << 62) /* as in sql/continuous/settle.c */

static bool is_set(const struct topic_settings *settings, const char *name)
{
    struct config_rules table = broker_topic_config_rules();
    const struct config_rule *rule = broker_config_find(table, slice_text(name));
    return settings->set & (config_set)1 << (rule - table.rules);
}

/* A query lifts both limits on timestamps. In a cluster, one of them is a mark that is derived from
 * the topic's id, and on a single server the query also sets the durability. */
static bool is_of_query(const struct topic_settings *settings)
{
    int64_t mark = settings->config.message_timestamp_before_max_ms;
    return is_set(settings, "message.timestamp.before.max.ms") && mark >= MARK_MIN &&
           (mark < INT64_MAX || is_set(settings, DURABILITY));
}

static bool is_of_schemas(struct slice stored)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    return slice_equal_text(broker_account_topic_plain(stored, memory), "_schemas");
}

bool broker_owned_settings_are_all(const struct broker_topic *topic)
{
    return topic->stream_config || topic->internal || broker_topic_name_is_internal(topic->name) ||
           is_of_schemas(topic->name) || is_of_query(broker_topic_version_of(topic)->settings);
}

struct topic_settings *broker_owned_settings_copy(const struct broker_topic *topic,
                                                  const struct settings_version *base)
{
    const struct topic_settings *now = broker_topic_version_of(topic)->settings;
    if (broker_owned_settings_are_all(topic))
        return broker_topic_config_copy(now, base);
    struct topic_settings *settings = broker_topic_config_new(base);
    struct broker_setting_change durability = {.name = SLICE_LITERAL(DURABILITY),
                                               .value = slice_text(now->config.durability)};
    if (!settings)
        return NULL;
    settings->binding = broker_binding_ref(now->binding);
    if (is_set(now, DURABILITY))
        CHECK(broker_topic_config_change(settings, &durability, NULL) == ERR_OK);
    return settings;
}
