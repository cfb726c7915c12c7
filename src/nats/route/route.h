// Routes: the connections to the other servers of a NATS cluster.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/peers.h"
#include "lib/json/json.h"
#include "lib/reactor/dns_cache.h"
#include "lib/security/tls_pin.h"
#include "lib/wire/nats_route.h"
#include "nats/delivery/peers.h"

enum nats_route_limit {
    NATS_ROUTE_GREETING_SIZE_MAX = 65536, /* of a line before the server is a peer */
    NATS_ROUTE_CONNECTIONS_MAX = 4096,
    NATS_ROUTE_HOST_SIZE_MAX = WIRE_NATS_ROUTE_HOST_SIZE_MAX,
    NATS_ROUTE_HANDSHAKE_MS = 10000,
    NATS_ROUTE_PROTOCOL = 3, /* the first version of nats-server's protocol with message tracing */
};

/* The INFO of another server. */
struct nats_route_info {
    struct arena arena; /* holds the strings */
    struct bus_peer peer;
    struct slice cluster;        /* null if the server takes any name */
    struct slice client_urls;    /* separated by blanks */
    struct slice websocket_urls; /* likewise */
    struct slice leaf_urls;
    struct slice gateway_url; /* at which other clusters reach it; null: it has no gateways */
    bool has_headers;
    bool is_for_clients; /* it comes from a port that is not for routes */
    bool is_gossip;      /* it describes another cluster */
    bool is_ignored;     /* for a connection that serves a single account */
    bool is_accepting;   /* a Leat node has accepted this server as a peer */
    bool names_leaf;
    bool reads_lmsg;
    bool needs_login;
    bool reports_answers;  /* see queue.c */
    bool has_shares;       /* see nats/delivery/share.h */
    bool grants_permits;   /* see nats/delivery/permit.c */
    bool reads_unexported; /* see nats/delivery/peers.h */
    bool traces;
    bool limits_export; /* a nats-server drops the subscriptions that it may not serve */
    bool shares_users;  /* both ends of a gateway believe the user names of the other */
    bool is_short;      /* a Leat node lacks the memory for further subscriptions */
};

/* An address to which this server connects. */
struct nats_seed {
    struct list node;
    struct nats_routes *routes;
    enum nats_seed_kind {
        NATS_SEED_CONFIGURED,
        NATS_SEED_ADDRESS, /* one of several addresses of a configured seed's name */
        NATS_SEED_REGISTERED,
        NATS_SEED_GOSSIP
    } kind;
    int32_t node_id; /* of a registered address */
    struct dial *dial;
    struct security_tls *tls; /* a reference, for the last dial; may be NULL */
    struct nats_route *route;
    struct core_timer timer;
    unsigned failures; /* since the last route that lasted */
    struct text id;    /* of the server that is known to be there */
    bool is_identified;
    char address[INET6_ADDRSTRLEN]; /* only NATS_SEED_ADDRESS */
    /* Only a configured seed with a name; see route_name.c. */
    struct {
        struct dns_cache_wait wait;
        struct core_timer timer; /* starts a lookup */
        unsigned count;          /* of lookups since the last new peer */
        sa_family_t family;      /* of the address that has answered */
        bool is_pending;         /* no lookup has ended yet */
        bool is_shared;          /* it has led to more than one server */
    } name;
    uint16_t port;
    char host[];
};

/* A message of a route that passes one core, behind all that the sender has sent there. */
struct nats_route_post {
    struct core_message message;
    struct core_task task;
    struct nats_route *route;
};

/* The frames that another core has passed to core 0; see route_control.c. Core 0 owns this from the
 * message until the posts. */
struct nats_route_control {
    struct core_message message;
    struct core_task task;
    struct buf_range frames; /* a reference */
    unsigned core;           /* of the route */
    bool concerns_all;       /* every core must know the outcome before the input continues */
    bool is_deliverable;     /* the route's core can deliver this addressed message */
    bool has_held;           /* core 0 holds addressed messages; see route_resolve.c */
    enum { NATS_ROUTE_UNASKED, NATS_ROUTE_TAKEN, NATS_ROUTE_LEFT } verdict; /* on the next frame */
    size_t seen_size; /* bytes of the input whose subscriptions core 0 has recorded */
};

