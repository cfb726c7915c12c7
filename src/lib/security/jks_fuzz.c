// Fuzzes the JKS parser. Without a store password, the checksum does not stop changed input.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/jks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct security_tls_key from = {
        .name = "f", .certificates = slice_make(data, size), .key_password = "key-secret"};
    for (int wants_key = 0; wants_key < 2; wants_key++) {
        struct tls_keys keys = {.certificates = sk_X509_new_null()};
        struct diag diag = {""};
        enum err err = security_jks_read(&from, wants_key, &keys, &diag);
        CHECK(err != ERR_INVALID || diag.text[0]);
        CHECK(err || (sk_X509_num(keys.certificates) > 0 && (keys.key != NULL) == wants_key));
        security_tls_keys_free(&keys);
    }
    return 0;
}
