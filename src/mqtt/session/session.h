// The durable sessions of MQTT clients, as their connections use them.
// SPDX-License-Identifier: Apache-2.0
//
// A session's functions and callbacks run on the core that opened it. No callback runs inside a
// function of this header, and every callback may call any of them, including close. Slices are
// copied by the functions, and are valid only during a callback.
#pragma once

#include "lib/base/err.h"
#include "lib/reactor/reactor.h"
#include "lib/wire/mqtt.h"

/* Of a client identifier. It must fit into the URLs that list and delete sessions. */
#define MQTT_SESSION_ID_SIZE_MAX 1024

struct bus;
struct cluster;
struct mqtt_service;
struct mqtt_session;
struct mqtt_shard_stats;
struct store;

/* --- the service: one for each server --------------------------------------------------------- */

/* A will that is due. */
struct mqtt_service_will {
    struct slice account;
    struct slice run_as; /* as given to mqtt_session_open() */
    struct wire_mqtt_message message;
};

struct mqtt_service_options {
    struct reactor *reactor;
    struct store *store;
    struct cluster *cluster; /* NULL on a standalone server */
    struct bus *bus;         /* of core 0 */
    struct bus_peers *peers; /* the routes to the cluster's other nodes; NULL: none */
    bool is_wanted;          /* this node has an MQTT listener, so the topic is created */
    int replica_count;       /* of the topic in a cluster; 0: up to three */
    /* Both run on core 0 of the node that leads the shard, which may have no listener. The first
     * returns whether the will may still be published. The second passes it to NATS subscribers,
     * streams, topics and QoS 0 subscriptions; the queues and the retained copy have it already. */
    bool (*will_is_allowed)(void *arg, const struct mqtt_service_will *will);
    void (*will_publish)(void *arg, const struct mqtt_service_will *will);
    void *arg;
};

/* Call before the reactor runs, after the broker has been opened and has joined its cluster. Every
 * member of a cluster needs the service, because any of them may come to lead the shard. Returns
 * NULL if out of memory. */
struct mqtt_service *mqtt_service_open(const struct mqtt_service_options *options);
/* Call on core 0 when the server begins to stop, before connections are closed. */
void mqtt_service_stop(struct mqtt_service *service);
/* Call after the reactor has stopped and before broker_close(). Sessions may still be closed until
 * mqtt_service_free(), which follows reactor_close(). NULL is allowed in both. */
void mqtt_service_close(struct mqtt_service *service);
void mqtt_service_free(struct mqtt_service *service);
/* Whether this node has a listener, or its cluster has sessions. Core 0 only; the service may be
 * NULL. */
bool mqtt_service_is_on(const struct mqtt_service *service);
/* Returns the shard's counters if this node serves it, and otherwise NULL. Core 0 only; the service
 * may be NULL. */
const struct mqtt_shard_stats *mqtt_service_stats(const struct mqtt_service *service);

/* --- sessions --------------------------------------------------------------------------------- */

struct mqtt_session_filter {
    struct slice filter; /* valid, and as the client wrote it, with any "$share/group/" */
    uint32_t id;         /* the subscription identifier; 0: none */
    uint8_t options;     /* enum wire_mqtt_option, with the granted QoS; at most 1 if shared */
};

/* The state of an incoming QoS 2 message with this packet identifier. */
enum mqtt_session_novelty {
    MQTT_SESSION_NEW,       /* pass it to subscribers, streams and topics */
    MQTT_SESSION_UNCERTAIN, /* a repetition; streams and topics may lack it */
    MQTT_SESSION_FORWARDED, /* a repetition after mqtt_session_forwarded() */
};

/* The result of a request. Whatever the request changed is on disk, and replicated in a cluster. */
struct mqtt_session_result {
    uint64_t tag;    /* of the request */
    uint64_t number; /* of a QoS 2 message: its ticket, the same for its repetitions */
    enum mqtt_session_novelty novelty;
    enum wire_mqtt_reason reason;
    struct slice text; /* of mqtt_session_list() */
};

struct mqtt_session_ops {
    /* Reports a stored subscription of a resumed session, before connected. */
    void (*restored)(void *owner, const struct mqtt_session_filter *filter);
    /* Send CONNACK. No other function except close may be called before this. */
    void (*connected)(void *owner, bool is_present);
    /* Completes a request. The requests of a session complete in order. */
    void (*done)(void *owner, const struct mqtt_session_result *result);
    /* Send PUBLISH. A message with QoS 0 is a retained one. If the message must be skipped, call
     * mqtt_session_acknowledge() with PUBCOMP, unless its QoS is 0. Return false if the output is
     * congested, and call mqtt_session_drained() later; a few more messages may still arrive. */
    bool (*deliver)(void *owner, const struct wire_mqtt_publish *publish);
    /* Send PUBREL with this reason. */
    void (*release)(void *owner, uint16_t id, enum wire_mqtt_reason reason);
    /* mqtt_session_is_catching_up() has become false. May be NULL. */
    void (*caught_up)(void *owner);
    /* Another connection wants the session. Process the packets that have arrived, and return false
     * if some may be left; the call is then repeated. Unless one is DISCONNECT, ended follows. */
    bool (*read_rest)(void *owner);
    /* Whether the client would miss messages while the shard does not answer. May be NULL. */
    bool (*needs_shard)(void *owner);
    /* The connection must end, with CONNACK or DISCONNECT: TAKEN_OVER, ADMINISTRATIVE, QUOTA,
     * BAD_CLIENT_ID or UNAVAILABLE. This is the last callback; the owner still calls
     * mqtt_session_close(). */
    void (*ended)(void *owner, enum wire_mqtt_reason reason);
};

