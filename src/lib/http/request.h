// Writes the HTTP/1.1 request of a client that uses one connection for each.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/http/url.h"

struct http_request_parts {
    struct slice method;
    struct http_url url;
    const char *fields;       /* further header lines, each with its CRLF, or NULL */
    const char *content_type; /* NULL if there is no content */
    struct slice content;
};

void http_request_write(const struct http_request_parts *parts, struct text *out);
