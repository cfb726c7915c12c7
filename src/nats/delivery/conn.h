// A connection, its subscriptions and a message, and what the files of this room do with them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "lib/bus/bus.h"
#include "lib/security/principal.h"
#include "lib/wire/nats_json.h"
#include "lib/wire/nats_parser.h"
#include "nats/delivery/sids.h"
#include "nats/delivery/state.h"

struct nats_awaited;
struct nats_prefixes;
struct nats_replies;
struct bus_service;
struct nats_view_append;
struct nats_bound;
struct nats_move;
struct nats_output;
struct nats_trace;
struct nats_frames;
struct nats_delivery_ops;

/* Why input waits; any number of them at a time. */
enum nats_wait {
    NATS_WAIT_LOGIN = 1,        /* a password is being checked */
    NATS_WAIT_STALL = 2,        /* consumers are slow */
    NATS_WAIT_PARCELS = 4,      /* other cores are slow */
    NATS_WAIT_FENCE = 8,        /* other cores have not heard of all subscriptions yet */
    NATS_WAIT_LOG = 32,         /* too many of its messages are not durable yet */
    NATS_WAIT_VIEW = 128,       /* what it subscribed to is not watched yet */
    NATS_WAIT_TOPIC = 64,       /* the topic that it published to is being made */
    NATS_WAIT_DELAY = 256,      /* its login has failed, and the response is delayed */
    NATS_WAIT_PROTOCOL = 65536, /* a reason of a protocol other than NATS */
    NATS_WAIT_HOLDS = 512,      /* a PONG waits for messages that a service takes to another core */
    NATS_WAIT_CLAIMS = 1024,    /* the subjects of the cluster's streams are not known yet */
    NATS_WAIT_INTEREST = 16     /* this core has not heard of the others' subscriptions yet */
};

/* The topics whose withheld messages the audit log has recorded for a connection recently. */
struct nats_withheld {
    uint64_t until_ns;
    uint32_t count;
    uint32_t hashes[8];
};

struct nats_conn {
    struct conn *conn; /* NULL: closed, only parcels and subscriptions still know it */
    struct nats_core *home;
    struct nats_move *move; /* while it changes cores with its subscriptions; NULL: it does not */
    struct nats_account_state *acc;                /* of its account, on home */
    uint32_t account;                              /* its number; 0: $G */
    const struct nats_mapping *mappings;           /* of its account; NULL: none */
    const struct nats_import_route *import_routes; /* of its account */
    struct nats_account_shared *shared;            /* that counts it; NULL: $G */
    struct nats_config *config;
    const struct nats_delivery_ops *delivery; /* foreign.h; NULL: it speaks NATS */
    struct nats_conn *next_ending;            /* in nats_core.endings */
    enum nats_kind kind;
    const struct security_principal *principal; /* anonymous until it has logged in */
    struct list node;
    struct nats_sids subs;
    struct nats_sids_walk subs_end; /* once it is closed: how far they are removed */
    struct core_task end_task;      /* goes on with that */
    struct core_timer stall_timer;
    struct wire_nats_connect connect; /* its strings are in nats_client.text */
    struct nats_replies *replies;     /* NULL: no permission for responses */
    struct nats_prefixes *prefixes;   /* gateways.h; NULL: none */
    uint64_t asker;                   /* of its requests (answers.h); 0 without an authorizer */
    struct nats_awaited *awaited;     /* the reply subjects of its unanswered requests */
    struct nats_awaited *relayed;     /* the same for the requests sent over a leaf link */
    struct nats_conn *stalled_by;     /* while NATS_WAIT_STALL; NULL: a consumer on another core */
    struct list stalled;              /* node in stalling of the one that stalled it */
    struct list stalling;
    struct nats_output *output; /* output.h; NULL while little output waits */
    size_t quiet_size;          /* up to which its output needs no check */
    size_t held_size;           /* of messages that its protocol has not yet queued */

    struct nats_view_append *append; /* being gathered, or NULL */
    size_t append_size_out;          /* bytes that are not durable yet */
    unsigned appends_out;            /* and other things under way that know it */

