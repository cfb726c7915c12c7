// Connected pairs of local sockets.
// SPDX-License-Identifier: Apache-2.0
#pragma once

/* Opens two non-blocking stream sockets that are connected to each other. They are descriptors of
 * the real kernel, not of the simulated one. Returns 0 or a negative errno. */
int os_pair_open(int out_fds[2]);
