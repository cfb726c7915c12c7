// Monitoring data of a connection, and the recently closed connections.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"
#include "nats/delivery/describe.h"

/* A closed connection; charged to the budget. */
struct nats_closed {
    struct core_message message; /* for sending it to core 0 */
    struct list node;
    struct nats_conn_facts facts;
    size_t size_bytes;
    struct nats_sub_facts subs[]; /* the strings follow them */
};

/* Connections that were closed last (closed.c), oldest first. */
struct nats_closed_ring {
    struct list entries; /* struct nats_closed */
    size_t count;
    size_t size_bytes;
};

struct nats_sub_facts nats_closed_sub_facts(const struct nats_sub *sub);
/* Call while closing the connection, before its subscriptions are removed. Core 0 keeps the data
 * within max_closed_clients and the memory budget. */
void nats_closed_add(const struct nats_conn *conn, enum nats_reason reason);
enum err nats_closed_init(struct nats *nats);
void nats_closed_deinit(struct nats *nats);
