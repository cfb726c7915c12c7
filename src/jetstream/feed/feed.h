// Mirrors and sources between the streams of a cluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Both take the front. Call the first before the reactor runs, and the second before the
 * directory and the homes are closed. */
enum err jetstream_feed_open(struct jetstream *js);
void jetstream_feed_close(struct jetstream *js);
