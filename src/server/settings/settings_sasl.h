// The SASL configuration of a listener, from Kafka's settings and the users block.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Configures SASL for a SASL_PLAINTEXT or SASL_SSL listener. On ERR_INVALID, diag has file, line
 * and a message without passwords. */
enum err server_settings_sasl(struct server_settings *settings,
                              struct server_kafka_listener *listener, struct diag *diag);
