// The address of this node as clients shall dial it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/socket.h>

#include "kafka/request.h"

struct conn;

/* "[v6 address]:port" and its end. */
#define KAFKA_ENDPOINT_PEER_SIZE 56

struct kafka_endpoint {
    int32_t node_id;
    struct slice host;
    int32_t port;
};

/* What is advertised on the listener that the client came through, else the address at which the
 * client dialled us, or the host name that it sent by TLS if the certificate lacks that address.
 * Text lives as long as the request. While the connection is there: call it before anything
 * asynchronous. False: the request has been rejected. */
bool kafka_endpoint_of(struct kafka_request *request, struct kafka_endpoint *out);

/* "192.0.2.1:4711", "[2001:db8::1]:4711"; returns the port. */
uint16_t kafka_endpoint_text(const struct sockaddr_storage *address,
                             char out[KAFKA_ENDPOINT_PEER_SIZE]);
/* The client's address as Kafka writes it, "/127.0.0.1"; lives as long as the request. While the
 * connection is there. */
struct slice kafka_endpoint_of_client(struct kafka_request *request);
/* Where the other side of a connection is, for logs. */
void kafka_endpoint_of_peer(const struct conn *conn, char out[KAFKA_ENDPOINT_PEER_SIZE]);
