// Fuzzes NKeys: any key that decodes must encode to the same text.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/nkey.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const enum security_nkey_kind kinds[] = {
        SECURITY_NKEY_ACCOUNT,  SECURITY_NKEY_CLUSTER, SECURITY_NKEY_SERVER,
        SECURITY_NKEY_OPERATOR, SECURITY_NKEY_USER,    SECURITY_NKEY_CURVE,
    };
    struct slice text = slice_make(data, size);
    uint8_t key[SECURITY_NKEY_BYTES];
    uint8_t signature[SECURITY_NKEY_SIGNATURE_BYTES];
    char back[SECURITY_NKEY_TEXT_SIZE];
    unsigned count = 0;
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        if (!security_nkey_decode(text, kinds[i], key))
            continue;
        security_nkey_encode(kinds[i], key, back);
        CHECK(slice_equal(text, slice_make(back, sizeof(back))));
        count++;
    }
    CHECK(count <= 1);
    CHECK(!security_nkey_signature_decode(text, signature) || count == 0);
    return 0;
}
