// Outgoing WebSocket connections, which present the bytes inside the frames as an ordinary one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/dial.h"

struct websocket_dial; /* one connection attempt */

struct websocket_dial_options {
    /* As for dial_start(). The timeout includes the upgrade, and done is called after it. */
    struct dial_options dial;
    const char *path; /* begins with a slash; copied */
    bool is_unmasked; /* frames are not masked if the server agrees (Nats-No-Masking) */
};

/* Returns NULL if out of memory. */
struct websocket_dial *websocket_dial_start(struct core *core,
                                            const struct websocket_dial_options *options);
/* Cancels an attempt whose done has not been called yet; done will not be called. */
void websocket_dial_cancel(struct websocket_dial *dial);
