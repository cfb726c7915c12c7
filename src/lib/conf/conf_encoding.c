// Converts configuration files to UTF-8, and reports input that cannot be converted.
// SPDX-License-Identifier: Apache-2.0
#include "lib/conf/conf_encoding.h"

#include "lib/base/text.h"

#define PROBED 64 /* bytes examined to detect UTF-16 without a byte-order mark */

enum encoding { ENCODING_BYTES, ENCODING_UTF16_LE, ENCODING_UTF16_BE, ENCODING_UTF32 };

static bool starts_with(struct slice bytes, const char *mark, size_t size)
{
    return bytes.size >= size && memcmp(bytes.data, mark, size) == 0;
}

/* A configuration is mostly ASCII, so in UTF-16 every second byte is NUL. */
static enum encoding guess(struct slice bytes)
{
    size_t size = MIN(bytes.size, (size_t)PROBED) & ~(size_t)1, nul[2] = {0};
    for (size_t i = 0; i < size; i++)
        nul[i % 2] += bytes.data[i] == 0;
    if (size < 4 || bytes.size % 2 != 0)
        return ENCODING_BYTES;
    if (nul[1] * 4 >= size && nul[1] > nul[0] * 4)
        return ENCODING_UTF16_LE;
    return nul[0] * 4 >= size && nul[0] > nul[1] * 4 ? ENCODING_UTF16_BE : ENCODING_BYTES;
}

/* Detects the encoding and strips a byte-order mark. */
static enum encoding detect(struct slice *bytes)
{
    size_t mark = 2;
    enum encoding encoding;
    if (starts_with(*bytes, "\xff\xfe\0\0", 4) || starts_with(*bytes, "\0\0\xfe\xff", 4))
        return ENCODING_UTF32;
    if (starts_with(*bytes, "\xff\xfe", 2))
        encoding = ENCODING_UTF16_LE;
    else if (starts_with(*bytes, "\xfe\xff", 2))
        encoding = ENCODING_UTF16_BE;
    else if (starts_with(*bytes, "\xef\xbb\xbf", mark = 3))
        encoding = ENCODING_BYTES;
    else
        return guess(*bytes);
    *bytes = slice_make(bytes->data + mark, bytes->size - mark);
    return encoding;
}

static uint32_t unit_at(struct slice bytes, size_t at, enum encoding encoding)
{
    bool is_big = encoding == ENCODING_UTF16_BE;
    return (uint32_t)bytes.data[at + (is_big ? 0 : 1)] << 8 | bytes.data[at + (is_big ? 1 : 0)];
}

size_t conf_encoding_put(uint8_t *out, uint32_t code)
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0};
    if (code < 0x80) {
        out[0] = (uint8_t)code;
        return 1;
    }
    size_t size = code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = size - 1; i > 0; i--, code >>= 6)
        out[i] = (uint8_t)(0x80 | (code & 0x3f));
    out[0] = (uint8_t)(first[size] | code);
    return size;
}

/* Returns ERR_INVALID for an odd size or an unpaired surrogate. */
static enum err from_utf16(struct arena *arena, enum encoding encoding, struct slice *bytes)
{
    uint8_t *out = arena_alloc(arena, bytes->size / 2 * 3 + 1);
    size_t size = 0;
    if (!out)
        return ERR_NO_MEMORY;
    if (bytes->size % 2 != 0)
        return ERR_INVALID;
    for (size_t at = 0; at < bytes->size; at += 2) {
        uint32_t code = unit_at(*bytes, at, encoding);
        if (code >= 0xd800 && code < 0xe000) {
            at += 2;
            uint32_t low = at < bytes->size ? unit_at(*bytes, at, encoding) : 0;
            if (code >= 0xdc00 || low < 0xdc00 || low > 0xdfff)
                return ERR_INVALID;
            code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        }
        size += conf_encoding_put(out + size, code);
    }
    *bytes = slice_make(out, size);
    return ERR_OK;
}

/* Converts the CR-only line endings of old editors to LF. */
static enum err end_lines(struct arena *arena, struct slice *bytes)
{
    if (bytes->size == 0 || !memchr(bytes->data, '\r', bytes->size) ||
        memchr(bytes->data, '\n', bytes->size))
        return ERR_OK;
    uint8_t *out = arena_alloc(arena, bytes->size);
    if (!out)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < bytes->size; i++)
        out[i] = bytes->data[i] == '\r' ? '\n' : bytes->data[i];
    *bytes = slice_make(out, bytes->size);
    return ERR_OK;
}

enum err conf_encoding_read(const struct conf_source *source, const char *path, struct arena *arena,
                            struct slice *out, struct diag *diag)
{
    struct slice bytes;
    enum err err = source->read(source->arg, path, arena, &bytes, diag);
    if (err)
        return err;
    enum encoding encoding = detect(&bytes);
    if (encoding == ENCODING_UTF32)
        err = ERR_INVALID;
    else if (encoding != ENCODING_BYTES)
        err = from_utf16(arena, encoding, &bytes);
    if (err == ERR_INVALID)
        diag_set(diag, "%s: the encoding is %s: save the file as UTF-8", path,
                 encoding == ENCODING_UTF32 ? "UTF-32"
                                            : "invalid UTF-16 (an incomplete character)");
    if (!err)
        err = end_lines(arena, &bytes);
    if (!err)
        *out = bytes;
    return err;
}

const char *conf_encoding_check(struct slice text)
{
    static const struct {
        const char *bytes;
        const char *message;
    } odd[] = {
        {"\xe2\x80\x98", "a typographic quote (\xe2\x80\x98): write ' or \" instead"},
        {"\xe2\x80\x99", "a typographic quote (\xe2\x80\x99): write ' or \" instead"},
        {"\xe2\x80\x9a", "a typographic quote (\xe2\x80\x9a): write ' or \" instead"},
        {"\xe2\x80\x9c", "a typographic quote (\xe2\x80\x9c): write \" instead"},
        {"\xe2\x80\x9d", "a typographic quote (\xe2\x80\x9d): write \" instead"},
        {"\xe2\x80\x9e", "a typographic quote (\xe2\x80\x9e): write \" instead"},
        {"\xc2\xab", "a typographic quote (\xc2\xab): write \" instead"},
        {"\xc2\xa0",
         "a no-break space (U+00A0, often copied from web pages): replace it by a space"},
        {"\xe2\x80\xaf",
         "a no-break space (U+202F, often copied from web pages): replace it by a space"},
        {"\xe2\x80\x8b", "a zero-width space (U+200B, often copied from web pages): remove it"},
        {"\xef\xbb\xbf", "a byte-order mark within the text (U+FEFF): remove it"},
    };
    for (size_t i = 0; i < COUNT_OF(odd); i++)
        if (starts_with(text, odd[i].bytes, strlen(odd[i].bytes)))
            return odd[i].message;
    if (!text_is_utf8(text))
        return "bytes that are not UTF-8: the file was saved in an old code page, save it as UTF-8";
    if (text.size > 0 && memchr(text.data, 0, text.size))
        return "a NUL byte";
    return NULL;
}
