// Reads the block 'leafnodes' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* Call after the accounts are known. Returns ERR_INVALID with the place and the reason in diag. */
enum err server_settings_nats_leaf(struct server_settings *settings, struct diag *diag);

/* --- for settings_nats_leaf*.c ---------------------------------------------------------------- */

extern const struct server_field_range server_settings_nats_leaf_time;

/* Its target is a struct nats_config_compression. It reports an invalid value as ignored. */
enum err server_settings_nats_leaf_compression(const struct server_field_walk *walk,
                                               const struct conf_value *value);
/* Reads the list `remotes`. dial_ms is the default of the block. */
enum err server_settings_nats_leaf_remotes(const struct server_field_walk *walk,
                                           const struct conf_value *value, unsigned dial_ms);
