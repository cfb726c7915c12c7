// The block 'websocket' of nats-server.conf: a listener for browsers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* On ERR_INVALID, diag has file, line and message. */
NODISCARD enum err server_settings_nats_websocket(struct server_settings *settings,
                                                  const struct conf_value *value,
                                                  struct diag *diag);
/* Call after all settings are read. Rejects inconsistent combinations. */
NODISCARD enum err server_settings_nats_websocket_finish(struct server_settings *settings,
                                                         struct diag *diag);
