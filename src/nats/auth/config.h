// The configuration of the NATS server: an immutable snapshot shared by all cores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "lib/base/arena.h"
#include "lib/base/err.h"
#include "lib/base/map.h"
#include "lib/base/subject_transform.h"
#include "lib/bus/bus.h"
#include "lib/security/acl_host.h"
#include "lib/security/nkey.h"
#include "lib/security/principal.h"
#include "lib/websocket/request.h"

enum nats_config_limit {
    NATS_CONFIG_TREE_SIZE_MAX = 1 << 30,
    NATS_CONFIG_PAYLOAD_MAX = 64 << 20, /* upper limit of max_payload */
    NATS_CONFIG_CONTROL_LINE_MAX = 1 << 20,
};

/* How clients come: the connection types of nats-server. */
enum nats_kind {
    NATS_KIND_STANDARD = 1,
    NATS_KIND_WEBSOCKET = 2,
    NATS_KIND_LEAF = 4,
    NATS_KIND_LEAF_WS = 8,
    NATS_KIND_MQTT = 16,
    NATS_KIND_MQTT_WS = 32,
};
#define NATS_KIND_COUNT 6

static inline bool nats_config_is_mqtt(enum nats_kind kind)
{
    return kind & (NATS_KIND_MQTT | NATS_KIND_MQTT_WS);
}

static inline bool nats_config_is_leaf(enum nats_kind kind)
{
    return kind & (NATS_KIND_LEAF | NATS_KIND_LEAF_WS);
}

struct nats_user {
    struct slice name;                              /* for an NKey user: the public key */
    struct slice password;                          /* plain or a bcrypt hash */
    uint8_t nkey[SECURITY_NKEY_BYTES];              /* if is_nkey */
    bool is_nkey;                                   /* authenticates by a signature */
    unsigned kept_out;                              /* enum nats_kind: may not come so */
    const struct security_permissions *permissions; /* NULL: everything is allowed */
    const struct nats_account *account;             /* NULL: $G */
    bool needs_proxy; /* proxy_required; no proxy is trusted, so the user cannot log in */
};

struct nats_destination {
    struct slice target;
    struct subject_transform transform;
    unsigned upto;  /* percent: of this destination and of those before it */
    bool is_source; /* the subject stays */
};

/* What is published on subjects that match `source` is delivered on others; see mapping.c. */
struct nats_mapping {
    struct nats_mapping *next;
    struct slice source;
    const struct nats_destination *destinations;
    size_t destination_count;
};

/* A key whose signature on accounts is trusted. */
struct nats_operator_key {
    const struct nats_operator_key *next;
    struct slice key;
    bool is_strict;              /* users of its accounts must be signed by a signing key */
    int64_t starts_s, expires_s; /* of the operator's JWT; 0: no limit */
};

/* The JWT of a trusted operator. */
struct nats_operator_token {
    struct nats_operator_token *next;
    struct slice token;
    struct slice json; /* its claims */
    struct slice subject;
    int64_t starts_s, expires_s; /* 0: no limit */
};

/* The block `resolver` with the type full or cache. */
struct nats_config_resolver {
    const char *dir; /* NULL if there is no such resolver */
    bool is_cache;   /* it stores only the accounts that are used here, and serves none */
    bool is_missing; /* dir did not exist when the configuration was read */
    bool allows_delete;
    bool deletes_files;  /* a deleted account's file is removed instead of renamed */
    int64_t count_max;   /* of accounts; 0 is unlimited */
    int64_t interval_ms; /* between comparisons with the other servers */
    int64_t timeout_ms;  /* of a lookup at the other servers */
};

/* A service beside the server that decides who may come in; see callout.h. */
struct nats_callout {
    struct slice issuer;          /* key of the account that signs its answers */
    struct slice account;         /* where it listens */
    const struct slice *users;    /* who log in without it, as the service itself does */
    const struct slice *accounts; /* whose users it decides on; operator mode: where it may let
                                     users in, besides its own account */
    size_t user_count;
    size_t account_count; /* 0: users of every account; operator mode: none */
    bool has_xkey;        /* requests and answers are sealed */
    uint8_t xkey[SECURITY_NKEY_BYTES];
};

