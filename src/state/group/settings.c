// Settings of single groups: their table, what is in force, and what is told about them.
// SPDX-License-Identifier: Apache-2.0
#include "state/group/settings.h"

#include "broker/cluster.h"
#include "state/group/settings_state.h"

#define LIMITS_KEYS(low, high)  .words = low
#define LIMITS_BOOL(low, high)  .min = low, .max = high
#define LIMITS_RESET(low, high) .min = low, .max = high
#define LIMITS_NAME(low, high)  .words = low
#define LIMITS_TEXT(low, high)  .words = low

static const struct config_rule group_rules[] = {
#define GROUP_LIMITED(field, text, same, least, most, low, words_for_people)                       \
    {.name = text,                                                                                 \
     .type = CONFIG_TYPE_INT,                                                                      \
     .dynamic = true,                                                                              \
     .offset = offsetof(struct group_settings, field),                                             \
     .synonym = offsetof(struct broker_settings, same),                                            \
     .min = low,                                                                                   \
     .max = INT32_MAX,                                                                             \
     .doc = words_for_people},
#define GROUP_SAME(kind, field, text, same, low, high, words_for_people)                           \
    {.name = text,                                                                                 \
     .type = CONFIG_TYPE_##kind,                                                                   \
     .dynamic = true,                                                                              \
     .offset = offsetof(struct group_settings, field),                                             \
     .synonym = offsetof(struct broker_settings, same),                                            \
     .min = low,                                                                                   \
     .max = high,                                                                                  \
     .doc = words_for_people},
#define GROUP_OWN(kind, field, text, value, low, high, words_for_people)                           \
    {.name = text,                                                                                 \
     .type = CONFIG_TYPE_##kind,                                                                   \
     .dynamic = true,                                                                              \
     .offset = offsetof(struct group_settings, field),                                             \
     .synonym = CONFIG_SYNONYM_NONE,                                                               \
     LIMITS_##kind(low, high),                                                                     \
     .doc = words_for_people},
#include "broker/group_settings.def"
#undef GROUP_LIMITED
#undef GROUP_SAME
#undef GROUP_OWN
};

/* Between which of the broker's values those of a group lie. */
struct group_limit {
    size_t least; /* offsets in struct broker_settings */
    size_t most;
    bool is_there;
};

static const struct group_limit group_limits[] = {
#define GROUP_LIMITED(field, text, same, low, high, min, doc)                                      \
    {offsetof(struct broker_settings, low), offsetof(struct broker_settings, high), true},
#define GROUP_SAME(kind, field, text, same, min, max, doc) {.is_there = false},
#define GROUP_OWN(kind, field, text, value, min, max, doc) {.is_there = false},
#include "broker/group_settings.def"
#undef GROUP_LIMITED
#undef GROUP_SAME
#undef GROUP_OWN
};
_Static_assert(COUNT_OF(group_rules) == COUNT_OF(group_limits), "one for each");

struct config_rules group_settings_rules(void)
{
    return (struct config_rules){group_rules, COUNT_OF(group_rules)};
}

/* --- the table -------------------------------------------------------------------------------- */

static enum err rule_decode(struct core *core, struct slice key, struct slice value,
                            struct table_entry **out, struct diag *diag)
{
    if (key.size == 0 || key.size > GROUP_SETTINGS_NAME_SIZE_MAX)
        return ERR_CORRUPT;
    struct group_rule *rule = broker_table_entry_new(core, sizeof(*rule), key);
    if (!rule)
        return ERR_NO_MEMORY;
    struct config_layer layer = {.rules = group_settings_rules(),
                                 .set = &rule->set,
                                 .values = &rule->values,
                                 .effective = &rule->values};
    enum err err = broker_facts_settings_decode(value, &layer, diag);
    if (err)
        broker_table_entry_unref(&rule->entry);
    else
        *out = &rule->entry;
    return err;
}

