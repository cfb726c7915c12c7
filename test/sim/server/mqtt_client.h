// An MQTT client of the simulation.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/wire/mqtt.h"
#include "sim/server/peer.h"

struct mqtt_peer {
    struct peer peer;
    uint8_t version;
    bool is_clean;
    bool has_session; /* the server has confirmed that it stores one */
    bool is_ready;    /* CONNACK has arrived on this connection */
    /* May set the keep-alive of each CONNECT, and in MQTT 5 its session expiry and will. May be
     * NULL. */
    void (*prepare)(struct mqtt_peer *client, struct wire_mqtt_connect *connect);
    /* Gets CONNACK after a successful login, and every later packet except DISCONNECT. PUBLISH has
     * no topic and no properties, and SUBACK is given as an ack with its first code. */
    void (*receive)(struct mqtt_peer *client, const struct wire_mqtt_packet *packet);
};

/* Set peer.act and receive first. This chooses the version. The name is the client id. */
void mqtt_peer_start(struct mqtt_peer *client, struct sim *sim, const char *name);
void mqtt_peer_publish(struct mqtt_peer *client, const struct wire_mqtt_publish *publish);
void mqtt_peer_ack(struct mqtt_peer *client, enum wire_mqtt_type type, uint16_t id);
void mqtt_peer_subscribe(struct mqtt_peer *client, const char *filter, uint8_t qos);

/* --- mqtt.c ----------------------------------------------------------------------------------- */

/* only is the member that the device connects to, or NULL for any of the hub. */
struct writer *mqtt_publisher_start(struct sim *sim, struct log *log, struct member *only);
/* Ends the pause of such a device. */
void mqtt_publisher_wake(struct writer *writer);
