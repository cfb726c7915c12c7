// Internal connections: a room of the server acts as a client of another room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"

struct pair_options {
    const struct sockaddr_storage *peer; /* the client's address, as the server end reports it */
    const struct conn_ops *client_ops;   /* on_open is not called */
    const struct conn_ops *server_ops;
    void *server_arg; /* passed to the server end's on_open, before pair_open() returns */
};

/* Opens two connections that are joined to each other, and returns the client end. Both stay on
 * this core and have no timeouts. Errors: ERR_NO_MEMORY, ERR_CLOSED (the server is stopping), and
 * those of the kernel. */
enum err pair_open(struct core *core, const struct pair_options *options, struct conn **out_client);
