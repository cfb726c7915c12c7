// The SASL client settings with which this node logs in to other nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/login.h"
#include "server/settings/settings.h"

/* mechanism is the name of a sasl.mechanism.* setting; the user name and password come from
 * sasl.jaas.config. On ERR_INVALID, diag has file, line and a message without the password. */
enum err server_settings_login(struct server_settings *settings, const char *listener,
                               const char *mechanism, const struct cluster_login **out,
                               struct diag *diag);
