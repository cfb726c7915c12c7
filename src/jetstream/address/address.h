// Makes every stream of a cluster usable through this node.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Call it for the front, once it has its homes, accounts and directory. */
NODISCARD enum err jetstream_address_open(struct jetstream *js);
/* Subscribes to the API and the streams of an account that has been configured. */
NODISCARD enum err jetstream_subscribe_enable(struct jetstream_account *account);
/* Passes nothing more to the homes. Call it before they are drained. */
void jetstream_address_drain(struct jetstream *js);
/* Call before the directory and the homes are closed. It has no effect if the room is not open. */
void jetstream_address_close(struct jetstream *js);
