// Prepares the text of a configuration file, and names probable typing mistakes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/conf/conf_encoding.h"

#include "lib/base/text.h"
#include "lib/base/text_utf8.h"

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
    bytes = text_utf8_skip_mark(bytes);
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
        {TEXT_UTF8_MARK, "a byte-order mark within the text (U+FEFF): remove it"},
    };
    for (size_t i = 0; i < COUNT_OF(odd); i++)
        if (slice_has_prefix_text(text, odd[i].bytes))
            return odd[i].message;
    if (!text_is_utf8(text))
        return "bytes that are not UTF-8: the file was saved in an old code page or as UTF-16, "
               "save it as UTF-8";
    return conf_encoding_check_nul(text);
}

const char *conf_encoding_check_nul(struct slice text)
{
    return text.size > 0 && memchr(text.data, 0, text.size)
               ? "a NUL byte, as in UTF-16 or a binary file: save the file as UTF-8"
               : NULL;
}
