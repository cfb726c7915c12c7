// Lists the Kafka settings in effect that broker/settings.def lacks, or that differ on a member.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_effective.h"

#include <inttypes.h>

#include "broker/config.h"
#include "server/settings/sasl.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_security.h"

#define ENTRIES_MAX 128 /* every entry comes from a table of this file */
#define DOC         "A setting of the configuration; see docs/reference/settings.md."

struct walk {
    struct server_settings *settings;
    bool has_failed;
};

static const struct conf_pair *last_pair(const struct conf_value *map, const char *name,
                                         const struct conf_pair *found)
{
    for (const struct conf_pair *pair = map->pairs; pair; pair = pair->next)
        if (conf_key_equal(pair->key, name))
            found = pair;
    return found;
}

/* Returns the line that gives the setting its value, or NULL. */
static const struct conf_pair *written(const struct server_settings *settings, const char *name)
{
    const struct conf_pair *found = NULL;
    for (const struct conf_pair *pair = settings->file_map.pairs; pair; pair = pair->next)
        if (conf_key_equal(pair->key, "kafka") && pair->value.type == CONF_MAP)
            found = last_pair(&pair->value, name, found);
    return last_pair(&settings->properties_map, name, found);
}

static struct config_entry *add(struct walk *walk, const char *name, enum config_type type,
                                struct slice value)
{
    struct server_settings *settings = walk->settings;
    const struct conf_pair *pair = written(settings, name);
    CHECK(settings->effective_count < ENTRIES_MAX);
    struct config_entry *entry = &settings->effective[settings->effective_count++];
    *entry = (struct config_entry){
        .name = name,
        .value = value.data ? (const char *)arena_copy(&settings->arena, value).data : NULL,
        .source = pair ? CONFIG_SOURCE_BROKER_STATIC : CONFIG_SOURCE_DEFAULT,
        .type = type,
        .read_only = true,
        .doc = DOC,
    };
    walk->has_failed |= value.data && !entry->value;
    if (pair)
        server_diagnostics_origin(&settings->report, name, &pair->place);
    return entry;
}

static struct config_entry *add_text(struct walk *walk, const char *name, const char *value)
{
    return add(walk, name, CONFIG_TYPE_TEXT, slice_text(value ? value : ""));
}

static struct config_entry *add_number(struct walk *walk, const char *name, int64_t number)
{
    struct diag text;
    diag_set(&text, "%" PRId64, number);
    return add(walk, name, number > INT32_MAX ? CONFIG_TYPE_LONG : CONFIG_TYPE_INT,
               slice_text(text.text));
}

/* --- replication ------------------------------------------------------------------------------ */

static void add_replication(struct walk *walk)
{
    struct server_settings_cluster *cluster = &walk->settings->cluster;
    const struct {
        const char *name;
        int *value; /* 0 if it is not set */
        int of_kafka;
        bool is_one_alone; /* a standalone server has the value 1; it lacks the other settings */
    } numbers[] = {
        {"offsets.topic.replication.factor", &cluster->offsets_replicas, 3, true},
        {"transaction.state.log.replication.factor", &cluster->transactions_replicas, 3, true},
        {"transaction.state.log.min.isr", &cluster->transactions_in_sync_min, 2, true},
        {"share.coordinator.state.topic.replication.factor", &cluster->shares_replicas, 3, true},
        {"share.coordinator.state.topic.min.isr", &cluster->shares_in_sync_min, 2, true},
        {"replica.lag.time.max.ms", &cluster->lag_ms, 30000, false},
        {"broker.heartbeat.interval.ms", &cluster->heartbeat_ms, 2000, false},
        {"broker.session.timeout.ms", &cluster->session_ms, 9000, false},
        {"leat.replica.stall.time.max.ms", &cluster->stall_ms, 0, false},
    };
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        if (cluster->is_on && *numbers[i].value == 0)
            *numbers[i].value = numbers[i].of_kafka;
        int value = cluster->is_on ? *numbers[i].value : numbers[i].is_one_alone;
        if (value == 0)
            continue;
        struct config_entry *entry = add_number(walk, numbers[i].name, value);
        if (cluster->is_on && value != numbers[i].of_kafka)
            entry->source = CONFIG_SOURCE_BROKER_STATIC;
    }
}

static void add_repair(struct walk *walk)
{
    const struct server_settings_cluster *cluster = &walk->settings->cluster;
    struct repair_settings repair = cluster->repair;
    const char *name;
    int64_t value;
    repair_settings_complete(&repair, cluster->is_self_managed);
    add_text(walk, "leat.repair", repair_settings_mode_name(repair.mode))->read_only = false;
    for (size_t i = 0; (name = repair_settings_number(&repair, i, &value)) != NULL; i++)
        add_number(walk, name, value)->read_only = false;
}

