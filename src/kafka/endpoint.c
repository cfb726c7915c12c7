// Finds the address of this node as clients shall dial it.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/endpoint.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>

#include "kafka/conn.h"
#include "kafka/state.h"
#include "lib/security/certificate.h"

/* The host at which the client has reached this address. */
static bool text_of(struct kafka_request *request, int family, const void *address,
                    struct slice *out)
{
    char *text = kafka_request_alloc(request, INET6_ADDRSTRLEN, 1);
    if (!text)
        return false;
    if (!inet_ntop(family, address, text, INET6_ADDRSTRLEN))
        text[0] = '\0';
    /* A TLS client compares the advertised host with the certificate. */
    const struct ssl_st *tls = conn_tls(kafka_conn_conn(request->conn));
    struct slice name = tls ? security_certificate_host(tls, text) : SLICE_NULL;
    *out = slice_text(text);
    if (!name.data)
        return true;
    text = kafka_request_alloc(request, name.size, 1);
    if (text)
        *out = slice_make(memcpy(text, name.data, name.size), name.size);
    return text != NULL;
}

bool kafka_endpoint_of(struct kafka_request *request, struct kafka_endpoint *out)
{
    const struct kafka *kafka = kafka_core(request->core)->kafka;
    out->node_id = broker_node_id(kafka->options.broker);
    const struct kafka_listener *listener = kafka_conn_listener(request->conn);
    const struct sockaddr_storage *local = conn_local_address(kafka_conn_conn(request->conn));
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)local;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)local;
    out->port = ntohs(local->ss_family == AF_INET ? v4->sin_port : v6->sin6_port);
    if (listener->advertised_port)
        out->port = listener->advertised_port;
    if (listener->advertised_host) {
        out->host = slice_text(listener->advertised_host);
        return true;
    }
    if (local->ss_family == AF_INET)
        return text_of(request, AF_INET, &v4->sin_addr, &out->host);
    if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        return text_of(request, AF_INET, &v6->sin6_addr.s6_addr[12], &out->host);
    return text_of(request, AF_INET6, &v6->sin6_addr, &out->host);
}

uint16_t kafka_endpoint_text(const struct sockaddr_storage *address,
                             char out[KAFKA_ENDPOINT_PEER_SIZE])
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)address;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;
    bool is_v4 = address->ss_family == AF_INET;
    bool is_mapped = !is_v4 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr);
    const void *bytes = is_v4 ? (const void *)&v4->sin_addr : (const void *)&v6->sin6_addr;
    uint16_t port = ntohs(is_v4 ? v4->sin_port : v6->sin6_port);
    char host[INET6_ADDRSTRLEN] = "";
    if (is_mapped)
        bytes = &v6->sin6_addr.s6_addr[12];
    (void)inet_ntop(is_v4 || is_mapped ? AF_INET : AF_INET6, bytes, host, sizeof(host));
    (void)snprintf(out, KAFKA_ENDPOINT_PEER_SIZE, is_v4 || is_mapped ? "%s:%u" : "[%s]:%u", host,
                   port);
    return port;
}

void kafka_endpoint_of_peer(const struct conn *conn, char out[KAFKA_ENDPOINT_PEER_SIZE])
{
    (void)kafka_endpoint_text(conn_peer_address(conn), out);
}

struct slice kafka_endpoint_of_client(struct kafka_request *request)
{
    const struct sockaddr_storage *peer =
        request->conn ? conn_peer_address(kafka_conn_conn(request->conn)) : NULL;
    char *text = arena_alloc(&request->arena, INET6_ADDRSTRLEN + 1);
    if (!peer || !text)
        return slice_text("/");
    text[0] = '/';
    text[1] = 0;
    if (peer->ss_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)peer;
        inet_ntop(AF_INET, &in->sin_addr, text + 1, INET6_ADDRSTRLEN);
    } else if (peer->ss_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)peer;
        if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr))
            inet_ntop(AF_INET, in6->sin6_addr.s6_addr + 12, text + 1, INET6_ADDRSTRLEN);
        else
            inet_ntop(AF_INET6, &in6->sin6_addr, text + 1, INET6_ADDRSTRLEN);
    }
    return slice_text(text);
}
