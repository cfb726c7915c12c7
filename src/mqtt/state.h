// The state of the MQTT front end, and the functions that its files share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/wire/mqtt.h"
#include "mqtt/session/session.h"
#include "nats/client/client.h"
#include "nats/client/store.h"

#define MQTT_RESERVED "$MQTT." /* the subjects that MQTT clients cannot use */

enum mqtt_limit {
    MQTT_RECEIVE_MAX = 1024, /* a client's messages with QoS 1 or 2 that are not acknowledged */
    MQTT_ALIASES_MAX = 64,   /* in each direction */
    MQTT_CONNECT_SIZE_MAX = 256 << 10,
    MQTT_DELAYED_SIZE = 256 << 10, /* of mqtt_conn.delayed, from which input pauses */
    MQTT_RETAINED_TAG = 1,         /* of a retained message with QoS 0, which has no pending */
    MQTT_RECEIPT_TIMEOUT_MS = 30000,
    MQTT_RECEIPT_SIZE_MAX = 128,  /* of its reply subject */
    MQTT_OWN_LINES_SIZE_MAX = 64, /* of the header lines that the server adds to a message */
    MQTT_MARK_SIZE = 19,          /* "<qos><retain> <16 hexadecimal digits>" */
};

struct mqtt_core {
    struct mqtt *mqtt;
    struct nats_core *home;
    struct buf *buf; /* for messages in the form of NATS */
    uint32_t buf_used;
    struct text subject, mapped, topic, reply, lines; /* of the message being published */
    struct text share;                                /* the name of the subscription being added */
    struct text out_topic, out_properties;            /* of the message being delivered */
    uint8_t *head;                                    /* the same, encoded */
    size_t head_capacity;
    struct buf_range stored;      /* the last large payload from the sessions; a reference */
    struct core_task stored_task; /* releases it */
    struct map inboxes;           /* the subscriptions for PubAcks, by account */
    struct map receipts;          /* struct mqtt_pending, by token */
    struct list receipt_order;    /* the same, oldest first */
    struct core_timer receipt_timer;
    struct text receipt_prefix;
};

struct mqtt {
    struct nats *nats;
    struct mqtt_service *service;
    struct security_tls *tls; /* core 0; NULL: none */
    uint64_t cluster_hash;
    unsigned core_next; /* core 0: for the next connection */
    unsigned core_count;
    bool is_closed; /* only the end of connections is still to come */
    struct mqtt_core cores[] COUNTED_BY(core_count);
};

enum mqtt_phase {
    MQTT_PHASE_MOVING, /* it has not reached its core yet */
    MQTT_PHASE_NEW,
    MQTT_PHASE_LOGIN, /* CONNECT has been read */
    MQTT_PHASE_CONNECTED,
    MQTT_PHASE_LEAVING, /* DISCONNECT has been read, and a retained message awaits the sessions */
};

struct mqtt_aliases {
    struct slice topics[MQTT_ALIASES_MAX]; /* each from malloc(); null: not assigned */
};

/* Live messages that wait for SUBACK and for retained messages. */
struct mqtt_held {
    struct list parts; /* their size is nats_conn.held_size */
    struct buf *fill;  /* for copied bytes; a reference, or NULL */
    uint32_t fill_used;
};

