// The orderly shutdown of the server. All functions run on core 0.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"
#include "server/server.h"

/* Leaves the cluster, closes the connections, drains the rooms and stops the reactor. */
void server_stop(struct server *server);
/* Closes every listener; open connections are not affected. */
void server_stop_listeners(struct server *server);
/* Arranges that all clients are refused when the node stops reading its cluster's metadata. */
void server_stop_clients_on_halt(struct server *server);
/* The callback of server->signals: reloads, enters lame duck mode or stops the server. */
void server_stop_on_signal(struct core *core, struct core_watch *watch, uint32_t events);
