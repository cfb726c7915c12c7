// The broker's durable facts: what lies in the catalogue, byte by byte.
// SPDX-License-Identifier: Apache-2.0
//
// Numbers are big-endian. Every value begins with a version byte, 1. The catalogue has checksums.
//   key "cluster-id"        id 16 bytes
//   key "accounts-closed"   nothing more: see authorizer_accounts.h
//   key "producer-ids"      i64: ids below were promised to producers
//   key "settings-cluster"  settings          key "settings-node"  settings
//   key "topic/" id (16)    flags u8 (1: internal), partition count u32, created i64 (ms),
//                           name size u8, name, settings
//   key "quota/" entity     see state/quota/facts.c
//   key "client-metrics/" name   see state/telemetry/facts.c
//   key "tier/" id   see ops/bucket/topics.c
//   key "group/" name   settings
//   key "replica/" id, partition   see cluster/replication/replicas.c,
//   cluster/replication/joining.c key "user-scram/" hash, name   see state/users/scram_record.c
//   settings                count u16, each: name size u8, name, value size u16, value as text
#include "broker/binding.h"
#include "broker/ignored_config.h"
#include "broker/owner.h"
#include "broker/stream_config.h"
#include "lib/base/endian.h"
#include "lib/base/text.h"

#define FACT_VERSION        1
#define FACT_TOPIC_PREFIX   "topic/"
#define FACT_TOPIC_INTERNAL 1
#define LOST_PREFIX         "recovered-"

static void facts_u8(struct text *out, uint8_t value)
{
    text_add(out, slice_make(&value, 1));
}