struct mqtt_conn {
    struct nats_client client;
    struct mqtt *mqtt;
    struct mqtt_session *session;
    struct list pendings;       /* struct mqtt_pending, in the order of the requests */
    struct mqtt_pending *found; /* by the last mqtt_pending_find(), or NULL */
    uint64_t tag_count;
    struct mqtt_pending *fencing; /* the SUBSCRIBE that waits for the other cores, or NULL */
    struct list delayed;          /* a retained message and its successors; see live.c */
    size_t delayed_size;
    struct core_task move_task;
    struct mqtt_pending *storing; /* the message with QoS 2 that its stream or topic has now */
    struct list unstored;         /* the later ones; see publish.c */
    struct core_task store_task;
    uint8_t *connect; /* the packet, during the login */
    struct mqtt_aliases *aliases_in, *aliases_out;
    struct mqtt_quota *quota; /* NULL until it publishes while a quota is set */
    struct mqtt_held held;
    const char *why; /* static; the cause of the error with which it ends */
    size_t charged;  /* bytes of the budget */
    uint32_t connect_size;
    uint32_t packet_size_max; /* that the client accepts */
    uint32_t pending_count;
    uint32_t received_count;  /* messages that count against MQTT_RECEIVE_MAX */
    uint32_t subscribe_count; /* of its pendings */
    uint16_t keep_alive_s;
    uint8_t alias_max; /* towards the client */
    uint8_t version;   /* 0 before CONNECT */
    uint8_t phase;     /* enum mqtt_phase */
    uint8_t error;     /* enum wire_mqtt_reason, with which it ends; 0: it follows from the cause */
    bool is_unwelcome; /* it exceeds max_connections, which CONNACK will say */
    bool is_bridge;    /* its subscriptions have No Local and Retain As Published */
    bool is_oldest;    /* it speaks 3.1, whose CONNACK has no flags */
    bool has_assigned_id;
    bool has_assigned_keep_alive;
    bool has_session_expiry;
    bool has_logged_refusal;
    bool has_skipped;     /* it has left a message unanswered, and ends after its other responses */
    bool has_filter_next; /* a SUBSCRIBE in the input waits for the delayed messages */
    bool is_congested;    /* the session waits for mqtt_session_drained() */
};

_Static_assert(offsetof(struct mqtt_conn, client) == 0, "nats_conn_unref() frees the connection");

/* A request whose response waits for the session, for a receipt, or for earlier responses. */
struct mqtt_pending {
    struct list node;
    struct mqtt_conn *conn;
    /* In mqtt_core.receipt_order while token is set, and before that in mqtt_conn.unstored. */
    struct list waiting;
    uint64_t tag;    /* of its requests to the session, which may be on another node */
    uint64_t token;  /* in the reply subject of its receipt; 0: none is awaited */
    uint64_t ticket; /* with QoS 2; the same for a repetition */
    uint64_t deadline_ns;
    size_t size;
    size_t waits;
    enum wire_mqtt_type type; /* of the response */
    uint16_t id;
    uint8_t reason;
    bool is_wanted;   /* a subscriber, a stream or a topic has the message */
    bool has_ticket;  /* it has QoS 2, and goes to a topic */
    bool is_denied;   /* the message has gone nowhere */
    bool is_hopeless; /* in 3.1.1: its repetition will be refused too, until an operator acts */
    bool is_released; /* it has failed with QoS 2, and its release was requested */
    bool is_delayed;  /* its result calls mqtt_live_release() */
    union {
        struct wire_mqtt_message message; /* PUBREC; it points into bytes */
        struct {                          /* SUBACK and UNSUBACK; bytes begins with the reasons */
            struct wire_mqtt_filters filters; /* not yet completed by the session */
            size_t index;                     /* of the first of them */
        };
    };
    uint8_t bytes[];
};

static inline struct mqtt_conn *mqtt_state_conn(const struct nats_conn *conn)
{
    return CONTAINER_OF(conn, struct mqtt_conn, client.conn);
}

static inline struct mqtt_core *mqtt_state_core(const struct mqtt_conn *conn)
{
    return &conn->mqtt->cores[core_id(conn->client.conn.home->core)];
}

static inline bool mqtt_state_is_open(const struct mqtt_conn *conn)
{
    return nats_conn_is_open(&conn->client.conn);
}

/* conn.c */
extern const struct conn_ops mqtt_conn_ops;
/* Ends the connection, after CONNACK or DISCONNECT with this reason where the version has one. */
void mqtt_conn_fail(struct mqtt_conn *conn, enum wire_mqtt_reason reason, const char *why);
void mqtt_conn_send(struct mqtt_conn *conn, const uint8_t *start, const uint8_t *end);
/* Charges the budget until the connection ends. Returns false, and ends it, if memory is short. */
bool mqtt_conn_charge(struct mqtt_conn *conn, size_t size);
void mqtt_conn_release(struct mqtt_conn *conn, size_t size);
/* Assigns a copy of the topic to an alias from 1. Returns false if the connection has ended. */
bool mqtt_conn_set_alias(struct mqtt_conn *conn, struct mqtt_aliases **aliases, unsigned alias,
                         struct slice topic);
