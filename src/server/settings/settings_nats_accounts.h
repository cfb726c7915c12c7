// The accounts block of nats-server.conf: groups of users with isolated subject spaces.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* Everything is copied into config's arena. On ERR_INVALID, diag has file, line and message. */
enum err server_settings_nats_accounts(const struct server_field_walk *walk,
                                       const struct conf_value *value);
/* Call after all keys are read. Rejects settings that conflict with accounts. */
enum err server_settings_nats_accounts_finish(struct nats_config *config, struct diag *diag);
