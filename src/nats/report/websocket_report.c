// Describes the WebSocket listener in /varz.
// SPDX-License-Identifier: Apache-2.0
#include "nats/report/parts.h"

void nats_websocket_report(const struct nats *nats, struct json_writer *w)
{
    const struct nats_websocket *ws = &nats->ws;
    json_object(w, "websocket");
    if (ws->config) {
        const struct nats_config_websocket *own = &ws->config->websocket;
        json_text(w, "host", ws->host);
        json_uint(w, "port", ws->port);
        json_string_nonempty(w, "advertise", own->advertise);
        json_string_nonempty(w, "no_auth_user", own->access.no_auth_name);
        json_string_nonempty(w, "jwt_cookie", own->rules.cookies[WEBSOCKET_COOKIE_JWT]);
        json_uint(w, "handshake_timeout", own->handshake_timeout_ms * 1000000ull);
        json_flag(w, "no_tls", !ws->has_tls);
        json_flag(w, "same_origin", own->rules.same_origin);
        json_flag(w, "compression", own->rules.compresses);
    }
    json_end(w);
}
