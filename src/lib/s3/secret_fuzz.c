// Parses any text as credentials. An accepted secret must be safe in a header.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/secret.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = slice_make(data, size);
    struct s3_secret secret;
    if (s3_secret_parse_file(&secret, text, "default") || s3_secret_parse_json(&secret, text) ||
        s3_secret_parse_xml(&secret, text))
        CHECK(secret.id[0] && !strpbrk(secret.id, "\r\n") && !strpbrk(secret.token, "\r\n"));
    return 0;
}
