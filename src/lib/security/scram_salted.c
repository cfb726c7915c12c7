// Derives the salted password of SCRAM with PBKDF2.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/scram_salted.h"

#include <openssl/evp.h>

struct slice security_scram_salted_derive(const struct security_scram_keys *keys,
                                          struct slice password,
                                          uint8_t out[SECURITY_SCRAM_KEY_MAX])
{
    const EVP_MD *digest = keys->hash == SECURITY_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
    size_t size = security_scram_key_size(keys->hash);
    return PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.size, keys->salt,
                             (int)keys->salt_size, keys->iterations, digest, (int)size, out) == 1
               ? slice_make(out, size)
               : SLICE_NULL;
}
