// The state of the address room, and the functions that its files share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/address/address.h"
#include "jetstream/address/frame.h"
#include "jetstream/meta/directory.h"
#include "jetstream/node/ask.h"
#include "lib/bus/peers.h"

#define JETSTREAM_ADDRESS_ENDPOINT "jetstream.leader"
#define JETSTREAM_ADDRESS_PING     "ping" /* a responder that answers immediately */
#define JETSTREAM_ADDRESS_WAIT_MS  4000

/* A message on its way to a leader. */
struct jetstream_address_item {
    struct jetstream_frame frame;
    int32_t from;               /* the node that sent it here, or BUS_NODE_NONE */
    struct bus_message message; /* without a trace */
    bool is_for_mirror;         /* a direct get that a mirror answers for its origin */
    /* These are set when a peer has been chosen. */
    bool is_awaited; /* the core of the route remembers it until it is answered */
    int32_t to;
    unsigned core; /* of the route */
    uint64_t route_id;
    struct jetstream_target *target; /* on the core that has chosen the peer */
};

/* The destination of messages: a stream's leader, or the meta leader. */
struct jetstream_target {
    struct jetstream_address *address;
    struct uuid topic_id; /* zero for the meta leader */
    /* A reference. It is NULL unless the stream is ready; the target then exists only for the
     * messages that it holds. */
    const struct jetstream_entry *entry;
    int32_t leader; /* -1 if there is none */
    int32_t leader_epoch;
    bool is_deleted;
    bool is_here;     /* the home has confirmed that its replica leads */
    bool is_probed;   /* that confirmation has been requested */
    struct list held; /* oldest first */
    struct list busy; /* in the list of targets that hold messages */
    /* The messages that were handed to the core of a route, until their batches return. */
    size_t away_count;
    uint64_t away_route_id;
    struct list returned; /* requests that found the route closed; older than all in held */
    uint64_t lost_ns;     /* since when messages find no leader; 0 if the last one did */
    struct jetstream_target_service *services; /* one for each subject */
    size_t service_count;
    struct jetstream_address_account *listed; /* whose streams have it by name, or NULL */
};

/* The batches for one core. */
struct jetstream_handoff {
    struct jetstream_handoff_batch *open; /* being filled, or NULL */
    struct jetstream_handoff_batch *spare;
    unsigned out_count; /* batches that have not returned */
    bool is_full;       /* the last batch met a congested stream or route */
};

/* The requests that went to other nodes. */
struct jetstream_unanswered {
    struct map by_reply;
    struct list all; /* oldest first */
    struct core_timer timer;
    struct bus_observer observer;
    struct jetstream_ask ping;        /* asks whether a silent node still runs */
    struct core_message ping_message; /* takes the ping to core 0 and back */
    enum err ping_err;
    bool is_pinging;
};

/* The traces of this core's clients that wait for a stream's leader. */
struct jetstream_traces {
    struct map by_id;
    struct list all; /* oldest first */
    struct core_timer timer;
    uint64_t count;
};

/* Each core has one. */
struct jetstream_address {
    struct jetstream *js;             /* the front on core 0, and the home on the other cores */
    struct jetstream_address **cores; /* shared, and never changed */
    bool is_on_every_core;            /* otherwise only core 0 subscribes */
    struct core *core;
    struct bus_peers *peers;
    int32_t node_id;
    bool is_loaded; /* the directory has been read once */
    bool is_draining;
    bool has_foreign_jetstream; /* a nats-server of the cluster has JetStream */
    struct bus_peer_listener peer_listener;
    struct bus_endpoint endpoint;
    struct bus_endpoint refusals;
    struct map accounts;         /* struct jetstream_address_account, by number */
    struct map accounts_by_name; /* the same */

    struct jetstream_target meta;
    struct map targets; /* of streams, by topic id */
    struct list busy;   /* struct jetstream_target that hold messages */
    size_t held_size;   /* bytes */
    struct core_timer retry_timer;
    uint64_t hub_awaited_from_ns; /* until then, no request waits for the interest of a hub */

    struct jetstream_unanswered unanswered;
    struct jetstream_traces traces;
    struct list batches; /* not sent yet */
    size_t batch_count;  /* that have not returned */
    struct core_task handoff_task;
    void (*drained)(void *arg); /* called when the last batch has returned; NULL until the drain */
    void *drained_arg;

    /* Only core 0 uses these. */
    struct jetstream_directory_listener directory_listener;
    struct jetstream_responder sync;
    struct jetstream_responder ping;

    struct jetstream_handoff handoffs[]; /* one for each core */
};

static inline bool jetstream_state_is_core_0(const struct jetstream_address *address)
{
    return address == address->cores[0];
}

/* Returns the instance on the core of a front or a home, or NULL if the room is not open. */
struct jetstream_address *jetstream_address_of(const struct jetstream *js);

/* --- subscribe.c --- */

/* Returns this core's account with this number, or NULL. */
struct jetstream_account *jetstream_subscribe_account(const struct jetstream_address *address,
                                                      uint32_t number);
/* Replaces the target's entry, which may be NULL, and makes its subscriptions match. */
void jetstream_subscribe_target(struct jetstream_target *target,
                                const struct jetstream_entry *entry);
/* Returns the targets of the account's ready streams, by name. The account must be this core's. */
const struct map *jetstream_subscribe_streams(const struct jetstream_address *address,
                                              const struct jetstream_account *account);
/* Announces the API to nats-server members, or stops that, after the peers have changed. */
void jetstream_subscribe_peers_changed(struct jetstream_address *address);
void jetstream_subscribe_close(struct jetstream_address *address);

