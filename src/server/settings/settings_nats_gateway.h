// The block 'gateway' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

enum err server_settings_nats_gateway(const struct server_field_walk *walk,
                                      const struct conf_value *value);
/* Call after all settings are read, and before the block 'cluster' is finished, which gets its
 * name here if it has none. */
enum err server_settings_nats_gateway_finish(struct server_settings *settings, struct diag *diag);
