// Opens the listener for leaf nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/state.h"

/* Does nothing unless the block `leafnodes` has a port. Call it after the WebSocket listener. */
enum err server_leaves_open(struct server *server, struct diag *diag);