static void rule_encode(const struct table_entry *entry, struct text *out)
{
    struct group_rule *rule =
        CONTAINER_OF((struct table_entry *)(uintptr_t)entry, struct group_rule, entry);
    struct config_layer layer = {
        .rules = group_settings_rules(), .set = &rule->set, .values = &rule->values};
    broker_facts_settings_encode(&layer, out);
}

const struct broker_table_kind group_settings_table = {
    .id = BROKER_TABLE_GROUP,
    .prefix = "group/",
    .what = "group settings",
    .count_max = GROUP_SETTINGS_MAX,
    .decode = rule_decode,
    .encode = rule_encode,
};

const struct group_rule *group_settings_find(struct core *core, struct slice name)
{
    return broker_table_find(core, BROKER_TABLE_GROUP, name);
}

struct slice group_settings_next(struct core *core, size_t *position)
{
    const struct group_rule *rule = broker_table_next(core, BROKER_TABLE_GROUP, position);
    return rule ? rule->entry.key : SLICE_NULL;
}

size_t group_settings_count(struct core *core)
{
    return broker_table_count(core, BROKER_TABLE_GROUP);
}

/* --- what is in force ------------------------------------------------------------------------- */

void group_settings_base(const struct broker_settings *settings, struct group_settings *out)
{
    *out = (struct group_settings){
#define GROUP_LIMITED(field, name, same, least, most, min, doc) .field = settings->same,
#define GROUP_SAME(kind, field, name, same, min, max, doc)      .field = settings->same,
#define GROUP_OWN(kind, field, name, value, min, max, doc)      .field = value,
#include "broker/group_settings.def"
#undef GROUP_LIMITED
#undef GROUP_SAME
#undef GROUP_OWN
    };
}

static int32_t number_at(const void *object, size_t offset)
{
    return *(const int32_t *)(const void *)((const char *)object + offset);
}

/* What was set may lie beyond limits that the broker was given since. */
static void rule_apply(const struct group_rule *rule, const struct broker_settings *settings,
                       struct group_settings *out)
{
    for (unsigned i = 0; i < COUNT_OF(group_rules); i++) {
        const struct group_limit *limit = &group_limits[i];
        size_t offset = group_rules[i].offset;
        if (!(rule->set & (config_set)1 << i))
            continue;
        broker_config_copy(&group_rules[i], out, &rule->values, offset);
        if (!limit->is_there)
            continue;
        int32_t *number = (int32_t *)(void *)((char *)out + offset);
        *number = MIN(*number, number_at(settings, limit->most));
        *number = MAX(*number, number_at(settings, limit->least));
    }
}

enum err group_settings_check_lists(struct broker_settings_alter *alter)
{
    struct group_settings unused;
    enum err err = ERR_OK;
    for (size_t i = 0; i < alter->change_count && !err; i++) {
        const struct broker_setting_change *change = &alter->changes[i];
        const struct config_rule *rule = broker_config_find(group_settings_rules(), change->name);
        if (rule && rule->type == CONFIG_TYPE_KEYS && change->op == BROKER_SETTING_SET)
            err = broker_config_parse(rule, change->value, &unused, &alter->call.diag);
    }
    return err;
}

/* What this node does not know is no matter here. */
static void cluster_setting(void *arg, struct slice name, struct slice value)
{
    struct config_layer *layer = arg;
    struct broker_setting_change change = {.name = name, .value = value};
    struct diag diag;
    (void)!broker_config_change(layer, &change, &diag);
}

static void cluster_get(const struct core *core, struct slice group_id,
                        const struct broker_settings *settings, struct group_settings *out)
{
    struct group_rule rule = {.set = 0};
    struct group_settings base = *out;
    struct config_layer layer = {.rules = group_settings_rules(),
                                 .set = &rule.set,
                                 .values = &rule.values,
                                 .effective = &base};
    broker_cluster_group_settings(core, group_id, cluster_setting, &layer);
    if (rule.set)
        rule_apply(&rule, settings, out);
}

