// The cookies, the close frame and the INFO of the clients of the WebSocket listener.
// SPDX-License-Identifier: Apache-2.0
#include "nats/client/websocket.h"

#include "lib/websocket/websocket.h"

/* --- clients ---------------------------------------------------------------------------------- */

enum nats_kind nats_websocket_kind(const struct conn *conn)
{
    return websocket_client_info_of(conn) ? NATS_KIND_WEBSOCKET : NATS_KIND_STANDARD;
}

void nats_websocket_add_cookies(const struct nats_conn *conn, struct wire_nats_connect *connect)
{
    const struct websocket_client_info *client = websocket_client_info_of(conn->conn);
    struct slice *const fields[WEBSOCKET_COOKIE_COUNT] = {
        [WEBSOCKET_COOKIE_JWT] = &connect->jwt,
        [WEBSOCKET_COOKIE_USER] = &connect->user,
        [WEBSOCKET_COOKIE_PASS] = &connect->pass,
        [WEBSOCKET_COOKIE_TOKEN] = &connect->auth_token,
    };
    for (size_t i = 0; client && i < WEBSOCKET_COOKIE_COUNT; i++)
        if (fields[i]->size == 0 && client->cookies[i].size > 0)
            *fields[i] = client->cookies[i];
}

/* Maps a close reason to an RFC 6455 status code, as nats-server does. */
static unsigned status_of(enum nats_reason reason)
{
    switch (reason) {
    case NATS_REASON_CLIENT_CLOSED:
        return 1000;
    case NATS_REASON_READ_ERROR:
    case NATS_REASON_STALE:
    case NATS_REASON_SERVER_SHUTDOWN:
        return 1001;
    case NATS_REASON_PROTOCOL_VIOLATION:
    case NATS_REASON_BAD_PROTOCOL_VERSION:
        return 1002;
    case NATS_REASON_AUTHENTICATION_TIMEOUT:
    case NATS_REASON_AUTHENTICATION_FAILURE:
    case NATS_REASON_AUTHENTICATION_EXPIRED:
    case NATS_REASON_REVOKED:
    case NATS_REASON_PROXY_REQUIRED:
    case NATS_REASON_SLOW_CONSUMER_PENDING:
    case NATS_REASON_SLOW_CONSUMER_DEADLINE:
    case NATS_REASON_MAX_CONNECTIONS:
    case NATS_REASON_MAX_ACCOUNT_CONNECTIONS:
    case NATS_REASON_MAX_CONTROL_LINE:
        return 1008;
    case NATS_REASON_MAX_PAYLOAD:
        return 1009;
    default:
        return 1011;
    }
}

struct websocket_close_frame nats_websocket_close_frame(const struct conn *conn)
{
    const struct nats_conn *state = conn_state(conn);
    enum nats_reason reason = state ? state->reason : NATS_REASON_OUT_OF_MEMORY;
    if (reason == NATS_REASON_NONE)
        reason = NATS_REASON_SERVER_SHUTDOWN;
    return (struct websocket_close_frame){status_of(reason), nats_error_reason_text(reason)};
}

/* --- the listener ----------------------------------------------------------------------------- */

void nats_websocket_describe(const struct nats *nats, const struct nats_config *config,
                             struct wire_nats_info *info)
{
    info->auth_required = nats_config_needs_login(config);
    info->host = slice_text(nats->ws.host);
    info->port = nats->ws.port;
    info->tls_required = info->tls_available = nats->ws.has_tls;
    info->tls_verify = false;
}

void nats_websocket_close(struct nats *nats)
{
    websocket_close(nats->ws.websocket);
    nats_config_unref(nats->ws.config);
}
