// Writes and reads percent escapes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/percent.h"

#include "lib/base/hex.h"

/* Encoded text is signed and stored, so this must not depend on the locale as isalnum() does. */
static bool is_plain(uint8_t byte, const char *safe)
{
    bool is_letter = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
    return is_letter || (byte >= '0' && byte <= '9') || (byte != 0 && strchr(safe, byte));
}

uint8_t *percent_put(uint8_t *at, uint8_t byte)
{
    *at++ = '%';
    return at + hex_write(slice_make(&byte, 1), HEX_UPPER, at);
}

size_t percent_write(struct slice bytes, const char *safe, void *out)
{
    uint8_t *at = out;
    for (size_t i = 0; i < bytes.size; i++) {
        if (is_plain(bytes.data[i], safe))
            *at++ = bytes.data[i];
        else
            at = percent_put(at, bytes.data[i]);
    }
    return (size_t)(at - (uint8_t *)out);
}

void percent_add(struct text *out, struct slice bytes, const char *safe)
{
    uint8_t one[PERCENT_ESCAPE_SIZE];
    for (size_t i = 0; i < bytes.size; i++)
        text_add(out, slice_make(one, percent_write(slice_make(bytes.data + i, 1), safe, one)));
}

int percent_byte_at(struct slice text, size_t index)
{
    CHECK(index < text.size);
    return text.data[index] == '%' ? hex_byte_at(text, index + 1, HEX_ANY) : -1;
}

bool percent_is_valid(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '%' && percent_byte_at(text, i) < 0)
            return false;
    return true;
}

struct slice percent_read(struct slice text, enum percent_form form, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < text.size; size++) {
        int escaped = percent_byte_at(text, i);
        if (escaped >= 0) {
            out[size] = (uint8_t)escaped;
            i += PERCENT_ESCAPE_SIZE;
        } else {
            out[size] = form == PERCENT_QUERY && text.data[i] == '+' ? ' ' : text.data[i];
            i++;
        }
    }
    return slice_make(out, size);
}
