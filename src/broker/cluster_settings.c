// Resolves a cluster topic's settings from its overrides and the cluster and node defaults.
// SPDX-License-Identifier: Apache-2.0
//
// The cluster's defaults apply only to cluster topics. Local topics, such as streams, keep the
// node's own defaults. The other cluster-wide settings apply to the whole node.
#include "broker/cluster_settings.h"

#include <stdio.h>

#include "broker/cluster.h"
#include "broker/ignored_config.h"
#include "broker/leader_state.h"
#include "broker/mask.h"
#include "broker/owner.h"
#include "cluster/cluster.h"
#include "cluster/metadata/image.h"
#include "cluster/replication/throttle.h"
#include "lib/base/text_setting.h"

/* The controllers accept some numbers that Leat does not, such as retention.bytes=-2 for "no
 * limit". The nearest valid number is closer to their meaning than a default is. */
static struct slice value_fit(const struct config_rule *rule, struct slice value,
                              char buffer[CONFIG_VALUE_SIZE])
{
    int64_t number;
    if (!rule || (rule->type != CONFIG_TYPE_INT && rule->type != CONFIG_TYPE_LONG) ||
        !text_setting_i64(value, &number))
        return value;
    (void)snprintf(buffer, CONFIG_VALUE_SIZE, "%lld",
                   (long long)MIN(MAX(number, rule->min), rule->max));
    return slice_text(buffer);
}

static void name_add(struct text *names, struct slice name)
{
    text_add_text(names, names->size > 0 ? ", " : "");
    text_add(names, name);
}

/* --- the defaults ----------------------------------------------------------------------------- */

static bool is_topic_default(const struct config_rule *rule)
{
    struct config_rules topic = broker_topic_config_rules();
    for (unsigned i = 0; i < topic.count; i++)
        if (topic.rules[i].synonym == rule->offset)
            return true;
    return rule->offset == offsetof(struct broker_settings, producer_id_expiration_ms);
}

static bool is_node_wide(const struct config_rule *rule)
{
    return rule->dynamic && !is_topic_default(rule);
}

/* Parses a cluster-wide value into `into`. A Java broker may have accepted a value that this node
 * would refuse, such as max.connections=0. */
static enum err default_parse(const struct settings_version *version,
                              const struct config_rule *rule, struct slice value,
                              struct broker_settings *into)
{
    char buffer[CONFIG_VALUE_SIZE];
    struct broker_settings trial = version->file;
    struct diag diag;
    if (!rule || !(rule->dynamic || is_topic_default(rule)))
        return ERR_UNSUPPORTED;
    enum err err = broker_config_parse(rule, value_fit(rule, value, buffer), &trial, &diag);
    if (!err && is_node_wide(rule))
        err = broker_settings_check(&trial, NULL);
    if (!err)
        broker_config_copy(rule, into, &trial, rule->offset);
    return err;
}

/* The room cluster/replication applies these settings. */
static bool is_throttle(struct slice name)
{
    return slice_equal_text(name, CLUSTER_THROTTLE_LEADER_RATE) ||
           slice_equal_text(name, CLUSTER_THROTTLE_FOLLOWER_RATE) ||
           slice_equal_text(name, CLUSTER_THROTTLE_LEADER_REPLICAS) ||
           slice_equal_text(name, CLUSTER_THROTTLE_FOLLOWER_REPLICAS);
}

/* Whether the setting is a mask, a throttle, one of repair, or one that the controllers apply. */
static bool is_applied_elsewhere(struct slice name)
{
    return broker_mask_setting_name(name).data || is_throttle(name) ||
           slice_equal_text(slice_make(name.data, MIN(name.size, strlen("leat.repair"))),
                            "leat.repair") ||
           slice_equal_text(name, "unclean.leader.election.enable");
}

/* Applies the settings of one broker resource to the cluster layer. Returns false if out of
 * memory. */
