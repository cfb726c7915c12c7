// The head of an HTTP/1.1 request, and of an answer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/text.h"

#define ADMIN_HTTP_HEAD_SIZE_MAX 8192
/* The same with the id of a server-sent event, which has an offset for each partition. */
#define ADMIN_HTTP_RESUME_SIZE_MAX 65536

struct admin_http_request {
    struct slice method;
    struct slice path;      /* without the query */
    struct slice query;     /* without '?'; null: none */
    struct slice fields;    /* the lines after the first, each with its end */
    struct slice authority; /* of a target in absolute form; null: none */
    bool has_chunks;        /* the body is chunked, and body_size is 0 */
    bool keep_alive;
    bool is_old;        /* HTTP/1.0 */
    size_t head_size;   /* with the empty line */
    uint64_t body_size; /* of what follows it */
};

/* Parses the head at the start of input; slices point into it. ERR_AGAIN: it has not ended yet.
 * ERR_TOO_LARGE: it exceeds the limit. ERR_UNSUPPORTED: a transfer coding other than chunked.
 * ERR_INVALID: no request. */
enum err admin_http_parse(struct slice input, struct admin_http_request *out);
/* Like admin_http_parse(), but the field Last-Event-ID and the parameter `after` count only against
 * ADMIN_HTTP_RESUME_SIZE_MAX. */
enum err admin_http_parse_resume(struct slice input, struct admin_http_request *out);
/* The value of the first field of that name, which is written in small letters; null: none. For
 * "host", the authority of the target takes precedence. */
struct slice admin_http_field(const struct admin_http_request *request, const char *name);
/* The value of name in a query, as written; false: it is not there. */
bool admin_http_query(struct slice query, const char *name, struct slice *out);
/* Reads a switch: 1 or true, or else 0, false, empty or absent. Returns false for another value. */
NODISCARD bool admin_http_flag(struct slice query, const char *name, bool *out_is_on);
/* What a value of a query means: %XX is a byte, '+' a blank. out has room for text.size bytes;
 * false:
 * '%' without two digits. */
NODISCARD bool admin_http_decode(struct slice text, uint8_t *out, struct slice *out_text);

/* Sizes of a body that comes in chunks, and of one that ends with the connection. */
#define ADMIN_HTTP_CHUNKS SIZE_MAX
#define ADMIN_HTTP_TO_END (SIZE_MAX - 1)

struct admin_http_head {
    int status;
    const char *content_type;
    const char
        *fields; /* more lines, each with its end; NULL: none but "Cache-Control: no-store" */
    struct slice allowed_origin; /* the value of Access-Control-Allow-Origin; null: none */
};

/* Adds status line and headers for a body of that size. */
void admin_http_add_head(struct text *out, const struct admin_http_head *head, size_t size,
                         bool keep_alive);
