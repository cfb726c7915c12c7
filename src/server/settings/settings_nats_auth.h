// The authorization block of nats-server.conf: who may come in, and what they may do.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"
#include "nats/auth/config.h"

/* Everything is copied into config's arena. ERR_INVALID with file, line and words in diag. */
NODISCARD enum err server_settings_nats_auth(struct nats_config *config,
                                             const struct conf_value *value, struct diag *diag);
/* The users of an account. */
NODISCARD enum err server_settings_nats_auth_users(struct nats_config *config,
                                                   const struct conf_value *value,
                                                   const struct nats_account *account,
                                                   struct diag *diag);
NODISCARD enum err server_settings_nats_auth_permissions(struct nats_config *config,
                                                         const struct conf_value *value,
                                                         const struct security_permissions **out,
                                                         struct diag *diag);
