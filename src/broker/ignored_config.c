// Stores the ignored settings as strings in a single allocation.
// SPDX-License-Identifier: Apache-2.0
#include "broker/ignored_config.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "lib/base/text.h"

/* strings holds name and value pairs, each string NUL-terminated. */
struct broker_ignored_config {
    _Atomic uint32_t refs;
    unsigned count;
    size_t size;
    char strings[] COUNTED_BY(size);
};

/* These rules have no enumerated values, so config_rule.words holds the default. */
#define ROW(kind, text, value, low, high, why)                                                     \
    {.name = text,                                                                                 \
     .type = CONFIG_TYPE_##kind,                                                                   \
     .dynamic = true,                                                                              \
     .min = low,                                                                                   \
     .max = high,                                                                                  \
     .words = value,                                                                               \
     .doc = "Without effect in Leat: " why "."},

static const struct config_rule topic_rules[] = {
#define IGNORED_TOPIC ROW
#include "broker/ignored_config.def"
};

static const struct config_rule broker_rules[] = {
#define IGNORED_BROKER ROW
#include "broker/ignored_config.def"
};

struct config_rules broker_ignored_config_rules(bool for_topics)
{
    return for_topics ? (struct config_rules){topic_rules, COUNT_OF(topic_rules)}
                      : (struct config_rules){broker_rules, COUNT_OF(broker_rules)};
}

const char *broker_ignored_config_default(const struct config_rule *rule)
{
    return rule->words;
}

struct broker_ignored_config *broker_ignored_config_ref(struct broker_ignored_config *ignored)
{
    if (ignored)
        atomic_fetch_add_explicit(&ignored->refs, 1, memory_order_relaxed);
    return ignored;
}

void broker_ignored_config_unref(struct broker_ignored_config *ignored)
{
    if (ignored && atomic_fetch_sub_explicit(&ignored->refs, 1, memory_order_acq_rel) == 1)
        free(ignored);
}

unsigned broker_ignored_config_count(const struct broker_ignored_config *ignored)
{
    return ignored ? ignored->count : 0;
}

void broker_ignored_config_at(const struct broker_ignored_config *ignored, unsigned index,
                              struct slice *name, struct slice *value)
{
    const char *at = ignored->strings;
    for (unsigned i = 0; i < 2 * index; i++)
        at += strlen(at) + 1;
    *name = slice_text(at);
    *value = slice_text(at + name->size + 1);
}

const char *broker_ignored_config_value(const struct broker_ignored_config *ignored,
                                        const char *name)
{
    struct slice found, value;
    for (unsigned i = 0; i < broker_ignored_config_count(ignored); i++) {
        broker_ignored_config_at(ignored, i, &found, &value);
        if (slice_equal_text(found, name))
            return (const char *)value.data;
    }
    return NULL;
}

bool broker_ignored_config_equal(const struct broker_ignored_config *a,
                                 const struct broker_ignored_config *b)
{
    struct slice name, value;
    if (broker_ignored_config_count(a) != broker_ignored_config_count(b))
        return false;
    for (unsigned i = 0; i < broker_ignored_config_count(a); i++) {
        broker_ignored_config_at(a, i, &name, &value);
        const char *other = broker_ignored_config_value(b, (const char *)name.data);
        if (!other || !slice_equal_text(value, other))
            return false;
    }
    return true;
}

/* --- changes ---------------------------------------------------------------------------------- */

static struct slice next_part(struct slice *list)
{
    const uint8_t *comma = memchr(list->data, ',', list->size);
    struct slice part = slice_make(list->data, comma ? (size_t)(comma - list->data) : list->size);
    size_t used = part.size + (comma ? 1 : 0);
    *list = slice_make(list->data + used, list->size - used);
    while (part.size > 0 && part.data[0] == ' ')
        part = slice_make(part.data + 1, part.size - 1);
    while (part.size > 0 && part.data[part.size - 1] == ' ')
        part.size--;
    return part;
}

static bool has_part(struct slice list, struct slice part)
{
    while (list.size > 0)
        if (slice_equal(next_part(&list), part))
            return true;
    return false;
}

/* Appends the items of list to out, omitting duplicates and the items of less. */
static void add_parts(struct slice list, struct slice less, struct text *out)
{
    while (list.size > 0) {
        struct slice part = next_part(&list);
        if (part.size == 0 || has_part(less, part) || has_part(text_slice(out), part))
            continue;
        text_add_text(out, out->size > 0 ? "," : "");
        text_add(out, part);
    }
}

