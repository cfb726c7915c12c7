// A topic's settings: explicit values over the broker's, and what the log makes of them.
// SPDX-License-Identifier: Apache-2.0
#include "broker/topic_config.h"

#include <stdlib.h>

#include "broker/binding.h"
#include "broker/ignored_config.h"
#include "broker/state.h"
#include "broker/stream_config.h"

#define LIMITS_BOOL(low, high)   .min = low, .max = high
#define LIMITS_INT(low, high)    .min = low, .max = high
#define LIMITS_LONG(low, high)   .min = low, .max = high
#define LIMITS_DOUBLE(low, high) .min = low, .max = high
#define LIMITS_TEXT(low, high)   .words = low
#define LIMITS_LIST(low, high)   .words = low

static const struct config_rule topic_rules[] = {
#define TOPIC_CONFIG(kind, field_name, text, same, value, low, high, words_for_people)             \
    {.name = text,                                                                                 \
     .type = CONFIG_TYPE_##kind,                                                                   \
     .dynamic = true,                                                                              \
     .offset = offsetof(struct broker_topic_config, field_name),                                   \
     .synonym = offsetof(struct broker_settings, same),                                            \
     LIMITS_##kind(low, high),                                                                     \
     .doc = words_for_people},
#include "broker/topic_config.def"
#undef TOPIC_CONFIG
#define TOPIC_SWITCH(field_name, text, words_for_people)                                           \
    {.name = text,                                                                                 \
     .type = CONFIG_TYPE_BOOL,                                                                     \
     .dynamic = true,                                                                              \
     .offset = offsetof(struct broker_topic_config, field_name),                                   \
     .synonym = CONFIG_SYNONYM_NONE,                                                               \
     .max = 1,                                                                                     \
     .doc = words_for_people},
#include "broker/topic_switches.def"
#undef TOPIC_SWITCH
};
_Static_assert(COUNT_OF(topic_rules) <= CONFIG_RULES_MAX, "too many rules for config_set");

static const struct broker_topic_config switches_off;

struct config_rules broker_topic_config_rules(void)
{
    return (struct config_rules){topic_rules, COUNT_OF(topic_rules)};
}

struct topic_settings *broker_topic_config_new(const struct settings_version *base)
{
    struct topic_settings *settings = calloc(1, sizeof(*settings));
    if (!settings)
        return NULL;
    atomic_init(&settings->refs, 1);
    broker_topic_config_resolve(settings, base);
    return settings;
}

struct topic_settings *broker_topic_config_copy(const struct topic_settings *settings,
                                                const struct settings_version *base)
{
    struct topic_settings *copy = malloc(sizeof(*copy));
    if (!copy)
        return NULL;
    memcpy(copy, settings, sizeof(*copy));
    (void)broker_binding_ref(copy->binding);
    (void)broker_ignored_config_ref(copy->ignored);
    (void)broker_stream_config_ref(copy->stream_config);
    atomic_init(&copy->refs, 1);
    broker_topic_config_resolve(copy, base);
    return copy;
}

static void topic_config_codec(struct topic_settings *settings)
{
    const struct broker_topic_config *config = &settings->config;
    const char *type = config->compression_type;
    settings->recode = strcmp(type, "producer") != 0;
    settings->level = CODEC_LEVEL_DEFAULT;
    settings->codec = BATCH_CODEC_NONE;
    if (strcmp(type, "gzip") == 0) {
        settings->codec = BATCH_CODEC_GZIP;
        settings->level = config->compression_gzip_level < 0 ? CODEC_LEVEL_DEFAULT
                                                             : config->compression_gzip_level;
    } else if (strcmp(type, "snappy") == 0) {
        settings->codec = BATCH_CODEC_SNAPPY;
    } else if (strcmp(type, "lz4") == 0) {
        settings->codec = BATCH_CODEC_LZ4;
        settings->level = config->compression_lz4_level;
    } else if (strcmp(type, "zstd") == 0) {
        settings->codec = BATCH_CODEC_ZSTD;
        settings->level = config->compression_zstd_level;
    }
}