struct security_tls;
struct nats_account_shared;
struct nats_claims;
struct nats_account;
struct nats_export;

/* Messages of one account that are delivered in another one: a stream that it exports, or requests
 * to a service that it imports. */
struct nats_import_route {
    const struct nats_import_route *next;
    const struct nats_account *from;
    const struct nats_account *to;
    struct slice from_filter;
    struct slice to_filter;
    struct subject_transform transform; /* from the subjects of `from` to those of `to` */
    struct subject_transform inverse;   /* valid only for a stream */
    const struct nats_export *export;
    int64_t starts_s; /* the period of its activation token, since 1970; 0: no such bound */
    int64_t expires_s;
    bool allows_trace; /* a message trace continues in the account `to` */
    bool is_service;
    bool is_shared;        /* a service that sees the details of the client that asks */
    bool is_streamed;      /* a service with several answers, the last of which is empty */
    unsigned threshold_ms; /* of a service: time to answer */
};

/* An account other than $G. */
struct nats_account {
    struct slice name;
    struct nats_account_shared *shared;            /* set by nats_account_state_attach() */
    const struct nats_import_route *import_routes; /* whose `from` is this account */
    struct nats_mapping *mappings;
    struct nats_claims *claims; /* operator mode: a reference; NULL: of the file */
    int64_t connections_max;    /* INT64_MAX: no limit */
    int64_t leaves_max;         /* leaf connections of one server, if limits_leaves */
    bool limits_leaves;
    const struct security_permissions *default_permissions; /* of users without permissions */
    struct security_limits limits;                          /* of each connection */
    struct bus_account jetstream; /* whether it has that, and how much of it */
    struct slice trace_subject;   /* for the traces that traceparent starts; null: none do */
    unsigned trace_percent;       /* of such messages */
};

/* INFO is sent after the handshake only. */
#define NATS_CONFIG_TLS_FIRST UINT32_MAX

/* How clients start TLS; nats_tls_set() provides the certificates. */
struct nats_config_tls {
    unsigned timeout_ms; /* of the handshake */
    unsigned
        first_ms; /* time in which clients may start TLS before INFO is sent; 0: INFO comes first */
    bool is_on;   /* the block `tls` is present; not set for WebSocket clients */
    bool is_external; /* the block is empty, because a proxy provides TLS */
    bool is_optional; /* also admits clients without TLS */
    bool verifies;    /* requires a client certificate */
    bool maps;        /* the certificate names the user */
};

/* The logins of a listener other than the standard one; null or 0: as for other clients. */
struct nats_config_access {
    struct nats_config_tls tls;
    unsigned auth_timeout_ms;
    struct slice token;
    struct nats_user user;
    struct slice no_auth_name;
};

/* The block `websocket`; null or 0: as for other clients. */
struct nats_config_websocket {
    bool is_on;
    struct websocket_rules rules;
    unsigned handshake_timeout_ms;
    unsigned ping_interval_ms;
    struct nats_config_access access;
    struct slice advertise;
};

/* The block `mqtt`. */
struct nats_config_mqtt {
    bool is_on;
    bool rejects_qos2;    /* reject_qos2_publish */
    bool downgrades_qos2; /* downgrade_qos2_subscribe */
    struct nats_config_access access;
    struct slice domain; /* js_domain; null: none */
    int64_t ack_wait_ms;
    int64_t ack_pending_max;
    int64_t api_timeout_ms;
    int64_t replicas;         /* 0: the default */
    int64_t inactive_ms;      /* after which a session of 3.1.1 expires; 0: never */
    int64_t keep_alive_max_s; /* 0: no limit */
    int64_t queued_max;       /* messages of one session */
};

/* An entry of `cluster.routes`. */
struct nats_config_route {
    struct slice host;
    uint16_t port;
    struct slice user; /* null: those of cluster.authorization */
    struct slice password;
};

