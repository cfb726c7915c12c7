// Opens the MQTT front end and its listener.
// SPDX-License-Identifier: Apache-2.0
#include "server/mqtt.h"

#include "server/secure.h"
#include "server/settings/ports.h"

enum err server_mqtt_open(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    const struct mqtt_options options = {.nats = server->nats,
                                         .store = server->store,
                                         .cluster = server->cluster,
                                         .cluster_id = broker_cluster_id(server->broker)};
    struct server_address address = settings->mqtt.address;
    if (!settings->nats->mqtt.is_on && !server->cluster)
        return ERR_OK;
    enum err err = mqtt_open(&options, &server->mqtt);
    if (err)
        diag_set(diag, "cannot start: %s", err_text(err));
    if (err || !settings->nats->mqtt.is_on)
        return err;
    err = server_address_resolve(&address, server->options.os, diag);
    if (!err)
        err = mqtt_listen(server->mqtt, &address.socket, address.socket_size,
                          &server->mqtt_listener, diag);
    if (err)
        server_ports_complain(SERVER_PORT_MQTT, &address, settings->is_nats_server, diag);
    else if (settings->mqtt.tls)
        err = server_secure_add(server, &server->mqtt_listener, settings->mqtt.tls, diag);
    return err;
}
