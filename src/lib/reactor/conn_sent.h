// Lets a room that produces output on demand wait until the peer has taken the queued output.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

/* Calls on_sent once, at the end of a turn, when the kernel has accepted the output that is queued
 * now. Later output does not delay the call, and closing the connection cancels it. Some output
 * must be queued, and no earlier call may be pending. */
void conn_sent_await(struct conn *conn, void (*on_sent)(struct conn *conn));
