// Connects, sends and receives with deadlines, over TCP or TLS.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/conn.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "cli/client/tls.h"

#define READ_SIZE ((size_t)64 << 10)

int64_t cli_conn_now_ms(void)
{
    struct timespec now;
    CHECK(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Waits for the poll events; returns ERR_TIMEOUT at the deadline. */
static enum err await(int fd, short events, int64_t deadline_ms)
{
    for (;;) {
        int64_t left_ms = deadline_ms - cli_conn_now_ms();
        struct pollfd waiting = {.fd = fd, .events = events};
        int ready = left_ms > 0 ? poll(&waiting, 1, (int)MIN(left_ms, INT32_MAX)) : 0;
        if (ready > 0)
            return ERR_OK;
        if (ready == 0)
            return ERR_TIMEOUT;
        if (errno != EINTR)
            return err_from_errno(errno);
    }
}

static enum err connect_one(const struct addrinfo *to, int64_t deadline_ms, int *out_fd)
{
    int fd = socket(to->ai_family, to->ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return err_from_errno(errno);
    int error = connect(fd, to->ai_addr, to->ai_addrlen) == 0 ? 0 : errno;
    enum err err = ERR_OK;
    if (error == EINPROGRESS) {
        err = await(fd, POLLOUT, deadline_ms);
        socklen_t size = sizeof(error);
        if (!err && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
            error = errno;
    }
    if (!err && error)
        err = error == ECONNREFUSED ? ERR_CLOSED : error == ETIMEDOUT ? ERR_TIMEOUT : ERR_IO;
    if (err) {
        close(fd);
        errno = error;
        return err;
    }
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    *out_fd = fd;
    return ERR_OK;
}

enum err cli_conn_connect(const struct cli_ask_address *address, int timeout_ms,
                          struct cli_conn *out, struct diag *diag)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    int problem = getaddrinfo(address->host, address->port, &hints, &found);
    if (problem != 0) {
        diag_set(diag, "the name '%s' does not resolve: %s", address->host, gai_strerror(problem));
        return ERR_NOT_FOUND;
    }
    int64_t deadline_ms = cli_conn_now_ms() + timeout_ms;
    enum err err = ERR_IO;
    *out = (struct cli_conn){.fd = -1};
    for (const struct addrinfo *to = found; to && err && err != ERR_TIMEOUT; to = to->ai_next)
        err = connect_one(to, deadline_ms, &out->fd);
    if (err == ERR_CLOSED)
        diag_set(diag, "connection refused: no server listens there");
    else if (err == ERR_TIMEOUT)
        diag_set(diag, "no response within %d ms", timeout_ms);
    else if (err)
        diag_set(diag, "%s", strerror(errno));
    freeaddrinfo(found);
    return err;
}

void cli_conn_close(struct cli_conn *conn)
{
    SSL_free(conn->ssl);
    if (conn->fd >= 0)
        close(conn->fd);
    *conn = (struct cli_conn){.fd = -1};
}

/* After an incomplete OpenSSL call, waits for the I/O that the call needs. The error queue must
 * have been empty before the call, or another connection's error would count for this one. */
static enum err await_tls(const struct cli_conn *conn, int result, int64_t deadline_ms)
{
    switch (SSL_get_error(conn->ssl, result)) {
    case SSL_ERROR_WANT_READ:
        return await(conn->fd, POLLIN, deadline_ms);
    case SSL_ERROR_WANT_WRITE:
        return await(conn->fd, POLLOUT, deadline_ms);
    default:
        return ERR_CLOSED;
    }
}

enum err cli_conn_start_tls(struct cli_conn *conn, const struct cli_ask_address *address,
                            int timeout_ms, struct diag *diag)
{
    int64_t deadline_ms = cli_conn_now_ms() + timeout_ms;
    enum err err = ERR_OK;
    int result = 0;
    conn->ssl = cli_tls_start(address->tls, conn->fd, address->host);
    if (!conn->ssl)
        return ERR_NO_MEMORY;
    ERR_clear_error();
    while (!err && (result = SSL_do_handshake(conn->ssl)) != 1)
        err = await_tls(conn, result, deadline_ms);
    if (err == ERR_CLOSED)
        diag_set(diag, "TLS handshake failed: %s", cli_tls_error(conn->ssl));
    else if (err)
        diag_set(diag, "the server did not complete the TLS handshake: %s", err_text(err));
    return err;
}

static enum err send_tls(const struct cli_conn *conn, struct slice bytes, int64_t deadline_ms)
{
    enum err err = ERR_OK;
    ERR_clear_error();
    while (!err && bytes.size > 0) {
        int sent = SSL_write(conn->ssl, bytes.data, (int)MIN(bytes.size, READ_SIZE));
        if (sent > 0)
            bytes = slice_make(bytes.data + sent, bytes.size - (size_t)sent);
        else
            err = await_tls(conn, sent, deadline_ms);
    }
    return err;
}

enum err cli_conn_send(const struct cli_conn *conn, struct slice bytes, int64_t deadline_ms)
{
    if (conn->ssl)
        return send_tls(conn, bytes, deadline_ms);
    while (bytes.size > 0) {
        ssize_t sent = send(conn->fd, bytes.data, bytes.size, MSG_NOSIGNAL);
        if (sent > 0) {
            bytes = slice_make(bytes.data + sent, bytes.size - (size_t)sent);
            continue;
        }
        if (sent < 0 && errno != EAGAIN && errno != EINTR)
            return errno == EPIPE || errno == ECONNRESET ? ERR_CLOSED : err_from_errno(errno);
        enum err err = await(conn->fd, POLLOUT, deadline_ms);
        if (err)
            return err;
    }
    return ERR_OK;
}

enum err cli_conn_receive_some(const struct cli_conn *conn, void *data, size_t size,
                               int64_t deadline_ms, size_t *out)
{
    if (conn->ssl)
        ERR_clear_error();
    for (;;) {
        ssize_t got =
            conn->ssl ? SSL_read(conn->ssl, data, (int)size) : recv(conn->fd, data, size, 0);
        if (got > 0) {
            *out = (size_t)got;
            return ERR_OK;
        }
        if (!conn->ssl && (got == 0 || errno == ECONNRESET))
            return ERR_CLOSED;
        if (!conn->ssl && errno != EAGAIN && errno != EINTR)
            return err_from_errno(errno);
        enum err err = conn->ssl ? await_tls(conn, (int)got, deadline_ms)
                                 : await(conn->fd, POLLIN, deadline_ms);
        if (err)
            return err;
    }
}

enum err cli_conn_receive(const struct cli_conn *conn, uint8_t *data, size_t size,
                          int64_t deadline_ms)
{
    size_t got;
    enum err err = ERR_OK;
    for (size_t done = 0; !err && done < size; done += got) {
        got = 0;
        err = cli_conn_receive_some(conn, data + done, MIN(size - done, READ_SIZE), deadline_ms,
                                    &got);
    }
    return err;
}

enum err cli_conn_read_line(const struct cli_conn *conn, int64_t deadline_ms, char *line,
                            size_t size)
{
    for (size_t at = 0; at + 1 < size; at++) {
        enum err err = cli_conn_receive(conn, (uint8_t *)line + at, 1, deadline_ms);
        if (err)
            return err;
        if (line[at] == '\n') {
            line[at > 0 && line[at - 1] == '\r' ? at - 1 : at] = '\0';
            return ERR_OK;
        }
    }
    return ERR_TOO_LARGE;
}
