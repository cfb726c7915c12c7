// Encrypts and decrypts messages with libsodium.
// SPDX-License-Identifier: Apache-2.0
//
// An encrypted message is "xkv1", the nonce and a NaCl box. sodium_init() is not called: it only
// selects faster code and seeds a generator that is not used here.
#include "lib/security/xkey.h"

#include <sodium.h>

#define VERSION      "xkv1"
#define VERSION_SIZE 4

_Static_assert(SECURITY_XKEY_NONCE_SIZE == crypto_box_NONCEBYTES, "the nonce of a box");
_Static_assert(SECURITY_XKEY_OVERHEAD == VERSION_SIZE + crypto_box_NONCEBYTES + crypto_box_MACBYTES,
               "the overhead of a box");

void security_xkey_public(const uint8_t secret[SECURITY_NKEY_BYTES],
                          uint8_t out[SECURITY_NKEY_BYTES])
{
    (void)crypto_scalarmult_base(out, secret);
}

bool security_xkey_seal(const uint8_t secret[SECURITY_NKEY_BYTES],
                        const uint8_t to[SECURITY_NKEY_BYTES],
                        const uint8_t nonce[SECURITY_XKEY_NONCE_SIZE], struct slice text,
                        uint8_t *out)
{
    memcpy(out, VERSION, VERSION_SIZE);
    memcpy(out + VERSION_SIZE, nonce, SECURITY_XKEY_NONCE_SIZE);
    return crypto_box_easy(out + VERSION_SIZE + SECURITY_XKEY_NONCE_SIZE, text.data, text.size,
                           nonce, to, secret) == 0;
}

bool security_xkey_open(const uint8_t secret[SECURITY_NKEY_BYTES],
                        const uint8_t from[SECURITY_NKEY_BYTES], struct slice sealed, uint8_t *out,
                        size_t *out_size)
{
    const size_t head = VERSION_SIZE + SECURITY_XKEY_NONCE_SIZE;
    if (sealed.size < SECURITY_XKEY_OVERHEAD || memcmp(sealed.data, VERSION, VERSION_SIZE) != 0 ||
        crypto_box_open_easy(out, sealed.data + head, sealed.size - head,
                             sealed.data + VERSION_SIZE, from, secret) != 0)
        return false;
    *out_size = sealed.size - SECURITY_XKEY_OVERHEAD;
    return true;
}
