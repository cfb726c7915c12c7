// The broker's settings: defaults, the layers above the file, and what is told about them.
// SPDX-License-Identifier: Apache-2.0
#include "broker/settings.h"

#include <stdlib.h>

#include "broker/ignored_config.h"
#include "broker/state.h"

#define SETTINGS_KEYS_SHARE 8 /* of the memory: for compaction */

#define LIMITS_BOOL(low, high)   .min = low, .max = high
#define LIMITS_INT(low, high)    .min = low, .max = high
#define LIMITS_LONG(low, high)   .min = low, .max = high
#define LIMITS_DOUBLE(low, high) .min = low, .max = high
#define LIMITS_NAME(low, high)   .words = low
#define LIMITS_TEXT(low, high)   .words = low
#define LIMITS_LIST(low, high)   .words = low

static const struct config_rule settings_rules[] = {
#define SETTING(kind, field_name, text, value, low, high, is_dynamic, words_for_people)            \
    {.name = text,                                                                                 \
     .type = CONFIG_TYPE_##kind,                                                                   \
     .dynamic = is_dynamic,                                                                        \
     .offset = offsetof(struct broker_settings, field_name),                                       \
     LIMITS_##kind(low, high),                                                                     \
     .doc = words_for_people},
#include "broker/settings.def"
#undef SETTING
};
_Static_assert(COUNT_OF(settings_rules) <= CONFIG_RULES_MAX, "too many rules for config_set");

void broker_settings_init(struct broker_settings *settings)
{
    *settings = (struct broker_settings){
#define SETTING(kind, field, name, value, min, max, dynamic, doc) .field = value,
#include "broker/settings.def"
#undef SETTING
    };
}

/* A setting's value that Kafka refuses although it lies in the setting's range. */
struct misfit {
    bool is_there;
    const char *words;
};

/* A setting of groups, and those between which it lies. */
struct limited {
    size_t value; /* offsets in struct broker_settings */
    size_t least;
    size_t most;
};

static const struct limited limited_settings[] = {
#define GROUP_LIMITED(field, text, same, low, high, min, doc)                                      \
    {offsetof(struct broker_settings, same), offsetof(struct broker_settings, low),                \
     offsetof(struct broker_settings, high)},
#define GROUP_SAME(kind, field, text, same, min, max, doc)
#define GROUP_OWN(kind, field, text, value, min, max, doc)
#include "broker/group_settings.def"
#undef GROUP_LIMITED
#undef GROUP_SAME
#undef GROUP_OWN
};

static int32_t number_at(const struct broker_settings *settings, size_t offset)
{
    return *(const int32_t *)(const void *)((const char *)settings + offset);
}

