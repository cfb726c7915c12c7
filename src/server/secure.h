// The TLS contexts of the server's listeners, and the credentials of the nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/peers.h"
#include "server/state.h"

enum err server_secure_open(struct server *server, struct diag *diag);
/* Loads the certificates of one owner (see `secured` in struct server), and installs them. Call
 * before the reactor runs. */
enum err server_secure_add(struct server *server, const void *room, const struct server_tls *wanted,
                           struct diag *diag);
/* Reloads all certificates in the background. The context of added_tls is
 * installed at once, so call this before the NATS room gets the settings. */
void server_secure_reload(struct server *server, const struct server_settings *settings);
/* The callbacks subject_of and secret_set of struct server_setup_options. arg is the server. */
void server_secure_subject_of(void *arg, const struct bus_peer *peer, struct text *out);
enum err server_secure_secret_set(void *arg, struct slice secret);
