// The jetstream block of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/jetstream.h"
#include "server/settings/settings.h"

/* Reads `jetstream: enabled`, `jetstream: false` or `jetstream { ... }`. */
NODISCARD enum err server_settings_jetstream(struct server_settings *settings,
                                             const struct conf_value *value, struct diag *diag);
/* Reads feature_flags. It accepts any value, as earlier releases did. */
NODISCARD enum err server_settings_jetstream_flags(struct server_settings *settings,
                                                   const struct conf_value *value);
/* Reads server_tags, which is a string or an array of strings. */
NODISCARD enum err server_settings_jetstream_tags(struct server_settings *settings,
                                                  const struct conf_value *value,
                                                  struct diag *diag);
/* Reads the jetstream key of an account. */
NODISCARD enum err server_settings_jetstream_account(const struct conf_value *value,
                                                     struct bus_account *out, struct diag *diag);
/* Reads nats-server's store_dir, which in Leat holds all data. It sets `data` unless that is
 * set. */
NODISCARD enum err server_settings_jetstream_store_dir(struct server_settings *settings,
                                                       const struct conf_value *value,
                                                       struct diag *diag);
/* Fills in the options derived from the settings and from the disk size of options->data_dir. */
void server_settings_jetstream_options(const struct server_settings *settings, struct os *os,
                                       struct jetstream_options *options);
