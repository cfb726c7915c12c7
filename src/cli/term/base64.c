// Base64 and hex between texts and arenas.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/base64.h"

#include "lib/base/base64.h"

void cli_base64_add_hex(struct text *out, struct slice bytes)
{
    for (size_t i = 0; i < bytes.size; i++)
        text_add_format(out, "%02x", bytes.data[i]);
}

bool cli_base64_decode(struct slice text, struct arena *arena, struct slice *out)
{
    while (text.size > 0 && text.data[text.size - 1] == '=')
        text.size--;
    uint8_t *bytes = arena_alloc(arena, text.size / 4 * 3 + 2);
    size_t size;
    if (!bytes || !base64_read(text, BASE64_BARE, bytes, &size))
        return false;
    *out = slice_make(bytes, size);
    return true;
}

static int digit_of(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

bool cli_base64_decode_hex(struct slice text, struct arena *arena, struct slice *out)
{
    uint8_t *bytes = arena_alloc(arena, text.size / 2 + 1);
    if (!bytes || text.size % 2 != 0)
        return false;
    for (size_t i = 0; i < text.size; i += 2) {
        int high = digit_of(text.data[i]), low = digit_of(text.data[i + 1]);
        if (high < 0 || low < 0)
            return false;
        bytes[i / 2] = (uint8_t)(high << 4 | low);
    }
    *out = slice_make(bytes, text.size / 2);
    return true;
}
