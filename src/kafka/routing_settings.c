// Checks settings by the rules of a standalone server, before they reach a controller.
// SPDX-License-Identifier: Apache-2.0
//
// Kafka's controller stores any value, because it expects the broker to have checked it. It then
// fails at each election if it cannot parse min.insync.replicas.
#include "kafka/routing_settings.h"

#include "broker/binding.h"
#include "broker/cluster_settings.h"
#include "broker/ignored_config.h"
#include "broker/mask.h"
#include "broker/mask_letters.h"
#include "broker/owned_settings.h"
#include "broker/tier.h"
#include "broker/topic_name.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "kafka/state.h"
#include "kafka/topic.h"
#include "lib/base/text_setting.h"
#include "lib/wire/kafka_alter_configs.h"
#include "lib/wire/kafka_incremental_alter_configs.h"
#include "state/group/settings.h"
#include "state/telemetry/telemetry.h"

/* The changes of one resource, applied to a copy of this node's settings. */
struct trial {
    const struct kafka_node_settings *node;
    bool is_cluster_wide;
    struct broker_settings values;
    struct broker_ignored_config *ignored;
    int16_t code;
    struct diag diag;
};

static bool is_read_only(const struct kafka_node_settings *node, struct slice name)
{
    for (size_t i = 0; i < node->count; i++)
        if (slice_equal_text(name, node->entries[i].name))
            return node->entries[i].read_only;
    return kafka_configs_is_static(name);
}

/* Kafka takes every negative limit for "none". */
static bool is_unlimited(const struct broker_setting_change *change)
{
    int64_t number;
    return (slice_equal_text(change->name, "log.retention.ms") ||
            slice_equal_text(change->name, "log.retention.bytes")) &&
           text_setting_i64(change->value, &number) && number < 0;
}

/* The range in the broker's table is that of a standalone server. */
static int16_t in_sync_min_check(const struct broker_setting_change *change, struct diag *diag)
{
    int32_t number;
    if (broker_cluster_settings_in_sync_min(change->value, &number))
        return KAFKA_NONE;
    diag_set(diag, "min.insync.replicas: '%.*s' is not a whole number of at least 1",
             (int)MIN(change->value.size, 64), (const char *)change->value.data);
    return KAFKA_INVALID_CONFIG;
}

/* Java brokers may have settings that Leat does not know, and they check those themselves. */
static int16_t table_check(struct trial *trial, const struct broker_setting_change *change)
{
    config_set set = 0;
    struct config_layer layer = {.rules = broker_settings_rules(),
                                 .set = &set,
                                 .values = &trial->values,
                                 .effective = &trial->values,
                                 .ignored = &trial->ignored,
                                 .dynamic_only = true};
    bool is_known = broker_config_find(layer.rules, change->name) ||
                    broker_config_find(broker_ignored_config_rules(false), change->name);
    if (!is_known && !(trial->node->has_only_leat && trial->is_cluster_wide))
        return KAFKA_NONE;
    enum err err = broker_config_change(&layer, change, &trial->diag);
    return layer.is_fixed ? KAFKA_INVALID_REQUEST : kafka_error_of_change(err);
}

static int16_t change_check(struct trial *trial, const struct broker_setting_change *change)
{
    const struct kafka_node_settings *node = trial->node;
    /* A deletion always passes, so that an invalid value which is stored can be removed. */
    if (change->op == BROKER_SETTING_DELETE || broker_mask_setting_name(change->name).data)
        return KAFKA_NONE;
    if (trial->is_cluster_wide && is_read_only(node, change->name)) {
        diag_set(&trial->diag, "%.*s cannot be changed while the server is running",
                 (int)change->name.size, (const char *)change->name.data);
        return KAFKA_INVALID_REQUEST;
    }
    if (slice_equal_text(change->name, "min.insync.replicas"))
        return in_sync_min_check(change, &trial->diag);
    if (is_unlimited(change))
        return KAFKA_NONE;
    enum err err =
        node->check ? node->check(change->name, change->value, &trial->diag) : ERR_NOT_FOUND;
    return err == ERR_NOT_FOUND ? table_check(trial, change) : kafka_error_of_change(err);
}

