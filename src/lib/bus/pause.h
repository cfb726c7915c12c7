// The notices with which a server makes a consumer wait for a busy connection.
// SPDX-License-Identifier: Apache-2.0
//
// They are published to the reply subject of a delivery, so they find the consumer wherever its
// acknowledgements do. nats-server ignores them.
#pragma once

#include "lib/base/units.h"

#define BUS_PAUSE_WAIT "+WAIT " /* followed by a token, a blank and the address of the delivery */
#define BUS_PAUSE_GO   "+GO "   /* followed by that token, which is a decimal number */
/* A pause ends after this time unless its notice is repeated, because notices can be lost. */
#define BUS_PAUSE_NS (2 * NS_PER_S)