static void add_membership(struct walk *walk)
{
    const struct server_settings_cluster *cluster = &walk->settings->cluster;
    const char *fence = cluster->stays_fenced ? "fenced" : "live";
    struct text list;
    text_init(&list);
    for (size_t i = 0; i < cluster->controller_count; i++)
        text_add_format(&list, "%s%s:%u", i ? "," : "", cluster->controllers[i].host,
                        cluster->controllers[i].port);
    add_text(walk, "leat.cluster.member", cluster->holds_partitions ? "broker" : fence)->source =
        CONFIG_SOURCE_BROKER_STATIC;
    struct config_entry *entry = add_text(walk, "controller.quorum.bootstrap.servers", list.data);
    entry->type = CONFIG_TYPE_LIST;
    if (list.size > 0)
        entry->source = CONFIG_SOURCE_BROKER_STATIC;
    walk->has_failed |= list.failed;
    text_deinit(&list);
}

static void add_member(struct walk *walk)
{
    const struct server_settings_cluster *cluster = &walk->settings->cluster;
    struct config_entry *entry =
        add_number(walk, "min.insync.replicas", MAX(cluster->in_sync_min, 1));
    entry->read_only = false;
    if (cluster->is_self_managed)
        entry->source = CONFIG_SOURCE_BROKER_STATIC;
    if (cluster->own.replicas > 0) {
        entry = add_number(walk, "default.replication.factor", cluster->own.replicas);
        entry->source = CONFIG_SOURCE_BROKER_STATIC;
    }
    if (cluster->rack)
        add_text(walk, "broker.rack", cluster->rack)->source = CONFIG_SOURCE_BROKER_STATIC;
    if (cluster->selector)
        add_text(walk, "replica.selector.class", cluster->selector)->source =
            CONFIG_SOURCE_BROKER_STATIC;
    if (cluster->cordoned)
        add_text(walk, "cordoned.log.dirs", cluster->cordoned)->type = CONFIG_TYPE_LIST;
    add_text(walk, "inter.broker.listener.name", cluster->between ? cluster->between : "PLAINTEXT");
    add_membership(walk);
    add_repair(walk);
    /* The controller trims the key with which it signs tokens. */
    walk->settings->token_secret = server_settings_listeners_trim(walk->settings->token_secret);
}

/* --- security --------------------------------------------------------------------------------- */

static void add_authorizer(struct walk *walk, const struct broker_authorizer_options *authorizer)
{
    struct text users;
    text_init(&users);
    for (size_t i = 0; i < authorizer->super_user_count; i++) {
        text_add_text(&users, i > 0 ? ";" : "");
        text_add(&users, authorizer->super_users[i]);
    }
    add_text(walk, "authorizer.class.name",
             "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    struct config_entry *entry = add_text(walk, "super.users", users.data);
    entry->sensitive = true; /* as in Kafka */
    if (users.size > 0)      /* the nodes of a founded cluster are among them */
        entry->source = CONFIG_SOURCE_BROKER_STATIC;
    add_text(walk, "allow.everyone.if.no.acl.found", authorizer->allows_without ? "true" : "false")
        ->type = CONFIG_TYPE_BOOL;
    walk->has_failed |= users.failed;
    text_deinit(&users);
}

static bool is_secret(const char *name)
{
    static const char *const parts[] = {"password",     "jaas",        "secret",
                                        "keystore.key", "certificate", "credentials"};
    for (size_t i = 0; i < COUNT_OF(parts); i++)
        if (strstr(name, parts[i]))
            return true;
    return false;
}

/* The default depends on the users, so a setting that is not written has the value of a listener.
 */
static void add_mechanisms(struct walk *walk, const struct server_sasl *sasl)
{
    struct text names;
    text_init(&names);
    for (size_t i = 0; i < sasl->mechanism_count; i++)
        text_add_format(&names, "%s%s", i > 0 ? "," : "", security_sasl_name(sasl->mechanisms[i]));
    add_text(walk, "sasl.enabled.mechanisms", names.data)->type = CONFIG_TYPE_LIST;
    walk->has_failed |= names.failed;
    text_deinit(&names);
}

static void add_listener_settings(struct walk *walk)
{
    static const char *const names[] = {
#define SSL_KNOWN(name) name,
#define SSL_IGNORED(name, why)
#define SSL_REJECTED(name, remedy)
#include "server/settings/kafka_ssl.def"
#define SASL_KNOWN(name) name,
#define SASL_IGNORED(name, why)
#define SASL_REJECTED(name, remedy)
#include "server/settings/kafka_sasl.def"
    };
    const struct server_settings *settings = walk->settings;
    const struct server_sasl *sasl = NULL;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const struct conf_pair *pair = server_settings_security_get(settings, "", names[i]);
        bool is_hidden = is_secret(names[i]);
        if (pair)
            add(walk, names[i], CONFIG_TYPE_TEXT, is_hidden ? SLICE_NULL : pair->value.text)
                ->sensitive = is_hidden;
    }
    for (size_t i = 0; i < server_settings_kafka_client_count(settings) && !sasl; i++)
        sasl = settings->kafka_listeners[i].sasl;
    if (sasl && !server_settings_security_get(settings, "", "sasl.enabled.mechanisms"))
        add_mechanisms(walk, sasl);
}

