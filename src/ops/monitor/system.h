// The monitoring pages over NATS: requests under $SYS.REQ.SERVER. in the system account.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/bus.h"
#include "ops/monitor/pages.h"

struct monitor_system;

/* account is the name of the system account; it is copied. */
enum err monitor_system_open(const struct monitor_pages *pages, struct slice account,
                             struct monitor_system **out, struct diag *diag);
/* Resubscribes, since the accounts may have changed. NULL is allowed, here and below. */
void monitor_system_reload(struct monitor_system *system);
/* Call after the reactor has stopped and before NATS is closed. */
void monitor_system_close(struct monitor_system *system);
