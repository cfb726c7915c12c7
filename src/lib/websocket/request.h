// The WebSocket upgrade request, validated against the listener's rules.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "lib/http/url.h"

/* The limit is large because browsers send all cookies of the site. */
#define WEBSOCKET_REQUEST_SIZE_MAX 65536u

enum websocket_cookie {
    WEBSOCKET_COOKIE_JWT,
    WEBSOCKET_COOKIE_USER,
    WEBSOCKET_COOKIE_PASS,
    WEBSOCKET_COOKIE_TOKEN,
    WEBSOCKET_COOKIE_COUNT,
};

/* The services of a listener, which the end of the request's path selects. */
enum websocket_path {
    WEBSOCKET_PATH_OTHER,
    WEBSOCKET_PATH_MQTT,     /* "/mqtt" */
    WEBSOCKET_PATH_LEAFNODE, /* "/leafnode" */
    WEBSOCKET_PATH_COUNT,
};

/* Must outlive the listener and its connections. */
struct websocket_rules {
    bool same_origin; /* allow only pages of the same origin */
    bool is_secure;   /* the listener is reached by https */
    bool compresses;
    bool serves[WEBSOCKET_PATH_COUNT]; /* set by websocket_serve(); another path is always served */
    const struct http_url *origins;    /* allowed origins; if empty, any */
    size_t origin_count;
    struct slice cookies[WEBSOCKET_COOKIE_COUNT]; /* cookie names; null if not configured */
    struct slice headers;                         /* extra header lines for the response */
};

/* Slices point into the request. */
struct websocket_request {
    size_t consumed;
    int status;      /* 101, or an error status */
    const char *why; /* why it was rejected; NULL if accepted */
    enum websocket_path path;
    bool is_compressed;
    bool is_unmasked;
    struct slice key;
    struct slice address;                         /* client address from X-Forwarded-For, or null */
    struct slice cookies[WEBSOCKET_COOKIE_COUNT]; /* null if absent */
};

/* Parses and validates a request. Returns false if more input is needed. */
bool websocket_request_read(struct slice input, const struct websocket_rules *rules,
                            struct websocket_request *out);
/* Appends the response that accepts or rejects the request. */
void websocket_request_respond(const struct websocket_request *request,
                               const struct websocket_rules *rules, struct text *out);
/* Appends the value of Sec-WebSocket-Accept for a key of 24 characters. */
void websocket_request_add_accept(struct text *out, struct slice key);
