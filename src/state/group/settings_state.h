// The table of group settings; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/config.h"
#include "broker/table.h"
#include "state/group/settings.h"

/* One group's own settings: an entry of the table. */
struct group_rule {
    struct table_entry entry;
    config_set set;
    struct group_settings values; /* a value is valid only if its bit in `set` is set */
};

/* --- settings.c --- */
struct config_rules group_settings_rules(void);
/* NULL: the group has no settings of its own. */
const struct group_rule *group_settings_find(struct core *core, struct slice name);
/* The broker's values, or the defaults of settings that the broker lacks. */
void group_settings_base(const struct broker_settings *settings, struct group_settings *out);
/* Validates the rule. Returns ERR_INVALID with a message if a value is outside the broker's limits,
 * or if values conflict. */
enum err group_settings_judge(const struct broker_settings *settings, const struct group_rule *rule,
                              struct diag *diag);
extern const struct broker_table_kind group_settings_table;