/* The block `cluster`. */
struct nats_config_cluster {
    bool is_on;
    bool is_unnamed; /* name is the default, which the server gives up for that of a peer */
    struct slice name;
    struct slice advertise_host; /* of the route listener; null: the address that peers see */
    uint16_t advertise_port;     /* 0: that of the listener */
    const struct nats_config_route *routes;
    size_t route_count;
    struct slice user; /* null: routes need no login */
    struct slice password;
    /* Publish rules limit what is imported, and subscribe rules what is exported. NULL: no limit.
     */
    const struct security_permissions *permissions;
    unsigned auth_timeout_ms;
    unsigned tls_timeout_ms;
    unsigned connect_retries;   /* for a server that is known by gossip only */
    unsigned ping_interval_ms;  /* 0: that of clients, but at most 30 s */
    unsigned ping_max;          /* 0: that of clients */
    unsigned write_deadline_ms; /* 0: that of clients */
    bool has_pins;              /* pinned_certs names the certificates of the servers */
    bool checks_known_urls;     /* a certificate must name the host of a configured route */
    bool maps;                  /* a certificate must name `user` */
    bool has_backoff;           /* the pause between attempts to connect doubles */
    bool no_advertise;          /* clients are not told the addresses of the servers */
};

/* An entry of `server_metadata`. */
struct nats_config_label {
    const struct nats_config_label *next;
    struct slice name;
    struct slice value;
};

/* Texts and arrays are in its arena. */
struct nats_config {
    _Atomic uint32_t refs;
    enum nats_kind kind;      /* of the clients that see it */
    struct nats_config *base; /* this one is a view of it, and lives as long; NULL: it is none */
    struct nats_config *views[NATS_KIND_COUNT]; /* see nats_config_view() */
    bool has_views;                             /* all of them exist */
    bool has_own_users;                         /* a view */
    struct nats_config *origin; /* a reference: this one is the same with the accounts that the
                                   resolver has found; NULL: it comes from a file */
    struct arena arena;
    struct slice view_prefix; /* first token of topics as subjects; null: no view; a reload does not
                                 change it */
    struct slice domain;      /* of JetStream; null: none; a reload does not change it */
    struct slice server_name; /* null: the server's id */
    const struct slice *tags; /* server_tags, in lower case; a reload does not change them */
    size_t tag_count;
    const struct nats_config_label *metadata;

    size_t control_line_size_max;
    size_t payload_size_max;
    size_t pending_size_max;
    int connections_max;              /* 0: no limit; -1: no client is accepted */
    unsigned subscriptions_max;       /* per connection; 0: no limit */
    unsigned subscription_tokens_max; /* 0: no limit */
    unsigned closed_clients_max;      /* kept for /connz */
    unsigned ping_max;
    unsigned ping_interval_ms;
    unsigned write_deadline_ms;
    unsigned auth_timeout_ms;
    unsigned lame_duck_ms;
    unsigned lame_duck_grace_ms;
    bool has_jetstream; /* INFO says so */
    bool no_headers;
    bool no_stall; /* drop messages to slow consumers instead of stalling their producers */

    bool has_proxy_protocol;
    const struct security_acl_host *balancers; /* that may send its header; none: any address */
    size_t balancer_count;

    struct nats_config_tls tls;
    struct nats_config_websocket websocket;
    struct nats_config_mqtt mqtt;
    struct nats_config_cluster cluster;
    struct nats_config_gateway *gateway; /* config_gateway.h; NULL: there is no such block */
    struct nats_config_leaf *leaf;       /* config_leaf.h; NULL: there is no block `leafnodes` */
    struct slice client_advertise; /* "host" or "host:port" for clients; null: the listener's */
    bool is_least_loaded;          /* queue_groups.balance */

