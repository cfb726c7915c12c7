// Compresses outgoing WebSocket messages; all connections of a core share one compressor.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "wire/websocket.h"

#define WEBSOCKET_PACKER_PIECE_MAX 65536u /* maximum input per message */
#define WEBSOCKET_PACKER_SMALL_MAX 64u    /* up to this size, output is not compressed */

struct websocket_packer;

/* Returns NULL if out of memory. */
struct websocket_packer *websocket_packer_new(void);
void websocket_packer_free(struct websocket_packer *packer);
/* Adds as many bytes as fit into the current message and consumes them from *bytes. */
void websocket_packer_add(struct websocket_packer *packer, struct slice *bytes);
/* Returns the frame with all added bytes, valid until the next call; empty if none were added. */
struct slice websocket_packer_finish(struct websocket_packer *packer);
