// Converts between bytes and hexadecimal digits.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/hex.h"

static bool is_digit(uint8_t byte, enum hex_case letters)
{
    if (byte >= 'a' && byte <= 'f')
        return letters != HEX_UPPER;
    if (byte >= 'A' && byte <= 'F')
        return letters != HEX_LOWER;
    return byte >= '0' && byte <= '9';
}

static uint8_t byte_of(const uint8_t digits[2])
{
    return (uint8_t)(hex_digit(digits[0]) * 16 + hex_digit(digits[1]));
}

static bool follows_hyphen(size_t uuid_index)
{
    return uuid_index == 4 || uuid_index == 6 || uuid_index == 8 || uuid_index == 10;
}

size_t hex_span(struct slice text, enum hex_case letters)
{
    size_t count = 0;
    while (count < text.size && is_digit(text.data[count], letters))
        count++;
    return count;
}

int hex_byte_at(struct slice text, size_t index, enum hex_case letters)
{
    if (index + 2 > text.size || hex_span(slice_make(text.data + index, 2), letters) < 2)
        return -1;
    return byte_of(text.data + index);
}

bool hex_read(struct slice text, enum hex_case letters, uint8_t *out)
{
    if (text.size % 2 != 0 || hex_span(text, letters) < text.size)
        return false;
    for (size_t i = 0; i < text.size / 2; i++)
        out[i] = byte_of(text.data + 2 * i);
    return true;
}

bool hex_read_number(struct slice text, enum hex_case letters, uint64_t *out)
{
    if (text.size == 0 || text.size > 2 * sizeof(*out) || hex_span(text, letters) < text.size)
        return false;
    *out = 0;
    for (size_t i = 0; i < text.size; i++)
        *out = *out << 4 | (uint64_t)hex_digit(text.data[i]);
    return true;
}

bool hex_read_uuid(struct slice text, uint8_t out[16])
{
    uint8_t uuid[16];
    if (text.size != HEX_UUID_SIZE)
        return false;
    for (size_t i = 0, at = 0; i < sizeof(uuid); i++, at += 2) {
        if (follows_hyphen(i) && text.data[at++] != '-')
            return false;
        if (!hex_read(slice_make(text.data + at, 2), HEX_ANY, &uuid[i]))
            return false;
    }
    memcpy(out, uuid, sizeof(uuid));
    return true;
}

size_t hex_write(struct slice bytes, enum hex_case letters, void *out)
{
    const char *digits = letters == HEX_UPPER ? "0123456789ABCDEF" : "0123456789abcdef";
    char *at = out;
    CHECK(letters != HEX_ANY);
    for (size_t i = 0; i < bytes.size; i++) {
        *at++ = digits[bytes.data[i] >> 4];
        *at++ = digits[bytes.data[i] & 15];
    }
    return 2 * bytes.size;
}

void hex_add(struct text *out, struct slice bytes)
{
    char pair[2];
    for (size_t i = 0; i < bytes.size; i++)
        text_add(out, slice_make(pair, hex_write(slice_make(bytes.data + i, 1), HEX_LOWER, pair)));
}

void hex_write_uuid(const uint8_t uuid[16], char out[HEX_UUID_SIZE + 1])
{
    for (size_t i = 0; i < 16; i++) {
        if (follows_hyphen(i))
            *out++ = '-';
        out += hex_write(slice_make(uuid + i, 1), HEX_LOWER, out);
    }
    *out = 0;
}

void hex_add_uuid(struct text *out, const uint8_t uuid[16])
{
    char text[HEX_UUID_SIZE + 1];
    hex_write_uuid(uuid, text);
    text_add_text(out, text);
}
