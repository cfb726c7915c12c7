// A minimal NATS client: sends one request and waits for the reply.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/conn.h"
#include "cli/term/cli.h"

/* The NATS address, from --nats, NATS_URL or the bootstrap host. */
struct cli_nats_address {
    const char *host;
    const char *port;
    struct slice user; /* null if not given */
    struct slice password;
    struct slice token;
    const char *given;   /* the value of --nats or NATS_URL; NULL if neither is set */
    struct slice others; /* the addresses to try if this one accepts no connection */
};
/* Returns false if the address from --nats or NATS_URL is invalid. */
NODISCARD bool cli_nats_address_parse(struct cli *cli, struct cli_nats_address *out);
/* Connects to the first address that accepts a connection. *place is then the last one tried. */
enum err cli_nats_connect(struct cli *cli, struct cli_nats_address *place, struct cli_conn *out,
                          struct diag *diag);

/* Sends a request and stores the payload of the reply, allocated in the arena, in *out. */
enum cli_exit cli_nats_request(struct cli *cli, const char *subject, struct slice body,
                               struct slice *out);
