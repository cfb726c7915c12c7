// Proxies plaintext connections over TLS, for the load generator, which has no TLS support.
// SPDX-License-Identifier: Apache-2.0
//
// bench_tlslink PORT TO: both on 127.0.0.1. One thread per connection; no certificate checks.
// bench_tlslink 0 TO SECONDS: connects repeatedly and prints the connections per second.
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/stats.h"

#define PIECE_SIZE (256 * 1024)

struct link {
    SSL *ssl;
    int plain;
    int secure;
};

static struct sockaddr_in address_of(const char *port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)strtol(port, NULL, 10)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static bool send_all(int fd, const uint8_t *data, size_t size)
{
    while (size > 0) {
        ssize_t sent = send(fd, data, size, MSG_NOSIGNAL);
        if (sent <= 0)
            return false;
        data += sent;
        size -= (size_t)sent;
    }
    return true;
}

/* Forwards all available data from the server. Returns false if the connection has ended. */
static bool pass_back(const struct link *link, uint8_t *piece)
{
    for (;;) {
        int size = SSL_read(link->ssl, piece, PIECE_SIZE);
        if (size <= 0)
            return SSL_get_error(link->ssl, size) == SSL_ERROR_WANT_READ;
        if (!send_all(link->plain, piece, (size_t)size))
            return false;
    }
}

/* Forwards data to the server, which may stop reading until its own output has been read. */
static bool pass_on(const struct link *link, const uint8_t *data, int size, uint8_t *piece)
{
    for (int sent; (sent = SSL_write(link->ssl, data, size)) <= 0;) {
        struct pollfd wait = {.fd = link->secure, .events = POLLIN | POLLOUT};
        if (SSL_get_error(link->ssl, sent) != SSL_ERROR_WANT_WRITE || poll(&wait, 1, -1) < 0 ||
            ((wait.revents & POLLIN) && !pass_back(link, piece)))
            return false;
    }
    return true;
}

static void *run(void *arg)
{
    struct link *link = arg;
    uint8_t *out = malloc(PIECE_SIZE), *back = malloc(PIECE_SIZE);
    bool is_open =
        out && back && SSL_connect(link->ssl) == 1 && fcntl(link->secure, F_SETFL, O_NONBLOCK) == 0;
    while (is_open) {
        struct pollfd waits[] = {{.fd = link->plain, .events = POLLIN},
                                 {.fd = link->secure, .events = POLLIN}};
        is_open = poll(waits, 2, -1) > 0;
        if (is_open && waits[1].revents)
            is_open = pass_back(link, back);
        if (!is_open || !waits[0].revents)
            continue;
        ssize_t size = recv(link->plain, out, PIECE_SIZE, 0);
        is_open = size > 0 && pass_on(link, out, (int)size, back);
    }
    SSL_free(link->ssl);
    close(link->plain);
    close(link->secure);
    free(link);
    free(out);
    free(back);
    return NULL;
}

static void pass(int plain, const char *to, SSL_CTX *context)
{
    struct sockaddr_in address = address_of(to);
    struct link *link = malloc(sizeof(*link));
    pthread_t thread;
    int one = 1;
    if (!link)
        stats_die("malloc");
    *link = (struct link){SSL_new(context), plain, socket(AF_INET, SOCK_STREAM, 0)};
    if (!link->ssl || connect(link->secure, (struct sockaddr *)&address, sizeof(address)) != 0)
        stats_die("connect");
    (void)setsockopt(plain, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    (void)setsockopt(link->secure, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    if (!SSL_set_fd(link->ssl, link->secure) || pthread_create(&thread, NULL, run, link) != 0)
        stats_die("thread");
    pthread_detach(thread);
}

static void count_handshakes(const char *to, long seconds, SSL_CTX *context)
{
    struct sockaddr_in address = address_of(to);
    uint64_t start_ns = stats_now_ns(), end_ns = start_ns, made = 0;
    for (; end_ns - start_ns < (uint64_t)seconds * 1000000000; end_ns = stats_now_ns()) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        SSL *ssl = SSL_new(context);
        if (connect(fd, (struct sockaddr *)&address, sizeof(address)) != 0 ||
            !SSL_set_fd(ssl, fd) || SSL_connect(ssl) != 1)
            stats_die("handshake");
        SSL_free(ssl);
        close(fd);
        made++;
    }
    (void)printf("%.1f\n", (double)made * 1e9 / (double)(end_ns - start_ns));
}

int main(int count, char **words)
{
    int one = 1, listener = socket(AF_INET, SOCK_STREAM, 0);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (count < 3 || count > 4 || !context)
        stats_die_of("usage: bench_tlslink PORT TO [SECONDS]");
    if (count == 4) {
        count_handshakes(words[2], strtol(words[3], NULL, 10), context);
        return 0;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    SSL_CTX_set_mode(context, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    (void)SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    struct sockaddr_in address = address_of(words[1]);
    (void)setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
    if (bind(listener, (struct sockaddr *)&address, sizeof(address)) != 0 ||
        listen(listener, 64) != 0)
        stats_die("listen");
    (void)puts("ready");
    (void)fflush(stdout);
    for (int plain; (plain = accept(listener, NULL, NULL)) >= 0;)
        pass(plain, words[2], context);
    stats_die("accept");
}
