// Makes every stream of a cluster usable through this node.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Call it for the front, once it has its homes, accounts, directory and local streams. */
enum err jetstream_address_open(struct jetstream *js);
/* Subscribes to the API and the streams of an account that has been configured, on the core of its
 * front or home. */
enum err jetstream_subscribe_enable(struct jetstream_account *account);
/* Stops accepting messages on all cores, and calls done when the accepted ones have reached their
 * homes. Call it before those are drained. */
void jetstream_address_drain(struct jetstream *js, void (*done)(struct jetstream *js));
/* Call before the directory and the homes are closed. It has no effect if the room is not open. */
void jetstream_address_close(struct jetstream *js);
/* On any core of a cluster's node, returns whether the cluster has this stream, or cannot tell. */
bool jetstream_address_has_stream(const struct jetstream_account *account, struct slice name);