static void topic_config_tier(struct topic_settings *settings, const struct settings_version *base)
{
    const struct broker_topic_config *config = &settings->config;
    struct store_log_config *log = &settings->log;
    settings->has_tier = base->values.has_tier;
    log->remote = config->remote_storage_enable && settings->has_tier && !log->compact &&
                  !settings->stream_config;
    log->remote_is_paused = config->remote_log_copy_disable;
    log->remote_is_dropped = settings->has_tier && config->remote_log_delete_on_disable &&
                             !config->remote_storage_enable;
    /* With -2, the limits of the whole log remove the segments. */
    log->local_retention_ms = MAX(config->local_retention_ms, -1);
    log->local_retention_bytes = MAX(config->local_retention_bytes, -1);
}

void broker_topic_config_resolve(struct topic_settings *settings,
                                 const struct settings_version *base)
{
    struct broker_topic_config *config = &settings->config;
    for (unsigned i = 0; i < COUNT_OF(topic_rules); i++) {
        if (settings->set & (config_set)1 << i)
            continue;
        if (topic_rules[i].synonym == CONFIG_SYNONYM_NONE)
            broker_config_copy(&topic_rules[i], config, &switches_off, topic_rules[i].offset);
        else
            broker_config_copy(&topic_rules[i], config, &base->values, topic_rules[i].synonym);
    }
    settings->generation = base->generation;
    topic_config_codec(settings);
    bool is_compact = strstr(config->cleanup_policy, "compact") != NULL;
    settings->append_time = strcmp(config->message_timestamp_type, "LogAppendTime") == 0;
    settings->log = (struct store_log_config){
        .segment_size_bytes = (uint32_t)config->segment_bytes,
        /* what is in the last segment waits for compaction as well */
        .segment_ms = is_compact ? MIN(config->segment_ms, config->max_compaction_lag_ms)
                                 : config->segment_ms,
        .segment_jitter_ms = config->segment_jitter_ms,
        .retention_ms = config->retention_ms,
        .retention_bytes = config->retention_bytes,
        .index_interval_bytes = (uint32_t)config->index_interval_bytes,
        .async = strcmp(config->durability, "async") == 0,
        .flush_messages = config->flush_messages,
        .flush_ms = config->flush_ms,
        .producer_expiry_ms = base->values.producer_id_expiration_ms,
        .retain = strstr(config->cleanup_policy, "delete") != NULL,
        .compact = is_compact,
        .compact_ratio = config->min_cleanable_dirty_ratio,
        .compact_lag_min_ms = config->min_compaction_lag_ms,
        .compact_lag_max_ms = config->max_compaction_lag_ms,
        .delete_retention_ms = config->delete_retention_ms,
    };
    topic_config_tier(settings, base);
    if (settings->stream_config) { /* the stream's hook counts messages, not segments */
        settings->log.retention_ms = -1;
        settings->log.retention_bytes = -1;
    }
}

static enum err topic_config_note(struct broker_stream_config **stream_config,
                                  const struct broker_setting_change *change, struct diag *diag)
{
    bool is_set = change->op != BROKER_SETTING_DELETE && change->value.data;
    if (is_set && change->value.size > BROKER_STREAM_CONFIG_SIZE_MAX) {
        diag_set(diag, "the configuration of the stream is longer than %d bytes",
                 BROKER_STREAM_CONFIG_SIZE_MAX);
        return ERR_INVALID;
    }
    struct broker_stream_config *changed = is_set ? broker_stream_config_new(change->value) : NULL;
    if (is_set && !changed)
        return ERR_NO_MEMORY;
    broker_stream_config_unref(*stream_config);
    *stream_config = changed;
    return ERR_OK;
}

