// Lets a peer that has closed only its own direction receive the responses to its requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

/* From now on, the end of the input closes the connection only after the last conn_release(), or
 * after 30 seconds. If requests are in flight then, on_input_end is called once. It should end
 * their optional waits, because the peer may just as well be gone. */
void conn_half_close_allow(struct conn *conn, void (*on_input_end)(struct conn *conn));