/* --- other units ------------------------------------------------------------------------------ */

static const struct {
    const char *name;
    const char *target;
    int64_t unit_ms;
} scaled[] = {
#define KAFKA_SCALED(name, same, multiple, rank) {name, same, multiple},
#include "server/settings/kafka_settings.def"
};

/* Tools ask for names such as log.retention.hours. Each has the configured time, or no value if
 * that is not a whole number of its unit. */
static void add_scaled(struct walk *walk)
{
    struct server_settings *settings = walk->settings;
    for (size_t i = 0; i < COUNT_OF(scaled); i++) {
        const struct config_rule *rule =
            broker_config_find(broker_settings_rules(), slice_text(scaled[i].target));
        int64_t ms;
        memcpy(&ms, (const char *)&settings->broker + rule->offset, sizeof(ms));
        int64_t number = ms < 0 ? ms : ms / scaled[i].unit_ms;
        struct config_entry *entry = (ms < 0 || ms % scaled[i].unit_ms == 0) && number <= INT32_MAX
                                         ? add_number(walk, scaled[i].name, number)
                                         : add(walk, scaled[i].name, CONFIG_TYPE_INT, SLICE_NULL);
        entry->source =
            entry->value && server_diagnostics_origin_of(&settings->report, scaled[i].target)
                ? CONFIG_SOURCE_BROKER_STATIC
                : CONFIG_SOURCE_DEFAULT;
    }
}

/* --- all settings ----------------------------------------------------------------------------- */

enum err server_settings_effective_finish(struct server_settings *settings)
{
    struct walk walk = {.settings = settings};
    settings->effective =
        arena_alloc_array(&settings->arena, ENTRIES_MAX, sizeof(*settings->effective));
    if (!settings->effective)
        return ERR_NO_MEMORY;
    add_replication(&walk);
    if (settings->cluster.is_on)
        add_member(&walk);
    if (settings->authorizer)
        add_authorizer(&walk, settings->authorizer);
    add_listener_settings(&walk);
    const char *protocols = settings->cluster.group_protocols;
    add_text(&walk, "group.coordinator.rebalance.protocols",
             protocols ? protocols : "classic,consumer,streams")
        ->type = CONFIG_TYPE_LIST;
    add_scaled(&walk); /* last, so that server_settings_effective_each() can omit them */
    for (size_t i = 0; i < settings->effective_count; i++) {
        struct config_entry *entry = &settings->effective[i];
        entry->synonyms[0] = (struct config_synonym){entry->name, entry->value, entry->source};
        entry->synonym_count = 1;
    }
    return walk.has_failed ? ERR_NO_MEMORY : ERR_OK;
}

static bool is_replaced(const struct server_settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->effective_count; i++)
        if (strcmp(settings->effective[i].name, name) == 0)
            return true;
    return false;
}

void server_settings_effective_each(const struct server_settings *settings, config_entry_fn fn,
                                    void *arg)
{
    struct config_rules table = broker_settings_rules();
    struct broker_settings defaults;
    broker_settings_init(&defaults);
    for (const struct config_rule *rule = table.rules; rule < table.rules + table.count; rule++) {
        char buffer[CONFIG_VALUE_SIZE];
        bool is_default = broker_config_equal(rule, &settings->broker, &defaults) &&
                          !server_diagnostics_origin_of(&settings->report, rule->name);
        const struct config_entry entry = {
            .name = rule->name,
            .value = broker_config_text(rule, &settings->broker, buffer),
            .source = is_default ? CONFIG_SOURCE_DEFAULT : CONFIG_SOURCE_BROKER_STATIC,
        };
        if (!is_replaced(settings, rule->name))
            fn(arg, &entry);
    }
    for (size_t i = 0; i + COUNT_OF(scaled) < settings->effective_count; i++)
        fn(arg, &settings->effective[i]);
}
