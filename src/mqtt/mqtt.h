// The interface of the MQTT front end: opens it on every core, listens, and reports.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "lib/security/tls.h"

struct cluster;
struct mqtt;
struct mqtt_service;
struct nats;
struct store;

struct mqtt_options {
    struct nats *nats; /* its configuration has the block `mqtt`, which may be off */
    struct store *store;
    struct cluster *cluster; /* NULL on a standalone server */
    const char *cluster_id;  /* of the servers that share sessions; outlives the room */
};

/* Call before the reactor runs, and after the WebSocket listener has been opened. Every member of a
 * cluster needs the room, also without a listener, because it may come to keep the sessions. */
enum err mqtt_open(const struct mqtt_options *options, struct mqtt **out);
/* Core 0. */
enum err mqtt_listen(struct mqtt *mqtt, const struct sockaddr_storage *address,
                     socklen_t address_size, struct listener **out, struct diag *diag);
/* Core 0. Sets the certificates for new connections, and adds a reference. */
void mqtt_set_tls(struct mqtt *mqtt, struct security_tls *tls);

/* Returns the sessions' service, or NULL if mqtt is NULL. */
struct mqtt_service *mqtt_service_of(const struct mqtt *mqtt);

/* These three end the room, in this order. NULL is allowed. */

/* Call on core 0 when the server begins to stop, before its connections are closed. */
void mqtt_stop(struct mqtt *mqtt);
/* Call after the reactor has stopped, and before nats_close() and broker_close(). */
void mqtt_close(struct mqtt *mqtt);
/* Call after reactor_close(). */
void mqtt_free(struct mqtt *mqtt);
