// The settings that `cluster` and `jetstream` together imply: a member with its own controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* The principal of all nodes on the controller and replication ports, and the rule that maps a
 * node's certificate to it. */
/* The purpose of the replication port, for the message that it is taken. */
#define SERVER_SETTINGS_SETUP_PORT "replication (move the route ports apart, or list all routes)"
#define SERVER_SETTINGS_SETUP_USER "__leat_node"
#define SERVER_SETTINGS_SETUP_RULE "RULE:^.*$/" SERVER_SETTINGS_SETUP_USER "/"

/* Returns true if the loaded settings ask for such a member. They must then be loaded again after
 * server_settings_setup_begin(), because membership changes the meaning of Kafka's settings. */
bool server_settings_setup_is_wanted(const struct server_settings *settings);
/* Sets the defaults, before any setting is read. */
void server_settings_setup_begin(struct server_settings *settings);
/* Call last. Derives the node id, the listeners and their security. On ERR_INVALID, diag has file,
 * line and message. */
enum err server_settings_setup_finish(struct server_settings *settings,
                                      const struct conf_source *source, struct diag *diag);
/* Whether the nodes log in to each other with a secret that they generate. They do if clients must
 * log in, and the routes have neither a password nor TLS. */
bool server_settings_setup_needs_secret(const struct server_settings *settings);
/* Returns whether they do so over routes that may be open to any host, as in nats-server. */
bool server_settings_setup_gives_secret(const struct server_settings *settings);
/* Whether the host of a route means the machine that reads it. */
bool server_settings_setup_is_this_machine(struct slice host);
/* Returns the id in cluster.properties, or 0. The server reports a file that it cannot read. */
int64_t server_settings_setup_stored_id(struct server_settings *settings,
                                        const struct conf_source *source);
