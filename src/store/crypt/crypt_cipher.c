// Applies AES-256-XTS to parts of a file, with the number of each 4 KiB unit as its tweak.
// SPDX-License-Identifier: Apache-2.0
#include "store/crypt/crypt_cipher.h"

#include "lib/base/endian.h"

EVP_CIPHER_CTX *store_crypt_cipher_new(const EVP_CIPHER *xts,
                                       const uint8_t key[STORE_CRYPT_FILE_KEY_SIZE],
                                       bool is_encrypting)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    if (context && EVP_CipherInit_ex2(context, xts, key, NULL, is_encrypting, NULL))
        return context;
    EVP_CIPHER_CTX_free(context);
    return NULL;
}

/* OpenSSL begins at the start of a unit. Blocks are independent, so filler can precede a part. */
static void unit_run(EVP_CIPHER_CTX *context, uint64_t offset, struct slice in, uint8_t *out)
{
    uint8_t tweak[STORE_CRYPT_BLOCK] = {0}, unit[STORE_CRYPT_UNIT];
    size_t skip = offset % STORE_CRYPT_UNIT;
    int size;
    le64_put(tweak, offset / STORE_CRYPT_UNIT);
    CHECK(EVP_CipherInit_ex2(context, NULL, NULL, tweak, -1, NULL));
    if (skip == 0) {
        CHECK(EVP_CipherUpdate(context, out, &size, in.data, (int)in.size));
        return;
    }
    memset(unit, 0, skip);
    memcpy(unit + skip, in.data, in.size);
    CHECK(EVP_CipherUpdate(context, unit, &size, unit, (int)(skip + in.size)));
    memcpy(out, unit + skip, in.size);
}

static void unit_decrypt(EVP_CIPHER_CTX *context, uint64_t offset, struct slice in, uint8_t *out)
{
    uint16_t zeros[STORE_CRYPT_UNIT / STORE_CRYPT_BLOCK];
    size_t count = 0;
    for (size_t at = 0; at < in.size; at += STORE_CRYPT_BLOCK) {
        if (le64_get(in.data + at) == 0 && le64_get(in.data + at + 8) == 0)
            zeros[count++] = (uint16_t)at;
    }
    unit_run(context, offset, in, out);
    for (size_t i = 0; i < count; i++)
        memset(out + zeros[i], 0, STORE_CRYPT_BLOCK);
}

void store_crypt_cipher_run(EVP_CIPHER_CTX *context, uint64_t offset, struct slice in, uint8_t *out)
{
    CHECK(offset % STORE_CRYPT_BLOCK == 0 && in.size % STORE_CRYPT_BLOCK == 0);
    bool is_encrypting = EVP_CIPHER_CTX_is_encrypting(context);
    for (size_t at = 0; at < in.size;) {
        size_t size = MIN(in.size - at, STORE_CRYPT_UNIT - (offset + at) % STORE_CRYPT_UNIT);
        if (is_encrypting)
            unit_run(context, offset + at, slice_make(in.data + at, size), out + at);
        else
            unit_decrypt(context, offset + at, slice_make(in.data + at, size), out + at);
        at += size;
    }
}