    /* Only a leaf connection has these. See nats_message for the first two. */
    uint64_t leaf;
    uint32_t via;
    struct slice leaf_cluster;

    uint64_t id;
    unsigned waits; /* enum nats_wait */
    unsigned parcels_out;
    unsigned holds[BUS_HOLD_COUNT]; /* of services that carry its messages */
    enum nats_reason reason;        /* NONE: it is open */
    bool is_connected;              /* CONNECT was accepted */
    bool headers;
    bool is_tls_first; /* its handshake began before INFO */
    bool is_unsynced;  /* subscriptions changed that other cores may not know yet */
    bool is_route;     /* it stands for a route, whose messages it publishes (nats/route/route.h) */
    bool met_full;     /* a route: a receiver of its messages is slow */
    bool has_requests; /* least_loaded has given it a request */
    bool is_ending;    /* it is in nats_core.endings */
    bool is_filtered;  /* a subscription has overlapped its denied subjects */

    uint64_t input_ns; /* last operation other than PONG */
    uint64_t rtt_ns;
    int64_t opened_ms;
    uint64_t opened_ns;
    uint64_t in_messages;
    uint64_t in_bytes;
    uint64_t out_messages;
    uint64_t out_bytes;
    struct nats_withheld withheld;
};

static inline bool nats_conn_is_open(const struct nats_conn *conn)
{
    return conn->conn && conn->reason == NATS_REASON_NONE;
}

static inline bool nats_conn_is_held(const struct nats_conn *conn)
{
    return conn->holds[BUS_HOLD_PASSING] > 0 || conn->holds[BUS_HOLD_WAITING] > 0;
}

struct nats_sub {
    struct interest_sub interest;
    struct nats_conn *conn; /* NULL: the subscription of a service */
    union {
        struct nats_sub *next_sid; /* of its chain in conn->subs */
        struct bus_service *service;
    };
    struct nats_sub *next_finished;
    uint64_t delivered;
    union {
        uint64_t max; /* 0: none */
        uint64_t tag; /* free for a connection with its own nats_conn.delivery */
    };
    bool is_finished;
    uint8_t text[]; /* sid, subject, queue */
};

static inline struct slice nats_conn_sid(const struct nats_sub *sub)
{
    return slice_make(sub->text, (size_t)(sub->interest.text - sub->text));
}

/* What a subscription with so much text takes. */
static inline size_t nats_conn_sub_size(size_t text_size)
{
    size_t size = offsetof(struct nats_sub, text) + text_size;
    return size > sizeof(struct nats_sub) ? size : sizeof(struct nats_sub);
}

/* The charge for a subscription of this size, with its buckets in the sid table and the trie. */
static inline size_t nats_conn_sub_charge(size_t size)
{
    return size + BUDGET_MALLOC_SIZE + 2 * sizeof(void *);
}

static inline size_t nats_conn_sub_text_size(const struct nats_sub *sub)
{
    return nats_conn_sid(sub).size + sub->interest.subject_size +
           interest_queue_size(&sub->interest);
}

/* A reader of a partition, as those who carry its messages know it. */
struct nats_source {
    unsigned parcels_out;
    bool met_full; /* some taker of what it sent is slow */
    bool is_cluster_topic;
};

