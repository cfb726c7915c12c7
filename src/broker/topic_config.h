// Topic settings: struct, checks and descriptions come from a table (topic_config.def).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/settings.h"

/* Effective values: the topic's own, else the broker's default. Strings are constants from the
 * table of settings. */
struct broker_topic_config {
#define TOPIC_CONFIG(kind, field, name, synonym, value, min, max, doc) SETTING_TYPE_##kind field;
#include "broker/topic_config.def" // IWYU pragma: keep
#undef TOPIC_CONFIG
#define TOPIC_SWITCH(field, name, doc) bool field;
#include "broker/topic_switches.def" // IWYU pragma: keep
#undef TOPIC_SWITCH
};

/* The source of a value; Kafka's numbers. */
enum config_source {
    CONFIG_SOURCE_TOPIC = 1,
    CONFIG_SOURCE_BROKER_DYNAMIC = 2,
    CONFIG_SOURCE_DEFAULT_BROKER_DYNAMIC = 3,
    CONFIG_SOURCE_BROKER_STATIC = 4,
    CONFIG_SOURCE_DEFAULT = 5,
    CONFIG_SOURCE_LOGGER = 6,
    CONFIG_SOURCE_METRICS = 7,
    CONFIG_SOURCE_GROUP = 8,
};

enum config_type {
    CONFIG_TYPE_BOOL,
    CONFIG_TYPE_INT,
    CONFIG_TYPE_LONG,
    CONFIG_TYPE_DOUBLE,
    CONFIG_TYPE_KEYS, /* a list of any words, in an array of CONFIG_KEYS_SIZE bytes */
    CONFIG_TYPE_TEXT,
    CONFIG_TYPE_LIST,
    CONFIG_TYPE_RESET, /* earliest, latest, by_duration:P...; see BROKER_RESET_LATEST */
    CONFIG_TYPE_NAME,  /* a topic's name or its start; may be empty */
};

/* Values of a CONFIG_TYPE_RESET (int64_t); others are milliseconds before now. */
#define BROKER_RESET_LATEST   INT64_C(-1)
#define BROKER_RESET_EARLIEST INT64_C(-2)

#define CONFIG_SYNONYMS_MAX 5
#define CONFIG_KEYS_SIZE    256

struct config_synonym {
    const char *name;
    const char *value;
    enum config_source source;
};

/* One setting for a person or DescribeConfigs; valid inside the callback only. */
struct config_entry {
    const char *name;
    const char *value;
    enum config_source source;
    enum config_type type;
    bool read_only;
    bool sensitive;
    const char *doc;
    /* Every source with a value, the effective one first. A default is last, if Kafka lists one. */
    struct config_synonym synonyms[CONFIG_SYNONYMS_MAX];
    unsigned synonym_count;
};
typedef void (*config_entry_fn)(void *arg, const struct config_entry *entry);

struct core;
struct broker_topic;
struct topic_settings;
/* All settings of the topic (or of this broker), in table order. Any core. */
void broker_topic_config_each(struct core *core, const struct broker_topic *topic,
                              config_entry_fn fn, void *arg);
/* The same for a validated topic: broker_topic_create.out_settings. */
void broker_topic_config_each_of(struct core *core, const struct topic_settings *settings,
                                 config_entry_fn fn, void *arg);
/* cluster: only cluster-wide defaults set by broker_settings_alter, as Kafka describes the unnamed
 * broker resource. */
void broker_settings_each(struct core *core, bool cluster, config_entry_fn fn, void *arg);
