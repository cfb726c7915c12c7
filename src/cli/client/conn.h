// A blocking TCP or TLS connection on which every operation has a deadline.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <openssl/ssl.h>

#include "cli/client/ask.h"

struct cli_conn {
    int fd;   /* -1 if not connected */
    SSL *ssl; /* NULL for a plaintext connection */
};

/* Returns the monotonic time in ms, which is the clock of all deadlines. */
int64_t cli_conn_now_ms(void);
/* Tries each address of the host in turn. Errors, described in diag: ERR_NOT_FOUND (the name does
 * not resolve), ERR_CLOSED (connection refused), ERR_TIMEOUT, ERR_IO. */
enum err cli_conn_connect(const struct cli_ask_address *address, int timeout_ms,
                          struct cli_conn *out, struct diag *diag);
/* Performs the TLS handshake with the address's TLS configuration. */
enum err cli_conn_start_tls(struct cli_conn *conn, const struct cli_ask_address *address,
                            int timeout_ms, struct diag *diag);
void cli_conn_close(struct cli_conn *conn);
/* Errors: ERR_TIMEOUT, ERR_CLOSED, ERR_IO. */
enum err cli_conn_send(const struct cli_conn *conn, struct slice bytes, int64_t deadline_ms);
enum err cli_conn_receive(const struct cli_conn *conn, uint8_t *data, size_t size,
                          int64_t deadline_ms);
/* Waits for at least one byte, and sets *out to the number received. */
enum err cli_conn_receive_some(const struct cli_conn *conn, void *data, size_t size,
                               int64_t deadline_ms, size_t *out);
/* Reads one line of at most size - 1 bytes and strips its terminator. Errors: as above, and
 * ERR_TOO_LARGE. */
enum err cli_conn_read_line(const struct cli_conn *conn, int64_t deadline_ms, char *line,
                            size_t size);
