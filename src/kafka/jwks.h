// Fetches and refreshes the keys that sign OAUTHBEARER tokens from a JWKS endpoint.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"
#include "lib/security/bearer.h"
#include "lib/security/tls.h"

enum kafka_jwks_limit {
    KAFKA_JWKS_HOLD_MS = 5000, /* longest time that a login waits for keys */
    /* A missing key causes no new fetch while the set is younger than this. */
    KAFKA_JWKS_FRESH_MS = 10000,
    KAFKA_JWKS_FETCH_MS = 10000,
    KAFKA_JWKS_TLS_MS = 60000, /* after a failure, CA certificates this old are reloaded */
};

/* The JWKS endpoint. It must stay valid until the Kafka front end is closed. */
struct kafka_jwks_source {
    const char *url;
    /* Creates the TLS context for outgoing connections. Runs on a worker thread before the first
     * fetch, and after a failed fetch unless the context is recent. NULL for a plain http URL. */
    enum err (*open_tls)(const struct kafka_jwks_source *source, struct security_tls **out,
                         struct diag *diag);
    uint64_t refresh_ms; /* interval between fetches */
    uint64_t retry_ms;   /* delay after the first failure; doubles with each further one */
    uint64_t retry_max_ms;
};

/* A key set with the rules for validating tokens. Immutable, and reference-counted across cores. */
struct kafka_jwks_set {
    _Atomic uint32_t refs;
    struct budget *budget;
    size_t charged;
    struct arena arena;
    struct security_bearer bearer;
};
void kafka_jwks_set_unref(struct kafka_jwks_set *set); /* NULL is allowed */

struct kafka_jwks; /* keeps the newest key set on every core */

/* Starts fetching. Call on core 0, before or while the reactor runs. rules has the validation rules
 * without keys, and must outlive the result. Returns NULL if out of memory. */
struct kafka_jwks *kafka_jwks_open(struct reactor *reactor, const struct kafka_jwks_source *source,
                                   const struct security_bearer *rules);
/* Call after the reactor has stopped. NULL is allowed. */
void kafka_jwks_close(struct kafka_jwks *keys);
/* Returns a reference to this core's key set, or NULL if none has been fetched yet. */
struct kafka_jwks_set *kafka_jwks_current(struct kafka_jwks *keys, const struct core *core);

/* A login that waits for a newer key set. The caller owns the memory. */
struct kafka_jwks_wait {
    struct list node;
    struct core *core;
    struct core_timer timer;
    /* Called once, never inside the call, when a new set arrives or KAFKA_JWKS_HOLD_MS has
     * passed. */
    void (*done)(struct kafka_jwks_wait *wait);
};
/* Requests a refresh and waits for it. Returns false without waiting if this core's set is still
 * fresh. */
NODISCARD bool kafka_jwks_wait(struct kafka_jwks *keys, struct core *core,
                               struct kafka_jwks_wait *wait);
/* Cancels a wait that has not completed; done will not be called. */
void kafka_jwks_cancel(struct kafka_jwks_wait *wait);
