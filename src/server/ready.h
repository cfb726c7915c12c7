// Announces that the server is ready: to users, service managers and programs that launch it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "server/server.h"

/* The server's listeners; NULL if disabled. */
struct server_places {
    struct listener *const *kafka;
    size_t kafka_count;
    struct listener *nats;
    struct listener *websocket;
    struct listener *mqtt;
    struct listener *routes;
    struct listener *leaves;
    struct listener *http;
    struct listener *postgres;
    struct listener *registry; /* the schema registry's own port */
};

void server_ready_announce(const struct server_options *options,
                           const struct server_places *places);
