// The WebSocket listener of the NATS front end, and the settings that differ for its clients.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"
#include "nats/delivery/conn.h"

/* Returns whether conn is a WebSocket or a standard connection. */
enum nats_kind nats_websocket_kind(const struct conn *conn);
/* Fills the empty credential fields of CONNECT from cookies. */
void nats_websocket_add_cookies(const struct nats_conn *conn, struct wire_nats_connect *connect);
/* Sets the INFO fields that describe the WebSocket listener. */
void nats_websocket_describe(const struct nats *nats, const struct nats_config *config,
                             struct wire_nats_info *info);
/* Returns the status and the reason with which the connection is closed. */
struct websocket_close_frame nats_websocket_close_frame(const struct conn *conn);
void nats_websocket_close(struct nats *nats);
