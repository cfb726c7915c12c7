// A client that sends SQL statements over HTTP, one at a time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/http/response.h"
#include "sim/server/peer.h"

struct sql_client {
    struct peer peer;
    /* Runs after each pause while no statement is pending, and may send one. */
    void (*act)(struct sql_client *client);
    /* The text is CSV, or describes the failure. A failed statement may still take effect. */
    void (*done)(struct sql_client *client, bool is_ok, const char *text);
    bool is_pending;
    struct http_response response;
    struct text body;
};

/* Opens the HTTP ports. Later calls do nothing. */
void sql_client_configure(struct sim *sim);
/* The same for a server that is not part of the hub. */
void sql_client_open(struct member *member);
/* Set act and done first, and optionally peer.only. The name must outlive the client. */
void sql_client_start(struct sql_client *client, struct sim *sim, const char *name);
/* The statement must need no escapes in JSON. */
void sql_client_send(struct sql_client *client, const char *sql);
/* As leat bucket release does. */
void sql_client_release(struct sql_client *client);
