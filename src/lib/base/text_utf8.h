// Encodes characters as UTF-8, and removes the byte-order mark. text.h decodes and validates.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice_prefix.h"

#define TEXT_UTF8_SIZE_MAX 4
#define TEXT_UTF8_MARK     "\xef\xbb\xbf"

/* Writes a code point, which may be a surrogate, and returns its size. */
static inline size_t text_utf8_put(uint8_t *out, uint32_t point)
{
    static const uint8_t leads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t size = point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
    for (size_t i = size - 1; i > 0; i--, point >>= 6)
        out[i] = (uint8_t)(0x80 | (point & 0x3f));
    out[0] = (uint8_t)(leads[size] | point);
    return size;
}

/* Removes the byte-order mark from the start of a text. */
static inline struct slice text_utf8_skip_mark(struct slice text)
{
    size_t size = sizeof(TEXT_UTF8_MARK) - 1;
    return slice_has_prefix_text(text, TEXT_UTF8_MARK)
               ? slice_make(text.data + size, text.size - size)
               : text;
}
