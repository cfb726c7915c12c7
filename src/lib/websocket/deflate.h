// Compresses outgoing WebSocket messages; all connections of a core share one compressor.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/wire/websocket.h"

#define WEBSOCKET_DEFLATE_PIECE_MAX 65536u /* maximum input per message */
#define WEBSOCKET_DEFLATE_SMALL_MAX 64u    /* up to this size, output is not compressed */

struct websocket_deflate;

/* Returns NULL if out of memory. */
struct websocket_deflate *websocket_deflate_new(void);
void websocket_deflate_free(struct websocket_deflate *compressor);
/* Adds as many bytes as fit into the current message and consumes them from *bytes. */
void websocket_deflate_add(struct websocket_deflate *compressor, struct slice *bytes);
/* Returns the frame with all added bytes, valid until the next call; empty if none were added. */
struct slice websocket_deflate_finish(struct websocket_deflate *compressor);
