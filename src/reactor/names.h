// A DNS cache: resolves host names on a worker thread and merges concurrent lookups.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "reactor/reactor.h"

enum names_limit {
    NAMES_HOST_SIZE_MAX = 253, /* longest DNS name */
    NAMES_ADDRESSES_MAX = 4,   /* per name */
    NAMES_KEEP_MS = 5000,      /* how long a result is cached */
};

/* A pending lookup. The caller owns the memory. */
struct names_wait {
    struct list node;
    /* Called once, asynchronously. count is the number of addresses, which have no ports, or a
     * negative errno. */
    void (*done)(struct names_wait *wait, const struct sockaddr_storage *addresses, int count);
};

/* Resolves host, which is a name or an address. Returns false if out of memory. */
NODISCARD bool names_find(struct core *core, const char *host, struct names_wait *wait);
/* Cancels a lookup whose done has not been called yet; done will not be called. */
void names_forget(struct names_wait *wait);
/* Call when the core shuts down. */
void names_deinit(struct core *core);