void group_settings_get(struct core *core, struct slice group_id, struct group_settings *out)
{
    const struct broker_settings *settings = broker_settings_now(core);
    if (broker_cluster_is_on(core)) {
        group_settings_base(settings, out);
        cluster_get(core, group_id, settings, out);
        return;
    }
    const struct group_rule *rule = group_settings_find(core, group_id);
    group_settings_base(settings, out);
    if (rule)
        rule_apply(rule, settings, out);
}

bool group_settings_is_read_committed(const struct group_settings *settings)
{
    return strcmp(settings->share_isolation_level, "read_committed") == 0;
}

void group_settings_each(struct core *core, struct slice group_id, config_entry_fn fn, void *arg)
{
    const struct group_rule *rule = group_settings_find(core, group_id);
    struct group_settings base;
    group_settings_base(broker_settings_now(core), &base);
    for (unsigned i = 0; i < COUNT_OF(group_rules); i++) {
        struct config_own own = {
            .rule = &group_rules[i], .source = CONFIG_SOURCE_GROUP, .defaults = &base};
        if (rule && rule->set & (config_set)1 << i)
            own.values = &rule->values;
        broker_settings_synonyms(core, &own, fn, arg);
    }
}

/* --- limits ----------------------------------------------------------------------------------- */

static enum err pair_judge(struct diag *diag, const char *session, const char *heartbeat,
                           bool is_good)
{
    if (is_good)
        return ERR_OK;
    diag_set(diag, "%s must be greater than %s", session, heartbeat);
    return ERR_INVALID;
}

enum err group_settings_judge(const struct broker_settings *settings, const struct group_rule *rule,
                              struct diag *diag)
{
    struct group_settings all;
    struct config_rules table = broker_settings_rules();
    group_settings_base(settings, &all);
    for (unsigned i = 0; i < COUNT_OF(group_rules); i++) {
        const struct group_limit *limit = &group_limits[i];
        if (!(rule->set & (config_set)1 << i))
            continue;
        broker_config_copy(&group_rules[i], &all, &rule->values, group_rules[i].offset);
        if (!limit->is_there)
            continue;
        int32_t number = number_at(&rule->values, group_rules[i].offset);
        bool is_low = number < number_at(settings, limit->least);
        if (!is_low && number <= number_at(settings, limit->most))
            continue;
        diag_set(diag, "%s must be %s than or equal to %s", group_rules[i].name,
                 is_low ? "greater" : "less",
                 broker_config_name_at(table, is_low ? limit->least : limit->most));
        return ERR_INVALID;
    }
    if (all.streams_num_standby_replicas > settings->group_streams_max_standby_replicas) {
        diag_set(diag, "streams.num.standby.replicas must be less than or equal to "
                       "group.streams.max.standby.replicas");
        return ERR_INVALID;
    }
    if (all.streams_num_warmup_replicas > settings->group_streams_max_warmup_replicas) {
        diag_set(diag, "streams.num.warmup.replicas must be less than or equal to "
                       "group.streams.max.warmup.replicas");
        return ERR_INVALID;
    }
    if (all.streams_task_offset_interval_ms < settings->group_streams_min_task_offset_interval_ms) {
        diag_set(diag, "streams.task.offset.interval.ms must be greater than or equal to "
                       "group.streams.min.task.offset.interval.ms");
        return ERR_INVALID;
    }
    enum err err = pair_judge(diag, "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms",
                              all.consumer_session_timeout_ms > all.consumer_heartbeat_interval_ms);
    if (!err)
        err = pair_judge(diag, "streams.session.timeout.ms", "streams.heartbeat.interval.ms",
                         all.streams_session_timeout_ms > all.streams_heartbeat_interval_ms);
    return err ? err
               : pair_judge(diag, "share.session.timeout.ms", "share.heartbeat.interval.ms",
                            all.share_session_timeout_ms > all.share_heartbeat_interval_ms);
}
