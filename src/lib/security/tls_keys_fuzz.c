// Fuzzes the loading of certificates and keys from PEM, PKCS#12 and arbitrary bytes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/pem.h"
#include "lib/security/tls_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct security_tls_key from = {
        .name = "f", .certificates = slice_make(data ? data : (const uint8_t *)"", size)};
    struct tls_keys keys;
    struct diag diag = {""};
    struct text lines, again;
    text_init(&lines);
    text_init(&again);
    security_pem_lines(from.certificates, &lines);
    security_pem_lines(text_slice(&lines), &again);
    CHECK(lines.size <= size + size / 32 + 200);
    enum err err = security_tls_keys_read(&from, size % 2 == 0, &keys, &diag);
    CHECK(err != ERR_INVALID || diag.text[0]);
    security_tls_keys_free(&keys);
    text_deinit(&lines);
    text_deinit(&again);
    return 0;
}
