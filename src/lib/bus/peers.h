// The other servers of a NATS cluster, and messages that are addressed to one of them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/bus.h"

enum bus_peers_limit {
    BUS_NODE_NONE = -1,
    BUS_ENVELOPE_SIZE_MAX = 65535,
    BUS_INFO_SIZE_MAX = 4096,
};

/* A server to which this one has an authenticated route, or this server itself. The struct and its
 * slices are valid during the turn. */
struct bus_peer {
    struct slice name; /* server_name; the id if the server has no name */
    struct slice id;   /* server_id, which changes with each start */
    struct slice host; /* of its route listener: advertised, or else as seen from here */
    uint16_t port;
    unsigned core;           /* of its route at the latest call of find or next */
    uint64_t route_id;       /* each route has another */
    struct slice route_host; /* as written in the configured route that led to it; may be empty */
    struct slice local_host; /* this server's address on the route; for self, on the latest one */
    int32_t node_id;         /* its KRaft node id, or BUS_NODE_NONE */
    bool is_leat;            /* false for a nats-server, which has no node id, info or endpoints */
    bool has_jetstream;
    bool names_askers;     /* its messages carry their asker; false for nats-server */
    bool is_lame;          /* it is in lame duck mode */
    struct slice software; /* such as "leat 0.7.0"; may be empty */
    struct slice info;     /* the argument of its set_info; may be empty */
    struct slice region;   /* the cluster of a server behind a gateway; null for a peer */
};

/* Another cluster, to which a gateway leads or should lead. The name is valid during the turn. */
struct bus_region {
    struct slice name;
    bool is_connected;
    bool has_jetstream; /* it is connected, and both ends of the gateway are Leat with JetStream */
    bool shares_users;  /* and both believe the user names of the other */
};

enum bus_peer_event {
    BUS_PEER_UP,
    BUS_PEER_CHANGED, /* its node id, info or lame duck mode */
    BUS_PEER_DOWN,    /* messages that were sent to it may be lost; none is sent again */
};

/* The owner sets changed and moved, which may call any operation except unlisten for another
 * listener. */
struct bus_peer_listener {
    void (*changed)(struct bus_peer_listener *listener, const struct bus_peer *peer,
                    enum bus_peer_event event);
    /* The route leaves this core for peer->core. A message that this call sends to that core
     * arrives before the route's input continues. May be NULL. */
    void (*moved)(struct bus_peer_listener *listener, const struct bus_peer *peer);
    struct list node; /* owned by the bus */
};

/* A message for one endpoint of one Leat node. Subscribers never see it, and neither a client nor a
 * nats-server can send one. */
struct bus_addressed {
    struct slice endpoint; /* its name: at most 255 bytes */
    struct slice envelope; /* opaque; at most BUS_ENVELOPE_SIZE_MAX bytes */
    /* The account, subject, reply, header_size, client, run_as, payload, is_forwarded and origin
     * travel; the trace does not. For send, the slices may point anywhere, the subject may be empty
     * and payload.buf may be NULL; a large payload is referenced and must not change afterwards. On
     * arrival all slices point into payload.buf, and the account has the receiver's number. A
     * message for an account that the receiver does not know is dropped. */
    struct bus_message message;
    /* Another core has passed the message to this one as the core of the route, in a task that it
     * posted when it chose this core. The message then precedes the other core's later
     * messages, even if the route moves. */
    bool is_handed_over;
};

/* The receiver of addressed messages. The owner sets name and receive. */
struct bus_endpoint {
    struct slice name;
    bool is_for_regions; /* it also gets the messages of gateways */
    /* Runs on the route's core if that has an endpoint of this name, and otherwise on core 0. A
     * hold on message.sender keeps the route on its core. It may call any operation of the bus.
     * Every subscription that the sender knew when it sent the message is known here, and on any
     * core to which receive passes the message. Setting message.is_full pauses the route briefly.
     */
    void (*receive)(struct bus_endpoint *endpoint, const struct bus_peer *from,
                    struct bus_addressed *addressed);
    struct list node; /* owned by the bus */
};

enum bus_send_result {
    BUS_SENT,
    BUS_SENT_FULL, /* sent, but the route is congested, and the publisher should pause briefly */
    BUS_NOT_SENT,  /* there is no route to the node, or no memory; the caller may try again */
};

struct bus_peers;
struct text;

struct bus_peers_ops {
    /* These run on the core of the bus. Each core learns of a peer shortly after core 0. */

    /* Iterates over the peers, without this server. Start at position 0; NULL at the end. */
    const struct bus_peer *(*next)(struct bus_peers *peers, size_t *position);
    /* Returns the peer with this node id, or NULL. */
    const struct bus_peer *(*find)(struct bus_peers *peers, int32_t node_id);
    void (*listen)(struct bus_peers *peers, struct bus_peer_listener *listener);
    void (*unlisten)(struct bus_peers *peers, struct bus_peer_listener *listener);
    /* Sends a message to a Leat peer, at most once. The messages that one core sends or publishes
     * to one peer arrive in order. No flush is needed, and bus_service.receive may call this. */
    enum bus_send_result (*send)(struct bus_peers *peers, const struct bus_peer *to,
                                 const struct bus_addressed *addressed);
    /* The same for another region that has Leat's JetStream. Without an endpoint, that JetStream
     * gets the message like one of a client, who is anonymous unless the regions share users. */
    enum bus_send_result (*send_to_region)(struct bus_peers *peers, struct slice region,
                                           const struct bus_addressed *addressed);
    void (*endpoint_open)(struct bus_peers *peers, struct bus_endpoint *endpoint);
    void (*endpoint_close)(struct bus_peers *peers, struct bus_endpoint *endpoint);

    /* These run on core 0, or before the reactor runs. */

    /* Describes this server. The port is 0 until the route listener is open. */
    const struct bus_peer *(*self)(struct bus_peers *peers);
    /* Iterates over the configured and discovered regions. Start at position 0. */
    bool (*region_next)(struct bus_peers *peers, size_t *position, struct bus_region *out);
    /* Sets bus_peer.node_id of this server, and tells the peers. */
    void (*set_node_id)(struct bus_peers *peers, int32_t node_id);
    /* Sets bus_peer.info of this server, and tells the peers. The text is copied, and must be UTF-8
     * of at most BUS_INFO_SIZE_MAX bytes. A server that is not authenticated never sees it. */
    enum err (*set_info)(struct bus_peers *peers, struct slice info);
    /* Keeps a route to the address at which a node is registered, as if it were configured. The
     * address replaces the node's previous one; a null host only removes that. */
    enum err (*set_address)(struct bus_peers *peers, int32_t node_id, struct slice host,
                            uint16_t port);
    /* Returns how many configured routes lead neither to this server nor to a current peer. When
     * the count falls, listeners get BUS_PEER_CHANGED, with this server if the route led to it.
     * Appends their addresses to the text, between commas. */
    size_t (*missing_count)(struct bus_peers *peers, struct text *addresses);
};

/* Each core has one; see bus.peers. */
struct bus_peers {
    const struct bus_peers_ops *ops;
    struct slice cluster_name;
    bool has_gateways;
    bool shares_users; /* with the regions that do so too */
};
