// Checks, stores and describes settings of any table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/base/text.h"

struct config_rule {
    const char *name;
    enum config_type type;
    bool dynamic;
    size_t offset;  /* of the field in the table's struct */
    size_t synonym; /* topic and group rules: offset of the broker's setting with the default, in
                       struct broker_settings */
    int64_t min;
    int64_t max;
    const char *words; /* allowed words, for TEXT and LIST */
    const char *doc;
};

/* A set of a table's rules: bit i is rule i. */
typedef unsigned __int128 config_set;
#define CONFIG_RULES_MAX  128
#define CONFIG_VALUE_SIZE 48 /* fits a number or duration as text */
/* Longer values are refused. */
#define CONFIG_TEXT_SIZE_MAX 1024

#define CONFIG_SYNONYM_NONE SIZE_MAX

struct config_rules {
    const struct config_rule *rules;
    unsigned count;
};

/* A table's values and the set of those given explicitly. */
struct config_layer {
    struct config_rules rules;
    config_set *set;
    void *values;
    const void *effective; /* base for list changes where the layer has no value */
    struct broker_ignored_config *
        *ignored;      /* the layer's settings without effect; NULL: the table has none */
    const char *scope; /* "topic" or "group", for Kafka's message about an unknown name */
    bool dynamic_only;
    bool is_fixed; /* out: a change named a setting that is not dynamic */
};

/* NULL: the table has no such name. */
const struct config_rule *broker_config_find(struct config_rules rules, struct slice name);
/* Name of the rule with this offset, which must exist. */
const char *broker_config_name_at(struct config_rules rules, size_t offset);
/* The static text of the table word equal to text, or NULL. */
const char *broker_config_word(struct slice text);
/* Checks the value and sets object's field. ERR_INVALID: diag has setting, value and rule. */
enum err broker_config_parse(const struct config_rule *rule, struct slice text, void *object,
                             struct diag *diag);
/* The value as text; buffer holds numbers. */
const char *broker_config_text(const struct config_rule *rule, const void *object,
                               char buffer[CONFIG_VALUE_SIZE]);
void broker_config_copy(const struct config_rule *rule, void *to, const void *from,
                        size_t from_offset);
size_t broker_config_set_count(config_set set);
bool broker_config_equal(const struct config_rule *rule, const void *a, const void *b);
/* Applies one change to the layer. ERR_INVALID with a message, also for unknown names. */
enum err broker_config_change(struct config_layer *layer,
                              const struct broker_setting_change *change, struct diag *diag);

/* --- config_reset.c --- */
/* latest, earliest, or by_duration: followed by an ISO 8601 duration in days to seconds. */
NODISCARD bool broker_config_reset_parse(struct slice text, int64_t *out);
const char *broker_config_reset_text(int64_t reset, char buffer[CONFIG_VALUE_SIZE]);

/* --- settings.c --- */
struct config_rules broker_settings_rules(void);
/* A setting that an object (topic, group) may override. */
struct config_own {
    const struct config_rule *rule;
    const void *values; /* NULL: not overridden */
    enum config_source source;
    const void *defaults; /* for a rule without a synonym */
};
/* Describes the setting with its synonyms among the broker's settings. */
void broker_settings_synonyms(struct core *core, const struct config_own *own, config_entry_fn fn,
                              void *arg);

/* --- facts.c: explicit values of a table as stored in the catalogue --- */
/* Out of memory sets out->failed. */
void broker_facts_settings_encode(const struct config_layer *layer, struct text *out);
enum err broker_facts_settings_decode(struct slice value, struct config_layer *layer,
                                      struct diag *diag);
