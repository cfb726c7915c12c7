// The callbacks through which a client of another protocol receives messages and refusals.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

/* A subject that the client may not use. The audit log has the refusal already. */
struct nats_denial {
    const char *words; /* as in "Permissions Violation for Publish to" */
    struct slice subject;
    struct slice queue; /* null if there is none */
    const char *more;   /* a further reason, or "" */
};

/* This room writes nothing to the socket of a connection that has this table. Such a connection
 * must not change cores while it has subscriptions. The callbacks run on its core, and must neither
 * publish nor change subscriptions. Only `deliver` is required. */
struct nats_delivery_ops {
    /* Encodes a message for one subscription, whose id is nats_conn_sid(), and counts it in
     * out_messages and out_bytes. The caller has checked permissions, ACLs, masks and
     * `connect.echo`; it also enforces max_pending and stalls the publisher. Returns false to
     * decline, so that another member of a queue group gets the message. */
    bool (*deliver)(struct nats_conn *conn, const struct nats_sub *sub,
                    const struct nats_message *message);
    /* Runs once for a message that `deliver` has accepted, after all matching subscriptions. */
    void (*deliver_end)(struct nats_conn *conn, const struct nats_message *message);
    /* Returns the memory of the messages that nats_conn.held_size counts. Required with those. */
    size_t (*held_memory)(struct nats_conn *conn);
    /* Replaces the -ERR about a subject. The connection stays open. */
    void (*denied)(struct nats_conn *conn, const struct nats_denial *denial);
    /* A reload takes the subscription away. The caller removes it afterwards. */
    void (*revoked)(struct nats_conn *conn, const struct nats_sub *sub);
    /* Replaces status 503 for a request without subscribers, if `connect.no_responders` is set. */
    void (*unanswered)(struct nats_conn *conn, struct slice subject, struct slice reply);
    /* The server is about to close the connection, which may still write why. */
    void (*ending)(struct nats_conn *conn, enum nats_reason reason);
};
