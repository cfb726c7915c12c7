// The bus: lets internal services subscribe and publish through the NATS front end.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/buf.h"
#include "lib/base/err.h"
#include "lib/base/list.h"
#include "lib/base/slice.h"
#include "lib/base/subject_set.h"
#include "lib/base/uuid.h"
#include "lib/bus/asker.h"

/* Each core has a bus. All calls, and all callbacks to services, run on the core of the bus. */
struct bus;
struct bus_peers;
struct bus_permit;
struct bus_permit_request;
struct bus_sender;
struct bus_service;

/* The outcome of storing a traced message. */
struct bus_store_result {
    struct slice stream;
    struct slice subject;
    struct slice reason; /* why it was not stored; empty if it is or will be stored */
    bool lacks_interest; /* not stored because no consumer has interest */
};

/* Requests a report of a message's outcome (message tracing). */
struct bus_trace {
    bool is_only; /* trace only: do not store the message */
    void (*done)(struct bus_trace *trace, const struct bus_store_result *stored);
};

/* The topic from which a message was read, if a mask covers that topic. Within the topic's account,
 * such a message reaches only users who may read it in that form, whatever its subject. */
struct bus_origin {
    bool is_set;
    uint64_t mask; /* the id of the mask that was applied; 0 for a clear message */
    struct uuid topic;
};

/* A message delivered to a service's subscription. All its slices point into payload.buf. */
struct bus_message {
    uint32_t account; /* account of the subject; 0 is $G */
    struct slice subject;
    struct slice reply;   /* null if there is no reply subject */
    uint32_t header_size; /* header bytes at the start of payload; 0 if none */
    struct slice client;  /* JSON client info, if events need it; null if unknown */
    /* The run-as identity (broker/run_as.h) of a client that starts background work or publishes
     * to streams governed by ACLs. Null if not needed. */
    struct slice run_as;
    uint64_t asker; /* every reply to the message must name it; see lib/bus/asker.h */
    /* Only the asker and super users may see the message, so a stream must check its creator. */
    bool is_private;
    struct buf_range payload; /* headers and payload, followed in the buffer by "\r\n" */
    bool is_forwarded;        /* also delivered to a service in another account, which may reply */
    /* It comes from another account. Core 0 tracks imported pull requests, so these must pass core
     * 0 before they are answered. */
    bool is_imported;
    /* It comes from the hub of a leaf link. The hub announces the subscription to its reply subject
     * on each node's own link, so another node may learn of that only after the message. */
    bool is_from_hub;
    bool is_from_gateway; /* it has entered the cluster here, and its reply leaves at any node */
    bool is_placed;       /* another region has chosen this one for it, so it goes to no third */
    bool is_full;         /* out: the service is congested; the publisher should pause briefly */
    const struct bus_origin *origin; /* NULL unless it is set; only for handles_trace */
    /* NULL if the message is not traced. A service that takes over the trace sets this to NULL
     * immediately and calls done exactly once. */
    struct bus_trace *trace;
    /* The client on this core that has published it, or NULL; see sender_hold. */
    struct bus_sender *sender;
    /* out: a service that takes the message with a tag other than 0 passes it to the receiver of
     * another core, with its trace and in the sender's order. The receiver gets the tag, and the
     * core from which the message comes. */
    uint64_t pass_tag;
    unsigned pass_core;
};

/* Why a service keeps a client on its core. */
enum bus_hold {
    BUS_HOLD_PASSING, /* a message is on its way to another core; a PONG waits for it */
    BUS_HOLD_WAITING, /* a message waits, possibly for seconds */
    BUS_HOLD_COUNT,
};

/* The servers whose messages reach a service. Messages of Leat nodes keep their client, run-as
 * identity and origin; those of a nats-server have none. */
enum bus_reach {
    BUS_REACH_NODE,    /* this node only */
    BUS_REACH_CLUSTER, /* also every peer */
    BUS_REACH_FOREIGN, /* also the peers that are nats-servers */
};

