// Opens the listener for leaf nodes, with its certificates.
// SPDX-License-Identifier: Apache-2.0
#include "server/leaves.h"

#include "nats/auth/config_leaf.h"
#include "nats/leaf/leaf.h"
#include "server/secure.h"
#include "server/settings/ports.h"

enum err server_leaves_open(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct server_address address = settings->leaf.address;
    enum err err = ERR_OK;
    if (!settings->nats->leaf || !settings->nats->leaf->has_port)
        return ERR_OK;
    if (settings->leaf.tls)
        err = server_secure_add(server, &server->leaf_listener, settings->leaf.tls, diag);
    if (err)
        return err;
    err = server_address_resolve(&address, server->options.os, diag);
    if (!err)
        err = nats_leaf_listen(server->nats, &address.socket, address.socket_size,
                               &server->leaf_listener, diag);
    if (err)
        server_ports_complain(SERVER_PORT_LEAF, &address, settings->is_nats_server, diag);
    return err;
}
