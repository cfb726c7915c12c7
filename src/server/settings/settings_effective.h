// The Kafka settings in effect: the one source for --check, DescribeConfigs and the controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/topic_config.h"
#include "server/settings/settings.h"

/* Call after all settings are read. Gives a member its defaults, and fills settings->effective.
 * May return ERR_NO_MEMORY. */
enum err server_settings_effective_finish(struct server_settings *settings);
/* Calls fn for each setting of broker/settings.def and of settings->effective, but not for a second
 * name of a setting. The source is CONFIG_SOURCE_DEFAULT only if the setting is not written, and
 * Kafka has the same value by default. The value of a secret is NULL. */
void server_settings_effective_each(const struct server_settings *settings, config_entry_fn fn,
                                    void *arg);
