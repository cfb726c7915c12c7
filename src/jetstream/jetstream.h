// JetStream for NATS clients: streams and consumers on top of the broker's topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/options.h"

struct jetstream;

/* Call on core 0, after broker_open() and before the reactor runs. */
enum err jetstream_open(const struct jetstream_options *options, struct jetstream **out);
/* Takes storage_size_max, memory_size_max and limits from the options. Existing streams and
 * consumers keep their configurations. Call on core 0. After ERR_NO_MEMORY, some cores may have the
 * previous limits. */
enum err jetstream_set_limits(struct jetstream *js, const struct jetstream_options *options);
/* Commits a last cut of each cluster stream that this node leads, and then calls done, possibly
 * synchronously. Call on core 0, before the node gives up its leaderships. */
void jetstream_hand_over(struct jetstream *js, void (*done)(void *arg), void *arg);
/* Reports the shutdown to waiting pull requests. Call on core 0 before connections are closed. */
void jetstream_notify_shutdown(struct jetstream *js);
/* Makes the state of consumers durable, rejects later work, and then calls done. Call on core 0,
 * before broker_drain(). */
void jetstream_drain(struct jetstream *js, void (*done)(void *arg), void *arg);
/* Call after the reactor has stopped, and before the bus and the broker are closed. */
void jetstream_close(struct jetstream *js);