static enum err limits_check(const struct broker_settings *settings, struct diag *diag)
{
    struct config_rules table = broker_settings_rules();
    for (size_t i = 0; i < COUNT_OF(limited_settings); i++) {
        const struct limited *limited = &limited_settings[i];
        int32_t number = number_at(settings, limited->value);
        bool is_low = number < number_at(settings, limited->least);
        if (!is_low && number <= number_at(settings, limited->most))
            continue;
        diag_set(diag, "%s must be %s than or equal to %s",
                 broker_config_name_at(table, limited->value), is_low ? "greater" : "less",
                 broker_config_name_at(table, is_low ? limited->least : limited->most));
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err broker_settings_check(const struct broker_settings *settings, struct diag *diag)
{
    const struct misfit misfits[] = {
        {settings->log_retention_ms == 0,
         "log.retention.ms must be unlimited (-1) or, greater than or equal to 1"},
        {settings->max_connections == 0, "max.connections must be greater than or equal to 1: 0 "
                                         "would reject all clients; omit the setting for no limit"},
        {settings->max_connections_per_ip == 0,
         "max.connections.per.ip must be greater than or equal to 1: 0 would reject all clients; "
         "omit the setting for no limit"},
        {settings->connections_max_idle_ms == 0,
         "connections.max.idle.ms must be unlimited (-1) or greater than or equal to 1"},
        {settings->log_cleaner_min_compaction_lag_ms > settings->log_cleaner_max_compaction_lag_ms,
         "log.cleaner.min.compaction.lag.ms must be less than or equal to "
         "log.cleaner.max.compaction.lag.ms"},
        {settings->group_share_max_share_sessions < settings->group_share_max_size,
         "group.share.max.share.sessions must be greater than or equal to group.share.max.size"},
        {settings->group_consumer_session_timeout_ms <=
             settings->group_consumer_heartbeat_interval_ms,
         "group.consumer.session.timeout.ms must be greater than "
         "group.consumer.heartbeat.interval.ms"},
        {settings->group_share_session_timeout_ms <= settings->group_share_heartbeat_interval_ms,
         "group.share.session.timeout.ms must be greater than group.share.heartbeat.interval.ms"},
        {settings->group_streams_session_timeout_ms <=
             settings->group_streams_heartbeat_interval_ms,
         "group.streams.session.timeout.ms must be greater than "
         "group.streams.heartbeat.interval.ms"},
        {settings->group_streams_num_standby_replicas >
             settings->group_streams_max_standby_replicas,
         "group.streams.num.standby.replicas must be less than or equal to "
         "group.streams.max.standby.replicas"},
        {settings->group_streams_num_warmup_replicas > settings->group_streams_max_warmup_replicas,
         "group.streams.num.warmup.replicas must be less than or equal to "
         "group.streams.max.warmup.replicas"},
        {settings->group_streams_task_offset_interval_ms <
             settings->group_streams_min_task_offset_interval_ms,
         "group.streams.task.offset.interval.ms must be greater than or equal to "
         "group.streams.min.task.offset.interval.ms"},
    };
    for (size_t i = 0; i < COUNT_OF(misfits); i++) {
        if (!misfits[i].is_there)
            continue;
        diag_set(diag, "%s", misfits[i].words);
        return ERR_INVALID;
    }
    return limits_check(settings, diag);
}

struct config_rules broker_settings_rules(void)
{
    return (struct config_rules){settings_rules, COUNT_OF(settings_rules)};
}

const struct broker_settings *broker_settings_now(struct core *core)
{
    return &broker_core(core)->settings->values;
}

void broker_settings_compaction(const struct broker_settings *settings, size_t memory_size,
                                struct store_compaction *out)
{
    uint64_t keys_size = (uint64_t)settings->log_cleaner_dedupe_buffer_size;
    *out = (struct store_compaction){
        .backoff_ms = MAX(1, settings->log_cleaner_backoff_ms),
        .keys_bytes_max = (size_t)MIN(keys_size, memory_size / SETTINGS_KEYS_SHARE),
        .bytes_per_s = settings->log_cleaner_io_max_bytes_per_second,
    };
}

void broker_settings_take_effect(struct broker *broker, struct core *core,
                                 const struct broker_settings *settings)
{
    struct store_compaction compaction;
    broker_settings_compaction(settings, reactor_budget(broker->reactor)->size_max, &compaction);
    store_compact_set(broker->store, core, &compaction);
}

/* --- versions --------------------------------------------------------------------------------- */

enum err broker_settings_version_new(const struct broker_settings *file,
                                     struct settings_version **out)
{
    struct settings_version *version = calloc(1, sizeof(*version));
    if (!version)
        return ERR_NO_MEMORY;
    atomic_init(&version->refs, 1);
    version->file = *file;
    for (unsigned i = 0; i < COUNT_OF(settings_rules); i++) {
        const struct config_rule *rule = &settings_rules[i];
        char buffer[CONFIG_VALUE_SIZE];
        if (rule->type != CONFIG_TYPE_TEXT && rule->type != CONFIG_TYPE_LIST)
            continue;
        const char *text = broker_config_text(rule, file, buffer);
        const char *word = text ? broker_config_word(slice_text(text)) : NULL;
        if (!word) {
            free(version);
            return ERR_INVALID;
        }
        *(const char **)((char *)&version->file + rule->offset) = word;
    }
    version->cluster = version->file;
    version->node = version->file;
    broker_settings_version_resolve(version);
    *out = version;
    return ERR_OK;
}

struct settings_version *broker_settings_version_copy(const struct settings_version *version)
{
    struct settings_version *copy = malloc(sizeof(*copy));
    if (!copy)
        return NULL;
    memcpy(copy, version, sizeof(*copy));
    atomic_init(&copy->refs, 1);
    (void)broker_ignored_config_ref(copy->file_idle);
    (void)broker_ignored_config_ref(copy->cluster_idle);
    (void)broker_ignored_config_ref(copy->node_idle);
    copy->generation++;
    return copy;
}

void broker_settings_version_resolve(struct settings_version *version)
{
    version->values = version->file;
    for (unsigned i = 0; i < COUNT_OF(settings_rules); i++) {
        const struct config_rule *rule = &settings_rules[i];
        config_set bit = (config_set)1 << i;
        if (version->node_set & bit)
            broker_config_copy(rule, &version->values, &version->node, rule->offset);
        else if (version->cluster_set & bit)
            broker_config_copy(rule, &version->values, &version->cluster, rule->offset);
    }
}

struct settings_version *broker_settings_version_ref(struct settings_version *version)
{
    atomic_fetch_add_explicit(&version->refs, 1, memory_order_relaxed);
    return version;
}

void broker_settings_version_unref(struct settings_version *version)
{
    if (!version || atomic_fetch_sub_explicit(&version->refs, 1, memory_order_acq_rel) != 1)
        return;
    broker_ignored_config_unref(version->file_idle);
    broker_ignored_config_unref(version->cluster_idle);
    broker_ignored_config_unref(version->node_idle);
    free(version);
}

/* --- description ------------------------------------------------------------------------------ */

/* Texts of the synonyms of one entry. */
struct description {
    struct config_entry entry;
    char texts[CONFIG_SYNONYMS_MAX][CONFIG_VALUE_SIZE];
};

static void settings_add(struct description *d, const struct config_rule *rule, const void *values,
                         enum config_source source)
{
    unsigned at = d->entry.synonym_count;
    CHECK(at < CONFIG_SYNONYMS_MAX);
    d->entry.synonyms[at].name = rule->name;
    d->entry.synonyms[at].value = broker_config_text(rule, values, d->texts[at]);
    d->entry.synonyms[at].source = source;
    d->entry.synonym_count++;
}

/* The places that give a broker setting its value, the strongest first. */
static void settings_add_layers(struct description *d, const struct settings_version *version,
                                const struct broker_settings *defaults, unsigned rule_index)
{
    const struct config_rule *rule = &settings_rules[rule_index];
    config_set bit = (config_set)1 << rule_index;
    if (version->node_set & bit)
        settings_add(d, rule, &version->node, CONFIG_SOURCE_BROKER_DYNAMIC);
    if (version->cluster_set & bit)
        settings_add(d, rule, &version->cluster, CONFIG_SOURCE_DEFAULT_BROKER_DYNAMIC);
    if (version->file_set & bit || !broker_config_equal(rule, &version->file, defaults))
        settings_add(d, rule, &version->file, CONFIG_SOURCE_BROKER_STATIC);
    settings_add(d, rule, defaults, CONFIG_SOURCE_DEFAULT);
}

static void idle_add(struct config_entry *entry, const char *value, enum config_source source)
{
    if (value)
        entry->synonyms[entry->synonym_count++] =
            (struct config_synonym){entry->name, value, source};
}

/* Those without effect, as they were set. */
static void idle_each(const struct settings_version *version, bool cluster, config_entry_fn fn,
                      void *arg)
{
    struct config_rules rules = broker_ignored_config_rules(false);
    for (unsigned i = 0; i < rules.count; i++) {
        const struct config_rule *rule = &rules.rules[i];
        struct config_entry entry = {.name = rule->name, .type = rule->type, .doc = rule->doc};
        if (!cluster)
            idle_add(&entry, broker_ignored_config_value(version->node_idle, rule->name),
                     CONFIG_SOURCE_BROKER_DYNAMIC);
        idle_add(&entry, broker_ignored_config_value(version->cluster_idle, rule->name),
                 CONFIG_SOURCE_DEFAULT_BROKER_DYNAMIC);
        if (!cluster) {
            idle_add(&entry, broker_ignored_config_value(version->file_idle, rule->name),
                     CONFIG_SOURCE_BROKER_STATIC);
            idle_add(&entry, broker_ignored_config_default(rule), CONFIG_SOURCE_DEFAULT);
        }
        entry.value = entry.synonyms[0].value;
        entry.source = entry.synonyms[0].source;
        if (entry.synonym_count > 0)
            fn(arg, &entry);
    }
}

void broker_settings_each(struct core *core, bool cluster, config_entry_fn fn, void *arg)
{
    const struct settings_version *version = broker_core(core)->settings;
    struct broker_settings defaults;
    broker_settings_init(&defaults);
    for (unsigned i = 0; i < COUNT_OF(settings_rules); i++) {
        const struct config_rule *rule = &settings_rules[i];
        struct description d;
        if (cluster && !(version->cluster_set & (config_set)1 << i))
            continue;
        memset(&d, 0, sizeof(d));
        if (cluster)
            settings_add(&d, rule, &version->cluster, CONFIG_SOURCE_DEFAULT_BROKER_DYNAMIC);
        else
            settings_add_layers(&d, version, &defaults, i);
        d.entry.name = rule->name;
        d.entry.value = d.entry.synonyms[0].value;
        d.entry.source = d.entry.synonyms[0].source;
        d.entry.type = rule->type;
        d.entry.read_only = !rule->dynamic;
        d.entry.doc = rule->doc;
        fn(arg, &d.entry);
    }
    idle_each(version, cluster, fn, arg);
}

static unsigned settings_index_of(size_t offset)
{
    for (unsigned i = 0; i < COUNT_OF(settings_rules); i++) {
        if (settings_rules[i].offset == offset)
            return i;
    }
    CHECK(false);
    return 0;
}

/* Kafka has no default under these names: it derives one from a setting in other units. */
static bool has_listed_default(const char *name)
{
    static const char *const derived[] = {"log.retention.ms", "log.roll.ms", "log.roll.jitter.ms",
                                          "log.flush.interval.ms"};
    for (size_t i = 0; i < COUNT_OF(derived); i++)
        if (strcmp(name, derived[i]) == 0)
            return false;
    return true;
}

void broker_settings_synonyms(struct core *core, const struct config_own *own, config_entry_fn fn,
                              void *arg)
{
    const struct config_rule *rule = own->rule;
    struct description d;
    struct broker_settings defaults;
    broker_settings_init(&defaults);
    memset(&d, 0, sizeof(d));
    if (own->values)
        settings_add(&d, rule, own->values, own->source);
    if (rule->synonym == CONFIG_SYNONYM_NONE)
        settings_add(&d, rule, own->defaults, CONFIG_SOURCE_DEFAULT);
    else
        settings_add_layers(&d, broker_core(core)->settings, &defaults,
                            settings_index_of(rule->synonym));
    d.entry.name = rule->name;
    d.entry.value = d.entry.synonyms[0].value;
    d.entry.source = d.entry.synonyms[0].source;
    d.entry.type = rule->type;
    d.entry.doc = rule->doc;
    d.entry.synonym_count -= !has_listed_default(d.entry.synonyms[d.entry.synonym_count - 1].name);
    fn(arg, &d.entry);
}