/* --- target.c --- */

void jetstream_target_open(struct jetstream_address *address);
void jetstream_target_close(struct jetstream_address *address);
/* Returns the stream's target, the meta leader's for a zero id, or NULL. */
struct jetstream_target *jetstream_target_find(struct jetstream_address *address,
                                               const struct uuid *topic_id);
/* Like jetstream_target_find(), but creates a missing target. Returns NULL if out of memory. */
struct jetstream_target *jetstream_target_get(struct jetstream_address *address,
                                              const struct uuid *topic_id);
/* Returns the target of the account's stream if that is ready, and otherwise NULL. */
struct jetstream_target *jetstream_target_named(struct jetstream_address *address,
                                                const struct jetstream_account *account,
                                                struct slice stream);
/* If the message is a direct get, returns a reachable mirror that answers for the stream that it
 * names, and otherwise NULL. */
struct jetstream_target *jetstream_target_mirror(struct jetstream_address *address,
                                                 const struct jetstream_account *account,
                                                 const struct bus_message *message);
/* Whether the target's leader is this node or a peer. */
bool jetstream_target_is_reachable(const struct jetstream_target *target);
/* Sends, holds or rejects the message, and may set its is_full. It follows the rules of
 * bus_service.receive. A NULL target rejects the message. */
void jetstream_target_send(struct jetstream_address *address, struct jetstream_target *target,
                           struct jetstream_address_item *item);
/* On the core of the route to item->to, sends the message that another core has addressed, or
 * rejects it. Returns false, and does neither, if the route has closed. */
bool jetstream_target_forward(struct jetstream_address *address,
                              struct jetstream_address_item *item);
/* Ends the handoff of a message to the core of its route. One that is returned waits again. */
void jetstream_target_forwarded(struct jetstream_address_item *item, bool is_returned);
/* Examines the held messages soon. If a target is given, it is freed then unless it is in use. */
void jetstream_target_retry(struct jetstream_address *address, struct jetstream_target *target);
/* Copies a message into one new buffer, which the caller unrefs. Returns false if out of memory. */
NODISCARD bool jetstream_target_copy(struct bus_message *message);

/* --- handoff.c --- */

enum jetstream_handoff_action {
    /* These go to the home of the stream. */
    JETSTREAM_HANDOFF_DELIVER,
    JETSTREAM_HANDOFF_PROBE,  /* sets the target's is_here if the replica leads */
    JETSTREAM_HANDOFF_NOTICE, /* passes a notice of lib/bus/refusal.h to its consumer */
    /* These go to core 0. */
    JETSTREAM_HANDOFF_FRONT,   /* addresses the message again there */
    JETSTREAM_HANDOFF_LOCAL,   /* passes a request to this node's own API */
    JETSTREAM_HANDOFF_SEND,    /* goes to the core of the route to item->to */
    JETSTREAM_HANDOFF_REFUSE,  /* stays on this core, and responds with status 503 */
    JETSTREAM_HANDOFF_OUTCOME, /* goes to item->core, where its trace waits */
};

void jetstream_handoff_open(struct jetstream_address *address);
void jetstream_handoff_close(struct jetstream_address *address);
/* Queues the item for the core that the action names, and may set its is_full. Returns false if out
 * of memory. */
bool jetstream_handoff_add(struct jetstream_address *address, enum jetstream_handoff_action action,
                           struct jetstream_address_item *item);
/* Sends the queued items now. */
void jetstream_handoff_flush(struct jetstream_address *address);

/* --- unanswered.c --- */

void jetstream_unanswered_open(struct jetstream_address *address);
void jetstream_unanswered_close(struct jetstream_address *address);
/* Whether the target's leader responds to the message. */
bool jetstream_unanswered_expects(const struct jetstream_target *target,
                                  const struct jetstream_address_item *item);
/* Whether the item is an imported pull request. Only core 0 tracks the interest of its client. */
bool jetstream_unanswered_is_imported_pull(const struct jetstream_address_item *item);
/* Remembers a message that was sent to item->to. Its response must pass this core. */
void jetstream_unanswered_add(struct jetstream_address *address,
                              const struct jetstream_address_item *item);
/* Passes the requests that went to the peer to the new core of its route. */
void jetstream_unanswered_move(struct jetstream_address *address, const struct bus_peer *peer);
/* The route to the node has closed, or with BUS_NODE_NONE, a leader has changed. */
void jetstream_unanswered_changed(struct jetstream_address *address, int32_t lost_node);

/* --- trace.c --- */

void jetstream_trace_open(struct jetstream_address *address);
/* Ends the waiting traces without their outcome. */
void jetstream_trace_drain(struct jetstream_address *address);
void jetstream_trace_close(struct jetstream_address *address);
/* Takes over the trace of a publish, and puts its id into the frame. If memory is short or the
 * server stops, the trace ends at once. Returns false if nothing then remains to be sent. */
bool jetstream_trace_wait(struct jetstream_target *target, struct jetstream_address_item *item);
/* Like jetstream_replica_publish() for a traced item. The stream may be NULL. */
bool jetstream_trace_publish(struct jetstream_address *address, struct jetstream_stream *stream,
                             struct jetstream_address_item *item);
/* Reports that a traced item has reached no stream. */
void jetstream_trace_refuse(const struct jetstream_address *address,
                            const struct jetstream_address_item *item);
/* Passes an outcome to the core of its trace, where the next function gets it. */
void jetstream_trace_return(struct jetstream_address *address,
                            struct jetstream_address_item *outcome);
void jetstream_trace_finish(struct jetstream_address *address,
                            const struct jetstream_address_item *outcome);