enum err broker_topic_config_change(struct topic_settings *settings,
                                    const struct broker_setting_change *change, struct diag *diag)
{
    struct config_layer layer = {
        .rules = broker_topic_config_rules(),
        .set = &settings->set,
        .values = &settings->config,
        .effective = &settings->config,
        .scope = "topic",
    };
    if (slice_equal_text(change->name, BROKER_BINDING_NAME))
        return broker_binding_change(&settings->binding, change, diag);
    if (slice_equal_text(change->name, BROKER_STREAM_CONFIG_NAME))
        return topic_config_note(&settings->stream_config, change, diag);
    enum err ignored = broker_ignored_config_change(
        &settings->ignored, broker_ignored_config_rules(true), change, diag);
    return ignored == ERR_NOT_FOUND ? broker_config_change(&layer, change, diag) : ignored;
}

/* Applies Kafka's rules. -1 means no limit, and -2 means the limit of the whole log. */
static enum err local_limit_check(const struct broker_topic_config *config, bool is_time,
                                  struct diag *diag)
{
    const char *name = is_time ? "retention.ms" : "retention.bytes";
    long long local = is_time ? config->local_retention_ms : config->local_retention_bytes;
    long long whole = is_time ? config->retention_ms : config->retention_bytes;
    if (local == -2 || local == whole)
        return ERR_OK;
    if (whole >= 0 && (local == -1 || local > whole))
        diag_set(diag, "local.%s (%lld) must not exceed %s (%lld)", name, local, name, whole);
    else if (config->remote_log_copy_disable)
        diag_set(diag,
                 "with remote.log.copy.disable=true, local.%s must be -2 or equal to %s, "
                 "because records without a copy stay on the disk",
                 name, name);
    else
        return ERR_OK;
    return ERR_INVALID;
}

enum err broker_topic_config_check_tier(const struct topic_settings *before,
                                        const struct topic_settings *settings, struct diag *diag)
{
    const struct broker_topic_config *config = &settings->config;
    const char *why = NULL;
    if (!config->remote_storage_enable) {
        if (before && before->log.remote && !config->remote_log_delete_on_disable)
            why = "can become false only together with remote.log.delete.on.disable=true, which "
                  "deletes the records that are only in the bucket; remote.log.copy.disable=true "
                  "keeps them";
    } else if (settings->stream_config || (before && before->stream_config)) {
        why = "is not available for a JetStream stream, because a stream removes single messages, "
              "which an object would keep";
    } else if (settings->log.compact) {
        why = "is not available for a compacted topic, because objects are never rewritten";
    } else if (!settings->has_tier) {
        why = "needs a server with the block bucket, standalone or in a cluster that Leat has "
              "founded; Java brokers cannot read Leat's objects";
    } else if (local_limit_check(config, true, diag) || local_limit_check(config, false, diag)) {
        return ERR_INVALID;
    }
    if (why)
        diag_set(diag, "remote.storage.enable %s", why);
    return why ? ERR_INVALID : ERR_OK;
}

enum err broker_topic_config_check(const struct topic_settings *settings, struct diag *diag)
{
    const struct broker_topic_config *config = &settings->config;
    if (settings->stream_config && settings->log.compact) {
        diag_set(diag, "cleanup.policy of a stream must be delete; use max_msgs_per_subject to "
                       "keep the newest messages of each subject");
        return ERR_INVALID;
    }
    if (config->min_compaction_lag_ms <= config->max_compaction_lag_ms)
        return broker_topic_config_check_tier(NULL, settings, diag);
    diag_set(diag, "min.compaction.lag.ms (%lld) is greater than max.compaction.lag.ms (%lld)",
             (long long)config->min_compaction_lag_ms, (long long)config->max_compaction_lag_ms);
    return ERR_INVALID;
}

struct topic_settings *broker_topic_config_ref(struct topic_settings *settings)
{
    atomic_fetch_add_explicit(&settings->refs, 1, memory_order_relaxed);
    return settings;
}

void broker_topic_config_unref(struct topic_settings *settings)
{
    if (!settings || atomic_fetch_sub_explicit(&settings->refs, 1, memory_order_acq_rel) != 1)
        return;
    broker_binding_unref(settings->binding);
    broker_ignored_config_unref(settings->ignored);
    broker_stream_config_unref(settings->stream_config);
    free(settings);
}

