// Fuzzes distinguished names: compares the first line with the rest, in both directions.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/certificate.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = size > 0 ? memchr(data, '\n', size) : NULL;
    size_t split = line ? (size_t)(line - data) : size;
    size_t rest = line ? split + 1 : size;
    struct slice a = slice_make(data, split), b = slice_make(data + rest, size - rest);
    CHECK(security_certificate_is_same(a, b) == security_certificate_is_same(b, a));
    return 0;
}