/* The path of a message, which limits its receivers. */
enum nats_via {
    NATS_VIA_IMPORT = 1,          /* it is the copy for an account that imports a stream */
    NATS_VIA_FOREIGN = 2,         /* a nats-server or a gateway has sent it to this node */
    NATS_VIA_GROUPS_ONLY = 4,     /* the subscribers outside queue groups have it already */
    NATS_VIA_CLIENTS_ONLY = 8,    /* services must not get it */
    NATS_VIA_SERVICE_GROUP = 16,  /* the peer has chosen this node's service */
    NATS_VIA_BOUND_GROUP = 32,    /* the peer has chosen this node to store it */
    NATS_VIA_SERVICE_IMPORT = 64, /* it is the copy for an account that exports a service */
    NATS_VIA_STORED = 32768,      /* the streams of its own account have it already */
    NATS_VIA_PARCEL = 128,        /* another core has matched it first */
    NATS_VIA_LEAF = 256,          /* only the queue groups in nats_core.named_groups get it */
    NATS_VIA_HUB = 512,           /* the hub sends it to each node, so no peer gets it */
    NATS_VIA_UNCHOSEN = 1024,     /* and has chosen another node for what any node can take */
    NATS_VIA_SPOKE_LINK = 2048, /* it comes from a hub; unlike the last two, a mapping keeps this */
    NATS_VIA_ANSWER = 4096,     /* it is the server's answer to nats_message.asker */
    NATS_VIA_DESCRIBED = 8192,  /* its Nats-Request-Info is for JetStream, not for subscribers */
    NATS_VIA_GATEWAY = 16384,   /* it has crossed a gateway, and crosses no other */
    NATS_VIA_DISTANT = 1 << 16, /* it comes from another cluster; unlike the last, routes keep it */
    NATS_VIA_PERSONAL = 1 << 17,   /* that cluster has allowed it for nats_message.asker alone */
    NATS_VIA_PLACED = 1 << 18,     /* that cluster has sent it to this one's JetStream alone */
    NATS_VIA_UNEXPORTED = 1 << 19, /* a service import's request or response: no stream export */
};

/* A message on its way to subscribers of one core. */
struct nats_message {
    struct nats_conn *publisher; /* NULL: on another core */
    struct nats_source *source;  /* NULL: no reader */
    struct slice to;             /* its subscribers get the message; null: those of subject */
    struct slice subject;        /* that they are shown */
    struct slice reply;          /* null: none */
    struct slice size_text;
    struct slice header_text;
    uint32_t header_size;
    /* Of another name, behind the subject's bytes, which must not be denied either; 0: none. */
    uint32_t also_size;
    struct buf_range payload; /* header and payload; "\r\n" lies behind it */
    struct nats_trace *trace; /* NULL: none */
    uint32_t account;         /* whose subjects these are; 0: $G */
    bool met_full;            /* out: some taker is slow */
    bool names_client;        /* its Nats-Request-Info is the server's */
    bool is_last;             /* no more answers to the same request follow */
    bool is_forwarded;        /* a service of another account gets the request, too */
    bool is_unchecked;        /* the server's own: no import makes a JetStream request of it */
    bool has_routed_reply;    /* a prefix lies before the reply subject; see gateways.h */
    uint8_t hops;             /* cores whose members of the group had just left */
    uint16_t peer;            /* the place of the peer that has sent it; 0: none */
    uint32_t via;             /* enum nats_via */
    uint32_t run_as_size;     /* of who publishes, behind the payload's "\r\n"; 0: nobody asks */
    /* Identifies the cluster and the account of the leaf connection that has sent it, so that it
     * does not return there; 0: none. */
    uint64_t leaf;
    uint64_t asker; /* of the request that it is or answers; 0: none */
    struct bus_origin origin;
};

/* Sets all fields but the subjects and the sizes of the line; clearing it first would cost more. */
static inline void nats_conn_message_init(struct nats_message *message, struct nats_conn *publisher,
                                          struct buf_range payload)
{
    message->publisher = publisher;
    message->source = NULL;
    message->to = SLICE_NULL;
    message->also_size = 0;
    message->account = publisher->account;
    message->trace = publisher->home->trace;
    message->payload = payload;
    message->met_full = false;
    message->names_client = false;
    message->is_last = false;
    message->is_forwarded = false;
    message->is_unchecked = false;
    message->has_routed_reply = false;
    message->hops = 0;
    message->peer = 0;
    message->via = publisher->via;
    message->leaf = publisher->leaf;
    message->asker = publisher->asker;
    message->run_as_size = 0;
    message->origin.is_set = false;
}

/* The subject whose subscribers get the message. */
static inline struct slice nats_conn_address(const struct nats_message *message)
{
    return message->to.data ? message->to : message->subject;
}

