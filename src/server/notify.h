// Readiness notification of systemd: sd_notify(3) without its library.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/server.h"

/* Sends state ("READY=1") to options->notify_socket, if that is set. A failure is logged. Core 0
 * only. */
void server_notify(const struct server_options *options, const char *state);
