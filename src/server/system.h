// The monitoring pages over NATS: requests under $SYS.REQ.SERVER. in the system account.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "interest/bus.h"
#include "server/pages.h"

struct server_system;

/* account is the name of the system account; it is copied. */
NODISCARD enum err server_system_open(const struct server_pages *pages, struct slice account,
                                      struct server_system **out, struct diag *diag);
/* Resubscribes, since the accounts may have changed. NULL is allowed, here and below. */
void server_system_reload(struct server_system *system);
/* Call after the reactor has stopped and before NATS is closed. */
void server_system_close(struct server_system *system);
