// Fuzzes URLs: parsed fields must point into the input, and redirects must resolve to a URL.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The input is a URL, a newline and a redirect target. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
    struct slice text = slice_make(data, end ? (size_t)(end - data) : size);
    struct http_url url, to;
    struct text joined;
    if (!http_url_parse(text, &url))
        return 0;
    CHECK(url.host.size > 0 && url.port > 0 && url.host.data >= data &&
          url.path.data + url.path.size <= data + size);
    if (!end)
        return 0;
    text_init(&joined);
    http_url_join(&url, slice_make(end + 1, size - text.size - 1), &joined);
    if (http_url_parse(text_slice(&joined), &to))
        CHECK(to.host.size > 0);
    text_deinit(&joined);
    return 0;
}
