// Settings of the web console and of monitoring.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Applies the block 'console' or 'monitoring'. Returns ERR_NOT_FOUND for any other key. */
enum err server_settings_console(struct server_settings *settings, const struct conf_pair *pair,
                                 struct diag *diag);
/* If HTTP is not configured and the server uses the default Kafka or NATS port, enables the console
 * on 127.0.0.1:8222. */
enum err server_settings_console_finish(struct server_settings *settings, struct diag *diag);
