// Parses the head of an HTTP/1.1 request or response (RFC 9112). Callers decide how strict to be.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

/* Slices point into the input. */
struct http_head {
    struct slice line; /* the first line, without CRLF */
    /* That line, split at its first two spaces: method, target and version, or version, status and
     * reason. A missing part is null. */
    struct slice parts[3];
    struct slice fields; /* the remaining lines, each with its CRLF */
    size_t size;         /* includes the final empty line */
};

struct http_head_field {
    struct slice line;  /* without CRLF */
    struct slice name;  /* not trimmed; empty if the line has no colon */
    struct slice value; /* trimmed */
};

/* How the end of the body is determined. Zero-initialize it before the first field. */
struct http_head_framing {
    bool has_length;
    bool is_chunked;
    uint64_t length;
};

/* Splits the head at the start of input. Errors: ERR_AGAIN (it is incomplete), ERR_TOO_LARGE (it
 * does not end within size_max bytes). */
enum err http_head_parse(struct slice input, size_t size_max, struct http_head *out);
/* Splits one line into name and value. */
struct http_head_field http_head_field(struct slice line);
/* Consumes the first line of *fields. Returns false if no complete line is left. */
bool http_head_next_field(struct slice *fields, struct http_head_field *out);
/* Records Content-Length and Transfer-Encoding, and ignores other fields. Errors: ERR_INVALID (a
 * malformed or conflicting length), ERR_UNSUPPORTED (a coding other than chunked), ERR_EXISTS
 * (chunked twice). The caller must reject a head that has both a length and chunks. */
enum err http_head_add_framing(struct http_head_framing *framing,
                               const struct http_head_field *field);

/* Consumes the bytes before the separator, and the separator. Returns false, and changes nothing,
 * if the separator is absent. */
bool http_head_cut(struct slice *rest, const char *separator, struct slice *out);
/* Removes spaces and tabs from both ends. */
struct slice http_head_trim(struct slice text);
/* Compares without regard to ASCII case. */
bool http_head_equal(struct slice text, const char *word);
/* Returns the reason phrase of a status that the server sends. */
const char *http_head_reason(int status);
