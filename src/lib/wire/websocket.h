// Reads and writes WebSocket frame headers (RFC 6455), and masks and unmasks payloads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

enum wire_websocket_opcode {
    WIRE_WEBSOCKET_CONTINUATION = 0,
    WIRE_WEBSOCKET_TEXT = 1,
    WIRE_WEBSOCKET_BINARY = 2,
    WIRE_WEBSOCKET_CLOSE = 8,
    WIRE_WEBSOCKET_PING = 9,
    WIRE_WEBSOCKET_PONG = 10,
};

enum wire_websocket_limit {
    WIRE_WEBSOCKET_HEAD_MAX = 14,        /* with a 64-bit length and a mask */
    WIRE_WEBSOCKET_SERVER_HEAD_MAX = 10, /* without a mask */
    WIRE_WEBSOCKET_CONTROL_MAX = 125,    /* payload of a control frame */
};

struct wire_websocket_head {
    enum wire_websocket_opcode opcode;
    bool is_final;
    bool is_compressed; /* RSV1 */
    bool has_reserved;  /* RSV2 or RSV3 */
    bool is_masked;
    uint64_t size; /* payload size */
    uint8_t mask[4];
};

/* Returns the size of the header that begins with these two bytes. */
size_t wire_websocket_head_size(const uint8_t first[2]);
/* bytes must hold a complete header. */
void wire_websocket_head_read(const uint8_t *bytes, struct wire_websocket_head *out);
/* Writes an unmasked header, as a server sends it. Returns its size. */
size_t wire_websocket_head_write(const struct wire_websocket_head *head,
                                 uint8_t out[WIRE_WEBSOCKET_SERVER_HEAD_MAX]);
/* Extends a written header of `size` bytes with the mask, as a client sends it. Returns its size.
 */
size_t wire_websocket_head_add_mask(uint8_t head[WIRE_WEBSOCKET_HEAD_MAX], size_t size,
                                    const uint8_t mask[4]);
static inline bool wire_websocket_is_control(enum wire_websocket_opcode opcode)
{
    return (opcode & 8) != 0;
}

/* Masks or unmasks `size` bytes from `in` to `out`. The two may overlap if `out` begins at or
 * before `in`. `at` is the offset of these bytes in the frame's payload. */
void wire_websocket_mask(const uint8_t mask[4], uint64_t at, const uint8_t *in, uint8_t *out,
                         size_t size);
/* Whether a peer may send that status in a close frame. */
bool wire_websocket_status_is_valid(unsigned status);
