// The request CONNECT, with which an HTTP proxy opens a tunnel (RFC 9110, section 9.3.6).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/text.h"

/* Appends the request. credentials is "user:password", or null. Returns false if the host has a
 * character that would change the request. */
NODISCARD bool http_tunnel_ask(const char *host, uint16_t port, struct slice credentials,
                               struct text *out);
/* Implements dial_proxy.read. */
enum err http_tunnel_read(struct slice input, size_t *out_size, struct diag *why);
