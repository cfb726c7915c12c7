// The client's side of SCRAM, for tests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "lib/base/base64.h"
#include "lib/security/scram.h"

/* Returns the client's final message, "c=biws,r=<nonce>,p=<proof>", for the exchange so far. */
static inline struct slice scram_prove(const struct security_scram *scram,
                                       const struct security_scram_keys *keys, const char *password,
                                       struct slice nonce)
{
    static uint8_t out[SECURITY_SCRAM_MESSAGE_MAX];
    uint8_t salted[64], key[64], stored[64], proof[64], text[2 * SECURITY_SCRAM_MESSAGE_MAX];
    const EVP_MD *hash = keys->hash == SECURITY_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
    int size = EVP_MD_get_size(hash);
    assert_true(PKCS5_PBKDF2_HMAC(password, (int)strlen(password), keys->salt, (int)keys->salt_size,
                                  keys->iterations, hash, size, salted));
    assert_non_null(HMAC(hash, salted, size, (const uint8_t *)"Client Key", 10, key, NULL));
    assert_true(EVP_Digest(key, (size_t)size, stored, NULL, hash, NULL));
    int at = snprintf((char *)out, sizeof(out), "c=biws,r=%.*s", (int)nonce.size,
                      (const char *)nonce.data);
    int all = snprintf((char *)text, sizeof(text), "%.*s,%s", (int)scram->size, scram->text, out);
    assert_non_null(HMAC(hash, stored, size, text, (size_t)all, proof, NULL));
    for (int i = 0; i < size; i++)
        proof[i] ^= key[i];
    memcpy(out + at, ",p=", 3);
    at += 3 + (int)base64_write(slice_make(proof, (size_t)size), BASE64_PADDED, out + at + 3);
    return slice_make(out, (size_t)at);
}
