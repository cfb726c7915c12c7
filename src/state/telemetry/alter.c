// Changes of subscriptions to client metrics.
// SPDX-License-Identifier: Apache-2.0
#include "broker/config.h"
#include "lib/base/text.h"
#include "state/telemetry/state.h"

#define INTERVAL_MS_MIN 100
#define INTERVAL_MS_MAX 3600000

struct telemetry_work {
    struct broker_settings_alter *alter;
    struct telemetry_rule rule;
    struct text lists[TELEMETRY_COUNT]; /* of those that are lists */
};

/* --- what is set ------------------------------------------------------------------------------ */

static bool setting_find(struct slice name, enum telemetry_setting *out)
{
    static const char *const names[TELEMETRY_COUNT] = {"interval.ms", "metrics", "match"};
    for (unsigned i = 0; i < TELEMETRY_COUNT; i++) {
        if (!slice_equal_text(name, names[i]))
            continue;
        *out = (enum telemetry_setting)i;
        return true;
    }
    return false;
}

static struct slice list_next(struct slice *rest)
{
    const uint8_t *comma = rest->size ? memchr(rest->data, ',', rest->size) : NULL;
    struct slice word = slice_make(rest->data, comma ? (size_t)(comma - rest->data) : rest->size);
    size_t used = word.size + (comma ? 1 : 0);
    *rest = slice_make(rest->data + used, rest->size - used);
    return word;
}

static bool list_has(struct slice list, struct slice word)
{
    while (list.size > 0)
        if (slice_equal(list_next(&list), word))
            return true;
    return false;
}

/* Adds the words of from that are not in without. */
static void list_add(struct text *list, struct slice from, struct slice without)
{
    while (from.size > 0) {
        struct slice word = list_next(&from);
        if (word.size == 0 || list_has(without, word))
            continue;
        if (list->size > 0)
            text_add_text(list, ",");
        text_add(list, word);
    }
}

static enum err list_change(struct telemetry_work *work, enum telemetry_setting setting,
                            const struct broker_setting_change *change)
{
    struct diag *diag = &work->alter->call.diag;
    struct slice *value = setting == TELEMETRY_METRICS ? &work->rule.metrics : &work->rule.match;
    struct text next;
    enum err err = ERR_OK;
    text_init(&next);
    if (change->op == BROKER_SETTING_SUBTRACT)
        list_add(&next, *value, change->value);
    else if (change->op == BROKER_SETTING_APPEND)
        list_add(&next, *value, SLICE_NULL);
    if (change->op == BROKER_SETTING_SET)
        list_add(&next, change->value, SLICE_NULL);
    else if (change->op == BROKER_SETTING_APPEND)
        list_add(&next, change->value, *value);
    if (next.failed)
        err = ERR_NO_MEMORY;
    if (!err && next.size > CONFIG_TEXT_SIZE_MAX) {
        diag_set(diag, "the list is longer than %d bytes", CONFIG_TEXT_SIZE_MAX);
        err = ERR_INVALID;
    }
    if (!err && setting == TELEMETRY_MATCH)
        err = telemetry_match_check(text_slice(&next), diag);
    if (err) {
        text_deinit(&next);
        return err;
    }
    text_deinit(&work->lists[setting]);
    work->lists[setting] = next;
    *value = text_slice(&next);
    work->rule.set |= 1u << setting;
    return ERR_OK;
}

static void setting_unset(struct telemetry_work *work, enum telemetry_setting setting)
{
    work->rule.set &= ~(1u << setting);
    if (setting == TELEMETRY_INTERVAL)
        work->rule.interval_ms = TELEMETRY_INTERVAL_MS;
    else if (setting == TELEMETRY_METRICS)
        work->rule.metrics = SLICE_LITERAL("");
    else
        work->rule.match = SLICE_LITERAL("");
}

