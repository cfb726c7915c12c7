// WebSocket listeners, which present the bytes inside the frames as an ordinary connection.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "lib/security/tls.h"
#include "lib/websocket/request.h"

#define WEBSOCKET_HANDSHAKES_MAX 1024u /* concurrent handshakes; one more aborts the oldest */

struct websocket;

/* The status and reason of the close frame that the server sends. */
struct websocket_close_frame {
    unsigned status; /* RFC 6455, section 7.4 */
    const char *text;
};

struct websocket_options {
    struct reactor *reactor;
    struct logger *logger;
    const struct websocket_rules *rules;
    unsigned handshake_timeout_ms; /* for the TLS handshake and the upgrade request */
    struct security_tls *tls;      /* a reference is taken; NULL for plaintext */
    /* Callbacks of the room that gets the connections. on_open receives arg after the handshake. */
    const struct conn_ops *ops;
    void *arg;
    /* Returns the close frame. Called on any core, while the room's connection state exists. */
    struct websocket_close_frame (*close_frame)(const struct conn *conn);
};

/* Client data from the upgrade request; lives as long as the connection. */
struct websocket_client_info {
    struct slice address; /* client address from X-Forwarded-For, or null */
    struct slice cookies[WEBSOCKET_COOKIE_COUNT];
};

/* Call before the reactor runs. */
enum err websocket_open(const struct websocket_options *options, struct websocket **out);
/* Call after the reactor has stopped. NULL is allowed. */
void websocket_close(struct websocket *websocket);
/* Opens a listener; call it on core 0. Overwrites options->ops and options->arg; the caller sets
 * the limits. */
enum err websocket_listen(struct websocket *websocket, struct listener_options *options,
                          struct listener **out, struct diag *diag);
/* Core 0. Gives the connections of a path to another room. Until then, that path has status 404. */
void websocket_serve(struct websocket *websocket, enum websocket_path path,
                     const struct conn_ops *ops, void *arg);
/* Core 0. Sets the TLS context for new connections and takes a reference. */
void websocket_set_tls(struct websocket *websocket, struct security_tls *tls);
/* Returns NULL if conn is not a WebSocket connection. */
const struct websocket_client_info *websocket_client_info_of(const struct conn *conn);