/* conn_state.c, conn_error.c and conn_input.c */
/* -ERR 'words "subject" using queue "queue"more'; queue may be null. */
void nats_conn_fail_subject(struct nats_conn *conn, const char *words, struct slice subject,
                            struct slice queue, const char *more);
/* What a client is told of a subscription that a new configuration takes away. */
void nats_conn_fail_removed(struct nats_conn *conn, const struct nats_sub *sub);
/* Sends what is queued and closes. */
void nats_conn_end(struct nats_conn *conn, enum nats_reason reason);
/* Closes at once. */
void nats_conn_cut(struct nats_conn *conn, enum nats_reason reason);
/* Of listeners for clients. */
void nats_conn_set_listener_limits(const struct nats_config *config, struct conn_limits *out);
/* Of all cores; from any. */
uint64_t nats_conn_count(const struct nats *nats);
void nats_conn_wait(struct nats_conn *conn, enum nats_wait wait);
void nats_conn_resume(struct nats_conn *conn, enum nats_wait wait);
/* Call before and after a connection's input is processed. */
void nats_conn_input_begins(struct nats_conn *conn);
void nats_conn_input_ends(struct nats_conn *conn);
/* A parcel came home. */
void nats_conn_unref(struct nats_conn *conn);
void nats_conn_send(struct nats_conn *conn, const char *text);

/* subs.c */
/* ERR_EXISTS: the sid is taken, and the first one stays. */
enum err nats_subs_insert(struct nats_conn *conn, const struct wire_nats_request *request);
void nats_subs_remove(struct nats_sub *sub);
/* Returns whether readers of partitions serve a subscription to the filter. */
bool nats_subs_is_fed(const struct nats_conn *conn, struct slice filter);

void nats_subs_remove_all(struct nats_conn *conn);
/* The connection is closed: many are removed in later turns, the last of which frees it. */
void nats_subs_end(struct nats_conn *conn);
/* Frees one that nobody knows any more. */
void nats_subs_free(struct nats_sub *sub);
/* Subscriptions that got their last message. */
void nats_subs_remove_finished(struct nats_core *home);

/* deliver.c */
/* Room at home->fill_used of home->fill, to whose ranges any number of connections can refer; NULL:
 * out of memory. */
uint8_t *nats_deliver_room(struct nats_core *home, size_t size);
/* Returns how many got it. */
size_t nats_deliver_plain(struct nats_core *home, struct nats_message *message,
                          const struct interest_match *match);
bool nats_deliver_group(struct nats_core *home, struct nats_message *message,
                        const struct interest_group *group, uint32_t index);
/* The same when nobody elsewhere takes it: a member that changes cores does, though what is sent to
 * it on its other core may then come first. */
bool nats_deliver_group_last(struct nats_core *home, struct nats_message *message,
                             const struct interest_group *group);
bool nats_deliver_one(struct nats_core *home, struct nats_message *message, struct nats_sub *sub);
/* Returns whether the subscription of a connection is open, and has the rights for the message. */
bool nats_deliver_is_allowed(const struct nats_sub *sub, const struct nats_message *message);
/* Call when home->endings is set, after all subscriptions of this core have got the message. */
void nats_deliver_end(struct nats_core *home, const struct nats_message *message);
void nats_deliver_deinit(struct nats_core *home);

/* replies.c */
/* Tracks them if the user's permissions say so. */
void nats_replies_start(struct nats_conn *conn);
void nats_replies_track(struct nats_conn *conn, struct slice reply);
bool nats_replies_allow(struct nats_conn *conn, struct slice subject);
/* Frees the reply subjects if all have expired. Otherwise new requests remove the old ones. */
void nats_replies_expire(struct nats_conn *conn);
void nats_replies_free(struct nats_conn *conn);

/* stall.c */
/* The producer's input waits until the consumer (NULL: on another core) has caught up, for a moment
 * at most. */
