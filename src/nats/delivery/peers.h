// The peers as each core knows them, and the sending of messages to them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/peers.h"
#include "lib/wire/nats_route.h"
#include "nats/delivery/conn.h"
#include "nats/delivery/leaves.h"

/* Queue groups with this prefix belong to services. */
#define NATS_PEERS_GROUP_PREFIX BUS_JETSTREAM_GROUP
/* The queue group in which a node announces the subjects that are bound to its topics. */
#define NATS_PEERS_BOUND_GROUP NATS_PEERS_GROUP_PREFIX "bound"
/* Begins the names of nats_account_interest_group(). */
#define NATS_PEERS_IMPORT_GROUP NATS_PEERS_GROUP_PREFIX "import_"

/* Among the groups of a frame to another Leat, this word stands for NATS_VIA_UNEXPORTED. It lacks
 * the prefix, so that a server which does not know it takes it for a group without members. */
#define NATS_PEERS_UNEXPORTED "$LEAT.unexported"

static inline bool nats_peers_is_own_group(struct slice name)
{
    size_t size = sizeof(NATS_PEERS_GROUP_PREFIX) - 1;
    return name.size >= size && memcmp(name.data, NATS_PEERS_GROUP_PREFIX, size) == 0;
}

enum nats_peers_limit {
    NATS_ROUTE_LINE_SIZE_MAX = 16 << 20,
    NATS_ROUTE_BODY_SIZE_MAX = 2 * NATS_CONFIG_PAYLOAD_MAX,
    NATS_ROUTE_PENDING_FACTOR = 4, /* a route may queue so many times max_pending */
    NATS_PEERS_HASH_SIZE = 6,      /* of a name in the prefix of a reply subject */
};

/* The peers to which a subscription is announced. */
enum nats_audience {
    NATS_AUDIENCE_LEAT = 1,
    NATS_AUDIENCE_FOREIGN = 2, /* nats-servers */
    NATS_AUDIENCE_ALL = 3,
    NATS_AUDIENCE_IMPORTED = 4, /* also in the accounts from which its own imports a stream */
};

/* A change in this node's subscriptions. */
struct nats_route_change {
    uint32_t account;
    struct slice subject;
    struct slice queue;
    uint8_t audience;  /* enum nats_audience */
    int8_t delta;      /* 1 or -1 */
    struct slice leaf; /* the cluster of the leaf node that has the subscription; null: none */
};

/* One core's copy of a peer or a gateway. A change replaces the copy. */
struct nats_link {
    struct bus_peer peer;
    struct core_message message;
    enum bus_peer_event event;
    struct list node; /* in links, gateways or entries, then in retired */
    uint32_t place;
    struct slice client_urls;
    struct slice websocket_urls;
    struct slice leaf_urls;
    struct slice cluster_name; /* this server's; it outlives the link */
    bool has_headers;
    bool reads_lmsg;
    bool traces;
    bool reports_answers;
    bool has_shares;       /* see share.h */
    bool grants_permits;   /* see permit.c; never a gateway */
    bool reads_unexported; /* a gateway that knows NATS_PEERS_UNEXPORTED */
    bool is_short;         /* it lacks the memory for further subscriptions */
    bool is_member;        /* both servers are members of a KRaft cluster */
    bool precedes;         /* it is a member, and has a lower node id than this one */
    bool is_gateway;
    bool is_outbound;  /* a gateway that takes messages */
    bool shares_users; /* a gateway whose ends believe the user names of each other */
    /* Of a gateway's cluster or a peer's server id; only on a server with gateways. */
    uint8_t hash[NATS_PEERS_HASH_SIZE];

    struct buf *out; /* frames are written here */
    uint32_t out_used;
    bool stays_here; /* the frame that is being written was handed over to this core */
    /* The message that is being published. */
    bool is_target;
    struct nats_link *next_target;
    struct text groups;
    uint8_t texts[];
};

