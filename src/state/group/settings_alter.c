// Validates and applies changes to a group's settings.
// SPDX-License-Identifier: Apache-2.0
#include "state/group/settings_state.h"

static enum err rule_change(struct core *core, struct broker_settings_alter *alter,
                            struct group_rule *rule)
{
    const struct broker_settings *settings = broker_settings_now(core);
    struct group_settings base;
    group_settings_base(settings, &base);
    struct config_layer layer = {.rules = group_settings_rules(),
                                 .set = &rule->set,
                                 .values = &rule->values,
                                 .effective = &base,
                                 .scope = "group"};
    enum err err = ERR_OK;
    for (size_t i = 0; i < alter->change_count && !err; i++)
        err = broker_config_change(&layer, &alter->changes[i], &alter->call.diag);
    return err ? err : group_settings_judge(settings, rule, &alter->call.diag);
}

static enum err alter_prepare(struct broker_table_change *change, struct broker_call *call)
{
    struct broker_settings_alter *alter = CONTAINER_OF(call, struct broker_settings_alter, call);
    struct core *core = broker_table_change_core(change);
    const struct group_rule *now = broker_table_change_find(change, alter->name);
    if (alter->name.size == 0 || alter->name.size > GROUP_SETTINGS_NAME_SIZE_MAX) {
        diag_set(&call->diag, "A group name must be 1 to %d bytes long",
                 GROUP_SETTINGS_NAME_SIZE_MAX);
        return ERR_INVALID;
    }
    struct group_rule *rule = broker_table_entry_new(core, sizeof(*rule), alter->name);
    if (!rule)
        return ERR_NO_MEMORY;
    if (now && !alter->replace_all) {
        rule->set = now->set;
        rule->values = now->values;
    }
    enum err err = rule_change(core, alter, rule);
    if (!err && rule->set)
        return broker_table_change_put(change, &rule->entry);
    broker_table_entry_unref(&rule->entry);
    return err || !now ? err : broker_table_change_remove(change, alter->name);
}

static void alter_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {
        .kind = &group_settings_table,
        .prepare = alter_prepare,
        .validate_only = CONTAINER_OF(call, struct broker_settings_alter, call)->validate_only,
    };
    broker_table_serve(core, call, &request);
}

void group_settings_alter(struct core *core, struct broker_settings_alter *alter)
{
    alter->call.diag.text[0] = 0;
    broker_call_to_owner(core, &alter->call, alter_serve);
}