static bool defaults_add(struct settings_version *version, const struct cluster_entry *each,
                         struct text *ignored)
{
    struct config_rules rules = broker_settings_rules();
    enum err err = ERR_OK;
    struct arena arena;
    arena_init(&arena, 0);
    for (; each && err != ERR_NO_MEMORY; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        err = cluster_record_decode(each->value, &arena, &record, NULL);
        if (err)
            continue;
        const struct config_rule *rule = broker_config_find(rules, record.config.name);
        err = default_parse(version, rule, record.config.value, &version->cluster);
        if (!err)
            version->cluster_set |= (config_set)1 << (rule - rules.rules);
        else if (!is_applied_elsewhere(record.config.name) &&
                 !slice_equal_text(record.config.name, BROKER_IN_SYNC_APPLIED))
            name_add(ignored, record.config.name);
    }
    arena_deinit(&arena);
    return err != ERR_NO_MEMORY;
}

/* Returns NULL if out of memory. */
static struct settings_version *defaults_build(struct core *core, const struct cluster_image *image,
                                               bool must_warn)
{
    struct settings_version *version = broker_settings_version_copy(broker_core(core)->settings);
    struct text ignored;
    if (!version)
        return NULL;
    text_init(&ignored);
    bool is_made = defaults_add(version, cluster_image_default_first(image, false), &ignored) &&
                   defaults_add(version, cluster_image_default_first(image, true), &ignored);
    if (must_warn && ignored.size > 0)
        log_warn(core_logger(core), "broker",
                 "these broker settings of the cluster have no effect on this node: %s",
                 ignored.data);
    text_deinit(&ignored);
    broker_settings_version_resolve(version);
    if (is_made)
        return version;
    broker_settings_version_unref(version);
    return NULL;
}

void broker_cluster_settings_add(struct core *core, struct settings_version *version)
{
    const struct settings_version *from = broker_of(core)->cluster_defaults.version;
    struct config_rules table = broker_settings_rules();
    broker_settings_version_resolve(version);
    for (unsigned i = 0; from && i < table.count; i++) {
        const struct config_rule *rule = &table.rules[i];
        if (from->cluster_set & ~version->node_set & (config_set)1 << i && is_node_wide(rule))
            broker_config_copy(rule, &version->values, &from->cluster, rule->offset);
    }
}

static void node_updated(struct core *core, void *arg)
{
}

/* Gives every core the cluster-wide settings of the node. Returns false if out of memory. */
static bool node_update(struct core *core)
{
    const struct settings_version *now = broker_core(core)->settings;
    struct settings_version *version = broker_settings_version_copy(now);
    struct config_rules table = broker_settings_rules();
    bool is_same = true;
    if (!version)
        return false;
    version->generation = now->generation; /* no topic has to follow */
    broker_cluster_settings_add(core, version);
    for (unsigned i = 0; i < table.count; i++)
        is_same &= broker_config_equal(&table.rules[i], &version->values, &now->values);
    struct spread *spread = is_same ? NULL : broker_owner_spread_new(core, SLICE_NULL);
    if (!spread) {
        broker_settings_version_unref(version);
        return is_same;
    }
    spread->settings = version;
    spread->done = node_updated;
    broker_owner_spread(core, spread);
    return true;
}

bool broker_cluster_settings_update(struct core *core, struct cluster_defaults *defaults,
                                    const struct cluster_image *image)
{
    bool is_of_node = defaults == &broker_of(core)->cluster_defaults;
    uint64_t changes = cluster_image_default_changes(image);
    uint64_t generation = broker_core(core)->settings->generation;
    if (defaults->plain && defaults->changes == changes && defaults->generation == generation)
        return true;
    struct settings_version *version =
        defaults_build(core, image, is_of_node && defaults->changes != changes);
    struct topic_settings *plain = version ? broker_topic_config_new(version) : NULL;
    if (!plain) {
        broker_settings_version_unref(version);
        return false;
    }
    /* A replica must have its records on disk before it reports them as replicated. */
    plain->log.async = false;
    broker_cluster_settings_close(defaults);
    *defaults =
        (struct cluster_defaults){version, plain, changes, generation, defaults->serial + 1};
    if (!is_of_node || node_update(core))
        return true;
    defaults->generation--; /* the next update tries again */
    return false;
}

void broker_cluster_settings_close(struct cluster_defaults *defaults)
{
    broker_settings_version_unref(defaults->version);
    broker_topic_config_unref(defaults->plain);
}

