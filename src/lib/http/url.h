// HTTP and HTTPS URLs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct http_url {
    bool is_secure;
    uint16_t port;
    struct slice host; /* a name or an address, without brackets */
    struct slice path; /* includes the query; empty means "/" */
};

/* Parses http[s]://host[:port][/path][?query][#ignored]; out points into text. Returns false if the
 * URL is invalid or contains user information. */
NODISCARD bool http_url_parse(struct slice text, struct http_url *out);
/* Appends the URL that results from resolving the redirect target `to` against base. */
void http_url_join(const struct http_url *base, struct slice to, struct text *out);
/* Appends the host and port in the format of the Host header. */
void http_url_add_host(const struct http_url *url, struct text *out);
