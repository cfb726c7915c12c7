// The interface of the NATS room: opens it on every core, listens, reloads, enters lame duck mode.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "lib/security/tls.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/options.h"

struct nats;
struct bus;

/* Call before the reactor runs. */
enum err nats_open(const struct nats_options *options, struct nats **out);
/* Call after the reactor has stopped and its connections are closed. */
void nats_close(struct nats *nats);
/* Core 0. INFO announces the first address. */
enum err nats_listen(struct nats *nats, const struct sockaddr_storage *address,
                     socklen_t address_size, struct listener **out, struct diag *diag);
/* Core 0. Before nats_listen(): clients use TLS as configured (struct nats_config_tls); later:
 * replaces the certificates for new connections. Adds a reference. */
void nats_tls_set(struct nats *nats, struct security_tls *tls);
/* The same for WebSocket clients, if the configuration has their block. nats_websocket_set_tls()
 * comes after it. */
enum err nats_listen_websocket(struct nats *nats, const struct sockaddr_storage *address,
                               socklen_t address_size, struct listener **out, struct diag *diag);
void nats_websocket_set_tls(struct nats *nats, struct security_tls *tls);
/* Core 0, if the configuration has a `cluster` block. Opens the listener for routes, and begins to
 * connect to the configured ones. */
enum err nats_listen_routes(struct nats *nats, const struct sockaddr_storage *address,
                            socklen_t address_size, struct listener **out, struct diag *diag);
/* Sets the certificates for the routes that this server accepts, or for the ones it opens. */
void nats_routes_set_tls(struct nats *nats, bool is_outgoing, struct security_tls *tls);
/* The same two for the `gateway` block. */
enum err nats_listen_gateways(struct nats *nats, const struct sockaddr_storage *address,
                              socklen_t address_size, struct listener **out, struct diag *diag);
void nats_gateways_set_tls(struct nats *nats, bool is_outgoing, struct security_tls *tls);
/* Core 0. Appends the subject of the certificate of the peer with this server id. Sets out->failed
 * if there is none. */
void nats_routes_subject(const struct nats *nats, struct slice id, struct text *out);
/* Core 0. Applies a new configuration to all connections; closes those that it does not admit. Adds
 * a reference. Options fixed when a listener opened (write deadline, stalling of producers) stay.
 * ERR_NO_MEMORY: unchanged. */
enum err nats_reload(struct nats *nats, struct nats_config *config);
/* Core 0, after the listeners are closed: asks clients to reconnect elsewhere and closes
 * connections gradually after the grace period. done is called on core 0 when none is left,
 * possibly synchronously. */
void nats_lame_duck(struct nats *nats, void (*done)(void *arg), void *arg);
/* For services of the server that subscribe and publish: lib/bus/bus.h. Lives until
 * nats_close(). */
struct bus *nats_bus(struct nats *nats);
const char *nats_id(const struct nats *nats);
/* Core 0: the configuration in force; a reference is the caller's. */
struct nats_config *nats_config_now(const struct nats *nats);
