// Opens the listener for gateways, with its certificates.
// SPDX-License-Identifier: Apache-2.0
#include "server/gateways.h"

#include "nats/auth/config_gateway.h"
#include "server/secure.h"
#include "server/settings/ports.h"

static void warn_if_open(const struct server *server)
{
    const struct server_settings *settings = server->options.settings;
    bool restricts_clients = nats_config_needs_login(settings->nats) ||
                             settings->nats->tls.verifies || settings->authorizer;
    if (restricts_clients && !settings->nats->gateway->port.user.data && !settings->gateway.tls)
        log_warn(server->options.logger, "server",
                 "clients are restricted, but any host may open a gateway and reach every account: "
                 "set authorization or tls in the block 'gateway'");
}

enum err server_gateways_open(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct server_address address = settings->gateway.address;
    enum err err = ERR_OK;
    if (!settings->nats->gateway)
        return ERR_OK;
    if (settings->gateway.tls)
        err = server_secure_add(server, &server->gateways.listener, settings->gateway.tls, diag);
    if (!err && settings->gateway.tls)
        err = server_secure_add(server, &server->gateways.outbound, settings->gateway.tls_outgoing,
                                diag);
    if (err)
        return err;
    err = server_address_resolve(&address, server->options.os, diag);
    if (!err)
        err = nats_listen_gateways(server->nats, &address.socket, address.socket_size,
                                   &server->gateways.listener, diag);
    if (err)
        server_ports_complain(SERVER_PORT_GATEWAY, &address, settings->is_nats_server, diag);
    else if (!server_address_is_loopback(&address.socket))
        warn_if_open(server);
    return err;
}