/* The connection of a route, and the state of its input. This belongs to the core of the
 * connection, which is core 0 until the route is a peer. */
struct nats_route_io {
    struct conn *conn; /* NULL once it is closed */
    /* The publisher of the route's messages, an anonymous client that has no subscriptions. */
    struct nats_conn *client;
    struct security_principal principal; /* of that client in an account other than $G */
    size_t unstalled_size;               /* bytes read since the last stall */
    struct nats_egress egress;
    struct nats_route_control control;

    /* route_move.c */
    struct nats_route_post *posts; /* one for each core; NULL before the first move */
    unsigned posts_missing;
    struct core_message message; /* prepares or cancels a move, and reports the close */
    struct core_timer timer;     /* waits for the messages that are in flight */
    uint64_t deadline_ns;        /* of that wait */
    unsigned giver;
    unsigned taker;
    bool is_welcome; /* the taker expects the connection */
    bool is_busy;    /* a move or core 0 has paused the input, and will use the route again */
    enum conn_close_reason reason;
};

/* Core 0 owns a route, except for io. Other cores read the atomic fields, and fields that do not
 * change once it is a peer: id, place, limits and joined_config. */
struct nats_route {
    struct list node; /* in routes->all */
    struct nats_routes *routes;
    struct nats_route_io io;
    struct sockaddr_storage local_address;
    struct sockaddr_storage peer_address;
    struct nats_seed *seed;      /* NULL if the other server has connected */
    struct nats_region *region;  /* of a gateway that this server has dialled */
    struct nats_route_info info; /* a gateway has only a part of it */
    struct wire_nats_route_limits limits;
    /* A reference, with the cluster's permissions. A change of these closes the route. */
    struct nats_config *joined_config;
    struct nats_route_login *login;   /* a password is being checked */
    struct nats_route_lookup *lookup; /* the hosts in its certificate are being resolved */
    struct security_tls *tls;         /* held during the handshake */
    struct security_tls_pin pin;      /* of its certificate, like subject */
    struct text subject;
    struct text offered_name; /* of its cluster, which an unnamed server takes after the login */
    struct core_timer timer;  /* the deadline of the handshake, then pings */
    uint64_t id;
    uint32_t place; /* the peer's number among the cores and peers; 0 until it is a peer */
    bool is_peer;   /* it has its place; false again once it is closing */
    bool is_solicited;
    bool is_authenticated;
    bool is_closing;
    bool is_retry; /* a gateway whose previous attempt has failed */
    bool is_secure;
    bool is_starved; /* a line was not sent for lack of memory, so the timer closes the route */
    bool has_info;
    bool has_sent_info;
    struct map interest; /* the peer's; see route_interest.c */
    struct budget_overhead interest_overhead;
    uint64_t client_sub_count; /* entries of interest, without the subjects that servers use */
    uint64_t summarized_count; /* of its subscriptions for which a wildcard stands */
    uint64_t skipped_count;    /* of its subscriptions that are not recorded */
    struct map conn_counts;    /* the peer's connections in each account; see route_conns.c */
    struct map told_accounts;  /* struct slice: the names sent to an inbound gateway */
    struct map fetches;        /* accounts that are being fetched; see route_resolve.c */
    size_t held_size;          /* of the messages that wait for them */
    size_t drop_position;
    struct core_task drop_task; /* removes the interest after the close, and frees the route */
    uint64_t opened_ns;
    _Atomic uint64_t input_ns;
    _Atomic uint64_t ping_ns;
    _Atomic uint64_t rtt_ns;
    _Atomic unsigned pings_out;
    struct metric_counter in_messages;
    struct metric_counter in_bytes;
};

