// Refuses all clients of some listeners, without stopping the server.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

/* Aborts the connections of these listeners on all cores, and closes later connections as soon as
 * they are accepted. NULL entries are skipped. Call it on core 0, at most once for a reactor. */
void conn_bar_listeners(struct reactor *reactor, struct listener *const *listeners, size_t count);
