// Reads the body of a request that comes in chunks (RFC 9112, section 7.1).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/err.h"
#include "http/response.h"

/* Zeroed: no chunked body is arriving. The bytes stay in the connection's input until it ends. */
struct admin_chunks {
    struct http_response parser;
    size_t scanned;   /* bytes of the input */
    size_t body_size; /* without the framing */
};

/* Continues in input, which is all that has followed the request's head. ERR_OK: the body has
 * ended after chunks->scanned bytes. ERR_AGAIN: it has not. ERR_TOO_LARGE: it exceeds
 * body_size_max, or its framing is far larger than that. ERR_INVALID: the framing is wrong. */
NODISCARD enum err admin_chunks_scan(struct admin_chunks *chunks, struct slice input,
                                     size_t body_size_max);
/* After ERR_OK: joins the chunks in memory, which has room for body_size bytes, and zeroes chunks.
 */
struct slice admin_chunks_take(struct admin_chunks *chunks, struct slice input, uint8_t *memory);
