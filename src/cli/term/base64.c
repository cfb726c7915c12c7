// Base64 and hex between texts and arenas.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/base64.h"

#include "lib/base/base64.h"
#include "lib/base/hex.h"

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

bool cli_base64_decode_hex(struct slice text, struct arena *arena, struct slice *out)
{
    uint8_t *bytes = arena_alloc(arena, text.size / 2 + 1);
    if (!bytes || !hex_read(text, HEX_ANY, bytes))
        return false;
    *out = slice_make(bytes, text.size / 2);
    return true;
}
