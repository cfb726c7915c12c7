// NATS settings: the top-level keys of nats-server.conf that Leat honours.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Defaults: 127.0.0.1:4222, all else as nats-server. */
NODISCARD enum err server_settings_nats_init(struct server_settings *settings, struct diag *diag);
/* "address:port", or "none" to serve no NATS clients. */
NODISCARD enum err server_settings_nats_listen(struct server_settings *settings, struct slice text,
                                               struct diag *diag);
/* One pair of the file's top level. ERR_NOT_FOUND: none of the keys known here. ERR_INVALID with
 * file, line and words in diag. */
NODISCARD enum err server_settings_nats_apply(struct server_settings *settings,
                                              const struct conf_pair *pair, struct diag *diag);
/* "host:port" or a port alone, which is one of every interface. ERR_INVALID with words. */
NODISCARD enum err server_settings_nats_read_address(const struct conf_value *value,
                                                     struct server_address *out, struct diag *diag);
/* -1 takes a free one, as in nats-server. */
NODISCARD enum err server_settings_nats_read_port(const struct conf_value *value, uint16_t *out,
                                                  struct diag *diag);
void server_settings_nats_set_port(struct server_address *address, uint16_t port);
/* The port stays. */
NODISCARD enum err server_settings_nats_set_host(struct server_address *address, struct slice host,
                                                 struct diag *diag);
/* A key of the file's top level with a value from the command line. */
NODISCARD enum err server_settings_nats_set(struct server_settings *settings, const char *key,
                                            struct slice text, struct diag *diag);
/* Users and tokens of the file give way to this one. */
NODISCARD enum err server_settings_nats_login(struct server_settings *settings, struct slice user,
                                              struct slice password, struct slice token,
                                              struct diag *diag);
/* After file and command line: what can only be said of all settings together. */
NODISCARD enum err server_settings_nats_finish(struct server_settings *settings, struct diag *diag);