/* Frames that a core has written for a peer. */
struct nats_frames {
    uint32_t place;
    uint32_t messages;
    uint64_t route_id;
    uint64_t bytes; /* of their payloads */
    struct buf_range range;
    bool is_control; /* core 0's lines about subscriptions and servers, which never wait */
    bool is_rest;    /* the range begins inside a frame */
};

/* Frames that cannot be queued on their connection yet, oldest first. */
struct nats_backlog {
    struct nats_backlog_entry *entries;
    size_t count;
    size_t capacity;
    size_t size;                   /* bytes */
    enum conn_close_reason reason; /* if is_broken */
    bool is_broken;                /* a frame did not fit, so the route must close */
};

/* The output of a route to a peer. It belongs to the core of the connection. */
struct nats_egress {
    struct conn *conn;
    struct nats_conn *client; /* has the connection's share of the memory (output.h) */
    uint64_t route_id;        /* does not change, like place */
    uint32_t place;
    struct list node; /* in waiting_egresses while frames wait */
    struct nats_backlog waiting;
    struct nats_backlog early; /* belongs to the core that expects the connection */
    bool is_leaving;
    bool is_gateway;  /* an outbound one */
    uint64_t full_ns; /* a gateway has been full since then; 0: it is not */
    /* Every core may read these. */
    struct metric_counter messages;
    struct metric_counter bytes;
};

/* The state of the routes that all cores share. The arrays are indexed by place. */
struct nats_peers_output {
    /* The core that takes the frames for the peer. One store switches all cores, so the frames of a
     * client that changes cores at the same time keep their order. */
    _Atomic unsigned cores[INTEREST_CORES_MAX];
    struct metric_counter full[INTEREST_CORES_MAX];    /* 1 while the route is full */
    struct metric_counter pending[INTEREST_CORES_MAX]; /* bytes in the output of its connection */
    struct metric_counter written[INTEREST_CORES_MAX]; /* bytes that were ever added to that */
    size_t pending_size_max;
    _Atomic uint64_t added_count; /* subscriptions that the cores have reported for the peers */
    /* The rest is for gateways. */
    _Atomic uint64_t rtts_ns[INTEREST_CORES_MAX];
    _Atomic uint64_t recent_until_ns; /* some subscription of the cluster is new until then */
    uint8_t reply_prefix[NATS_LEAVES_GATEWAY_PREFIX_SIZE];
};

/* Asks core 0 to confirm that it has announced the subscriptions that were added so far. */
struct nats_peers_sync {
    struct core_message message;
    bool is_out;
    uint64_t asked_count;     /* added_count when it left */
    uint64_t confirmed_count; /* of the last one that returned */
    /* Core 0 uses these while it has the message. */
    struct list node;
    unsigned core;  /* whose reports it waits for */
    uint64_t count; /* of them */
};

struct nats_peers {
    struct bus_peers bus;
    struct nats_core *home;
    struct nats_peers_output *output;
    struct nats_link *places[INTEREST_CORES_MAX];
    uint32_t place_end; /* no peer has this place or a higher one */
    struct list links;
    struct list gateways; /* the outbound ones */
    struct list entries;  /* the inbound gateways */
    struct list retired;  /* freed in a later turn, because services may still use them */
    struct list listeners;
    struct list endpoints; /* struct bus_endpoint */
    struct core_task task; /* frees retired links, and flushes parcels */
    struct nats_link *targets;
    /* No member with a lower node id is a peer, so this node sends the records of the cluster's
     * topics to queue groups and to servers that are not members. */
    bool is_first;
    bool has_short;                            /* some peer is short of memory */
    uint32_t urls_serial;                      /* counts the changes of the addresses for clients */
    const struct wire_nats_route_frame *frame; /* that is being delivered */

    /* peers_output.c */
    struct nats_egress *egresses[INTEREST_CORES_MAX]; /* the open routes on this core */
    struct nats_egress *expected[INTEREST_CORES_MAX]; /* routes that are moving here */
    struct list waiting_egresses;
    struct nats_peers_sync sync;
    struct metric_counter reported_count; /* new subscriptions, sent to core 0 */
    uint64_t received_count;              /* core 0: those of them that have arrived */
    struct list syncs;                    /* only on core 0: syncs that wait for reports */
};