/* The steps in which gateways differ from routes. nats/gateway implements them. All on core 0. */
struct nats_route_gateway_ops {
    /* The connection is ready for the first INFO. */
    void (*begin)(struct nats_route *route);
    /* Returns whether the login of this CONNECT is checked. If not, it has closed the route. */
    bool (*accepts)(struct nats_route *route, const struct json_node *connect);
    void (*info)(struct nats_route *route, struct slice json);
    /* Returns whether the other server's certificate names a host of some other cluster. */
    bool (*names_host)(const struct nats_route *route, bool must_be_configured);
    /* The first subscription in this account follows. */
    void (*open_account)(struct nats_route *route, struct slice account);
    void (*closed)(struct nats_route *route);
    bool (*region_next)(const struct nats_routes *gateways, size_t *position,
                        struct bus_region *out);
    /* The following concern a route to a peer. */
    void (*add_own_url)(const struct nats_route *route, struct text *out);
    void (*peer_changed)(struct nats_route *route); /* it has joined or left */
    void (*gossip)(struct nats_route *route, struct slice json);
};

/* The routes of a server. A second one has its gateways, whose places and output are in the first.
 */
struct nats_routes {
    struct nats_core *home;                           /* core 0 */
    const struct nats_route_gateway_ops *gateway_ops; /* NULL: these are routes */
    const struct nats_config_cluster *settings;       /* in config */
    struct nats_config *config;       /* a reference to the latest one with this cluster's block */
    struct nats_config *first_config; /* a reference; it has the names, which do not change */
    struct slice cluster_name;        /* an unnamed server changes it once, to adopted_name */
    char adopted_name[NATS_ROUTE_HOST_SIZE_MAX];
    struct list all; /* struct nats_route, until they are freed */
    struct list seeds;
    struct nats_route *places[INTEREST_CORES_MAX];
    struct nats_peers_output output;
    size_t peer_count;
    struct bus_peer self;
    struct text info; /* of self */
    char host[INET6_ADDRSTRLEN];
    char local_host[INET6_ADDRSTRLEN];
    struct conn_limits limits;
    struct security_tls *tls[2]; /* for accepting and for connecting; NULL without TLS */
    struct nats_traffic past;    /* of closed routes */
    uint64_t slow_count;
    uint64_t stale_count;

    /* route_interest.c */
    bool is_short;                 /* this node's INFO reports a shortage of memory */
    struct core_timer short_timer; /* looks for the end of the shortage */

    /* route_conns.c */
    struct bus_endpoint conns_endpoint;
    struct bus_service conns_events; /* of other regions */

    /* route_announce.c */
    struct map announced;
    struct budget_overhead announced_overhead;
    struct list announced_order;
    struct map imports; /* the stream imports of each account, by its number */
    struct arena imports_arena;
    struct nats_config *imports_config; /* a reference that keeps them */
};

static inline uint64_t nats_route_pending_size(const struct nats_route *route)
{
    return metric_get(&route->routes->home->peers->output->pending[route->place]);
}

static inline bool nats_route_is_gateway(const struct nats_route *route)
{
    return route->routes->gateway_ops != NULL;
}

/* Any core. Returns whether the other server is a Leat node of this cluster. */
static inline bool nats_route_is_leat(const struct nats_route *route)
{
    return route->limits.is_extended && !route->limits.is_gateway;
}

/* route_open.c: all routes together */
/* Does nothing without a `cluster` or a `gateway` block. */
enum err nats_route_open(struct nats *nats);
void nats_route_close(struct nats *nats);
/* The parts of these two that gateways share. routes is zeroed; settings lie in the first config.
 */
void nats_route_init(struct nats_routes *routes, struct nats *nats,
                     const struct nats_config_cluster *settings);
void nats_route_deinit(struct nats_routes *routes);
/* These implement nats_listen_routes() and nats_routes_set_tls(). */
enum err nats_route_listen(struct nats_routes *routes, const struct sockaddr_storage *address,
                           socklen_t address_size, struct listener **out, struct diag *diag);
void nats_route_set_tls(struct nats_routes *routes, bool is_outgoing, struct security_tls *tls);
/* Applies core 0's new configuration. */
void nats_route_reload(struct nats_routes *routes);
/* Tells the peers that this server is in lame duck mode. */
void nats_route_enter_lame_duck(struct nats_routes *routes);

/* route.c: connections */
extern const struct conn_ops nats_route_ops;
/* Takes over a connection; seed is NULL if it was accepted. Returns NULL if it is closed instead.
 */
struct nats_route *nats_route_new(struct nats_routes *routes, struct conn *conn,
                                  struct nats_seed *seed);
