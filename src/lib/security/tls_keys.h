// Loads certificates and private keys from PEM, PKCS#12 and JKS.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <openssl/x509.h>

#include "lib/security/tls.h"

struct tls_keys {
    EVP_PKEY *key;                 /* NULL if no key was requested */
    STACK_OF(X509) * certificates; /* in file order */
};

/* With wants_key, also loads the private key, which must match the first certificate. Returns
 * ERR_INVALID with a message in diag, or ERR_NO_MEMORY. Free *out even on failure. */
enum err security_tls_keys_read(const struct security_tls_key *from, bool wants_key,
                                struct tls_keys *out, struct diag *diag);
void security_tls_keys_free(struct tls_keys *keys);
/* Reads likewise, and appends the key in unencrypted PKCS#8 and the certificates as PEM. Returns
 * ERR_UNSUPPORTED with a message for a type of key that Kafka cannot read from PEM. */
enum err security_tls_keys_export(const struct security_tls_key *from, bool wants_key,
                                  struct text *out, struct diag *diag);
