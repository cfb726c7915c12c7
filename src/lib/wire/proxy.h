// The header with which a load balancer names its client: the PROXY protocol, versions 1 and 2.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <netinet/in.h>

#include "lib/base/err.h"
#include "lib/base/slice.h"

struct wire_proxy_header {
    size_t size;
    bool has_client; /* false for the balancer's own connection, such as a health check */
    struct sockaddr_in6 client; /* an IPv4 address is in its mapped form */
};

/* Reads the header at the start of the input. Errors: ERR_NOT_FOUND (the input begins otherwise),
 * ERR_AGAIN (it is incomplete; a header has at most 16 bytes more than 64 KiB), and ERR_INVALID. */
enum err wire_proxy_parse(struct slice input, struct wire_proxy_header *out);