/* Closes the route after its output. If why is not NULL, it is logged as a warning. */
void nats_route_end(struct nats_route *route, const char *why);
/* The same, after sending the reason as -ERR. */
void nats_route_fail(struct nats_route *route, const char *error);
/* Sends the text and frees it. */
void nats_route_send(struct nats_route *route, struct text *take_text);
/* Closes the route in a later turn, because something could not be sent. */
void nats_route_starve(struct nats_route *route);
/* Makes the server at the other end a peer. */
void nats_route_join(struct nats_route *route);
void nats_route_ping(struct nats_route *route);
struct nats_route *nats_route_find(const struct nats_routes *routes, struct slice id);
/* Adds the route's counts. */
void nats_route_count(const struct nats_route *route, struct nats_traffic *sum);
/* Core 0. Handles a frame that is neither a message, PING nor PONG, or the failure to parse one. */
void nats_route_act(struct nats_route *route, enum wire_nats_status status,
                    const struct wire_nats_route_frame *frame);
/* On the route's core, returns whether its input is still read. */
bool nats_route_is_open(const struct nats_route *route);
/* On the route's core, clears io.is_busy. The input continues, or core 0 learns of the close. */
void nats_route_continue(struct nats_route *route, struct core *core);
/* Frees a route whose connection is closed, without telling any core. */
void nats_route_free(struct nats_route *route);

/* peers.c: each core's copy of the peers */
NODISCARD bool nats_peers_open(struct nats_core *home);
void nats_peers_close(struct nats_core *home);
/* Core 0. Tells every core about the route's peer. */
void nats_peers_publish(const struct nats_route *route, enum bus_peer_event event);
/* Core 0. Describes this server. */
const struct bus_peer *nats_peers_self(struct nats_routes *routes);
/* Calls the listeners of this core. */
void nats_peers_notify(struct nats_peers *peers, const struct bus_peer *peer,
                       enum bus_peer_event event);
/* Tells the listeners of this core that the peer's route leaves it. */
void nats_peers_notify_moved(struct nats_peers *peers, uint32_t place);
/* Returns whether clients get the addresses of the servers. */
bool nats_peers_advertises(const struct nats_core *home);
/* Appends the addresses of this server and its peers for a client, separated by blanks. local is
 * the address at which this server was reached. */
void nats_peers_add_urls(const struct nats_core *home, enum nats_kind kind, const char *local,
                         struct text *out);
/* The same for this server alone. */
void nats_peers_add_own_url(const struct nats_core *home, enum nats_kind kind, const char *local,
                            struct text *out);
/* Appends "host:port", with brackets around an IPv6 address. */
void nats_peers_add_address(struct text *out, struct slice host, uint16_t port);

/* route_control.c: the frames that need core 0, for a route on another core */
enum nats_route_step { NATS_ROUTE_HANDLE, NATS_ROUTE_SKIP, NATS_ROUTE_WAIT };
/* Decides about the frame at the start of the input. After NATS_ROUTE_WAIT the input is paused, and
 * the same frame must be presented again. */
enum nats_route_step nats_route_control_check(struct nats_route *route,
                                              enum wire_nats_status status,
                                              const struct wire_nats_route_frame *frame,
                                              struct buf_range input);

/* route_move.c: these implement conn_ops */
bool nats_route_move_is_free(struct conn *conn);
void nats_route_move_begin(struct conn *conn, unsigned to);
void nats_route_move_arrive(struct conn *conn, struct core *from);

/* route_handshake.c */
void nats_route_handshake_begin(struct nats_route *route);
void nats_route_handshake_connect(struct nats_route *route, struct slice json);
void nats_route_handshake_info(struct nats_route *route, struct slice json);
/* Copies a name from outside for an error message. */
const char *nats_route_handshake_printable(struct slice name,
                                           char out[NATS_ROUTE_HOST_SIZE_MAX + 1]);
void nats_route_handshake_forget(struct nats_route *route);

/* route_certificate.c */
/* Copies what is needed later from the session, which may move to another core. */
void nats_route_certificate_keep(struct nats_route *route);
/* Closes the route and returns false if pinned_certs excludes the other server. */
bool nats_route_certificate_check_pin(struct nats_route *route);
/* Returns whether the subject or an alternative name of the other server is the cluster's user. */
bool nats_route_certificate_names_user(const struct nats_route *route);
/* Decides whether the certificate of a server that has connected is that of a member, and passes
 * the result to done, possibly synchronously. done is not called if the route closes first. */
