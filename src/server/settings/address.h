// Addresses as people write them: "127.0.0.1:9092", "[::1]:9092", ":9092", "PLAINTEXT://host:9092".
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/socket.h>

#include "lib/base/arena.h"
#include "lib/base/err.h"
#include "lib/base/slice.h"
#include "lib/base/text.h"
#include "lib/os/os.h"

#define SERVER_ADDRESS_HOST_MAX 255

struct server_address {
    struct sockaddr_storage socket; /* of a host that is not resolved yet: the port, as IPv4 */
    socklen_t socket_size;
    char host[SERVER_ADDRESS_HOST_MAX + 1]; /* a name to resolve; empty: the address is numeric */
};

/* "address:port", "[v6]:port", ":port" and "*:port" (every IPv4 interface), "port" (127.0.0.1),
 * with or without "PLAINTEXT://". Names of hosts are looked up by server_address_resolve. Port 0
 * takes a free one. ERR_INVALID with words in diag; ERR_UNSUPPORTED for a listener that is not
 * plain text. */
enum err server_address_parse(struct slice text, struct server_address *out, struct diag *diag);
/* Takes "NAME://" off the front of text; null: there is none. */
struct slice server_address_take_name(struct slice *text);
/* Looks a host's name up and fills the socket in. ERR_NOT_FOUND with words in diag. May block. */
enum err server_address_resolve(struct server_address *address, struct os *os, struct diag *diag);
bool server_address_equal(const struct server_address *a, const struct server_address *b);
/* "host:port" with or without "PLAINTEXT://": what clients are told; a name is fine. *out_host is
 * in arena and ends with a NUL byte; null for ":port": the address that the client dialled. Errors
 * as above. */
enum err server_address_parse_name(struct slice text, struct arena *arena, struct slice *out_host,
                                   uint16_t *out_port, struct diag *diag);
/* Adds "address:port" or "[v6]:port". */
void server_address_add(struct text *text, const struct sockaddr_storage *address);
uint16_t server_address_port(const struct sockaddr_storage *address);
bool server_address_is_loopback(const struct sockaddr_storage *address);
/* Returns whether the address stands for every interface. */
bool server_address_is_any(const struct server_address *address);