struct mqtt_session_options {
    const struct mqtt_session_ops *ops;
    void *owner;
    struct slice account; /* its name */
    struct slice user;    /* another user cannot take over a session that has an expiry interval */
    struct slice run_as;  /* opaque; stored with the will */
    /* Uses client_id, which must not be empty, version, is_clean, will, will_delay_s,
     * session_expiry_s (UINT32_MAX: never) and receive_max. For 3.1.1, set session_expiry_s to 0
     * for a clean session; for both, lower receive_max to max_ack_pending. If this is NULL, there
     * is no session and no call of connected: only publish with QoS 0 or 1, list and delete. */
    const struct wire_mqtt_connect *connect;
    uint32_t ack_wait_ms; /* unacknowledged messages are sent again after this time; 0: never */
    uint32_t queued_max;  /* messages that wait for the session; 0: 100,000 */
    uint32_t timeout_ms;  /* for connected */
};

/* Creates, resumes or takes over a session. Returns NULL if out of memory. */
struct mqtt_session *mqtt_session_open(struct mqtt_service *service, struct core *core,
                                       const struct mqtt_session_options *options);
/* Ends the connection. Earlier requests are still executed and completed; later ones do not reach
 * the session. disconnect is the client's DISCONNECT, or NULL. The will is dropped if its reason is
 * 0. */
void mqtt_session_disconnect(struct mqtt_session *session, const struct wire_mqtt_ack *disconnect);
/* Ends the connection unless that has been done, and frees the session. No callback follows. */
void mqtt_session_close(struct mqtt_session *take_session);

/* Requests. Each ends with done or ended. */

/* Adds or replaces a subscription of any QoS, and queues its retained messages, which arrive after
 * done. Reasons: OK, QUOTA. The session gets only the messages of mqtt_session_publish() that have
 * QoS 1 or 2, and only for subscriptions with QoS 1 or 2. In 3.1.1 it gets one for each. In version
 * 5 it gets one for all, whose identifier is WIRE_MQTT_SEVERAL_IDS if more than one has any. */
void mqtt_session_subscribe(struct mqtt_session *session, const struct mqtt_session_filter *filter,
                            uint64_t tag);
/* Reasons: OK, NO_SUBSCRIPTION. */
void mqtt_session_unsubscribe(struct mqtt_session *session, struct slice filter, uint64_t tag);
/* Queues a message with QoS 1 or 2 for the matching sessions, and stores or deletes the retained
 * copy at any QoS. id is the packet identifier for QoS 2. Reasons: OK, NO_SUBSCRIBERS, QUOTA,
 * TOO_LARGE. After an error, all later messages of a 3.1.1 connection are refused too. */
void mqtt_session_publish(struct mqtt_session *session, const struct wire_mqtt_message *message,
                          uint16_t id, uint64_t tag);
/* Call after such an error, so that a new leader takes none of them either. They get no result. */
void mqtt_session_refuse_rest(struct mqtt_session *session);
/* The client has sent PUBREL. Reasons: OK, ID_NOT_FOUND. */
void mqtt_session_release(struct mqtt_session *session, uint16_t id, uint64_t tag);
/* The result's text is a JSON object with the sessions after this client identifier. */
void mqtt_session_list(struct mqtt_session *session, struct slice after, uint64_t tag);
/* Deletes a session of the account, and closes its connection. Reasons: OK, ID_NOT_FOUND. */
void mqtt_session_delete(struct mqtt_session *session, struct slice client_id, uint64_t tag);

/* Notifications, which have no result. */

/* Streams and topics have the QoS 2 message. Call this with sending PUBREC. */
void mqtt_session_forwarded(struct mqtt_session *session, uint16_t id);
/* The client has sent PUBACK, PUBREC or PUBCOMP. Pass a PUBREC with an error as PUBCOMP. */
void mqtt_session_acknowledge(struct mqtt_session *session, enum wire_mqtt_type type, uint16_t id);
void mqtt_session_drained(struct mqtt_session *session);

/* Whether the connection should stop reading until a call of done finds this false. */
bool mqtt_session_is_full(const struct mqtt_session *session);
/* Whether retained messages may still arrive. A connection that holds back its live QoS 0 messages
 * meanwhile never sends a retained message after a newer one. */
bool mqtt_session_is_catching_up(const struct mqtt_session *session);
