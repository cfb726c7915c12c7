// The jetstream block of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/jetstream.h"
#include "server/settings.h"

/* Reads `jetstream: enabled`, `jetstream: false` or `jetstream { ... }`. */
NODISCARD enum err server_settings_jetstream(struct server_settings *settings,
                                             const struct server_conf_value *value,
                                             struct diag *diag);
/* The same key of an account. */
NODISCARD enum err server_settings_jetstream_account(const struct server_conf_value *value,
                                                     struct exchange_account *out,
                                                     struct diag *diag);
/* The folder for streams: nats-server's store_dir, here that of all data. Another name for `data`,
 * if that is not given. */
NODISCARD enum err server_settings_jetstream_folder(struct server_settings *settings,
                                                    const struct server_conf_value *value,
                                                    struct diag *diag);
/* Fills in the options that follow from the settings and from the disk of options->data_dir. */
void server_settings_jetstream_options(const struct server_settings *settings, struct os *os,
                                       struct jetstream_options *options);
