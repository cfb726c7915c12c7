// The authorization block of nats-server.conf: who may come in, and what they may do.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* Everything is copied into config's arena. ERR_INVALID with file, line and words in diag. */
enum err server_settings_nats_auth(const struct server_field_walk *walk,
                                   const struct conf_value *value);
/* The users of an account. */
enum err server_settings_nats_auth_users(const struct server_field_walk *walk,
                                         const struct conf_value *value,
                                         const struct nats_account *account);
/* The target is a pointer to a struct security_permissions. */
enum err server_settings_nats_auth_permissions(const struct server_field_walk *walk,
                                               const struct conf_value *value);
