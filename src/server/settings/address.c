// Parses addresses to listen on and to advertise, and looks up the names of hosts.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/address.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <netinet/in.h>
#include <stdio.h>

#include "lib/conf/conf.h"

#define HOST_SIZE_MAX SERVER_ADDRESS_HOST_MAX

static enum err complain(struct diag *diag, struct slice text, const char *words)
{
    diag_set(diag, "'%.*s': %s", (int)MIN(text.size, 300), (const char *)text.data, words);
    return ERR_INVALID;
}

struct slice server_address_take_name(struct slice *text)
{
    const uint8_t *mark = text->size > 3 ? memmem(text->data, text->size, "://", 3) : NULL;
    if (!mark)
        return SLICE_NULL;
    struct slice name = slice_make(text->data, (size_t)(mark - text->data));
    *text = slice_make(mark + 3, text->size - name.size - 3);
    return name;
}

static enum err skip_protocol(struct slice *text, struct diag *diag)
{
    struct slice whole = *text;
    struct slice protocol = server_address_take_name(text);
    if (!protocol.data || conf_key_equal(protocol, "PLAINTEXT"))
        return ERR_OK;
    (void)complain(diag, whole, "only PLAINTEXT listeners are implemented");
    return ERR_UNSUPPORTED;
}

/* Splits at the last ':'; brackets around the host go. */
static enum err split(struct slice text, struct slice *out_host, uint16_t *out_port,
                      struct diag *diag)
{
    const uint8_t *colon = text.size > 0 ? memrchr(text.data, ':', text.size) : NULL;
    size_t host_size = colon ? (size_t)(colon - text.data) : 0;
    struct slice port_text = colon ? slice_make(colon + 1, text.size - host_size - 1) : text;
    uint64_t port;
    if (!text_parse_u64(port_text, &port) || port > UINT16_MAX)
        return complain(diag, text,
                        "an address has the form HOST:PORT, with a port from 0 to 65535");
    struct slice host = slice_make(text.data, host_size);
    bool is_bracketed = host.size > 1 && host.data[0] == '[' && host.data[host.size - 1] == ']';
    if (is_bracketed)
        host = slice_make(host.data + 1, host.size - 2);
    else if (host.size > 0 && memchr(host.data, ':', host.size))
        return complain(diag, text, "an IPv6 address needs brackets: [::1]:9092");
    if (host.size > HOST_SIZE_MAX || (host.size > 0 && memchr(host.data, 0, host.size)))
        return complain(diag, text, "not a valid host name");
    *out_host = colon ? host : SLICE_NULL;
    *out_port = (uint16_t)port;
    return ERR_OK;
}

/* Letters, digits, '.', '-' and '_', and a letter in it: "127.1" is a slip. */
static bool is_host_name(const char *name)
{
    bool has_letter = false;
    for (const char *at = name; *at; at++) {
        has_letter |= isalpha((unsigned char)*at) != 0;
        if (!isalnum((unsigned char)*at) && !strchr(".-_", *at))
            return false;
    }
    return has_letter;
}

enum err server_address_parse(struct slice text, struct server_address *out, struct diag *diag)
{
    struct slice host;
    struct slice rest = text;
    uint16_t port;
    enum err err = skip_protocol(&rest, diag);
    if (!err)
        err = split(rest, &host, &port, diag);
    if (err)
        return err;
    char name[HOST_SIZE_MAX + 1] = "127.0.0.1";
    if (host.data && (host.size == 0 || slice_equal_text(host, "*")))
        snprintf(name, sizeof(name), "0.0.0.0");
    else if (host.data && !conf_key_equal(host, "localhost"))
        snprintf(name, sizeof(name), "%.*s", (int)host.size, (const char *)host.data);
    struct server_address address = {0};
    struct sockaddr_in *v4 = (struct sockaddr_in *)&address.socket;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)&address.socket;
    if (inet_pton(AF_INET, name, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons(port);
        address.socket_size = sizeof(*v4);
    } else if (inet_pton(AF_INET6, name, &v6->sin6_addr) == 1) {
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons(port);
        address.socket_size = sizeof(*v6);
    } else if (is_host_name(name)) {
        memcpy(address.host, name, sizeof(name));
        v4->sin_family = AF_INET;
        v4->sin_port = htons(port);
        address.socket_size = sizeof(*v4);
    } else {
        return complain(diag, text, "not a valid address or host name");
    }
    *out = address;
    return ERR_OK;
}