/* The queue group in which JetStream announces its subscriptions to other servers. */
#define BUS_JETSTREAM_GROUP "_leat_"
/* The start of a reply subject that names the cluster and the server of its request. */
#define BUS_ROUTED_PREFIX "_GR_."

/* A service's subscription. Its owner sets account and receive. */
struct bus_service {
    uint32_t account;
    /* Delivers a message, which is valid during the call; reference payload.buf to keep it. Must
     * not subscribe, unsubscribe or publish. Returns false to decline the message. */
    bool (*receive)(struct bus_service *service, struct bus_message *message);
    /* Optional. Returns false if receive would decline the message for lack of rights. The message
     * has no payload. */
    bool (*may_receive)(const struct bus_service *service, const struct bus_message *message);
    bool handles_trace; /* true: the service handles bus_message.trace itself */
    bool is_stream;     /* it stores each message that it takes, and answers with a PubAck */
    /* It awaits the messages of another domain's server. Where replies are private, it gets nothing
     * that a client or a consumer of this domain has sent. */
    bool is_for_other_domain;
    /* The service subscribes to the same filter on every core. Each subscription gets only the
     * messages that are published on its core, or that arrive there on a route. Other subscriptions
     * get the messages of all cores. */
    bool is_on_every_core;
    /* In a NATS cluster, a service gets only what is published on its own node, unless it sets one
     * of the following before it subscribes. */
    enum bus_reach reach;
    /* With a reach, the queue group in which the subscription is announced, so that one node gets
     * each message of another server. On its own node the service gets every message. Null if
     * there is none. It begins with "_leat_", and stays valid while the service is subscribed. */
    struct slice queue;
    void *sub; /* owned by the bus; NULL if not subscribed */
    struct list node;
};

/* A message published by a service. It follows exports and imports like a client's message. */
struct bus_outbound_message {
    uint32_t account;
    struct slice to;      /* subject used for routing */
    struct slice subject; /* subject that subscribers see; null means `to` */
    struct slice reply;   /* null if there is no reply subject */
    struct slice header;  /* whole header block including the empty line; empty if none */
    struct slice payload;
    bool is_last; /* the final reply to its request */
    /* may go to the JetStream API, because the sending service has authorized its client */
    bool is_request;
    uint64_t asker;  /* of the request that this message answers or, with is_request, its own */
    uint64_t reader; /* without an asker: a user who may read the message in any region; or 0 */
    struct bus_origin origin;
};

/* Writes a run of messages directly into the output buffer of a client on this core. The sender
 * writes them in wire format, including the protocol lines (lib/wire/nats_line.h). */
struct bus_direct_writer {
    void *sub;          /* owned by the bus */
    struct slice sid;   /* subscription id for the MSG lines */
    bool takes_headers; /* the client accepts messages with headers */
    /* If nonzero, the writer can also be used for every subject that has the same first start_size
     * bytes, followed by one final token. */
    size_t start_size;
    uint8_t *at;       /* write position of the next message; NULL if closed */
    uint8_t *end;      /* end of the reserved space */
    uint64_t messages; /* messages written since the writer was opened */
    uint64_t bytes;    /* header and payload bytes of these messages */
};

/* Notifies its owner when a subject gains its first subscriber or loses its last. Spurious
 * notifications are possible. The owner sets account, subject and changed. */
struct bus_watch {
    uint32_t account;
    struct slice subject;                     /* no wildcards */
    void (*changed)(struct bus_watch *watch); /* must not call into the bus */
    struct subject_set_entry entry;           /* owned by the bus */
    bool is_watching;                         /* owned by the bus; initially false */
};

/* Sees every message for subscribers that arrives on a route of its core, and a peer's replies to
 * the imported requests that its core tracks. */
