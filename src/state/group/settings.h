// Settings of single groups, which override the broker's: Kafka's ConfigResource GROUP.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

/* Limit on groups with their own settings; the groups need not exist. */
#define GROUP_SETTINGS_MAX           10000
#define GROUP_SETTINGS_NAME_SIZE_MAX 32767

#define SETTING_TYPE_KEYS __typeof__(char[CONFIG_KEYS_SIZE])

/* A group's effective settings. Each is the group's own value, kept within the broker's limits, or
 * else the broker's value. */
struct group_settings {
#define GROUP_LIMITED(field, name, same, least, most, min, doc) int32_t field;
#define GROUP_SAME(kind, field, name, same, min, max, doc)      SETTING_TYPE_##kind field;
#define GROUP_OWN(kind, field, name, value, min, max, doc)      SETTING_TYPE_##kind field;
#include "broker/group_settings.def" // IWYU pragma: keep
#undef GROUP_LIMITED
#undef GROUP_SAME
#undef GROUP_OWN
};

/* Returns the group's effective settings; any core may call it. A change is visible to every call
 * after the change has been acknowledged. In a cluster the settings belong to the cluster and only
 * core 0 has them; other cores get the broker's defaults. */
void group_settings_get(struct core *core, struct slice group_id, struct group_settings *out);
/* Whether the share group reads with isolation level read_committed. */
bool group_settings_is_read_committed(const struct group_settings *settings);
/* Describes the group's settings; the defaults if it has none. */
void group_settings_each(struct core *core, struct slice group_id, config_entry_fn fn, void *arg);
/* Iterates over the names of groups with their own settings. Start with position 0; null marks the
 * end. Valid for this turn. */
struct slice group_settings_next(struct core *core, size_t *position);
size_t group_settings_count(struct core *core);
/* Changes the settings of the group alter->name; a group without settings is removed from the
 * table. Done when durable and visible on every core. ERR_INVALID with a message, ERR_LIMIT. */
void group_settings_alter(struct core *core, struct broker_settings_alter *alter);
/* Checks the lists among the changes, whose length a controller does not limit. ERR_INVALID sets
 * the message in alter->call.diag. */
enum err group_settings_check_lists(struct broker_settings_alter *alter);
