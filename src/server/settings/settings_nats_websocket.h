// The block 'websocket' of nats-server.conf: a listener for browsers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* On ERR_INVALID, diag has file, line and message. */
enum err server_settings_nats_websocket(const struct server_field_walk *walk,
                                        const struct conf_value *value);
/* Call after all settings are read. Rejects inconsistent combinations. */
enum err server_settings_nats_websocket_finish(struct server_settings *settings, struct diag *diag);

/* The blocks of other listeners have the same logins. */

/* Reads such a block's `authorization`. The target is a struct nats_config_access. */
enum err server_settings_nats_websocket_logins(const struct server_field_walk *walk,
                                               const struct conf_value *value);
/* After all settings are read: returns why the listener's logins cannot apply, or NULL. */
const char *server_settings_nats_websocket_check(const struct server_settings *settings,
                                                 const struct nats_config_access *own);