static void topic_config_binding(const struct topic_settings *settings, config_entry_fn fn,
                                 void *arg)
{
    bool is_set = settings->binding != NULL;
    struct config_entry entry = {
        .name = BROKER_BINDING_NAME,
        .value = is_set ? settings->binding->text : "",
        .source = is_set ? CONFIG_SOURCE_TOPIC : CONFIG_SOURCE_DEFAULT,
        .type = CONFIG_TYPE_LIST,
        .doc = "NATS subjects bound to the topic: messages published to them are appended, and "
               "records that name one are delivered on it.",
        .synonyms = {{BROKER_BINDING_NAME, "", CONFIG_SOURCE_DEFAULT}},
        .synonym_count = 1,
    };
    if (is_set) {
        entry.synonyms[1] = entry.synonyms[0];
        entry.synonyms[0] =
            (struct config_synonym){BROKER_BINDING_NAME, entry.value, CONFIG_SOURCE_TOPIC};
        entry.synonym_count = 2;
    }
    fn(arg, &entry);
}

static void topic_config_note_entry(const struct topic_settings *settings, config_entry_fn fn,
                                    void *arg)
{
    const char *text = settings->stream_config ? settings->stream_config->text : "";
    struct config_entry entry = {
        .name = BROKER_STREAM_CONFIG_NAME,
        .value = text,
        .source = settings->stream_config ? CONFIG_SOURCE_TOPIC : CONFIG_SOURCE_DEFAULT,
        .type = CONFIG_TYPE_TEXT,
        .read_only = true,
        .doc = "Configuration of this topic's JetStream stream; only NATS clients can change it.",
        .synonyms = {{BROKER_STREAM_CONFIG_NAME, text, CONFIG_SOURCE_TOPIC}},
        .synonym_count = 1,
    };
    fn(arg, &entry);
}

/* Those without effect, as they were set. */
static void topic_config_idle(const struct topic_settings *settings, config_entry_fn fn, void *arg)
{
    struct config_rules rules = broker_ignored_config_rules(true);
    for (unsigned i = 0; i < rules.count; i++) {
        const struct config_rule *rule = &rules.rules[i];
        const char *value = broker_ignored_config_value(settings->ignored, rule->name);
        const char *usual = broker_ignored_config_default(rule);
        struct config_entry entry = {
            .name = rule->name,
            .value = value ? value : usual,
            .source = value ? CONFIG_SOURCE_TOPIC : CONFIG_SOURCE_DEFAULT,
            .type = rule->type,
            .doc = rule->doc,
            .synonyms = {{rule->name, value, CONFIG_SOURCE_TOPIC}},
        };
        entry.synonym_count = value ? 2 : 1;
        entry.synonyms[value ? 1 : 0] =
            (struct config_synonym){rule->name, usual, CONFIG_SOURCE_DEFAULT};
        fn(arg, &entry);
    }
}

void broker_topic_config_each(struct core *core, const struct broker_topic *topic,
                              config_entry_fn fn, void *arg)
{
    broker_topic_config_each_of(core, broker_topic_version_of(topic)->settings, fn, arg);
}

void broker_topic_config_each_of(struct core *core, const struct topic_settings *settings,
                                 config_entry_fn fn, void *arg)
{
    for (unsigned i = 0; i < COUNT_OF(topic_rules); i++) {
        struct config_own own = {
            .rule = &topic_rules[i], .source = CONFIG_SOURCE_TOPIC, .defaults = &switches_off};
        if (settings->set & (config_set)1 << i)
            own.values = &settings->config;
        broker_settings_synonyms(core, &own, fn, arg);
    }
    topic_config_binding(settings, fn, arg);
    if (settings->stream_config)
        topic_config_note_entry(settings, fn, arg);
    topic_config_idle(settings, fn, arg);
}
