// TLS for commands that do not use librdkafka, configured by its settings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <openssl/ssl.h>

#include "cli/cli.h"

struct cli_secure {
    SSL_CTX *context;
    bool checks_name; /* verify that the certificate matches the host name */
};

/* Sets *out to NULL if the settings select no TLS. Prints an error for an invalid or unsupported
 * setting. */
enum cli_exit cli_secure_open(struct cli *cli, struct cli_secure **out);
void cli_secure_close(struct cli_secure *secure); /* NULL is allowed */
/* Creates the TLS state for a connection to host. Returns NULL if out of memory. */
SSL *cli_secure_start(const struct cli_secure *secure, int fd, const char *host);
/* Returns the reason why the last handshake failed. */
const char *cli_secure_why(const SSL *ssl);