/* Returns the core that takes the frames for the peer. */
static inline unsigned nats_peers_core(const struct nats_peers *peers, uint32_t place)
{
    return atomic_load_explicit(&peers->output->cores[place], memory_order_acquire);
}

/* Extends the frames if the next ones follow them in the same buffer. */
static inline bool nats_peers_join(struct nats_frames *frames, const struct nats_frames *next)
{
    if (frames->route_id != next->route_id || frames->range.buf != next->range.buf ||
        frames->range.offset + frames->range.size != next->range.offset ||
        frames->is_control != next->is_control)
        return false;
    frames->range.size += next->range.size;
    frames->messages += next->messages;
    frames->bytes += next->bytes;
    return true;
}

/* peers_send.c */
/* Returns whether the peer may get the message, for a queue group or, if group is null, for its
 * other subscribers. */
bool nats_peers_admits(struct nats_core *home, uint32_t place, const struct nats_message *message,
                       struct slice group);
/* Makes an admitted peer a target of the message that is being published. */
void nats_peers_add(struct nats_peers *peers, uint32_t place, struct slice group);
/* Sends one frame to each target. Parcels must be flushed afterwards. */
void nats_peers_send(struct nats_core *home, struct nats_message *message);
/* Adds the message's origin to a frame, if the peer needs it to check its subscribers. */
void nats_peers_set_origin(struct nats_core *home, const struct nats_link *link,
                           const struct nats_message *message,
                           struct wire_nats_route_extension *extension);
/* Sends one frame from a service. buf holds its payload, and may be NULL. */
enum bus_send_result nats_peers_send_frame(struct nats_core *home, struct nats_link *link,
                                           const struct wire_nats_route_frame *frame,
                                           struct buf *buf);
/* Returns the XMSG of an addressed message. Its account is null if that has been removed. */
struct wire_nats_route_frame nats_peers_frame_of(const struct nats_core *home,
                                                 const struct bus_addressed *addressed);
enum bus_send_result nats_peers_send_addressed(struct bus_peers *bus, const struct bus_peer *to,
                                               const struct bus_addressed *addressed);
/* Reports the answer to a request that a core of the peer has sent. */
void nats_peers_send_answer(struct nats_core *home, uint32_t place, uint32_t core, uint64_t ticket);
/* Sends complete lines to a peer that this core knows. Returns false if out of memory. */
bool nats_peers_send_lines(struct nats_core *home, uint32_t place, struct slice lines,
                           bool is_control);

/* peers_output.c */
/* Queues the frames on their route, if that is on this core or on its way here. Returns whether the
 * route is full. */
bool nats_peers_output_write(struct nats_peers *peers, const struct nats_frames *frames);
/* Updates output->full for a route on this core, and returns whether it is full. */
bool nats_peers_output_measure(struct nats_peers *peers, struct nats_egress *egress);
/* This core has the connection from now on. The frames that have waited for it follow. */
void nats_peers_output_open(struct nats_peers *peers, struct nats_egress *egress);
/* This core no longer has the connection. The frames that wait stay in the egress. */
void nats_peers_output_leave(struct nats_peers *peers, struct nats_egress *egress);
/* Closes the connection after all its frames, if it is open on this core. */
void nats_peers_output_close(struct nats_peers *peers, uint32_t place);
/* The connection that this core expects does not come. */
void nats_peers_output_cancel(struct nats_peers *peers, struct nats_egress *egress);
/* Call when this core has passed a new subscription on for the peers. */
void nats_peers_output_reported(struct nats_peers *peers);
/* Core 0. Call when it has announced so many new subscriptions of that core. */
void nats_peers_output_received(struct nats_peers *peers, unsigned from, uint64_t count);
