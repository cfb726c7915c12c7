// Publishes a message separately to the stream or topic that stores it, and to its subscribers.
// SPDX-License-Identifier: Apache-2.0
//
// A protocol with its own acknowledgements needs the PubAck at a reply subject of its own, which
// the subscribers must not see. The caller has applied mappings and checked the permissions. All
// slices of a request lie in buf, and "\r\n" follows its payload.
#pragma once

#include "nats/delivery/conn.h"

enum nats_store {
    NATS_STORE_NONE,
    NATS_STORE_TOPIC,
    NATS_STORE_STREAM,
    NATS_STORE_ON_CORE_0, /* only core 0 knows whether a stream captures the subject */
};

struct nats_store_source {
    struct slice run_as; /* null: the identity of the connection, which otherwise needs no socket */
    uint64_t ticket;     /* a topic appends only one message with this ticket; 0: none */
};

/* Finds what stores the subject in the connection's account, on this server or in its cluster. */
enum nats_store nats_store_find(struct nats_conn *conn, struct slice subject);
/* Gives the message to that store alone. Its reply subject, if any, gets a PubAck or status 503, or
 * an empty message if no stream has taken it after all; possibly inside the call. */
void nats_store_append(struct nats_conn *conn, enum nats_store store,
                       const struct wire_nats_request *request, struct buf *buf,
                       struct nats_store_source source);
/* Gives the message to all but that store, including the accounts that import it. */
void nats_store_spread(struct nats_conn *conn, enum nats_store store,
                       const struct wire_nats_request *request, struct buf *buf);
