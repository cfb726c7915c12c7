// The block 'mqtt' of nats-server.conf: a listener for devices.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"
#include "server/settings/settings.h"

NODISCARD enum err server_settings_nats_mqtt(struct server_settings *settings,
                                             const struct conf_value *value, struct diag *diag);
/* Call after all settings are read. */
NODISCARD enum err server_settings_nats_mqtt_finish(struct server_settings *settings,
                                                    struct diag *diag);
