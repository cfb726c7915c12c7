// The URL account resolver (`resolver: URL(...)`): fetches an account JWT when a login needs it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/nkey.h"
#include "nats/nats.h"

struct nats_resolver; /* on core 0 */

enum nats_resolver_limit {
    NATS_RESOLVER_FETCH_MS = 2000, /* as in nats-server */
    NATS_RESOLVER_RETRY_MS = 1000, /* minimum interval between fetches of one account */
    NATS_RESOLVER_FETCHES_MAX = 64,
    NATS_RESOLVER_UNKNOWN_MAX = 1024, /* accounts that were requested but not found */
};

/* A login that waits for an account. The caller owns the memory. */
struct nats_resolver_wait {
    struct core_message message;
    struct list node;
    struct nats_resolver *resolver;
    unsigned core;
    uint8_t account[SECURITY_NKEY_TEXT_SIZE];
    /* Called once, on the requesting core or after the reactor has stopped. The account is then
     * either in the latest configuration or currently unavailable. */
    void (*done)(struct core *core, struct nats_resolver_wait *wait);
};

/* Returns NULL if out of memory. */
struct nats_resolver *nats_resolver_new(struct nats *nats);
void nats_resolver_free(struct nats_resolver *resolver); /* NULL is allowed */
/* Core 0. Adopts a new configuration and returns true if it has a URL resolver. In that case the
 * resolver adds the known accounts, sends the configuration to every core, and fetches those
 * accounts again. */
bool nats_resolver_configure(struct nats_resolver *resolver, struct nats_config *config);
/* Requests an account, from any core. The caller sets account and done. */
void nats_resolver_request(struct nats_resolver *resolver, struct core *core,
                           struct nats_resolver_wait *wait);
