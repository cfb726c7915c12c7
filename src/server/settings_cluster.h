// Kafka's settings for a broker under controllers of its own, which count once a node is a member.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings.h"

/* Before the settings of a map are applied: whether the node is a member decides what they mean.
 * ERR_INVALID with file, line and words. */
NODISCARD enum err server_settings_cluster_look(struct server_settings *settings,
                                                const struct server_conf_value *map,
                                                struct diag *diag);
/* Whether the folder has the data of a server that ran standalone. */
bool server_settings_cluster_has_own_data(const struct server_conf_source *source,
                                          const char *folder);
/* One setting. ERR_NOT_FOUND: it has the same meaning as without a cluster; ERR_INVALID with file,
 * line and words. */
NODISCARD enum err server_settings_cluster_apply(struct server_settings *settings,
                                                 const struct server_conf_pair *pair,
                                                 struct diag *diag);
/* When the listeners are known. Refusals go to the report; ERR_NO_MEMORY. */
NODISCARD enum err server_settings_cluster_finish(struct server_settings *settings,
                                                  struct diag *diag);
