// Opens the MQTT front end and its listener.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/state.h"

/* Call after the NATS listeners and the cluster have been opened. */
enum err server_mqtt_open(struct server *server, struct diag *diag);
