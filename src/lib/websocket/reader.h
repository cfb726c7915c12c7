// Decodes a client's WebSocket frames into the byte stream that they carry.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/wire/websocket.h"

struct z_stream_s; /* zlib's z_stream */

/* The result of websocket_reader_take(). */
enum websocket_event {
    WEBSOCKET_MORE,    /* all input was consumed */
    WEBSOCKET_FULL,    /* the output buffer is full */
    WEBSOCKET_PING,    /* send a pong; `control` holds the payload */
    WEBSOCKET_CLOSED,  /* echo `status` and `control` in a close frame; final */
    WEBSOCKET_INVALID, /* protocol error, described by `why`; final */
};

struct websocket_reader {
    struct budget *budget;
    bool is_unmasked;       /* negotiated: the client does not mask */
    bool allows_compressed; /* negotiated: permessage-deflate */

    struct wire_websocket_head frame;
    uint64_t frame_at; /* payload bytes consumed */
    uint8_t head[WIRE_WEBSOCKET_HEAD_MAX];
    uint8_t head_size; /* bytes buffered in head */
    uint8_t control_size;
    bool is_in_frame;   /* inside a frame's payload */
    bool is_in_message; /* a continuation frame is expected */
    bool is_deflated;   /* the message is compressed */
    bool has_more;      /* the inflater has more output */
    bool is_over;       /* the stream was closed or had a protocol error */
    uint8_t tail_at;    /* bytes of the omitted 00 00 ff ff that the inflater has been given */
    uint8_t control[WIRE_WEBSOCKET_CONTROL_MAX];
    unsigned status; /* close status; 0 if the frame had none */
    const char *why;
    struct z_stream_s *inflater; /* set only during a compressed message */
};

struct websocket_taken {
    size_t consumed;
    size_t written;
};

/* Decodes input. Call it again until it returns MORE or a final event. Unless allows_compressed is
 * set, `out` may overlap `in` if it begins at or before it. */
enum websocket_event websocket_reader_take(struct websocket_reader *reader, struct slice in,
                                           uint8_t *out, size_t out_size,
                                           struct websocket_taken *taken);
/* Returns whether output is available without more input. */
bool websocket_reader_has_output(const struct websocket_reader *reader);
void websocket_reader_deinit(struct websocket_reader *reader);
