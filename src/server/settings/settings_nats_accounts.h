// The accounts block of nats-server.conf: groups of users with isolated subject spaces.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"
#include "nats/auth/config.h"

/* Everything is copied into config's arena. On ERR_INVALID, diag has file, line and message. */
NODISCARD enum err server_settings_nats_accounts(struct nats_config *config,
                                                 const struct conf_value *value, struct diag *diag);
/* Call after all keys are read. Rejects settings that conflict with accounts. */
NODISCARD enum err server_settings_nats_accounts_finish(struct nats_config *config,
                                                        struct diag *diag);
