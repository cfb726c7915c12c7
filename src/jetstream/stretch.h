// Messages that follow each other go straight into the connections that asked for them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/outlet.h"

#define JETSTREAM_STRETCH_ANY SIZE_MAX

/* Sends messages of which none needs a step of its own, up to some number; returns how many.
 * *left: limit on the messages of this turn, which it counts down; JETSTREAM_STRETCH_ANY at first.
 */
size_t jetstream_stretch_send(struct jetstream_outlet *outlet, int64_t now_ns, size_t *left);
