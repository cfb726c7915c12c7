// AES-256-XTS at any position of a file that is a multiple of the cipher's block size.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <openssl/evp.h>

#include "lib/base/err.h"
#include "lib/base/slice.h"

enum store_crypt_cipher_size {
    STORE_CRYPT_BLOCK = 16,
    STORE_CRYPT_UNIT = 4096, /* bytes that share a tweak */
    STORE_CRYPT_FILE_KEY_SIZE = 64,
};

/* Returns a context for one thread, or NULL if out of memory. Free it with EVP_CIPHER_CTX_free().
 */
EVP_CIPHER_CTX *store_crypt_cipher_new(const EVP_CIPHER *xts,
                                       const uint8_t key[STORE_CRYPT_FILE_KEY_SIZE],
                                       bool is_encrypting);
/* Encrypts or decrypts the bytes that belong at this offset of their file. The offset and the size
 * are multiples of STORE_CRYPT_BLOCK. out may be in.data. A block of zeros is not decrypted. */
void store_crypt_cipher_run(EVP_CIPHER_CTX *context, uint64_t offset, struct slice in,
                            uint8_t *out);