/* Pauses or resumes the input, by how much is in flight. Ends a connection that is done. */
void mqtt_conn_throttle(struct mqtt_conn *conn);

/* connect.c */
void mqtt_connect_handle(struct mqtt_conn *conn, const struct wire_mqtt_connect *connect,
                         struct slice packet);
void mqtt_connect_logged_in(struct nats_conn *client);
void mqtt_connect_check_alive(struct nats_conn *client);
/* Writes CONNACK or DISCONNECT for a connection that ends with conn->error. */
void mqtt_connect_write_error(struct mqtt_conn *conn);
/* Erases the copy of CONNECT. */
void mqtt_connect_forget(struct mqtt_conn *conn);

/* pending.c */
/* Appends a request with one wait. Returns NULL, and ends the connection, if memory is short. */
struct mqtt_pending *mqtt_pending_new(struct mqtt_conn *conn, enum wire_mqtt_type type, uint16_t id,
                                      size_t extra_size);
/* Ends one wait, and sends the responses that are due. The request may be freed. */
void mqtt_pending_finish(struct mqtt_pending *pending, enum wire_mqtt_reason reason);
/* Returns NULL if no pending has the tag. */
struct mqtt_pending *mqtt_pending_find(struct mqtt_conn *conn, uint64_t tag);
void mqtt_pending_drop_all(struct mqtt_conn *conn);

/* quota.c */
/* Counts a PUBLISH, and pauses the input while the client is above its rate. */
void mqtt_quota_add(struct mqtt_conn *conn, size_t size);
bool mqtt_quota_is_exceeded(const struct mqtt_conn *conn);
/* Counts a connection. Returns false if its address connects too often. */
bool mqtt_quota_may_connect(const struct mqtt_conn *conn);
void mqtt_quota_forget(struct mqtt_conn *conn);

/* receipt.c */
void mqtt_receipt_init(struct mqtt_core *here);
void mqtt_receipt_deinit(struct mqtt_core *here);
/* Subscribes to the PubAcks of the account on this core. Returns false if out of memory. */
bool mqtt_receipt_listen(struct mqtt_core *here, uint32_t account);
/* Adds a wait that a message to the returned subject ends. Returns null if out of memory. */
struct slice mqtt_receipt_await(struct mqtt_pending *pending,
                                uint8_t memory[MQTT_RECEIPT_SIZE_MAX]);
void mqtt_receipt_cancel(struct mqtt_pending *pending);

/* message.c */
/* A message in the terms of NATS. Its slices are valid until the core converts the next one. */
struct mqtt_message {
    struct slice subject;
    struct slice reply; /* null: none */
    struct slice lines; /* of its headers */
    struct slice payload;
};
/* Converts a message, with the subject mappings of mapper unless that is NULL. A mapping changes
 * message->topic too, and one that drops the message leaves the subject empty. QUOTA means that
 * memory is short. */
enum wire_mqtt_reason mqtt_message_convert(struct mqtt_core *here, const struct nats_conn *mapper,
                                           struct wire_mqtt_message *message,
                                           struct mqtt_message *out);
/* Returns whether subjects of this size fit into a control line, which routes need. */
bool mqtt_message_fits_line(const struct mqtt_core *here, size_t size);
/* Returns the size that counts against max_payload. */
size_t mqtt_message_size(const struct mqtt_message *message,
                         const struct wire_mqtt_message *original);
/* Returns the size of the largest packet without properties that surely fits into max_payload. */
uint32_t mqtt_message_packet_size_max(const struct mqtt_conn *conn);
/* Lays out the message with one more header line, which may be null. Returns a reference to the
 * buffer of the request, or NULL if out of memory. */
struct buf *mqtt_message_request(struct mqtt_core *here, const struct mqtt_message *message,
                                 struct slice line, struct wire_nats_request *out);
