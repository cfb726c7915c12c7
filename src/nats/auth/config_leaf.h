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

/* The modes from NATS_CONFIG_S2_AUTO on compress. The last four are in the order of rtt_ms. */
enum nats_config_s2 {
    NATS_CONFIG_S2_DEFAULT, /* s2_auto, but only if the other side asks for compression */
    NATS_CONFIG_S2_UNSUPPORTED,
    NATS_CONFIG_S2_OFF,
    NATS_CONFIG_S2_ACCEPT,
    NATS_CONFIG_S2_AUTO,
    NATS_CONFIG_S2_UNCOMPRESSED,
    NATS_CONFIG_S2_FAST,
    NATS_CONFIG_S2_BETTER,
    NATS_CONFIG_S2_BEST,
};

struct nats_config_compression {
    enum nats_config_s2 mode;
    unsigned rtt_ms[4]; /* of s2_auto: the longest round trip for each mode; 0 skips the mode */
    unsigned rtt_count; /* 0: the default thresholds */
};

struct nats_config_proxy {
    struct slice host; /* ends with a NUL; null: there is no proxy */
    uint16_t port;
    struct slice credentials; /* "user:password"; null: none */
    unsigned timeout_ms;      /* for its response; 0: dial_ms */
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
    struct nats_config_compression compression;
    struct nats_config_proxy proxy;
    unsigned dial_ms;
    unsigned first_info_ms;
    unsigned tls_timeout_ms;
    unsigned migrate_delay_ms; /* 0: the time between two attempts */
    bool migrates;             /* jetstream_cluster_migrate */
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

/* An entry of default_js_domain. */
struct nats_config_domain {
    struct nats_config_domain *next;
    struct slice account;
    struct slice name; /* empty: the API crosses the account's links without a domain */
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
    struct nats_config_compression compression;
    unsigned reconnect_ms;
    unsigned write_deadline_ms; /* 0: that of clients */
    struct nats_config_remote *remotes;
    struct nats_config_domain *domains;
};

/* Returns a number that orders versions such as "2.10.3-beta", or 0 for any other text. */
uint64_t nats_config_leaf_version(struct slice text);
/* Returns the name that the handshake and /leafz use. */
const char *nats_config_leaf_s2_name(enum nats_config_s2 mode);
/* Reads such a name, or an alias of the configuration. Returns false if it is unknown. */
bool nats_config_leaf_s2_find(struct slice name, enum nats_config_s2 *out);
/* Returns the mode that s2_auto selects for the round-trip time. */
enum nats_config_s2 nats_config_leaf_s2_select(const struct nats_config_compression *compression,
                                               uint64_t rtt_ns);
/* Returns whether the account has JetStream on this server. NULL stands for $G. */
bool nats_config_leaf_has_jetstream(const struct nats_config *config,
                                    const struct nats_account *account);
/* Maps the JetStream API of an account, or of $G, to its default domain, if it has one and lacks
 * JetStream on this server. Call it once for each account. */
enum err nats_config_leaf_map_domain(struct nats_config *config, struct nats_account *account,
                                     struct diag *diag);
/* Returns whether the account's default domain is empty. */
bool nats_config_leaf_passes_api(const struct nats_config *config, struct slice account);
/* Returns whether that is so for the account with this number, and only another server can
 * therefore answer its requests. */
bool nats_config_leaf_has_far_api(const struct nats_config *config, uint32_t number);
/* Returns whether a remote runs as the anonymous user of the account. */
bool nats_config_leaf_has_anonymous(const struct nats_config *config, struct slice account);