void nats_stall_begin(struct nats_conn *producer, struct nats_conn *consumer);
/* The same, also for a route, which nats_stall_begin() only marks. */
void nats_stall_pause(struct nats_conn *producer, struct nats_conn *consumer);
void nats_stall_run(struct core *core, struct core_timer *timer);
/* The consumer has caught up or is gone. */
void nats_stall_release(struct nats_conn *consumer);
void nats_stall_forget(struct nats_conn *conn);

/* announce.c */
void nats_announce_interest(void *arg, struct slice subject, struct slice queue, uint32_t count);
/* A peer's subscriptions with one filter. */
struct nats_announced {
    uint32_t place;
    uint32_t account;
    struct slice subject;
    struct slice queue;
    uint32_t count;
};
/* Core 0. Tells another core of them. */
void nats_announce_peer(struct nats_core *home, unsigned to,
                        const struct nats_announced *announced);
/* Any core of a server with routes. The peers learn of the change before any later message from
 * this core. */
void nats_announce_for_routes(struct nats_core *home, const struct nats_route_change *change);
/* The same for a client's subscription. */
void nats_announce_client(const struct nats_sub *sub, int8_t delta);
/* The same for a service's subscription. */
void nats_announce_service(struct nats_core *home, const struct nats_sub *sub, int8_t delta);
/* Only with gateways. Returns whether that core has a filter of which this one does not know yet.
 */
bool nats_announce_is_behind(const struct nats_core *home, unsigned core);
void nats_announce_flush(struct nats_core *home);
void nats_announce_run(struct core *core, struct core_task *task);
/* Makes the core hear of the others' interest; the connection waits for that. */
void nats_announce_listen(struct nats_core *home, struct nats_conn *conn);
/* The same for readers: true when it has heard of all. False: nats_ops.interest_complete comes, or
 * memory is short. */
bool nats_announce_is_complete(struct nats_core *home);
/* Makes room to announce all stand-ins of the move to every core. False: out of memory. */
bool nats_announce_reserve(struct nats_core *home, const struct nats_move *move);
/* Sends the announcements off: every other core switches with them. */
void nats_announce_move(struct nats_core *home, struct nats_move *move);
void nats_announce_deinit(struct nats_core *home);

/* parcel.c */
/* group null: for plain subscriptions. False: out of memory. */
bool nats_parcel_add(struct nats_core *home, uint32_t to, const struct nats_message *message,
                     struct slice group);
/* The same for a delivery that goes to no other core. If it is refused, a notice returns. */
bool nats_parcel_add_sole(struct nats_core *home, uint32_t to, const struct nats_message *message);
/* nats_parcel_add() for the receiver of that core's bus: see bus_message.pass_tag. */
bool nats_parcel_add_passed(struct nats_core *home, uint32_t to, const struct nats_message *message,
                            uint64_t tag);
/* Passes the parts of a frame to a core. message is its cause, or NULL. False: out of memory. */
bool nats_parcel_add_frames(struct nats_core *home, uint32_t to, const struct nats_message *message,
                            const struct nats_frames *parts, size_t count);
/* Has another core call nats_queue_report(). */
void nats_parcel_add_answer(struct nats_core *home, uint32_t to, uint32_t place, uint64_t ticket);
/* A parcel of the publisher has been delivered. Frees the publisher if it waited for that. */
void nats_parcel_returned(struct nats_conn *publisher, bool met_full);
void nats_parcel_flush(struct nats_core *home);
/* The core that the message being delivered was sent on. */
uint32_t nats_parcel_from(const struct nats_core *home);
/* The message is kept: for whoever sent it, it is on its way until _unpark, which gets what this
 * returns. */
struct nats_parcel *nats_parcel_park(struct nats_core *home, const struct nats_message *message);
void nats_parcel_unpark(struct nats_core *home, struct nats_parcel *parcel,
                        const struct nats_message *message);
/* To some member of the group, wherever one is. */
void nats_parcel_regroup(struct nats_core *home, const struct nats_message *message,
                         struct slice group);
void nats_parcel_deinit(struct nats_core *home);
