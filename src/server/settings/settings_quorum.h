// The settings of a combined KRaft node with several voters, which found a cluster of Leat nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf_properties.h"
#include "server/settings/settings.h"

/* If the properties have process.roles=broker,controller and at least three controllers, sets the
 * routes that they imply and clears the properties that the routes replace. Otherwise it changes
 * nothing. Call it after Leat's own file is read. On ERR_INVALID, diag has place and message. */
enum err server_settings_quorum_apply(struct server_settings *settings,
                                      struct conf_properties *properties, struct diag *diag);
