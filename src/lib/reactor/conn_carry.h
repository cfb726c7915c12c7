// Connections that change cores while they are busy, and that another core reports on.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

/* Moves an accepted or outgoing connection to another core now, with its queued output. It must be
 * paused, have no held request and no layer, and stays paused. on_leave and on_move are called, but
 * not can_move. Returns false if the connection is closing or the server is stopping. */
NODISCARD bool conn_carry(struct conn *conn, unsigned to);
/* Sets the gauge to conn_output_size() after each attempt to send, and whenever the output grows
 * while the peer does not read. The gauge is borrowed until on_close. */
void conn_carry_set_gauge(struct conn *conn, struct metric_counter *gauge);
