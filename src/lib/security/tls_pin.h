// The pin of a peer's certificate, which can be kept and checked without the connection.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/tls.h"

struct json_writer;

struct security_tls_pin {
    bool is_set;
    uint8_t digest[SECURITY_TLS_PIN_SIZE];
};

/* The pin is not set if the peer has no certificate. The handshake must be complete. */
struct security_tls_pin security_tls_pin_of(const struct ssl_st *ssl);
/* Returns whether the pin is among those of tls. */
bool security_tls_pin_is_listed(const struct security_tls *tls, const struct security_tls_pin *pin);
/* Writes the subject, the pin and the digest of each certificate that the client has presented, as
 * an array of nats-server's form. Writes nothing if there is none. */
void security_tls_pin_describe(const struct ssl_st *ssl, const char *key, struct json_writer *w);
