// Stores the ignored settings as strings in a single allocation.
// SPDX-License-Identifier: Apache-2.0
#include "broker/idle.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/text.h"

/* strings holds name and value pairs, each string NUL-terminated. */
struct broker_idle {
    _Atomic uint32_t refs;
    unsigned count;
    size_t size;
    char texts[];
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
#define IDLE_TOPIC ROW
#include "broker/idle.def"
};

static const struct config_rule broker_rules[] = {
#define IDLE_BROKER ROW
#include "broker/idle.def"
};

struct config_rules broker_idle_rules(bool for_topics)
{
    return for_topics ? (struct config_rules){topic_rules, COUNT_OF(topic_rules)}
                      : (struct config_rules){broker_rules, COUNT_OF(broker_rules)};
}

const char *broker_idle_default(const struct config_rule *rule)
{
    return rule->words;
}

struct broker_idle *broker_idle_ref(struct broker_idle *idle)
{
    if (idle)
        atomic_fetch_add_explicit(&idle->refs, 1, memory_order_relaxed);
    return idle;
}

void broker_idle_unref(struct broker_idle *idle)
{
    if (idle && atomic_fetch_sub_explicit(&idle->refs, 1, memory_order_acq_rel) == 1)
        free(idle);
}

unsigned broker_idle_count(const struct broker_idle *idle)
{
    return idle ? idle->count : 0;
}

void broker_idle_at(const struct broker_idle *idle, unsigned index, struct slice *name,
                    struct slice *value)
{
    const char *at = idle->texts;
    for (unsigned i = 0; i < 2 * index; i++)
        at += strlen(at) + 1;
    *name = slice_text(at);
    *value = slice_text(at + name->size + 1);
}

const char *broker_idle_value(const struct broker_idle *idle, const char *name)
{
    struct slice found, value;
    for (unsigned i = 0; i < broker_idle_count(idle); i++) {
        broker_idle_at(idle, i, &found, &value);
        if (slice_equal_text(found, name))
            return (const char *)value.data;
    }
    return NULL;
}

bool broker_idle_equal(const struct broker_idle *a, const struct broker_idle *b)
{
    struct slice name, value;
    if (broker_idle_count(a) != broker_idle_count(b))
        return false;
    for (unsigned i = 0; i < broker_idle_count(a); i++) {
        broker_idle_at(a, i, &name, &value);
        const char *other = broker_idle_value(b, (const char *)name.data);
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

static void add_pair(struct text *texts, struct slice name, struct slice value)
{
    text_add(texts, name);
    text_add(texts, slice_make("", 1));
    text_add(texts, value);
    text_add(texts, slice_make("", 1));
}

/* A null value removes the setting. */
static enum err replace(struct broker_idle **idle, const char *changed, struct slice value)
{
    struct text texts;
    struct slice name, kept;
    unsigned count = 0;
    text_init(&texts);
    for (unsigned i = 0; i < broker_idle_count(*idle); i++) {
        broker_idle_at(*idle, i, &name, &kept);
        if (slice_equal_text(name, changed))
            continue;
        add_pair(&texts, name, kept);
        count++;
    }
    if (value.data) {
        add_pair(&texts, slice_text(changed), value);
        count++;
    }
    struct broker_idle *made = count > 0 ? malloc(sizeof(*made) + texts.size) : NULL;
    bool has_failed = texts.failed || (count > 0 && !made);
    if (!has_failed && made) {
        atomic_init(&made->refs, 1);
        made->count = count;
        made->size = texts.size;
        memcpy(made->texts, texts.data, texts.size);
    }
    text_deinit(&texts);
    if (has_failed) {
        free(made);
        return ERR_NO_MEMORY;
    }
    broker_idle_unref(*idle);
    *idle = made;
    return ERR_OK;
}

enum err broker_idle_change(struct broker_idle **idle, struct config_rules rules,
                            const struct broker_setting_change *change, struct diag *diag)
{
    const struct config_rule *rule = broker_config_find(rules, change->name);
    struct text value;
    if (!rule)
        return ERR_NOT_FOUND;
    if (change->op == BROKER_SETTING_DELETE ||
        (change->op == BROKER_SETTING_SET && !change->value.data))
        return replace(idle, rule->name, SLICE_NULL);
    const char *now = broker_idle_value(*idle, rule->name);
    text_init(&value);
    enum err err = change_value(rule, now ? now : rule->words, change, &value, diag);
    if (!err && value.failed)
        err = ERR_NO_MEMORY;
    if (!err)
        err = replace(idle, rule->name, value.size > 0 ? text_slice(&value) : SLICE_LITERAL(""));
    text_deinit(&value);
    return err;
}
