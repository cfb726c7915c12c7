// Makes two connections from a socket pair.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/pair.h"

#include "lib/os/pair.h"
#include "lib/reactor/conn_state.h"

static const struct conn_limits limits = {.output_size_max = (size_t)16 << 20};

enum err pair_open(struct core *core, const struct pair_options *options, struct conn **out_client)
{
    int fds[2];
    if (conn_is_shutdown(core->reactor))
        return ERR_CLOSED;
    int error = os_pair_open(fds);
    if (error)
        return err_from_errno(-error);
    struct conn *server = conn_open_out(core, fds[0], options->peer, options->server_ops, &limits);
    if (server) {
        server->local = (struct sockaddr_storage){.ss_family = AF_INET};
        options->server_ops->on_open(server, options->server_arg);
    } else {
        core->os->ops->close(core->os, fds[0]);
    }
    struct conn *client =
        server ? conn_open_out(core, fds[1], options->peer, options->client_ops, &limits) : NULL;
    if (!client) {
        core->os->ops->close(core->os, fds[1]); /* this also ends the server end */
        return ERR_NO_MEMORY;
    }
    *out_client = client;
    return ERR_OK;
}
