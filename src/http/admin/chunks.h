// Reads a request body in chunked transfer encoding (RFC 9112, section 7.1).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/http/response.h"

/* All zero unless a chunked body is arriving. The bytes stay in the input until the body is
 * complete. */
struct admin_chunks {
    struct http_response parser;
    size_t scanned;   /* input bytes parsed so far */
    size_t body_size; /* without the framing */
};

/* Continues parsing input, which holds all bytes received after the request head. Returns ERR_OK if
 * the body ends after chunks->scanned bytes, ERR_AGAIN if it is incomplete, ERR_TOO_LARGE if it
 * exceeds body_size_max or its framing is far larger than that, and ERR_INVALID for bad framing. */
enum err admin_chunks_scan(struct admin_chunks *chunks, struct slice input, size_t body_size_max);
/* Call after admin_chunks_scan() returned ERR_OK. Concatenates the chunks into memory, which needs
 * body_size bytes, and resets *chunks to zero. */
struct slice admin_chunks_take(struct admin_chunks *chunks, struct slice input, uint8_t *memory);
