// The HTTP request that opens a WebSocket, judged by the rules of the listener.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "http/url.h"

#define WEBSOCKET_REQUEST_SIZE_MAX 65536u /* with all cookies of the site */

enum websocket_cookie {
    WEBSOCKET_COOKIE_JWT,
    WEBSOCKET_COOKIE_USER,
    WEBSOCKET_COOKIE_PASS,
    WEBSOCKET_COOKIE_TOKEN,
    WEBSOCKET_COOKIE_COUNT,
};

/* Lives at least as long as the listener and its connections. */
struct websocket_rules {
    bool same_origin; /* pages of this address alone may connect */
    bool is_secure;   /* it is reached by https */
    bool compresses;
    const struct http_url *origins; /* whose pages may connect; none: any */
    size_t origin_count;
    struct slice cookies[WEBSOCKET_COOKIE_COUNT]; /* their names; null: not asked for */
    struct slice headers;                         /* lines of the answer */
};

/* Slices lie in the request. */
struct websocket_request {
    size_t consumed;
    int status;      /* 101, or of the refusal */
    const char *why; /* it was refused; NULL: it was not */
    bool is_compressed;
    bool is_unmasked;
    struct slice key;
    struct slice address;                         /* that a proxy gives for the client, or null */
    struct slice cookies[WEBSOCKET_COOKIE_COUNT]; /* null: not there */
};

/* False: more is wanted. */
bool websocket_request_read(struct slice input, const struct websocket_rules *rules,
                            struct websocket_request *out);
/* The answer: what agrees to a request, or refuses it. */
void websocket_request_answer(const struct websocket_request *request,
                              const struct websocket_rules *rules, struct text *out);