bool broker_cluster_settings_in_sync_min(struct slice text, int32_t *out)
{
    int64_t number;
    if (!text_parse_i64(text, &number) || number < 1 || number > INT32_MAX)
        return false;
    *out = (int32_t)number;
    return true;
}

int32_t broker_cluster_settings_partitions(struct core *core)
{
    const struct settings_version *now = broker_core(core)->settings;
    struct config_rules table = broker_settings_rules();
    const struct config_rule *rule = broker_config_find(table, SLICE_LITERAL("num.partitions"));
    config_set set = now->file_set | now->node_set;
    return set & (config_set)1 << (rule - table.rules) ||
                   now->values.num_partitions != now->file.num_partitions
               ? now->values.num_partitions
               : -1;
}

static bool is_accepted(const struct core *core, const struct kafka_config_record *setting)
{
    const struct config_rule *rule = broker_config_find(broker_settings_rules(), setting->name);
    struct broker_settings parsed;
    if (rule)
        return !default_parse(broker_core(core)->settings, rule, setting->value, &parsed);
    return broker_config_find(broker_ignored_config_rules(false), setting->name) ||
           (is_applied_elsewhere(setting->name) && !broker_mask_setting_name(setting->name).data);
}

void broker_cluster_settings_each(const struct core *core,
                                  void (*found)(void *arg, struct slice name, struct slice value),
                                  void *arg)
{
    const struct broker *broker = broker_core(core)->broker;
    const struct cluster_image *image =
        broker->cluster ? broker->cluster_ops->metadata(broker->cluster) : NULL;
    struct arena arena;
    arena_init(&arena, 0);
    for (const struct cluster_entry *each = image ? cluster_image_default_first(image, false)
                                                  : NULL;
         each; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK &&
            is_accepted(core, &record.config))
            found(arg, record.config.name, record.config.value);
    }
    arena_deinit(&arena);
}

/* --- one topic -------------------------------------------------------------------------------- */

static enum err setting_add(struct topic_settings *settings,
                            const struct kafka_config_record *setting)
{
    const struct config_rule *rule = broker_config_find(broker_topic_config_rules(), setting->name);
    char buffer[CONFIG_VALUE_SIZE];
    struct diag diag;
    struct broker_setting_change change = {.name = setting->name,
                                           .value = value_fit(rule, setting->value, buffer)};
    return is_throttle(setting->name) ? ERR_OK
                                      : broker_topic_config_change(settings, &change, &diag);
}

struct topic_settings *broker_cluster_settings_of(const struct cluster_defaults *defaults,
                                                  const struct cluster_image *image,
                                                  struct slice name, struct text *ignored)
{
    const struct cluster_entry *each =
        cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, name);
    if (!each) /* the common case */
        return broker_topic_config_ref(defaults->plain);
    struct topic_settings *settings = broker_topic_config_new(defaults->version);
    enum err err = settings ? ERR_OK : ERR_NO_MEMORY;
    struct arena arena;
    arena_init(&arena, 0);
    for (; each && err != ERR_NO_MEMORY; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        err = cluster_record_decode(each->value, &arena, &record, NULL);
        if (err)
            continue;
        err = setting_add(settings, &record.config);
        if (err && ignored)
            name_add(ignored, record.config.name);
    }
    arena_deinit(&arena);
    if (err == ERR_NO_MEMORY) {
        broker_topic_config_unref(settings);
        return NULL;
    }
    broker_topic_config_resolve(settings, defaults->version);
    settings->log.async = false;
    return settings;
}

bool broker_cluster_log_config(struct core *core, const struct cluster_image *image,
                               struct slice topic, struct store_log_config *out)
{
    struct cluster_defaults *defaults = &broker_core(core)->replica_defaults;
    struct topic_settings *settings = broker_cluster_settings_update(core, defaults, image)
                                          ? broker_cluster_settings_of(defaults, image, topic, NULL)
                                          : NULL;
    if (!settings)
        return false;
    *out = settings->log;
    broker_topic_config_unref(settings);
    return true;
}

const char *broker_cluster_node_setting(void *arg, const char *name)
{
    const struct broker *broker = arg;
    return broker_ignored_config_value(broker->cores[0].settings->node_idle, name);
}