/* Returns the header line that says that the sessions have the message, or null if they do not. */
struct slice mqtt_message_mark(const struct mqtt *mqtt, struct slice account, struct slice subject,
                               const struct wire_mqtt_message *message, uint8_t *memory);
/* Returns whether the value of such a line belongs to this subject, account and cluster. */
bool mqtt_message_is_marked(const struct mqtt *mqtt, struct slice account, struct slice subject,
                            struct slice mark);

/* publish.c */
void mqtt_publish_handle(struct mqtt_conn *conn, struct wire_mqtt_publish *publish);
/* The task that stores the next message with QoS 2. */
void mqtt_publish_store_next(struct core *core, struct core_task *task);
void mqtt_publish_release(struct mqtt_conn *conn, uint16_t id);
void mqtt_publish_done(struct mqtt_pending *pending, const struct mqtt_session_result *result);

/* live.c */
/* Gives an admitted message to the NATS subscriptions at once. */
void mqtt_live_spread(struct nats_conn *client, enum nats_store where,
                      const struct wire_nats_request *request, struct buf *buf);
/* The same after the waiting messages. With awaits_session, the message itself waits for a call of
 * mqtt_live_release(), which follows the sessions' result for it. */
void mqtt_live_publish(struct mqtt_conn *conn, enum nats_store where,
                       const struct wire_nats_request *request, struct buf *buf,
                       bool awaits_session);
void mqtt_live_release(struct mqtt_conn *conn);
/* Passes on or drops the messages that still wait. */
void mqtt_live_close(struct mqtt_conn *conn, bool is_sent);

/* subscribe.c */
/* The options of a subscription are the low byte of its tag, and its identifier is the rest. */
#define MQTT_SUBSCRIBE_ID_SHIFT 8
void mqtt_subscribe_handle(struct mqtt_conn *conn, const struct wire_mqtt_filters *filters);
void mqtt_subscribe_fenced(struct nats_conn *client);
void mqtt_subscribe_done(struct mqtt_pending *pending, const struct mqtt_session_result *result);
void mqtt_subscribe_restored(void *owner, const struct mqtt_session_filter *filter);

/* held.c */
/* Appends a packet. It cuts the connection if max_pending or the memory is exceeded. */
void mqtt_held_add(struct mqtt_conn *conn, struct slice head, struct buf_range payload);
/* Writes or drops all packets. */
void mqtt_held_release(struct mqtt_conn *conn, bool is_sent);
/* Implements nats_delivery_ops.held_memory. */
size_t mqtt_held_memory(struct nats_conn *client);

/* deliver.c */
void mqtt_deliver_init(struct mqtt_core *here);
void mqtt_deliver_deinit(struct mqtt_core *here);
bool mqtt_deliver_live(struct nats_conn *client, const struct nats_sub *sub,
                       const struct nats_message *message);
bool mqtt_deliver_stored(void *owner, const struct wire_mqtt_publish *publish);
/* Sends the live messages that were held back, unless they must still wait. */
void mqtt_deliver_held(void *owner);

/* will.c */
/* Applies mappings to the will, and appends its author to run_as. A will that the client may not
 * publish is dropped in 3.1.1, as in nats-server, and refused in version 5. */
enum wire_mqtt_reason mqtt_will_prepare(struct mqtt_conn *conn, struct wire_mqtt_message *will,
                                        struct text *run_as);
bool mqtt_will_is_allowed(void *arg, const struct mqtt_service_will *will);
void mqtt_will_publish(void *arg, const struct mqtt_service_will *will);
/* Returns a closed connection in the named account, through which the server can publish in this
 * turn, or NULL. After mqtt_will_stand_down(), its last append frees it. */
struct nats_conn *mqtt_will_stand_in(struct nats_core *home, struct slice name);
void mqtt_will_stand_down(struct nats_conn *take_conn);
/* Gives a message that the sessions have to the NATS subscriptions, through such a connection. */
void mqtt_will_spread(struct mqtt_core *here, struct nats_conn *conn, struct slice account,
                      const struct mqtt_message *message, const struct wire_mqtt_message *original);