static enum err change_list(const struct config_rule *rule, const char *now,
                            const struct broker_setting_change *change, struct text *out,
                            struct diag *diag)
{
    if (change->value.size > CONFIG_TEXT_SIZE_MAX || !text_is_utf8(change->value) ||
        memchr(change->value.data, 0, change->value.size)) {
        diag_set(diag, "%s: not valid text, or longer than %d bytes", rule->name,
                 CONFIG_TEXT_SIZE_MAX);
        return ERR_INVALID;
    }
    struct slice none = SLICE_LITERAL("");
    bool is_set = change->op == BROKER_SETTING_SET;
    bool takes = change->op == BROKER_SETTING_SUBTRACT;
    if (!is_set)
        add_parts(slice_text(now), takes ? change->value : none, out);
    if (!takes)
        add_parts(change->value, none, out);
    if (out->size <= CONFIG_TEXT_SIZE_MAX)
        return ERR_OK;
    diag_set(diag, "%s: the list would be longer than %d bytes", rule->name, CONFIG_TEXT_SIZE_MAX);
    return ERR_INVALID;
}

/* Validates the change and formats the new value for display. */
static enum err change_value(const struct config_rule *rule, const char *now,
                             const struct broker_setting_change *change, struct text *out,
                             struct diag *diag)
{
    union {
        bool truth;
        int32_t number;
        int64_t large;
        double real;
    } value;
    char buffer[CONFIG_VALUE_SIZE];
    if (rule->type == CONFIG_TYPE_LIST)
        return change_list(rule, now, change, out, diag);
    if (change->op != BROKER_SETTING_SET) {
        diag_set(diag, "%s is not a list: append and subtract are not possible", rule->name);
        return ERR_INVALID;
    }
    enum err err = broker_config_parse(rule, change->value, &value, diag);
    if (!err)
        text_add_text(out, broker_config_text(rule, &value, buffer));
    return err;
}

static void add_pair(struct text *strings, struct slice name, struct slice value)
{
    text_add(strings, name);
    text_add(strings, slice_make("", 1));
    text_add(strings, value);
    text_add(strings, slice_make("", 1));
}

/* A null value removes the setting. */
static enum err replace(struct broker_ignored_config **ignored, const char *changed,
                        struct slice value)
{
    struct text strings;
    struct slice name, kept;
    unsigned count = 0;
    text_init(&strings);
    for (unsigned i = 0; i < broker_ignored_config_count(*ignored); i++) {
        broker_ignored_config_at(*ignored, i, &name, &kept);
        if (slice_equal_text(name, changed))
            continue;
        add_pair(&strings, name, kept);
        count++;
    }
    if (value.data) {
        add_pair(&strings, slice_text(changed), value);
        count++;
    }
    struct broker_ignored_config *fresh = count > 0 ? malloc(sizeof(*fresh) + strings.size) : NULL;
    bool has_failed = strings.failed || (count > 0 && !fresh);
    if (!has_failed && fresh) {
        atomic_init(&fresh->refs, 1);
        fresh->count = count;
        fresh->size = strings.size;
        memcpy(fresh->strings, strings.data, strings.size);
    }
    text_deinit(&strings);
    if (has_failed) {
        free(fresh);
        return ERR_NO_MEMORY;
    }
    broker_ignored_config_unref(*ignored);
    *ignored = fresh;
    return ERR_OK;
}

enum err broker_ignored_config_change(struct broker_ignored_config **ignored,
                                      struct config_rules rules,
                                      const struct broker_setting_change *change, struct diag *diag)
{
    const struct config_rule *rule = broker_config_find(rules, change->name);
    struct text value;
    if (!rule)
        return ERR_NOT_FOUND;
    if (change->op == BROKER_SETTING_DELETE ||
        (change->op == BROKER_SETTING_SET && !change->value.data))
        return replace(ignored, rule->name, SLICE_NULL);
    const char *now = broker_ignored_config_value(*ignored, rule->name);
    text_init(&value);
    enum err err = change_value(rule, now ? now : rule->words, change, &value, diag);
    if (!err && value.failed)
        err = ERR_NO_MEMORY;
    if (!err)
        err = replace(ignored, rule->name, value.size > 0 ? text_slice(&value) : SLICE_LITERAL(""));
    text_deinit(&value);
    return err;
}
