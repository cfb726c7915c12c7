// NKeys: Ed25519 keys in NATS's text encoding ("U..."), and their signatures.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

enum security_nkey_limit {
    SECURITY_NKEY_BYTES = 32,
    SECURITY_NKEY_TEXT_SIZE = 56,
    SECURITY_NKEY_SIGNATURE_BYTES = 64,
    SECURITY_NKEY_SIGNATURE_TEXT_MAX = 88, /* padded base64 */
};

/* Each value is a key's prefix byte, which encodes to the first letter shown. */
enum security_nkey_kind {
    SECURITY_NKEY_ACCOUNT = 0x00,  /* A */
    SECURITY_NKEY_CLUSTER = 0x10,  /* C */
    SECURITY_NKEY_SERVER = 0x68,   /* N */
    SECURITY_NKEY_OPERATOR = 0x70, /* O */
    SECURITY_NKEY_USER = 0xa0,     /* U */
    SECURITY_NKEY_CURVE = 0xb8,    /* X */
};

/* Returns false if text is not a public key of that kind. */
NODISCARD bool security_nkey_decode(struct slice text, enum security_nkey_kind kind,
                                    uint8_t out[SECURITY_NKEY_BYTES]);
/* Decodes the seed of a user ("SU..."), which is its secret key. Returns false for any other text.
 */
NODISCARD bool security_nkey_seed_decode(struct slice text, uint8_t out[SECURITY_NKEY_BYTES]);
/* The output is not NUL-terminated. */
void security_nkey_encode(enum security_nkey_kind kind, const uint8_t bytes[SECURITY_NKEY_BYTES],
                          char out[SECURITY_NKEY_TEXT_SIZE]);
/* Accepts URL-safe or padded standard base64, as nats-server does. */
NODISCARD bool security_nkey_signature_decode(struct slice text,
                                              uint8_t out[SECURITY_NKEY_SIGNATURE_BYTES]);
/* Verifies the signature of message. Takes about 0.1 ms, so run it on a worker thread. */
bool security_nkey_verify(const uint8_t key[SECURITY_NKEY_BYTES], struct slice message,
                          const uint8_t signature[SECURITY_NKEY_SIGNATURE_BYTES]);
/* Derives the public key; any 32 random bytes are a secret key. Returns false if out of memory. */
NODISCARD bool security_nkey_public(const uint8_t secret[SECURITY_NKEY_BYTES],
                                    uint8_t out[SECURITY_NKEY_BYTES]);
/* Signs message with a secret key, in about 0.1 ms. Returns false if out of memory. */
NODISCARD bool security_nkey_sign(const uint8_t secret[SECURITY_NKEY_BYTES], struct slice message,
                                  uint8_t out[SECURITY_NKEY_SIGNATURE_BYTES]);
