// Processes the input that has arrived, ahead of a decision that depends on it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

/* Reads without waiting for the poll, and calls on_input inside the call. Returns false if input
 * may be left, because it is paused, or because time or memory is short. Not for use inside a
 * callback of the connection. */
bool conn_catch_up(struct conn *conn);