typedef void (*nats_route_certificate_fn)(struct nats_route *route, bool is_member);
void nats_route_certificate_check(struct nats_route *route, nats_route_certificate_fn done);
void nats_route_certificate_forget(struct nats_route *route);

/* route_info.c */
/* seen is the address from which the server is seen. The caller deinitializes out->arena, also
 * after a failure. */
NODISCARD bool nats_route_info_parse(struct slice json, const char *seen,
                                     struct nats_route_info *out);
/* Sends INFO with this JSON. */
void nats_route_info_send_json(struct nats_route *route, const struct text *json);
void nats_route_info_send(struct nats_route *route);
/* Sends this server's INFO to all peers again. */
void nats_route_info_update(struct nats_routes *routes);
/* Tells the other peers of a new one. */
void nats_route_info_gossip(const struct nats_route *route);

/* route_seed.c */
/* Returns NULL if memory is short or the host is too long. */
struct nats_seed *nats_route_seed_add(struct nats_routes *routes, enum nats_seed_kind kind,
                                      struct slice host, uint16_t port);
void nats_route_seed_remove(struct nats_seed *seed);
/* Makes the configured seeds those of routes->config. */
void nats_route_seed_configure(struct nats_routes *routes);
/* Connects to a server that is not a peer, unless an attempt is in flight. */
void nats_route_seed_discover(struct nats_routes *routes, const struct bus_peer *server);
/* Notes the server that the seed's route has reached. */
void nats_route_seed_identify(struct nats_seed *seed, struct slice id);
/* Returns whether the server that the seed has reached is this one or a peer. */
bool nats_route_seed_is_connected(const struct nats_seed *seed);
/* Notifies the listeners that the seed's server may have another route host. */
void nats_route_seed_notify(const struct nats_seed *seed);
/* Schedules the attempts that follow the end of a route. */
void nats_route_seed_closed(struct nats_route *route);
/* Returns the entry of the configuration for this seed, or NULL. */
const struct nats_config_route *nats_route_seed_entry(const struct nats_seed *seed);
/* Returns the host of the configured route that leads to the server, or a null slice. */
struct slice nats_route_seed_host(const struct nats_routes *routes, struct slice id);
size_t nats_route_seed_missing_count(const struct nats_routes *routes, struct text *addresses);
enum err nats_route_seed_register(struct nats_routes *routes, int32_t node_id, struct slice host,
                                  uint16_t port);

/* route_name.c: configured names that have several addresses */
void nats_route_name_init(struct nats_seed *seed);
void nats_route_name_deinit(struct nats_seed *seed);
/* Call when a configured seed or one of its addresses has reached a server. */
void nats_route_name_identified(struct nats_seed *seed);
/* Call when a server has become a peer, since a name may have gained its address. */
void nats_route_name_refresh(struct nats_routes *routes);
/* Returns whether the name of a configured seed or an address has led to several servers. */
bool nats_route_name_is_shared(const struct nats_seed *seed);
/* Returns whether all addresses of a configured seed are known to lead to one server. */
bool nats_route_name_is_exclusive(const struct nats_seed *seed);

/* route_conns.c: the connections that limited accounts have on other servers */
void nats_route_conns_init(struct nats_routes *routes);
void nats_route_conns_deinit(struct nats_routes *routes);
/* Forgets the counts of a region's silent servers, or of all until each reports again. */
void nats_route_conns_forget(struct nats_route *gateway, bool is_all);
/* Any core. Call when an account has gained or lost a connection; shared may be NULL. */
void nats_route_conns_changed(struct nats_core *home, struct nats_account_shared *shared);
void nats_route_conns_join(struct nats_route *route);
/* Forgets the connections of a server that is no longer a peer. */
void nats_route_conns_leave(struct nats_route *route);
/* Follows the accounts and limits of core 0's configuration. */
void nats_route_conns_reload(struct nats_routes *routes);
/* Any core. Returns whether a message of a nats-server reports the connections of an account. */
bool nats_route_conns_is_report(const struct nats_core *home,
                                const struct wire_nats_route_frame *frame);
