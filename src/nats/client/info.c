// INFO: what the server says of itself, to each connection.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/base64.h"
#include "lib/security/xkey.h"
#include "lib/websocket/websocket.h"
#include "nats/client/client.h"
#include "nats/client/websocket.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/peers.h"
#include "nats/route/route.h"

enum err nats_info_make_keys(struct nats *nats, struct os *os)
{
    uint8_t key[SECURITY_NKEY_BYTES];
    os->ops->random(os, nats->secret, sizeof(nats->secret));
    os->ops->random(os, nats->xkey_secret, sizeof(nats->xkey_secret));
    if (!security_nkey_public(nats->secret, key))
        return ERR_NO_MEMORY;
    security_nkey_encode(SECURITY_NKEY_SERVER, key, nats->id);
    security_xkey_public(nats->xkey_secret, key);
    security_nkey_encode(SECURITY_NKEY_CURVE, key, nats->xkey);
    return ERR_OK;
}

#define NONCE_BYTES 11

void nats_info_make_nonce(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    uint8_t random[NONCE_BYTES];
    struct os *os = core_os(conn->home->core);
    client->has_nonce = conn->config->has_nkeys || conn->config->has_operator;
    if (!client->has_nonce)
        return;
    os->ops->random(os, random, sizeof(random));
    base64_write(slice_make(random, sizeof(random)), BASE64_URL, client->nonce);
}

/* Encodes INFO with the name of the cluster and the addresses of its servers. */
static void encode_with_peers(struct nats_conn *conn, struct wire_nats_info *info, struct text *out)
{
    const struct nats_core *home = conn->home;
    char local[INET6_ADDRSTRLEN];
    struct text words = {0};
    struct slice url;
    size_t count = 0;
    (void)nats_describe_address(conn_local_address(conn->conn), local);
    nats_peers_add_urls(home, conn->kind, local, &words);
    for (struct slice rest = text_slice(&words); wire_nats_route_next_word(&rest, &url);)
        count++;
    struct slice *urls = calloc(count + 1, sizeof(*urls));
    for (struct slice rest = text_slice(&words); urls && wire_nats_route_next_word(&rest, &url);)
        urls[info->connect_urls_count++] = url;
    info->connect_urls = urls;
    info->cluster = home->peers->bus.cluster_name;
    nats_client_of(conn)->urls_serial = home->peers->urls_serial;
    wire_nats_json_info_encode(info, out);
    free(urls);
    text_deinit(&words);
}

/* client_advertise is "host", "host:port", an IPv6 address, or "[address]:port". */
static void advertise(struct slice address, struct wire_nats_info *info)
{
    const uint8_t *colon = memrchr(address.data, ':', address.size);
    size_t size = colon ? (size_t)(colon - address.data) : 0;
    uint64_t port = 0;
    if (size > 0 && (!memchr(address.data, ':', size) || colon[-1] == ']')) {
        if (text_parse_u64(slice_make(colon + 1, address.size - size - 1), &port) && port > 0 &&
            port <= UINT16_MAX)
            info->port = (uint16_t)port;
        address.size = size;
    }
    if (address.size > 2 && address.data[0] == '[' && address.data[address.size - 1] == ']')
        address = slice_make(address.data + 1, address.size - 2);
    info->host = address;
}

void nats_info_send(struct nats_conn *conn, bool is_connect_info)
{
    struct nats_client *client = nats_client_of(conn);
    const struct nats *nats = conn->home->nats;
    const struct nats_config *config = conn->config;
    char client_ip[INET6_ADDRSTRLEN];
    bool has_tls = config->tls.is_on;
    nats_describe_client_ip(conn, client_ip);
    struct slice id = slice_make(nats->id, NATS_ID_SIZE);
    struct wire_nats_info info = {
        .server_id = id,
        .server_name = config->server_name.data ? config->server_name : id,
        .version = SLICE_LITERAL(NATS_VERSION),
        .proto = 1,
        .jetstream = config->has_jetstream,
        .api_lvl = config->has_jetstream ? NATS_API_LEVEL : 0,
        .domain = nats->options.domain,
        .go = slice_text(nats->options.software),
        .host = slice_text(nats->host),
        .port = nats->port,
        .headers = !config->no_headers,
        .auth_required =
            nats_config_needs_login(config) && (!config->no_auth_user || config->is_open),
        .tls_required = has_tls && !config->tls.is_optional,
        .tls_verify = has_tls && config->tls.verifies,
        .tls_available = (has_tls || config->tls.is_external) && config->tls.is_optional,
        .max_payload = nats_conn_payload_max(conn),
        .client_id = conn->id,
        .client_ip = client->awaits_proxy ? SLICE_NULL : slice_text(client_ip),
        .nonce = client->has_nonce && !is_connect_info ? slice_make(client->nonce, NATS_NONCE_SIZE)
                                                       : SLICE_NULL,
        .xkey = slice_make(nats->xkey, NATS_ID_SIZE),
        .ldm = conn->home->is_lame || client->is_unwanted,
        .connect_info = is_connect_info,
        .acc_is_sys =
            is_connect_info && slice_equal(conn->principal->account, config->system_account),
        .remote_account = is_connect_info ? conn->principal->account : SLICE_NULL,
    };
    if (conn->kind == NATS_KIND_WEBSOCKET)
        nats_websocket_describe(nats, config, &info);
    struct slice address = conn->kind == NATS_KIND_WEBSOCKET ? nats->ws.config->websocket.advertise
                                                             : config->client_advertise;
    if (address.size > 0)
        advertise(address, &info);
    struct text text;
    text_init(&text);
    if (conn->home->peers)
        encode_with_peers(conn, &info, &text);
    else
        wire_nats_json_info_encode(&info, &text);
    if (text.failed)
        conn_abort(conn->conn, CONN_CLOSED_MEMORY);
    else
        (void)conn_write(conn->conn, text_slice(&text));
    text_deinit(&text);
}

void nats_info_catch_up_urls(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    const struct nats_core *home = conn->home;
    if (client->urls_serial != home->peers->urls_serial && client->pong_sent &&
        conn->connect.protocol >= 1 && nats_conn_is_open(conn) && nats_peers_advertises(home))
        nats_info_send(conn, false);
}

void nats_info_update_urls(struct nats_core *home)
{
    list_for_each (node, &home->conns)
        nats_info_catch_up_urls(LIST_ENTRY(node, struct nats_conn, node));
}

void nats_info_catch_up_lame(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    if (!conn->home->is_lame || client->knows_lame || !nats_conn_is_open(conn))
        return;
    client->knows_lame = true;
    if (conn->connect.protocol >= 1 && conn->is_connected && !client->protocol)
        nats_info_send(conn, false);
}

void nats_info_set_address(struct nats *nats, const struct sockaddr_storage *address)
{
    nats->port = nats_describe_address(address, nats->host);
}

void nats_info_name_client(const struct nats_conn *conn, char out[NATS_INFO_NAME_SIZE])
{
    const struct websocket_client_info *client = websocket_client_info_of(conn->conn);
    char peer[INET6_ADDRSTRLEN];
    nats_describe_client_ip(conn, peer);
    struct slice said = client ? client->address : SLICE_NULL;
    snprintf(out, NATS_INFO_NAME_SIZE, "%.*s%s%s", (int)said.size, (const char *)said.data,
             said.size > 0 ? "/" : "", peer);
}
