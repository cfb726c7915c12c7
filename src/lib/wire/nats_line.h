// Writes the protocol line of a message for a client: "MSG subject sid reply size".
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/digits.h"

/* Maximum bytes of a message other than subject, sid, reply subject, headers and payload: "HMSG ",
 * spaces, two numbers and line ends. */
#define WIRE_NATS_LINE_SIZE ((size_t)5 + 4 + 2 * DIGITS_MAX + 2 + 2)

/* Writes "MSG subject", or HMSG for a message with headers. Returns the end of the output. */
static INLINE uint8_t *wire_nats_line_subject(uint8_t *at, struct slice subject, bool has_headers)
{
    if (has_headers)
        *at++ = 'H';
    memcpy(at, "MSG ", 4);
    return slice_put(at + 4, subject);
}

/* The same, followed by " sid ". */
static INLINE uint8_t *wire_nats_line_begin(uint8_t *at, struct slice subject, struct slice sid,
                                            bool has_headers)
{
    at = wire_nats_line_subject(at, subject, has_headers);
    *at++ = ' ';
    at = slice_put(at, sid);
    *at++ = ' ';
    return at;
}

/* Writes the sizes that end the line, then headers and payload. Returns the end of the output. */
static INLINE uint8_t *wire_nats_line_end(uint8_t *at, struct slice header, struct slice payload)
{
    if (header.size > 0) {
        at = digits_put(at, header.size);
        *at++ = ' ';
    }
    at = digits_put(at, header.size + payload.size);
    memcpy(at, "\r\n", 2);
    at = slice_put(slice_put(at + 2, header), payload);
    memcpy(at, "\r\n", 2);
    return at + 2;
}
