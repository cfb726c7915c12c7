// Exports and imports of the accounts in nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* accounts is the accounts map; its accounts must already be in config. On ERR_INVALID, diag has
 * file, line and message. */
enum err server_settings_nats_imports(const struct server_field_walk *walk,
                                      const struct conf_value *accounts);
/* Reads the msg_trace of the account that is the target. */
enum err server_settings_nats_imports_trace(const struct server_field_walk *walk,
                                            const struct conf_value *value);
