// TLS for commands that do not use librdkafka, configured by its settings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <openssl/ssl.h>

#include "cli/term/cli.h"

struct cli_tls {
    SSL_CTX *context;
    bool verifies_host; /* verify that the certificate matches the host name */
};

/* Sets *out to NULL if the settings select no TLS. Prints an error for an invalid or unsupported
 * setting. */
enum cli_exit cli_tls_open(struct cli *cli, struct cli_tls **out);
void cli_tls_close(struct cli_tls *tls); /* NULL is allowed */
/* Creates the TLS state for a connection to host. Returns NULL if out of memory. */
SSL *cli_tls_start(const struct cli_tls *tls, int fd, const char *host);
/* Returns the reason why the last handshake failed. */
const char *cli_tls_error(const SSL *ssl);