enum err server_address_parse_name(struct slice text, struct arena *arena, struct slice *out_host,
                                   uint16_t *out_port, struct diag *diag)
{
    struct slice host;
    struct slice rest = text;
    uint16_t port;
    enum err err = skip_protocol(&rest, diag);
    if (!err)
        err = split(rest, &host, &port, diag);
    if (err)
        return err;
    if (port == 0 || !host.data || slice_equal_text(host, "0.0.0.0") ||
        slice_equal_text(host, "::"))
        return complain(diag, text,
                        "clients need a host name or address and a port (without "
                        "advertised.listeners they receive the address they connected to)");
    *out_port = port;
    *out_host = SLICE_NULL;
    if (host.size == 0)
        return ERR_OK;
    struct slice copy = arena_copy(arena, host);
    if (!copy.data)
        return ERR_NO_MEMORY;
    *out_host = copy;
    return ERR_OK;
}

enum err server_address_resolve(struct server_address *address, struct os *os, struct diag *diag)
{
    struct sockaddr_storage found;
    uint16_t port = server_address_port(&address->socket);
    if (!address->host[0])
        return ERR_OK;
    int result = os->ops->resolve(os, address->host, &found, 1);
    if (result < 0) {
        diag_set(diag,
                 "the host name '%s' does not resolve on this machine (%s); ':%u' listens on every "
                 "interface",
                 address->host, err_text(err_from_errno(-result)), port);
        return ERR_NOT_FOUND;
    }
    address->socket = found;
    if (found.ss_family == AF_INET6) {
        ((struct sockaddr_in6 *)&address->socket)->sin6_port = htons(port);
        address->socket_size = sizeof(struct sockaddr_in6);
    } else {
        ((struct sockaddr_in *)&address->socket)->sin_port = htons(port);
        address->socket_size = sizeof(struct sockaddr_in);
    }
    return ERR_OK;
}

bool server_address_equal(const struct server_address *a, const struct server_address *b)
{
    return a->socket_size == b->socket_size && strcmp(a->host, b->host) == 0 &&
           memcmp(&a->socket, &b->socket, a->socket_size) == 0;
}

void server_address_add(struct text *text, const struct sockaddr_storage *address)
{
    char name[INET6_ADDRSTRLEN] = "?";
    if (address->ss_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)address;
        inet_ntop(AF_INET, &v4->sin_addr, name, sizeof(name));
        text_add_format(text, "%s:%u", name, ntohs(v4->sin_port));
    } else {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;
        inet_ntop(AF_INET6, &v6->sin6_addr, name, sizeof(name));
        text_add_format(text, "[%s]:%u", name, ntohs(v6->sin6_port));
    }
}

bool server_address_is_loopback(const struct sockaddr_storage *address)
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)address;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;
    return address->ss_family == AF_INET6 ? IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr)
                                          : ntohl(v4->sin_addr.s_addr) >> 24 == 127;
}

bool server_address_is_any(const struct server_address *address)
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)&address->socket;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&address->socket;
    return !address->host[0] &&
           (address->socket.ss_family == AF_INET6 ? IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr)
                                                  : v4->sin_addr.s_addr == htonl(INADDR_ANY));
}

uint16_t server_address_port(const struct sockaddr_storage *address)
{
    return ntohs(address->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)address)->sin6_port
                                                : ((const struct sockaddr_in *)address)->sin_port);
}
