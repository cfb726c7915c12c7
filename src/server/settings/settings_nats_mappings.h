// The mappings of nats-server.conf, at the top level or in an account.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* Reads the mappings of the target, which is a struct nats_account, or NULL for $G. */
enum err server_settings_nats_mappings(const struct server_field_walk *walk,
                                       const struct conf_value *value);
