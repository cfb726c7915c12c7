// NATS curve keys ("X..."): public-key encryption with X25519, XSalsa20 and Poly1305.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/nkey.h"

enum security_xkey_limit {
    SECURITY_XKEY_NONCE_SIZE = 24,
    SECURITY_XKEY_OVERHEAD = 4 + SECURITY_XKEY_NONCE_SIZE + 16, /* bytes added by encryption */
};

/* Derives the public key; any 32 random bytes are a secret key. */
void security_xkey_public(const uint8_t secret[SECURITY_NKEY_BYTES],
                          uint8_t out[SECURITY_NKEY_BYTES]);
/* Encrypts text for the public key `to`. out needs text.size + SECURITY_XKEY_OVERHEAD bytes. The
 * nonce must be random and never reused. Returns false if `to` is not a usable key. */
NODISCARD bool security_xkey_seal(const uint8_t secret[SECURITY_NKEY_BYTES],
                                  const uint8_t to[SECURITY_NKEY_BYTES],
                                  const uint8_t nonce[SECURITY_XKEY_NONCE_SIZE], struct slice text,
                                  uint8_t *out);
/* Decrypts a message from the owner of the public key `from`. out needs sealed.size bytes, of which
 * *out_size are written. Returns false if the message is invalid or from another sender. */
NODISCARD bool security_xkey_open(const uint8_t secret[SECURITY_NKEY_BYTES],
                                  const uint8_t from[SECURITY_NKEY_BYTES], struct slice sealed,
                                  uint8_t *out, size_t *out_size);
