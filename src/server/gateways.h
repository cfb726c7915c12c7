// Opens the listener for gateways.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/state.h"

/* Does nothing without a `gateway` block. Call before the routes are opened. */
enum err server_gateways_open(struct server *server, struct diag *diag);
