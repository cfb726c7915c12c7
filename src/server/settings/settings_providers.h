// Kafka's configuration providers, which supply values from the environment and from files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf_properties.h"
#include "server/settings/settings.h"

/* Returns whether key is config.providers or a setting of a provider. */
bool server_settings_providers_owns(struct slice key);
/* Replaces each ${provider:[path:]key} whose provider is listed in config.providers. A reference
 * that cannot be resolved returns ERR_INVALID; diag has file, line and message, but no value. */
enum err server_settings_providers_apply(struct conf_properties *properties,
                                         const struct conf_source *source, struct diag *diag);