static int16_t broker_check(const struct kafka_settings_resource *resource, struct diag *diag)
{
    const struct kafka_request *request = resource->request;
    struct trial trial = {.node = &kafka_core(request->core)->kafka->options.node,
                          .is_cluster_wide = resource->name.size == 0,
                          .values = *broker_settings_now(request->core)};
    bool was_valid = broker_settings_check(&trial.values, NULL) == ERR_OK;
    for (size_t i = 0; i < resource->alter.change_count && !trial.code; i++)
        trial.code = change_check(&trial, &resource->alter.changes[i]);
    if (!trial.code && was_valid && broker_settings_check(&trial.values, &trial.diag) != ERR_OK)
        trial.code = KAFKA_INVALID_REQUEST;
    broker_ignored_config_unref(trial.ignored);
    if (trial.code)
        *diag = trial.diag;
    return trial.code;
}

/* A topic that is already tiered keeps its setting, regardless of which broker accepted it. */
static bool tier_is_refused(const struct kafka_settings_resource *one, struct diag *diag)
{
    const struct broker_topic *topic = kafka_topic_find(one->request, one->name);
    if (!topic || topic->config->remote_storage_enable)
        return false;
    for (size_t i = 0; i < one->alter.change_count; i++) {
        const struct broker_setting_change *change = &one->alter.changes[i];
        if (change->op == BROKER_SETTING_SET &&
            broker_tier_refuses(one->request->core,
                                (struct broker_setting_pair){change->name, change->value}, diag))
            return true;
    }
    return false;
}

/* The controller accepts every regular expression and list, but only a Java broker could apply all.
 */
static int16_t limits_check(struct kafka_settings_resource *one, struct diag *diag)
{
    if (!kafka_core(one->request->core)->kafka->options.node.has_only_leat)
        return KAFKA_NONE;
    enum err err = one->type == KAFKA_RESOURCE_GROUP ? group_settings_check_lists(&one->alter)
                                                     : telemetry_alter_check_patterns(&one->alter);
    if (err)
        *diag = one->alter.call.diag;
    return kafka_error_of_change(err);
}

static int16_t resource_check(struct kafka_settings_resource *one, struct diag *diag)
{
    if (one->type == KAFKA_RESOURCE_METRICS || one->type == KAFKA_RESOURCE_GROUP)
        return limits_check(one, diag);
    if (one->type == KAFKA_RESOURCE_BROKER)
        return broker_check(one, diag);
    if (one->type == KAFKA_RESOURCE_TOPIC && tier_is_refused(one, diag))
        return KAFKA_INVALID_CONFIG;
    const struct broker_topic *topic =
        one->type == KAFKA_RESOURCE_TOPIC ? kafka_topic_find(one->request, one->name) : NULL;
    if (!topic)
        return KAFKA_NONE;
    enum err err = broker_mask_letters_check_change(one->request->core, topic, &one->alter);
    if (!err && broker_owned_settings_are_all(one->request->core, topic))
        err = broker_settings_check_state(one->request->core, topic, &one->alter);
    if (err)
        *diag = one->alter.call.diag;
    return kafka_error_of_change(err);
}

/* --- the settings that AlterConfigs keeps ----------------------------------------------------- */

struct keeping {
    struct kafka_request *request;
    struct kafka_alter_configs_request_resource *resource;
    bool is_rejected;
};

/* The registry has the bound subjects, and the controller does not know them. */
static void setting_keep(void *arg, const struct config_entry *entry)
{
    struct keeping *keeping = arg;
    struct kafka_alter_configs_request_resource *resource = keeping->resource;
    size_t count = resource->configs_count;
    if (keeping->is_rejected || entry->source != CONFIG_SOURCE_TOPIC ||
        strcmp(entry->name, BROKER_BINDING_NAME) == 0)
        return;
    for (size_t i = 0; i < count; i++)
        if (slice_equal_text(resource->configs[i].name, entry->name))
            return;
    struct kafka_alter_configs_request_config *configs =
        arena_alloc_array(&keeping->request->arena, count + 1, sizeof(*configs));
    struct slice value = arena_copy(&keeping->request->arena, slice_text(entry->value));
    keeping->is_rejected = !configs || !value.data;
    if (keeping->is_rejected) {
        kafka_request_reject_memory(keeping->request);
        return;
    }
    for (size_t i = 0; i < count; i++)
        configs[i] = resource->configs[i];
    configs[count] = (struct kafka_alter_configs_request_config){.name = slice_text(entry->name),
                                                                 .value = value};
    resource->configs = configs;
    resource->configs_count++;
}

