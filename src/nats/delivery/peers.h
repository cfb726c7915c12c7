// The peers as each core knows them, and the sending of messages to them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/peers.h"
#include "lib/wire/nats_route.h"
#include "nats/delivery/conn.h"

/* Queue groups with this prefix belong to services. */
#define NATS_PEERS_GROUP_PREFIX "_leat_"
/* The queue group in which a node announces the subjects that are bound to its topics. */
#define NATS_PEERS_BOUND_GROUP NATS_PEERS_GROUP_PREFIX "bound"

static inline bool nats_peers_is_own_group(struct slice name)
{
    size_t size = sizeof(NATS_PEERS_GROUP_PREFIX) - 1;
    return name.size >= size && memcmp(name.data, NATS_PEERS_GROUP_PREFIX, size) == 0;
}

enum nats_peers_limit {
    NATS_ROUTE_LINE_SIZE_MAX = 16 << 20,
    NATS_ROUTE_BODY_SIZE_MAX = 2 * NATS_CONFIG_PAYLOAD_MAX,
    NATS_ROUTE_PENDING_FACTOR = 4, /* a route may queue so many times max_pending */
};

/* The peers to which a subscription is announced. */
enum nats_audience {
    NATS_AUDIENCE_LEAT = 1,
    NATS_AUDIENCE_FOREIGN = 2, /* nats-servers */
    NATS_AUDIENCE_ALL = 3,
    NATS_AUDIENCE_CLIENT = 4, /* a client's subscription, which imported streams reach as well */
};

/* A change in this node's subscriptions. */
struct nats_route_change {
    uint32_t account;
    struct slice subject;
    struct slice queue;
    uint8_t audience; /* enum nats_audience */
    int8_t delta;     /* 1 or -1 */
};

/* One core's copy of a peer. A change replaces the copy. */
struct nats_link {
    struct bus_peer peer;
    struct core_message message;
    enum bus_peer_event event;
    struct list node; /* in links, then in retired */
    uint64_t route_id;
    uint32_t place;
    struct slice client_urls;
    struct slice websocket_urls;
    bool has_headers;
    bool traces;
    bool reports_answers;
    bool is_short;  /* it lacks the memory for further subscriptions */
    bool is_member; /* both servers are members of a KRaft cluster */
    bool precedes;  /* it is a member, and has a lower node id than this one */

    struct buf *out; /* frames are written here */
    uint32_t out_used;
    /* The message that is being published. */
    bool is_target;
    struct nats_link *next_target;
    struct text groups;
    uint8_t texts[];
};

/* The connections to the peers, by place. All cores share this. */
struct nats_peers_output {
    struct nats_conn *conns[INTEREST_CORES_MAX]; /* core 0; NULL where there is no peer */
    /* 1 while the route to the peer is full. Every core may read these. */
    struct metric_counter full[INTEREST_CORES_MAX];
    size_t pending_size_max;
};

struct nats_peers {
    struct bus_peers bus;
    struct nats_core *home;
    struct nats_peers_output *output;
    struct nats_link *places[INTEREST_CORES_MAX];
    uint32_t place_end; /* no peer has this place or a higher one */
    struct list links;
    struct list retired; /* freed in a later turn, because services may still use them */
    struct list listeners;
    struct list endpoints; /* struct bus_endpoint */
    struct core_task task; /* frees retired links, and flushes parcels */
    struct nats_link *targets;
    /* No member with a lower node id is a peer, so this node sends the records of the cluster's
     * topics to queue groups and to servers that are not members. */
    bool is_first;
    bool has_short;       /* some peer is short of memory */
    uint32_t urls_serial; /* counts the changes of the addresses for clients */
    /* Core 0: the frame that is being delivered. */
    const struct wire_nats_route_frame *frame;
};

/* Frames that a core has written for a peer. */
struct nats_frames {
    uint32_t place;
    uint32_t messages;
    uint64_t route_id;
    uint64_t bytes; /* of their payloads */
    struct buf_range range;
};

/* peers_send.c */
/* Returns whether the peer may get the message, for a queue group or, if group is null, for its
 * other subscribers. */
bool nats_peers_admits(struct nats_core *home, uint32_t place, const struct nats_message *message,
                       struct slice group);
/* Makes an admitted peer a target of the message that is being published. */
void nats_peers_add(struct nats_peers *peers, uint32_t place, struct slice group);
/* Sends one frame to each target. Parcels must be flushed afterwards. */
void nats_peers_send(struct nats_core *home, struct nats_message *message);
enum bus_send_result nats_peers_send_addressed(struct bus_peers *bus, const struct bus_peer *to,
                                               const struct bus_addressed *addressed);
/* Reports the answer to a request that a core of the peer has sent. */
void nats_peers_send_answer(struct nats_core *home, uint32_t place, uint32_t core, uint64_t ticket);
/* Core 0. Queues the frames on their route, if that is still open. Returns whether it is full. */
bool nats_peers_write(struct nats_peers_output *output, const struct nats_frames *frames);
/* Core 0. Updates output->full for a peer's place, and returns whether its route is full. */
bool nats_peers_measure(struct nats_peers_output *output, uint32_t place);
