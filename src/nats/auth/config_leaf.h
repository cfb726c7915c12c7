// The block `leafnodes` of a configuration.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/auth/config.h"

/* The host and the path end with a NUL. */
struct nats_config_leaf_url {
    struct slice host;
    uint16_t port;
    struct slice user;     /* null: none */
    struct slice password; /* null: the user is a token */
    struct slice path;     /* only for WebSocket */
    bool is_secure;
    bool is_websocket;
};

/* An entry of `remotes` that is not disabled. */
struct nats_config_remote {
    struct nats_config_remote *next;
    uint64_t digest; /* of its settings as written; a reload keeps the link if this stays */
    const struct nats_config_leaf_url *urls;
    size_t url_count;     /* at least 1 */
    struct slice account; /* on this server */
    struct slice user;    /* leat_user, whose rights the link has here; null: anonymous */
    struct slice jwt;     /* of the credentials; null: none */
    uint8_t seed[SECURITY_NKEY_BYTES];
    bool has_seed;
    struct security_tls *tls; /* a reference; also without `tls`, since the hub may require it */
    struct security_permissions denials; /* publish: deny_exports; subscribe: deny_imports */
    unsigned dial_ms;
    unsigned first_info_ms;
    unsigned tls_timeout_ms;
    bool needs_tls;
    bool is_tls_first;
    bool is_hub;
    bool is_ordered;     /* no_randomize */
    bool is_isolated;    /* it announces no interest of other links */
    bool asks_isolation; /* the other side is asked for the same */
    bool ignores_discovered;
    bool is_unmasked;
    bool exports_view;
};

struct nats_config_leaf {
    bool has_port;
    struct nats_config_access access; /* only its tls and timeout are set */
    struct nats_user *users;          /* of `authorization`; none: those of the server */
    size_t user_count;
    struct slice account;   /* that spokes join if no login is needed; null: $G */
    struct slice advertise; /* "host" or "host:port"; null: the listener's */
    bool no_advertise;
    bool is_isolated;
    struct slice min_version; /* null: any */
    unsigned reconnect_ms;
    unsigned write_deadline_ms; /* 0: that of clients */
    struct nats_config_remote *remotes;
};

/* Returns a number that orders versions such as "2.10.3-beta", or 0 for any other text. */
uint64_t nats_config_leaf_version(struct slice text);
/* Returns whether a remote runs as the anonymous user of the account. */
bool nats_config_leaf_has_anonymous(const struct nats_config *config, struct slice account);
