// The client's side of the WebSocket opening handshake: its request, and the server's response.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define WEBSOCKET_RESPONSE_SIZE_MAX 65536u
#define WEBSOCKET_RESPONSE_KEY_SIZE 16u

/* The client's request. */
struct websocket_offer {
    uint8_t key[WEBSOCKET_RESPONSE_KEY_SIZE]; /* random */
    bool is_unmasked;                         /* nats-server's Nats-No-Masking */
};

struct websocket_response {
    size_t consumed; /* frames may follow */
    unsigned status; /* 0 if the response is malformed */
    const char *why; /* why the handshake failed; NULL if it succeeded */
    bool is_unmasked;
};

/* Appends the upgrade request. Returns false if the host or the path has a character that would
 * break its line. */
bool websocket_response_ask(const struct websocket_offer *offer, struct slice host,
                            struct slice path, struct text *out);
/* Parses and validates a response. Returns false if more input is needed. */
bool websocket_response_read(struct slice input, const struct websocket_offer *offer,
                             struct websocket_response *out);
