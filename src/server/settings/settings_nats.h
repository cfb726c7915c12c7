// NATS settings: the top-level keys of nats-server.conf that Leat honours.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/field.h"

/* Defaults: 127.0.0.1:4222, all else as nats-server. */
enum err server_settings_nats_init(struct server_settings *settings, struct diag *diag);
/* "address:port", or "none" to serve no NATS clients. */
enum err server_settings_nats_listen(struct server_settings *settings, struct slice text,
                                     struct diag *diag);
/* One pair of the file's top level. ERR_NOT_FOUND: none of the keys known here. ERR_INVALID with
 * file, line and words in diag. */
enum err server_settings_nats_apply(struct server_settings *settings, const struct conf_pair *pair,
                                    struct diag *diag);
/* "host:port" or a port alone, which is one of every interface. ERR_INVALID with words. */
enum err server_settings_nats_read_address(const struct conf_value *value,
                                           struct server_address *out, struct diag *diag);
void server_settings_nats_set_port(struct server_address *address, uint16_t port);
/* Gives an address the host at which NATS clients are served. The port stays. */
void server_settings_nats_share_host(const struct server_settings *settings,
                                     struct server_address *address);
/* The target of the keys listen, port and host in the block of another listener. */
struct server_settings_nats_listener {
    struct server_address *address;
    bool *has_port;
    bool *is_port; /* cleared if a host is named */
};
enum err server_settings_nats_listener_address(const struct server_field_walk *walk,
                                               const struct conf_value *value);
enum err server_settings_nats_listener_port(const struct server_field_walk *walk,
                                            const struct conf_value *value);
enum err server_settings_nats_listener_host(const struct server_field_walk *walk,
                                            const struct conf_value *value);
/* A key of the file's top level with a value from the command line. */
enum err server_settings_nats_set(struct server_settings *settings, const char *key,
                                  struct slice text, struct diag *diag);
/* Users and tokens of the file give way to this one. */
enum err server_settings_nats_login(struct server_settings *settings, struct slice user,
                                    struct slice password, struct slice token, struct diag *diag);
/* After file and command line: what can only be said of all settings together. */
enum err server_settings_nats_finish(struct server_settings *settings, struct diag *diag);
