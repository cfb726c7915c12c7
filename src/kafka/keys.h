// Fetches and refreshes the keys that sign OAUTHBEARER tokens from a JWKS endpoint.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "reactor/reactor.h"
#include "security/bearer.h"
#include "security/tls.h"

enum kafka_keys_limit {
    KAFKA_KEYS_HOLD_MS = 5000,   /* longest time that a login waits for keys */
    KAFKA_KEYS_FRESH_MS = 10000, /* a younger set is not refetched for a missing key */
    KAFKA_KEYS_FETCH_MS = 10000,
    KAFKA_KEYS_TLS_MS = 60000, /* after a failure, CA certificates this old are reloaded */
};

/* The JWKS endpoint. It must stay valid until the Kafka front end is closed. */
struct kafka_keys_source {
    const char *url;
    /* Creates the TLS context for outgoing connections. Runs on a worker thread before the first
     * fetch, and after a failed fetch unless the context is recent. NULL for a plain http URL. */
    enum err (*open_tls)(const struct kafka_keys_source *source, struct security_tls **out,
                         struct diag *diag);
    uint64_t refresh_ms; /* interval between fetches */
    uint64_t retry_ms;   /* delay after the first failure; doubles with each further one */
    uint64_t retry_max_ms;
};

/* A key set with the rules for validating tokens. Immutable, and reference-counted across cores. */
struct kafka_keys_set {
    _Atomic uint32_t refs;
    struct budget *budget;
    size_t charged;
    struct arena arena;
    struct security_bearer bearer;
};
void kafka_keys_set_unref(struct kafka_keys_set *set); /* NULL is allowed */

struct kafka_keys; /* keeps the newest key set on every core */

/* Starts fetching. Call on core 0, before or while the reactor runs. rules has the validation rules
 * without keys, and must outlive the result. Returns NULL if out of memory. */
struct kafka_keys *kafka_keys_open(struct reactor *reactor, const struct kafka_keys_source *source,
                                   const struct security_bearer *rules);
/* Call after the reactor has stopped. NULL is allowed. */
void kafka_keys_close(struct kafka_keys *keys);
/* Returns a reference to this core's key set, or NULL if none has been fetched yet. */
struct kafka_keys_set *kafka_keys_now(struct kafka_keys *keys, const struct core *core);

/* A login that waits for a newer key set. The caller owns the memory. */
struct kafka_keys_wait {
    struct list node;
    struct core *core;
    struct core_timer timer;
    /* Called once, never inside the call, when a new set arrives or KAFKA_KEYS_HOLD_MS has
     * passed. */
    void (*done)(struct kafka_keys_wait *wait);
};
/* Requests a refresh and waits for it. Returns false without waiting if this core's set is still
 * fresh. */
NODISCARD bool kafka_keys_wait(struct kafka_keys *keys, struct core *core,
                               struct kafka_keys_wait *wait);
/* Cancels a wait that has not completed; done will not be called. */
void kafka_keys_forget(struct kafka_keys_wait *wait);
