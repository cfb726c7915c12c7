// The connection of a NATS or MQTT client, which moves to another node after a failure.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/dial.h"
#include "sim/server/sim.h"

struct peer;

struct peer_ops {
    uint16_t port;
    void (*greet)(struct peer *peer); /* on a new connection */
    struct conn_taken (*take)(struct peer *peer, struct slice input);
};

struct peer {
    struct sim *sim;
    const char *name;
    const struct peer_ops *ops;
    /* Runs after each pause, while the client is connected. Returns whether the client waits for
     * the server, which must then not be silent for long. */
    bool (*act)(struct peer *peer);
    bool stays;          /* it does not leave a server without a reason */
    struct member *only; /* NULL: any node of the cluster, or the single server */
    struct member *member;
    struct member *next; /* for one attempt to connect; may be NULL */
    struct conn *conn;
    struct conn *abandoned; /* the previous connection, if the client has left it open */
    struct dial *dial;
    uint64_t deaf_until_ns; /* it does not read its connection before this time; 0: it reads */
    struct core_timer timer;
    uint64_t patient_until_ns;
    uint64_t more_patience_ms;
};

void peer_start(struct peer *peer);
/* Closes its connections. The client does nothing until it is started again. */
void peer_stop(struct peer *peer);
void peer_write(struct peer *peer, struct slice bytes);
/* Whether to leave after a refusal: once in so many times, but soon if the node is cut off for
 * good. */
bool peer_gives_up(struct peer *peer, uint64_t rarity);
/* Gives up the connection, with or without closing it. The client connects again after a pause. */
void peer_leave(struct peer *peer, bool closes);