struct bus_observer {
    /* to is the subject used for routing, and header is empty if there is none. The callback must
     * not call into the bus. */
    void (*arrived)(struct bus_observer *observer, uint32_t account, struct slice to,
                    struct slice header);
};

#define BUS_TIER_COUNT 5

/* A configured account other than $G. */
struct bus_account {
    uint32_t number;
    struct slice name; /* valid during the turn */
    bool has_jetstream;
    bool imports_api;                /* it imports $JS.API.INFO from another account */
    bool has_tiers;                  /* the limits come from tier R1 of the account's JWT */
    const struct bus_account *tiers; /* the limits of R1 to R5, or NULL; valid during the turn */
    /* In the following limits, -1 means unlimited. */
    int64_t memory_size_max;
    int64_t storage_size_max;
    int64_t streams_max;
    int64_t consumers_max;
    int64_t ack_pending_max;    /* unacknowledged messages per consumer; 0 is also unlimited */
    int64_t memory_stream_max;  /* bytes per memory stream; 0 is also unlimited */
    int64_t storage_stream_max; /* bytes per file stream; 0 is also unlimited */
    bool needs_stream_max;      /* every stream must set a byte limit */
};

/* Returns an account without limits. */
static inline struct bus_account bus_account_unlimited(void)
{
    return (struct bus_account){.memory_size_max = -1,
                                .storage_size_max = -1,
                                .streams_max = -1,
                                .consumers_max = -1,
                                .ack_pending_max = -1,
                                .memory_stream_max = -1,
                                .storage_stream_max = -1};
}

/* The subjects of a cluster's or a distant stream, for the ACL checks of the clients of one core.
 */
struct bus_claim {
    struct slice topic; /* the stored name of the stream's topic */
    const struct slice *subjects;
    size_t subject_count; /* 0 ends the claim */
    bool no_ack;
    struct slice region; /* null unless the stream is in another region */
};

/* The subjects through which a push consumer reads a stream of another account. */
struct bus_import {
    struct slice request;  /* the subject that creates the consumer, in the importing account */
    struct slice exported; /* that subject in the exporting account */
    struct slice deliver;  /* the consumer's deliver subject in both accounts */
};

