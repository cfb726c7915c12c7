// The topics of the kafka block: what is to be there.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Adds the topics of a map to settings.plan. ERR_INVALID with file, line and words in diag:
 * something that is no topic, an unknown setting, a value of another kind; ERR_NO_MEMORY. */
enum err server_settings_topics_apply(struct server_settings *settings,
                                      const struct conf_value *map, struct diag *diag);
/* Adds the topics of KAFKA_CREATE_TOPICS that the plan does not have. As in the image that defines
 * the variable, an invalid entry is only reported as ignored. May return ERR_NO_MEMORY. */
enum err server_settings_topics_add_initial(struct server_settings *settings);
/* The whole plan, when all settings are known: ERR_INVALID with file, line and words. */
enum err server_settings_topics_check(const struct server_settings *settings, struct diag *diag);
/* Puts file, line and topic of a fault before the words. */
void server_settings_topics_complain(const struct server_settings *settings,
                                     const struct broker_plan_fault *fault, struct diag *diag);
