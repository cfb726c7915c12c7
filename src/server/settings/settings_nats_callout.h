// The auth_callout setting in the authorization block of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Call once all users and accounts are known. On ERR_INVALID, diag has file, line and message. */
enum err server_settings_nats_callout_finish(struct server_settings *settings, struct diag *diag);
