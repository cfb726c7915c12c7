// The table of subscriptions to client metrics, and their description.
// SPDX-License-Identifier: Apache-2.0
#include "state/telemetry/telemetry.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/config.h"
#include "state/telemetry/state.h"

static struct slice copy_to(uint8_t **at, struct slice bytes)
{
    uint8_t *to = *at;
    if (bytes.size > 0)
        memcpy(to, bytes.data, bytes.size);
    *at += bytes.size;
    return slice_make(to, bytes.size);
}

struct table_entry *telemetry_entry_new(struct core *core, const struct telemetry_rule *rule)
{
    size_t size = sizeof(struct telemetry_entry) + rule->metrics.size + rule->match.size;
    struct telemetry_entry *copy = broker_table_entry_new(core, size, rule->name);
    if (!copy)
        return NULL;
    uint8_t *at = copy->bytes;
    copy->face = *rule;
    copy->face.name = copy->entry.key;
    copy->face.metrics = copy_to(&at, rule->metrics);
    copy->face.match = copy_to(&at, rule->match);
    return &copy->entry;
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    struct telemetry_rule rule = {.name = key};
    enum err err = telemetry_facts_decode(value, &rule);
    if (!err &&
        (rule.metrics.size > CONFIG_TEXT_SIZE_MAX || rule.match.size > CONFIG_TEXT_SIZE_MAX))
        err = ERR_CORRUPT;
    if (err)
        return err;
    *out = telemetry_entry_new(core, &rule);
    return *out ? ERR_OK : ERR_NO_MEMORY;
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    telemetry_facts_encode(&CONTAINER_OF(entry, struct telemetry_entry, entry)->face, out);
}

const struct broker_table_kind telemetry_table = {
    .id = BROKER_TABLE_TELEMETRY,
    .prefix = "client-metrics/",
    .what = "a client metrics subscription",
    .count_max = TELEMETRY_RULES_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
};

const struct telemetry_rule *telemetry_next(struct core *core, size_t *position)
{
    const struct telemetry_entry *rule = broker_table_next(core, BROKER_TABLE_TELEMETRY, position);
    return rule ? &rule->face : NULL;
}

const struct telemetry_rule *telemetry_find(struct core *core, struct slice name)
{
    const struct telemetry_entry *rule = broker_table_find(core, BROKER_TABLE_TELEMETRY, name);
    return rule ? &rule->face : NULL;
}

/* --- description ------------------------------------------------------------------------------ */

struct telling {
    config_entry_fn fn;
    void *arg;
    unsigned set;
};

static void tell(const struct telling *telling, enum telemetry_setting setting, const char *value)
{
    static const struct {
        const char *name;
        const char *value;
        enum config_type type;
        const char *doc;
    } all[TELEMETRY_COUNT] = {
        {"interval.ms", "300000", CONFIG_TYPE_INT,
         "How often clients push metrics, in milliseconds."},
        {"metrics", "", CONFIG_TYPE_LIST, "Name prefixes of the metrics to push; * selects all."},
        {"match", "", CONFIG_TYPE_LIST,
         "The clients that push: key=pattern pairs, all of which must match."},
    };
    bool is_set = telling->set & 1u << setting;
    struct config_entry entry = {
        .name = all[setting].name,
        .value = value,
        .source = is_set ? CONFIG_SOURCE_METRICS : CONFIG_SOURCE_DEFAULT,
        .type = all[setting].type,
        .doc = all[setting].doc,
    };
    if (is_set)
        entry.synonyms[entry.synonym_count++] =
            (struct config_synonym){entry.name, value, CONFIG_SOURCE_METRICS};
    entry.synonyms[entry.synonym_count++] =
        (struct config_synonym){entry.name, all[setting].value, CONFIG_SOURCE_DEFAULT};
    telling->fn(telling->arg, &entry);
}

static void tell_text(const struct telling *telling, enum telemetry_setting setting,
                      struct slice value)
{
    char text[CONFIG_TEXT_SIZE_MAX + 1];
    CHECK(value.size < sizeof(text));
    if (value.size > 0)
        memcpy(text, value.data, value.size);
    text[value.size] = '\0';
    tell(telling, setting, text);
}

void telemetry_each(struct core *core, struct slice name, config_entry_fn fn, void *arg)
{
    static const struct telemetry_rule defaults = {.interval_ms = TELEMETRY_INTERVAL_MS};
    const struct telemetry_rule *rule = telemetry_find(core, name);
    char number[CONFIG_VALUE_SIZE];
    if (!rule)
        rule = &defaults;
    struct telling telling = {.fn = fn, .arg = arg, .set = rule->set};
    (void)snprintf(number, sizeof(number), "%" PRId32, rule->interval_ms);
    tell(&telling, TELEMETRY_INTERVAL, number);
    tell_text(&telling, TELEMETRY_METRICS, rule->metrics);
    tell_text(&telling, TELEMETRY_MATCH, rule->match);
}
