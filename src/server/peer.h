// Checks the revocation status of client certificates by OCSP: ocsp_peer, ssl.client.ocsp.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/map.h"
#include "reactor/conn.h"

enum server_peer_limit {
    SERVER_PEERS_MAX = 10000, /* cached statuses; the oldest is evicted */
};

/* Owned and zeroed by the server. Used on core 0, where connections start. */
struct server_peers {
    struct conn_vetter vetter;
    struct core *core;
    struct map by_key;
    struct list order; /* oldest first */
};

/* Starts checking the clients of every listener whose TLS settings require it. */
void server_peer_open(struct server_peers *peers, struct reactor *reactor);
/* Call after the reactor has stopped. Safe if it was never opened. */
void server_peer_close(struct server_peers *peers);
