// The block 'mqtt' of nats-server.conf: a listener for devices.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

enum err server_settings_nats_mqtt(const struct server_field_walk *walk,
                                   const struct conf_value *value);
/* Call after all settings are read. */
enum err server_settings_nats_mqtt_finish(struct server_settings *settings, struct diag *diag);