static void facts_u16(struct text *out, uint16_t value)
{
    uint8_t bytes[2];
    be16_put(bytes, value);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

static void facts_u32(struct text *out, uint32_t value)
{
    uint8_t bytes[4];
    be32_put(bytes, value);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

static void facts_i64(struct text *out, int64_t value)
{
    uint8_t bytes[8];
    be64_put(bytes, (uint64_t)value);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

/* Cuts size bytes off; a null slice when there are not that many. */
static struct slice facts_take(struct slice *rest, size_t size)
{
    struct slice taken = *rest;
    if (rest->size < size) {
        *rest = slice_make(rest->data + rest->size, 0);
        return SLICE_NULL;
    }
    taken.size = size;
    *rest = slice_make(rest->data + size, rest->size - size);
    return taken;
}

static bool facts_version(struct slice *rest)
{
    struct slice version = facts_take(rest, 1);
    return version.data && version.data[0] == FACT_VERSION;
}

/* --- settings --------------------------------------------------------------------------------- */

static void facts_pair_add(struct slice name, struct slice value, struct text *out)
{
    facts_u8(out, (uint8_t)name.size);
    text_add(out, name);
    facts_u16(out, (uint16_t)value.size);
    text_add(out, value);
}

static void facts_pairs_add(struct config_rules rules, config_set set, const void *values,
                            struct text *out)
{
    for (unsigned i = 0; i < rules.count; i++) {
        char buffer[CONFIG_VALUE_SIZE];
        if (!(set & (config_set)1 << i))
            continue;
        facts_pair_add(slice_text(rules.rules[i].name),
                       slice_text(broker_config_text(&rules.rules[i], values, buffer)), out);
    }
}

static void facts_idle_add(const struct broker_ignored_config *ignored, struct text *out)
{
    struct slice name, value;
    for (unsigned i = 0; i < broker_ignored_config_count(ignored); i++) {
        broker_ignored_config_at(ignored, i, &name, &value);
        facts_pair_add(name, value, out);
    }
}

/* Of a topic, or of a layer. */
static enum err facts_pairs_read(struct slice *rest, struct topic_settings *topic,
                                 struct config_layer *layer, struct diag *diag)
{
    struct slice count_bytes = facts_take(rest, 2);
    unsigned count = count_bytes.data ? be16_get(count_bytes.data) : 0;
    enum err err = count_bytes.data ? ERR_OK : ERR_CORRUPT;
    for (unsigned i = 0; i < count && !err; i++) {
        struct slice size = facts_take(rest, 1);
        struct slice name = size.data ? facts_take(rest, size.data[0]) : SLICE_NULL;
        size = facts_take(rest, 2);
        struct slice value = size.data ? facts_take(rest, be16_get(size.data)) : SLICE_NULL;
        struct broker_setting_change change = {.name = name, .value = value};
        if (!name.data || !value.data)
            return ERR_CORRUPT;
        err = topic ? broker_topic_config_change(topic, &change, diag)
                    : broker_config_change(layer, &change, diag);
    }
    return err ? ERR_CORRUPT : ERR_OK;
}

void broker_facts_settings_encode(const struct config_layer *layer, struct text *out)
{
    const struct broker_ignored_config *ignored = layer->ignored ? *layer->ignored : NULL;
    facts_u8(out, FACT_VERSION);
    facts_u16(out, (uint16_t)(broker_config_set_count(*layer->set) +
                              broker_ignored_config_count(ignored)));
    facts_pairs_add(layer->rules, *layer->set, layer->values, out);
    facts_idle_add(ignored, out);
}

enum err broker_facts_settings_decode(struct slice value, struct config_layer *layer,
                                      struct diag *diag)
{
    if (!facts_version(&value))
        return ERR_CORRUPT;
    enum err err = facts_pairs_read(&value, NULL, layer, diag);
    return err || value.size > 0 ? ERR_CORRUPT : ERR_OK;
}

/* --- numbers ---------------------------------------------------------------------------------- */

void broker_facts_number_encode(int64_t number, struct text *out)
{
    facts_u8(out, FACT_VERSION);
    facts_i64(out, number);
}

enum err broker_facts_number_decode(struct slice value, int64_t *out)
{
    if (value.size != 1 + sizeof(int64_t) || !facts_version(&value))
        return ERR_CORRUPT;
    *out = (int64_t)be64_get(value.data);
    return ERR_OK;
}

/* --- topics ----------------------------------------------------------------------------------- */

void broker_facts_topic_key(const struct uuid *id, uint8_t out[FACT_TOPIC_KEY_SIZE])
{
    memcpy(out, FACT_TOPIC_PREFIX, sizeof(FACT_TOPIC_PREFIX) - 1);
    memcpy(out + sizeof(FACT_TOPIC_PREFIX) - 1, id->bytes, sizeof(id->bytes));
}

bool broker_facts_is_topic(struct slice key)
{
    return key.size == FACT_TOPIC_KEY_SIZE &&
           memcmp(key.data, FACT_TOPIC_PREFIX, sizeof(FACT_TOPIC_PREFIX) - 1) == 0;
}

void broker_facts_topic_encode(const struct fact_topic *topic, struct text *out)
{
    facts_u8(out, FACT_VERSION);
    facts_u8(out, topic->internal ? FACT_TOPIC_INTERNAL : 0);
    facts_u32(out, topic->partition_count);
    facts_i64(out, topic->created_ms);
    facts_u8(out, (uint8_t)topic->name.size);
    text_add(out, topic->name);
    const struct topic_settings *settings = topic->settings;
    const struct broker_binding *binding = settings->binding;
    facts_u16(out, (uint16_t)(broker_config_set_count(settings->set) + (binding != NULL) +
                              (settings->stream_config != NULL) +
                              broker_ignored_config_count(settings->ignored)));
    facts_pairs_add(broker_topic_config_rules(), settings->set, &settings->config, out);
    if (binding)
        facts_pair_add(slice_text(BROKER_BINDING_NAME), slice_text(binding->text), out);
    if (settings->stream_config)
        facts_pair_add(slice_text(BROKER_STREAM_CONFIG_NAME),
                       slice_make(settings->stream_config->text, settings->stream_config->size),
                       out);
    facts_idle_add(settings->ignored, out);
}

enum err broker_facts_topic_decode(struct slice key, struct slice value, struct fact_topic *topic,
                                   struct diag *diag)
{
    struct slice fixed = SLICE_NULL;
    if (!broker_facts_is_topic(key))
        return ERR_CORRUPT;
    memcpy(topic->id.bytes, key.data + sizeof(FACT_TOPIC_PREFIX) - 1, sizeof(topic->id.bytes));
    if (facts_version(&value))
        fixed = facts_take(&value, 1 + 4 + 8 + 1);
    if (!fixed.data || (fixed.data[0] & ~FACT_TOPIC_INTERNAL) != 0)
        return ERR_CORRUPT;
    topic->internal = fixed.data[0] & FACT_TOPIC_INTERNAL;
    topic->partition_count = be32_get(fixed.data + 1);
    topic->created_ms = (int64_t)be64_get(fixed.data + 5);
    topic->name = facts_take(&value, fixed.data[13]);
    if (topic->partition_count == 0 || topic->partition_count > INT32_MAX || !topic->name.data ||
        broker_topic_name_check(topic->name, diag) != ERR_OK)
        return ERR_CORRUPT;
    enum err err = facts_pairs_read(&value, topic->settings, NULL, diag);
    return err || value.size > 0 ? ERR_CORRUPT : ERR_OK;
}

/* --- what a lost catalogue had ---------------------------------------------------------------- */

void broker_facts_lost(const struct store_lost *lost, struct text *out_key, struct text *out_value)
{
    uint8_t key[FACT_TOPIC_KEY_SIZE];
    char name[sizeof(LOST_PREFIX) + UUID_TEXT_SIZE] = LOST_PREFIX;
    if (!lost->topic) {
        text_add_text(out_key, FACT_PRODUCER_KEY);
        broker_facts_number_encode(lost->producer_next, out_value);
        return;
    }
    broker_facts_topic_key(lost->topic, key);
    text_add(out_key, slice_make(key, sizeof(key)));
    uuid_to_text(lost->topic, name + sizeof(LOST_PREFIX) - 1);
    facts_u8(out_value, FACT_VERSION);
    facts_u8(out_value, 0);
    facts_u32(out_value, lost->partition_count);
    facts_i64(out_value, 0);
    facts_u8(out_value, (uint8_t)strlen(name));
    text_add_text(out_value, name);
    facts_u16(out_value, 1);
    facts_pair_add(SLICE_LITERAL("retention.ms"), SLICE_LITERAL("-1"), out_value);
}

/* The values that a topic may have here. */
static void import_settings(const struct broker_topic_import *topic,
                            struct topic_settings *settings)
{
    for (size_t i = 0; i < topic->setting_count; i++) {
        struct diag diag = {""};
        struct broker_setting_change change = {.name = topic->settings[i].name,
                                               .value = topic->settings[i].value};
        if (broker_topic_config_change(settings, &change, &diag) != ERR_OK)
            topic->refused(topic->arg, topic->name, change.name,
                           diag.text[0] ? diag.text : "not supported by Leat");
    }
}

void broker_facts_import(const struct store_lost *lost, const struct broker_topic_import *topic,
                         struct text *out_key, struct text *out_value)
{
    uint8_t key[FACT_TOPIC_KEY_SIZE];
    struct broker_settings defaults;
    struct settings_version *base = NULL;
    broker_settings_init(&defaults);
    enum err err = broker_settings_version_new(&defaults, &base);
    struct topic_settings *settings = err == ERR_OK ? broker_topic_config_new(base) : NULL;
    if (!settings) {
        out_value->failed = true;
        broker_settings_version_unref(base);
        return;
    }
    import_settings(topic, settings);
    struct fact_topic fact = {.id = *lost->topic,
                              .name = topic->name,
                              .internal = broker_topic_name_is_internal(topic->name),
                              .partition_count = lost->partition_count,
                              .settings = settings};
    broker_facts_topic_key(lost->topic, key);
    text_add(out_key, slice_make(key, sizeof(key)));
    broker_facts_topic_encode(&fact, out_value);
    broker_topic_config_unref(settings);
    broker_settings_version_unref(base);
}
