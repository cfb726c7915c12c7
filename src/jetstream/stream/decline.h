// Declines a message that its sender already counts as taken.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/bus.h"

/* Publishes status 503 in response to a message. */
void jetstream_decline(struct bus *bus, const struct bus_message *message);
