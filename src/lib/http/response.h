// Incremental parser for HTTP/1.1 responses, except to HEAD and CONNECT (RFC 9112).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/http/head.h"

enum http_response_limit {
    HTTP_RESPONSE_HEAD_SIZE_MAX = 16 << 10, /* total size of headers and trailers */
    HTTP_RESPONSE_CHUNK_LINE_MAX = 256,
};

enum http_response_stage {
    HTTP_RESPONSE_HEAD,
    HTTP_RESPONSE_SIZED,
    HTTP_RESPONSE_OPEN, /* the body ends with the connection */
    HTTP_RESPONSE_CHUNK_LINE,
    HTTP_RESPONSE_CHUNK,
    HTTP_RESPONSE_CHUNK_END,
    HTTP_RESPONSE_TRAILER,
    HTTP_RESPONSE_DONE,
};

/* Parser state; zero-initialize it before the first input. */
struct http_response {
    enum http_response_stage stage;
    unsigned status;
    size_t head_size;      /* header bytes consumed so far */
    uint64_t left;         /* bytes remaining in the body or the current chunk */
    struct slice location; /* Location header, or null; valid until the next call */
    const char *why;       /* error message, set with HTTP_RESPONSE_INVALID */
    /* If set, it gets every field of the heads and the trailer, inside http_response_next(). */
    void (*on_field)(struct http_response *response, struct http_head_field field);
};

enum http_response_next {
    HTTP_RESPONSE_MORE,    /* call again with the unconsumed input plus more data */
    HTTP_RESPONSE_BEGINS,  /* status and location are available */
    HTTP_RESPONSE_BODY,    /* out holds a part of the body */
    HTTP_RESPONSE_ENDS,    /* the response is complete */
    HTTP_RESPONSE_INVALID, /* the response is malformed or exceeds a limit */
};

/* Consumes the next element from the front of input. */
enum http_response_next http_response_next(struct http_response *response, struct slice *input,
                                           struct slice *out);
/* Returns whether the response is complete, given that the server has closed the connection. */
bool http_response_is_complete(const struct http_response *response);