static enum err rule_change(struct telemetry_work *work, const struct broker_setting_change *change)
{
    struct diag *diag = &work->alter->call.diag;
    enum telemetry_setting setting;
    int64_t number;
    if (!setting_find(change->name, &setting)) {
        diag_set(diag, "Unknown client metrics configuration: %.*s",
                 (int)MIN(change->name.size, (size_t)64), (const char *)change->name.data);
        work->alter->is_misasked = true;
        return ERR_INVALID;
    }
    if (change->op == BROKER_SETTING_DELETE || !change->value.data) {
        setting_unset(work, setting);
        return ERR_OK;
    }
    if (setting != TELEMETRY_INTERVAL)
        return list_change(work, setting, change);
    bool is_number = change->op == BROKER_SETTING_SET && text_parse_i64(change->value, &number);
    if (!is_number || number < INTERVAL_MS_MIN || number > INTERVAL_MS_MAX) {
        work->alter->is_misasked = is_number;
        diag_set(diag, "interval.ms must be a number from %d to %d", INTERVAL_MS_MIN,
                 INTERVAL_MS_MAX);
        return ERR_INVALID;
    }
    work->rule.interval_ms = (int32_t)number;
    work->rule.set |= 1u << TELEMETRY_INTERVAL;
    return ERR_OK;
}

static void work_deinit(struct telemetry_work *work)
{
    for (unsigned i = 0; i < TELEMETRY_COUNT; i++)
        text_deinit(&work->lists[i]);
}

/* Applies the changes to base, or to the defaults if base is NULL. */
static enum err work_apply(struct telemetry_work *work, const struct telemetry_rule *base)
{
    const struct broker_settings_alter *alter = work->alter;
    if (base)
        work->rule = *base;
    else
        for (unsigned i = 0; i < TELEMETRY_COUNT; i++)
            setting_unset(work, (enum telemetry_setting)i);
    work->rule.name = alter->name;
    enum err err = ERR_OK;
    for (size_t i = 0; i < alter->change_count && !err; i++)
        err = rule_change(work, &alter->changes[i]);
    return err;
}

enum err telemetry_alter_build(struct core *core, struct broker_settings_alter *alter,
                               struct table_entry **out)
{
    struct telemetry_work work = {.alter = alter};
    enum err err = work_apply(&work, NULL);
    if (!err && !(*out = telemetry_entry_new(core, &work.rule)))
        err = ERR_NO_MEMORY;
    work_deinit(&work);
    return err;
}

enum err telemetry_alter_check_patterns(struct broker_settings_alter *alter)
{
    struct telemetry_work work = {.alter = alter};
    enum err err = ERR_OK;
    for (size_t i = 0; i < alter->change_count && !err; i++)
        if (alter->changes[i].op == BROKER_SETTING_SET &&
            slice_equal_text(alter->changes[i].name, "match"))
            err = list_change(&work, TELEMETRY_MATCH, &alter->changes[i]);
    work_deinit(&work);
    return err;
}

static enum err rule_put(struct broker_table_change *change, const struct telemetry_rule *rule)
{
    if (!rule->set)
        return broker_table_change_remove(change, rule->name);
    struct table_entry *entry = telemetry_entry_new(broker_table_change_core(change), rule);
    return entry ? broker_table_change_put(change, entry) : ERR_NO_MEMORY;
}

static enum err alter_prepare(struct broker_table_change *change, struct broker_call *call)
{
    struct broker_settings_alter *alter = CONTAINER_OF(call, struct broker_settings_alter, call);
    const struct telemetry_entry *now = broker_table_change_find(change, alter->name);
    struct telemetry_work work = {.alter = alter};
    if (alter->name.size == 0 || alter->name.size > TELEMETRY_NAME_SIZE_MAX) {
        diag_set(&call->diag, "A subscription name must be 1 to %d bytes long",
                 TELEMETRY_NAME_SIZE_MAX);
        return ERR_INVALID;
    }
    enum err err = work_apply(&work, now && !alter->replace_all ? &now->face : NULL);
    if (!err)
        err = rule_put(change, &work.rule);
    work_deinit(&work);
    return err;
}

static void alter_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {
        .kind = &telemetry_table,
        .prepare = alter_prepare,
        .validate_only = CONTAINER_OF(call, struct broker_settings_alter, call)->validate_only,
    };
    broker_table_serve(core, call, &request);
}

void telemetry_alter(struct core *core, struct broker_settings_alter *alter)
{
    alter->call.diag.text[0] = 0;
    broker_call_to_owner(core, &alter->call, alter_serve);
}
