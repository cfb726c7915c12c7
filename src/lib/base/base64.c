// Writes and reads base64.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/base64.h"

static const char standard[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
static const char url[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

size_t base64_write(struct slice bytes, enum base64_form form, uint8_t *out)
{
    const char *letters = form == BASE64_URL ? url : standard;
    uint8_t *at = out;
    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t left = MIN(bytes.size - i, (size_t)3);
        uint32_t bits = (uint32_t)bytes.data[i] << 16;
        if (left > 1)
            bits |= (uint32_t)bytes.data[i + 1] << 8;
        if (left > 2)
            bits |= bytes.data[i + 2];
        for (size_t j = 0; j <= left; j++)
            *at++ = (uint8_t)letters[bits >> (18 - 6 * j) & 63];
        for (size_t j = left; j < 3 && form == BASE64_PADDED; j++)
            *at++ = '=';
    }
    return (size_t)(at - out);
}

void base64_add(struct text *out, struct slice bytes, enum base64_form form)
{
    uint8_t encoded[1024];
    const size_t step = sizeof(encoded) / 4 * 3;
    for (size_t at = 0; at < bytes.size; at += step) {
        struct slice chunk = slice_make(bytes.data + at, MIN(bytes.size - at, step));
        text_add(out, slice_make(encoded, base64_write(chunk, form, encoded)));
    }
}

static int digit(uint8_t byte, enum base64_form form)
{
    if (byte >= 'A' && byte <= 'Z')
        return byte - 'A';
    if (byte >= 'a' && byte <= 'z')
        return byte - 'a' + 26;
    if (byte >= '0' && byte <= '9')
        return byte - '0' + 52;
    if (byte == (form == BASE64_URL ? '-' : '+'))
        return 62;
    return byte == (form == BASE64_URL ? '_' : '/') ? 63 : -1;
}

bool base64_read(struct slice text, enum base64_form form, uint8_t *out, size_t *out_size)
{
    size_t size = 0;
    uint32_t bits = 0;
    if (form == BASE64_PADDED) {
        if (text.size % 4 != 0)
            return false;
        for (unsigned i = 0; i < 2 && text.size > 0 && text.data[text.size - 1] == '='; i++)
            text.size--;
    }
    if (text.size % 4 == 1)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        int value = digit(text.data[i], form);
        if (value < 0)
            return false;
        bits = bits << 6 | (uint32_t)value;
        if (i % 4 > 0)
            out[size++] = (uint8_t)(bits >> (6 - i % 4 * 2));
    }
    unsigned unused = text.size % 4 == 2 ? 4 : text.size % 4 == 3 ? 2 : 0;
    if (form == BASE64_PADDED && (bits & ((1u << unused) - 1)))
        return false;
    *out_size = size;
    return true;
}
