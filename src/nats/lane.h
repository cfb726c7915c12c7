// The direct writer: sends a run of server messages to one client.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "interest/exchange.h"
#include "nats/state.h"

/* Implement lane_find, lane_open and lane_close of exchange_ops for subjects in $G. */
bool nats_lane_find(struct nats_core *home, struct slice to, struct exchange_lane *out);
bool nats_lane_open(struct nats_core *home, struct exchange_lane *lane, size_t size);
void nats_lane_close(struct nats_core *home, struct exchange_lane *lane);