/* Returns the resource's topic if the controller would reset settings that must stay, or NULL. */
static const struct broker_topic *owned_topic(const struct kafka_settings_resource *one)
{
    const struct broker_topic *topic =
        one->alter.replace_all && one->type == KAFKA_RESOURCE_TOPIC && !one->code
            ? kafka_topic_find(one->request, one->name)
            : NULL;
    return topic && broker_owned_settings_are_all(one->request->core, topic) ? topic : NULL;
}

/* Repeats the omitted settings in the resources that are not refused. Returns false if the request
 * was rejected. */
static bool owned_add(const struct kafka_settings *settings,
                      struct kafka_alter_configs_request_resource *kept)
{
    struct keeping keeping = {.request = settings->request, .resource = kept};
    for (size_t i = 0; i < settings->count; i++) {
        const struct broker_topic *topic = owned_topic(&settings->ones[i]);
        if (topic)
            broker_topic_config_each(settings->request->core, topic, setting_keep, &keeping);
        keeping.resource += !settings->ones[i].code;
    }
    return !keeping.is_rejected;
}

/* --- the refused resources -------------------------------------------------------------------- */

/* Returns a copy of the resources without the refused ones, or NULL if the request was rejected. */
static void *resources_keep(const struct kafka_settings *settings, const void *resources,
                            size_t size)
{
    uint8_t *kept = kafka_request_alloc(settings->request, settings->count, size);
    for (size_t i = 0, count = 0; kept && i < settings->count; i++)
        if (!settings->ones[i].code)
            memcpy(kept + count++ * size, (const uint8_t *)resources + i * size, size);
    return kept;
}

/* The audit log refers to the decoded request, so a copy is changed. */
static bool request_rewrite(const struct kafka_settings *settings, size_t count,
                            struct cluster_call *call)
{
    void *asked = kafka_request_alloc(settings->request, 1, call->request->size), *kept;
    struct kafka_alter_configs_request *plain = asked;
    struct kafka_incremental_alter_configs_request *change = asked;
    if (!asked)
        return false;
    memcpy(asked, call->asked, call->request->size);
    kept = settings->incremental
               ? resources_keep(settings, change->resources, sizeof(*change->resources))
               : resources_keep(settings, plain->resources, sizeof(*plain->resources));
    if (!kept || (!settings->incremental && !owned_add(settings, kept)))
        return false;
    if (settings->incremental) {
        change->resources = kept;
        change->resources_count -= count;
    } else {
        plain->resources = kept;
        plain->resources_count -= count;
    }
    call->asked = asked;
    call->version = call->request->version_max;
    call->bytes =
        cluster_call_write(call->request, asked, call->version, call->client_id, call->arena);
    if (!call->bytes.data)
        kafka_request_reject_memory(settings->request);
    return call->bytes.data != NULL;
}

bool kafka_routing_settings_check(struct kafka_settings *settings, struct cluster_call *call)
{
    size_t refused_count = 0;
    bool has_owned = false;
    for (size_t i = 0; i < settings->count; i++) {
        struct kafka_settings_resource *one = &settings->ones[i];
        struct diag diag = {""};
        if (!one->code) {
            one->code = resource_check(one, &diag);
            one->words = kafka_request_words(settings->request, &diag);
        }
        has_owned |= owned_topic(one) != NULL;
        if (!one->code)
            continue;
        refused_count++;
        /* A client without the right to change a resource learns nothing about its settings. */
        int16_t denied = kafka_configs_refusal(settings->request, one->type, one->name,
                                               SECURITY_ACL_ALTER_CONFIGS);
        if (denied)
            kafka_settings_refuse(one, denied, "Authorization failed.");
    }
    if (refused_count == 0 && !has_owned)
        return true;
    if (refused_count < settings->count)
        return request_rewrite(settings, refused_count, call);
    kafka_settings_answer(settings);
    return false;
}
