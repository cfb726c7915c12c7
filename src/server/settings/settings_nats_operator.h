// Operator mode in nats-server.conf: operator, resolver and resolver_preload.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* Saves the value of one of these keys for server_settings_nats_operator_finish(). Returns
 * ERR_NOT_FOUND for any other key. */
enum err server_settings_nats_operator(const struct server_field_walk *walk,
                                       const struct conf_pair *pair);
/* Reads the JWTs once all keys are known. On ERR_INVALID, diag has the message. */
enum err server_settings_nats_operator_finish(struct server_settings *settings, struct diag *diag);