struct bus_ops {
    /* Returns the bus of a core, which from now on knows the subscribers of all cores. Call it
     * before the reactor runs. */
    struct bus *(*of_core)(struct bus *bus, unsigned core);
    /* The same for a service that needs the subscribers only after the core has had a client. Until
     * then, changes of subscriptions do not wake the core. */
    struct bus *(*of_core_lazily)(struct bus *bus, unsigned core);
    /* Copies a claim, which replaces the topic's previous one. */
    void (*claim)(struct bus *bus, const struct bus_claim *claim);
    /* While claims are missing, ACLs deny every subject that a stream could capture. */
    void (*set_claims_missing)(struct bus *bus, bool are_missing);
    /* Returns ERR_INVALID if the filter is invalid, or ERR_NO_MEMORY. */
    enum err (*subscribe)(struct bus *bus, struct slice filter, struct bus_service *service);
    /* No effect on a service that is not subscribed. */
    void (*unsubscribe)(struct bus *bus, struct bus_service *service);
    /* Returns false if there is no subscriber. The bus flushes itself at the end of the turn. */
    bool (*publish)(struct bus *bus, const struct bus_outbound_message *outbound);
    /* Sends messages and subscriptions to the other cores now, ahead of a later core_send(). */
    void (*flush)(struct bus *bus);
    /* Keeps a client on this core, so that its later messages cannot overtake an earlier
     * message in the service. The sender stays valid until each hold is released, even if it
     * disconnects. */
    void (*sender_hold)(struct bus_sender *sender, enum bus_hold hold);
    void (*sender_release)(struct bus_sender *sender, enum bus_hold hold);
    /* If exactly one client receives the subject, fills in a direct writer for that client. The
     * writer is not yet open, and is valid until the next publish or the end of the turn. Returns
     * false if the caller must use publish instead. */
    bool (*writer_find)(struct bus *bus, uint32_t account, struct slice to,
                        struct bus_direct_writer *out);
    /* Reserves at least size bytes. Only one writer may be open at a time, and no other operation
     * may be called while it is. Returns false if the caller must use publish. */
    bool (*writer_open)(struct bus *bus, struct bus_direct_writer *writer, size_t size);
    /* Sends the written messages. */
    void (*writer_close)(struct bus *bus, struct bus_direct_writer *writer);
    /* Returns whether the ACLs allow the run-as user to publish to a subject of the account. */
    bool (*may_publish)(struct bus *bus, struct slice account, struct slice run_as,
                        struct slice subject);
    /* Returns whether only the server may answer a request to the subject
     * (nats/delivery/answers.h). */
    bool (*answers_alone)(struct bus *bus, uint32_t account, struct slice subject);
    /* Returns whether the run-as user's subject permissions allow reading, writing and deleting the
     * topic with this stored name. Without a run-as identity, this is allowed only if the server
     * has no authentication and no ACLs. */
    bool (*may_adopt)(struct bus *bus, struct slice account, struct slice run_as,
                      struct slice topic);
    /* Returns the wall-clock time in ms until which the creator of background work is authorized,
     * unless accounts_changed is called earlier. Returns 0 if the creator is not authorized now. */
    int64_t (*authorized_until)(struct bus *bus, struct slice account, struct slice run_as);
    /* Returns the number of the account from which this account imports both subjects, or 0. */
    uint32_t (*exporter_of)(struct bus *bus, uint32_t account, const struct bus_import *import);
    /* Returns whether the literal subject has a subscriber on any core, including through exports
     * and imports. */
    bool (*has_interest)(struct bus *bus, uint32_t account, struct slice subject);
    /* Like has_interest, but counts only the members of the queue group or, with an empty queue,
     * only the other subscribers. A wildcard subscription counts only behind an import of exactly
     * this subject, because someone who listens to everything is not waiting for these messages. */
    bool (*has_literal_interest)(struct bus *bus, uint32_t account, struct slice subject,
                                 struct slice queue);
    /* Opens or repeats a request (lib/bus/permit.h). Returns true, and ends the request without its
     * callback, if this core grants it. */
    bool (*permit_request)(struct bus *bus, struct bus_permit *permit,
                           const struct bus_permit_request *request);
    /* Ends a request, if one is open, without its callback. */
    void (*permit_cancel)(struct bus *bus, struct bus_permit *permit);
    void (*watch)(struct bus *bus, struct bus_watch *watch);
    void (*unwatch)(struct bus *bus, struct bus_watch *watch);
    /* Iterates over the current accounts in no order. Start at position 0; false at the end. */
    bool (*account_next)(struct bus *bus, size_t *position, struct bus_account *out);
    /* Core 0. Calls fn inside the call, with the account of each leaf remote that has
     * jetstream_cluster_migrate and has been without a link for its delay. */
    void (*list_unlinked)(struct bus *bus, void (*fn)(void *arg, struct slice account), void *arg);
};

/* In a NATS cluster, publish, the has_ operations and watches include the peers' subscribers. */
struct bus {
    const struct bus_ops *ops;
    struct bus_peers *peers; /* lib/bus/peers.h; NULL without a `cluster` block */
    /* Optional callback, set by a service, for changes of accounts or their users. */
    void (*accounts_changed)(void *arg);
    void *arg;
    struct bus_observer *observer; /* optional; set by a service */
    /* Optional; receives the messages that are passed to this core, and may publish. */
    struct bus_service *receiver;
    /* Set when a delivery begins or meets a pause (lib/bus/pause.h) on this core. The consumer can
     * then stop at once. It clears this before it publishes. */
    uint64_t pause_token;
    bool met_busy_link; /* likewise, by any message of a service for a link with much output */
};