    struct slice token; /* null: none */
    size_t user_count;
    bool has_nkeys;         /* among the users */
    bool account_users;     /* an account other than $G has users */
    bool has_authorization; /* the block, even if it is empty */
    bool is_open;           /* clients without credentials have all rights in $G */
    const struct nats_user
        *single_user;    /* the user of `authorization { user, password }` or NULL */
    struct map users;    /* struct nats_user by name */
    struct map accounts; /* struct nats_account by name, without $G */
    /* The same by the number of their tenant, with gaps; set by nats_account_state_attach(). */
    const struct nats_account **numbered;
    uint32_t numbered_count;
    struct nats_mapping *mappings; /* of $G */
    bool has_operator;             /* every login needs a token */
    const struct nats_operator_key *operator_keys;
    struct slice operator_url; /* resolver that the operator's token names; null: none */
    struct slice resolver_url; /* ends with '/'; tokens of accounts lie there; null: none */
    struct security_tls
        *resolver_tls;           /* for it: a reference; NULL: whom the system trusts, or http */
    struct slice skipped;        /* lines about accounts that are left out; null: none */
    struct nats_export *exports; /* used while the configuration is read */
    struct slice system_account;
    struct slice no_auth_name;
    const struct nats_user *no_auth_user; /* for clients without credentials; NULL: none */
    struct nats_callout *callout;         /* NULL: none, or those of accounts with tokens */
    struct nats_operator_token *operator_tokens;
    struct nats_config_resolver resolver;
    struct slice sentinel;    /* the user JWT of clients that have none; may be null */
    const struct slice *pins; /* the only accounts whose users may log in; NULL allows all */
    size_t pin_count;
    bool needs_proxy;      /* authorization.proxy_required, for the single user and the token */
    bool has_stored_users; /* authorization.stored_users */
    const struct security_permissions *default_permissions; /* of $G; NULL allows everything */
    struct map kafka_names; /* if has_stored_users: the users that Kafka's settings define */
};

/* Whether the resolver can ask for an account that the configuration lacks. */
static inline bool nats_config_can_fetch(const struct nats_config *config)
{
    return config->resolver_url.data || config->resolver.dir;
}

/* nats-server's defaults and one reference; NULL: out of memory. */
struct nats_config *nats_config_new(void);
/* The same settings without accounts and users, and one reference; NULL: out of memory. */
struct nats_config *nats_config_copy(struct nats_config *origin);
/* A view of the same settings, users and accounts for one kind of clients, with the logins of their
 * listener, which must outlive it; NULL: out of memory. After the last change to config. */
struct nats_config *nats_config_add_view(struct nats_config *config, enum nats_kind kind,
                                         struct nats_config_access *access);
/* What that kind of clients sees; NULL: no listener admits them. */
static inline struct nats_config *nats_config_view(struct nats_config *config, enum nats_kind kind)
{
    return kind == NATS_KIND_STANDARD ? config : config->views[__builtin_ctz(kind)];
}
/* Whether the listener has logins of its own. */
static inline bool nats_config_has_logins(const struct nats_config_access *access)
{
    return access->token.data || access->user.name.data || access->no_auth_name.data;
}
/* The type of a client in monitoring pages, events and callouts. */
const char *nats_config_client_type(enum nats_kind kind);
/* The view has no users any more; config keeps them. */
void nats_config_forget_users(struct nats_config *view);
/* Whether the two differ in their accounts alone. */
bool nats_config_is_akin(const struct nats_config *a, const struct nats_config *b);
static inline struct nats_config *nats_config_ref(struct nats_config *config)
{
    atomic_fetch_add_explicit(&(config->base ? config->base : config)->refs, 1,
                              memory_order_relaxed);
    return config;
}
/* Any core. NULL is allowed. */
void nats_config_unref(struct nats_config *config);
/* Whether clients must authenticate. */
bool nats_config_needs_login(const struct nats_config *config);
/* Adds a user that lives as long as the configuration. ERR_EXISTS: duplicate name;
 * ERR_NO_MEMORY. Call before other cores see the configuration. */
enum err nats_config_add_user(struct nats_config *config, struct nats_user *user);
/* The same for an account. */
enum err nats_config_add_account(struct nats_config *config, struct nats_account *account);
void nats_config_drop_users(struct nats_config *config);
/* NULL: $G, or none of that name. */
struct nats_account *nats_config_account(const struct nats_config *config, struct slice name);
const struct nats_user *nats_config_user(const struct nats_config *config, struct slice name);