/* Reads such a message. */
void nats_route_conns_observe(struct nats_route *route, const struct wire_nats_route_frame *frame);

/* route_announce.c: this node's interest */
void nats_route_announce_init(struct nats_routes *routes, uint64_t seed);
void nats_route_announce_deinit(struct nats_routes *routes);
/* Core 0. Counts the change, and tells the peers if it matters to them. */
void nats_route_announce(struct nats_core *home, const struct nats_route_change *change);
/* Counts a peer's subscription for the gateways. Only a Leat node leaves its imports out. */
void nats_route_announce_peer(struct nats_routes *routes, const struct nats_route_change *change,
                              bool is_leat);
/* Sends all interest to a new peer or inbound gateway. */
void nats_route_announce_all(struct nats_route *route);
/* Follows the exports and imports of core 0's configuration. */
void nats_route_announce_imports(struct nats_routes *routes);

/* route_interest.c: the peers' interest */
void nats_route_interest_init(struct nats_routes *routes);
void nats_route_interest_receive(struct nats_route *route,
                                 const struct wire_nats_route_frame *frame);
/* Applies the interest in accounts that were unknown when it arrived. */
void nats_route_interest_retry(struct nats_route *route);
/* Announces the interest of all peers to a core. */
void nats_route_interest_tell(struct nats_routes *routes, unsigned to);
/* Removes a closed route's interest. Returns false if some is left for a later turn. */
bool nats_route_interest_drop(struct nats_route *route);
/* Frees the entries without telling any core. */
void nats_route_interest_deinit(struct nats_route *route);
/* Calls visit for each of the peer's subscriptions. */
typedef void (*nats_route_interest_fn)(void *arg, struct slice account, struct slice subject,
                                       bool is_queue);
void nats_route_interest_visit(const struct nats_route *route, nats_route_interest_fn visit,
                               void *arg);

/* route_receive.c */
/* On the route's core, delivers a message. */
void nats_route_receive(struct nats_route *route, const struct wire_nats_route_frame *frame,
                        struct buf *buf);
/* Finds the number of the account with this name. Returns false if there is no such account. */
bool nats_route_receive_account(const struct nats_core *home, struct slice name, uint32_t *out);
/* Returns this core's endpoint for an addressed message, or NULL. */
struct bus_endpoint *nats_route_receive_endpoint(const struct nats_core *home,
                                                 const struct wire_nats_route_frame *frame);
/* Passes an addressed message to its endpoint on core 0 or on the route's core. */
void nats_route_receive_addressed(struct nats_core *home, struct nats_route *route,
                                  const struct wire_nats_route_frame *frame, struct buf *buf,
                                  uint32_t account);

/* route_distant.c: the JetStream messages of a gateway */
/* Reads the fields of an XMSG. The route's client becomes the user whom the frame names, if the
 * regions share users. */
void nats_route_distant_read(struct nats_route *route, const struct wire_nats_route_frame *frame,
                             struct nats_message *message);
void nats_route_distant_name_asker(const struct nats_route *route, struct nats_message *message);
/* Returns whether this cluster's services may get the message. */
bool nats_route_distant_is_served(const struct nats_route *route,
                                  const struct nats_message *message);
/* Passes a message that is only for JetStream to that, or responds with status 503. */
void nats_route_distant_deliver(const struct nats_route *route, struct nats_message *message);
/* Reports to the other cluster's client that the ACLs deny its request. */
void nats_route_distant_refuse(const struct nats_route *route, const struct nats_message *request);

/* route_resolve.c: accounts that a peer has and this node lacks */
/* Asks the URL resolver for the account, if there is one. */
void nats_route_resolve(struct nats_route *route, struct slice account);
/* Returns whether an addressed message must wait behind earlier ones of its account. */
bool nats_route_resolve_is_behind(const struct nats_route *route, struct slice account);
/* Delivers an addressed message on core 0, now or when its account has been fetched, or responds
 * with status 503. */
void nats_route_resolve_deliver(struct nats_route *route, const struct wire_nats_route_frame *frame,
                                struct buf *buf);
void nats_route_resolve_deinit(struct nats_route *route);
